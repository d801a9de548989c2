#include "coordinator/app/restore_source.hpp"

#include "coordinator/log/backup_file.hpp"
#include "coordinator/log/saved_state.hpp"
#include "coordinator/log/storage/data_files.hpp"
#include "coordinator/log/storage/storage.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <system_error>
#include <utility>
#include <vector>

namespace concordat::app {
namespace {

std::expected<FoundState, std::string> read_backup(const std::filesystem::path& file) {
    const auto facts = log::check_backup_file(file);
    if (!facts) {
        return std::unexpected(file.string() + ": " + facts.error());
    }
    const auto snapshot = log::read_snapshot(*log::make_posix_file_system(true), file);
    if (!snapshot) {
        return std::unexpected(snapshot.error().message);
    }
    return FoundState{
        file, {facts->group, snapshot->metadata.term, facts->entry}, log::describe(*facts)};
}

std::expected<FoundState, std::string> newest_backup_in(const std::filesystem::path& folder,
                                                        std::string& warnings) {
    const auto names = log::make_posix_file_system(true)->list(folder);
    if (!names) {
        return std::unexpected(names.error().message);
    }
    std::map<std::uint64_t, FoundState> newest; // by group
    for (const std::string& name : *names) {
        auto found = read_backup(folder / name);
        if (!found) {
            warnings += fmt::format("warning: skipped {}\n", found.error());
        } else if (FoundState& best = newest[found->place.group];
                   found->place.entry >= best.place.entry) {
            best = std::move(*found);
        }
    }
    if (newest.size() == 1) {
        return std::move(newest.begin()->second);
    }
    std::string choice;
    for (const auto& [group, found] : newest) {
        choice += fmt::format("\n{}: {}", found.file.string(), found.description);
    }
    return std::unexpected(fmt::format(
        "{}: {}", folder.string(),
        newest.empty() ? "holds no sound backup"
                       : "holds backups of several clusters. Name one of these files:" + choice));
}

std::expected<FoundState, std::string> save_disk(const Configuration& configuration,
                                                 const std::filesystem::path& directory,
                                                 const std::filesystem::path& scratch) {
    const auto identity = log::read_identity(*log::make_posix_file_system(true), directory);
    if (!identity) {
        return std::unexpected(identity.error().message);
    }
    log::Options options = configuration.log; // the disk may be another node's
    options.data_directory = directory;
    options.node = core::NodeId{log::node_of(identity->node)};
    options.cluster_name = identity->cluster_name;
    const auto saved = log::save_state(options, configuration.transactions.retention, scratch);
    return saved ? read_backup(scratch) : std::unexpected(saved.error());
}

} // namespace

std::string StatePlace::text() const {
    return fmt::format("{:016x}-{}-{}", group, term, entry);
}

std::optional<StatePlace> StatePlace::parse(std::string_view text) {
    StatePlace place;
    std::string_view rest = text;
    for (const auto& [number, base] :
         {std::pair{&place.group, 16}, std::pair{&place.term, 10}, std::pair{&place.entry, 10}}) {
        const std::string_view part = rest.substr(0, rest.find('-'));
        std::from_chars(part.data(), part.data() + part.size(), *number, base);
        rest.remove_prefix(std::min(rest.size(), part.size() + 1));
    }
    return place.text() == text ? std::optional{place} : std::nullopt;
}

// Raft would compare the terms first. But terms of a restored group may be below the old group's.
bool StatePlace::covers(const StatePlace& other) const {
    return (other.group == 0 || other.group == group) && other.term <= term && other.entry <= entry;
}

bool is_data_directory(const std::filesystem::path& folder) {
    const auto names = log::make_posix_file_system(true)->list(folder);
    return names && std::ranges::any_of(*names, [](const std::string& name) {
               return name == log::identity_file || name == log::vote_file.name ||
                      log::parse_segment_name(name);
           });
}

std::expected<FoundState, std::string> find_backup(const std::filesystem::path& path,
                                                   std::string& warnings) {
    std::error_code error;
    if (std::filesystem::is_directory(path, error)) {
        return newest_backup_in(path, warnings);
    }
    if (!std::filesystem::is_regular_file(path, error)) {
        return std::unexpected(path.string() + ": there is no such file");
    }
    return read_backup(path);
}

std::expected<std::optional<FoundState>, std::string>
read_disk(const Configuration& configuration, const std::filesystem::path& directory,
          const std::filesystem::path& scratch) {
    const auto files = log::make_posix_file_system(true);
    const auto names = files->list(directory);
    if (!names) {
        return std::unexpected(names.error().message);
    }
    if (!log::holds_log(*names)) {
        return std::nullopt;
    }
    auto found = std::ranges::count(*names, log::rescued_file) > 0
                     ? read_backup(directory / log::rescued_file)
                     : save_disk(configuration, directory, scratch);
    if (!found) {
        return std::unexpected(found.error());
    }
    const std::string note = files->read(directory / log::source_note_file).value_or("");
    if (const std::string own = found->place.text() + ' '; note.starts_with(own)) {
        if (const auto source = StatePlace::parse(std::string_view{note}.substr(own.size()))) {
            found->place = *source;
            found->is_unused = true;
        }
    }
    return std::move(*found);
}

std::expected<void, std::string> note_source(const std::filesystem::path& directory,
                                             const StatePlace& source) {
    std::string others;
    const auto own = newest_backup_in(directory, others); // its snapshot
    if (!own) {
        return std::unexpected(own.error());
    }
    const auto written =
        log::replace_file(*log::make_posix_file_system(true), directory / log::source_note_file,
                          own->place.text() + ' ' + source.text());
    if (!written) {
        return std::unexpected(written.error().message);
    }
    return {};
}

} // namespace concordat::app
