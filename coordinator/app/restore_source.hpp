#pragma once

// The states that a restore compares: those of backups and those of data directories.
//
// Threading: one thread. Errors: sentences.

#include "coordinator/app/configuration.hpp"

#include <cstdint>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::app {

/// Where a state stands in its group's log. As text: GROUP-TERM-ENTRY.
struct StatePlace {
    std::uint64_t group = 0; ///< 0: the group has no id, or the state ends before it got one
    std::uint64_t term = 0;
    std::uint64_t entry = 0;

    bool operator==(const StatePlace&) const = default;
    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<StatePlace> parse(std::string_view text);
    /// False if `other` may hold a decision that this state lacks.
    [[nodiscard]] bool covers(const StatePlace& other) const;
};

/// A state in a backup file whose digest is right.
struct FoundState {
    std::filesystem::path file;
    StatePlace place;
    std::string description; ///< for people
    /// The directory was restored, and has not decided anything. `place` is that of its source.
    bool is_unused = false;
};

/// False for a folder of backups.
[[nodiscard]] bool is_data_directory(const std::filesystem::path& folder);
/// Of a file, or the newest sound backup of a folder. Adds a line to `warnings` for each file that
/// it skips. Refuses a folder with several groups, because one of them may have begun empty.
[[nodiscard]] std::expected<FoundState, std::string> find_backup(const std::filesystem::path& path,
                                                                 std::string& warnings);
/// Of a data directory that no node uses, saved as `scratch`. Empty: it has no log.
[[nodiscard]] std::expected<std::optional<FoundState>, std::string>
read_disk(const Configuration& configuration, const std::filesystem::path& directory,
          const std::filesystem::path& scratch);
/// Notes in a directory that was just restored where its state came from, for read_disk().
[[nodiscard]] std::expected<void, std::string> note_source(const std::filesystem::path& directory,
                                                           const StatePlace& source);

} // namespace concordat::app
