#pragma once

// What a saved state holds, and whether it may replace an earlier one.
//
// The command line uses this too. It therefore needs neither protobuf nor the core, and it reads
// the files of all versions: it counts the fields that it knows (docs/internals/log-format.md).
//
// Threading: any thread. Errors: sentences.

#include <cstdint>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::log {

/// Where a restore point is in the WAL of one PostgreSQL server.
struct PointMark {
    std::vector<std::string> participants{};
    std::string system{}; ///< the system identifier, in decimal digits
    std::uint64_t timeline = 0;
    std::string lsn{};
    std::string wal_file{};
};

struct RestorePoint {
    std::string name{};
    std::string time{}; ///< RFC 3339, by the clock of the command line
    std::vector<PointMark> marks{};
    std::vector<std::string> without{}; ///< participants that have no mark
};

struct BackupFacts {
    std::uint64_t entry = 0; ///< the last one that the state includes
    std::uint64_t group = 0; ///< 0: the group has no id
    bool restored = false;   ///< the group began with a restore
    std::uint64_t unfinished = 0;
    std::uint64_t finished = 0;
    std::uint64_t participants = 0;
    std::uint64_t locks = 0;             ///< that are held
    std::optional<RestorePoint> point{}; ///< if `concordat restore-point` has written the file
};

/// Checks the digest of a whole file, and counts its content.
[[nodiscard]] std::expected<BackupFacts, std::string> check_backup(std::string_view bytes);
[[nodiscard]] std::expected<BackupFacts, std::string>
check_backup_file(const std::filesystem::path& file);

/// Whether this error of a check leaves open what the file holds.
[[nodiscard]] bool may_be_intact(std::string_view error);

/// "entry 17 of group 5e0c…: 2 unfinished and 9 finished transactions, 3 participants, 1 lock"
[[nodiscard]] std::string describe(const BackupFacts& facts);

/// Lines for people.
[[nodiscard]] std::vector<std::string> describe(const RestorePoint& point);

/// Adds the point to a state that check_backup() has accepted. Released versions skip it.
[[nodiscard]] std::string with_point(std::string state, const RestorePoint& point);

/// Returns lines about the file's restore point, each with its end. With a `wanted` name, it
/// refuses the state of any other point, or of none. Without one it leaves errors to the file's
/// reader.
[[nodiscard]] std::expected<std::string, std::string>
check_point(const std::filesystem::path& file, const std::optional<std::string>& wanted);

/// What `former` holds and `next` lacks. Empty: `next` continues it.
[[nodiscard]] std::string_view why_still_needed(const BackupFacts& former, const BackupFacts& next);

/// Call it before `next` replaces `file`. If the file may hold decisions that `next` lacks, it gets
/// a second name in its folder. Returns a warning, or an empty text. After an error the caller must
/// not replace the file.
[[nodiscard]] std::expected<std::string, std::string>
keep_former_backup(const std::filesystem::path& file, const BackupFacts& next);

} // namespace concordat::log
