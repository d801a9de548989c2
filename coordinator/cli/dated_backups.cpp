#include "coordinator/cli/dated_backups.hpp"

#include "coordinator/cli/written_file.hpp"
#include "coordinator/log/backup_file.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <ctime>
#include <functional>
#include <optional>
#include <string_view>
#include <system_error>
#include <vector>

namespace concordat::cli {
namespace {

std::string dated_prefix(const std::filesystem::path& file) {
    constexpr std::string_view latest = "-latest";
    const std::string stem = file.stem();
    return stem.substr(0, stem.size() - (stem.ends_with(latest) ? latest.size() : 0)) + '-';
}

/// The text between `prefix` and `suffix`, with each digit as 0; empty if the name lacks them.
std::string shape_between(std::string_view name, std::string_view prefix, std::string_view suffix) {
    if (!name.starts_with(prefix) || !name.substr(prefix.size()).ends_with(suffix)) {
        return {};
    }
    std::string shape{name.substr(prefix.size(), name.size() - prefix.size() - suffix.size())};
    std::ranges::replace_if(shape, [](char letter) { return letter >= '1' && letter <= '9'; }, '0');
    return shape;
}

bool is_dated_backup(const std::filesystem::path& file, const std::string& name) {
    return shape_between(name, dated_prefix(file), file.extension().string()) == "00000000T000000Z";
}

/// write_whole_file() writes under this name first.
bool is_abandoned(const std::filesystem::path& file,
                  const std::filesystem::directory_entry& entry) {
    const std::string shape =
        shape_between(entry.path().filename().string(), file.filename().string() + '.', ".tmp");
    std::error_code error;
    const auto written = entry.last_write_time(error);
    return !shape.empty() && shape.find_first_not_of('0') == std::string::npos && !error &&
           written + std::chrono::hours{1} < std::filesystem::file_time_type::clock::now();
}

void report_unpruned(const std::filesystem::path& place, const std::error_code& error) {
    fmt::print(stderr, "concordat: old backups cannot be deleted: {}: {}\n", place.string(),
               error.message());
}

struct FoundBackups {
    BackupPaths dated; ///< the newest first
    BackupPaths abandoned;
};

/// `added` counts as the newest.
std::optional<FoundBackups> find_backups(const std::filesystem::path& file,
                                         const std::string& added) {
    FoundBackups found;
    std::error_code error;
    const std::filesystem::path place = file.has_parent_path() ? file.parent_path() : ".";
    for (std::filesystem::directory_iterator entry{place, error};
         !error && entry != std::filesystem::directory_iterator{}; entry.increment(error)) {
        if (std::error_code gone; !std::filesystem::is_regular_file(entry->symlink_status(gone))) {
            continue;
        }
        if (is_dated_backup(file, entry->path().filename())) {
            found.dated.push_back(entry->path());
        } else if (is_abandoned(file, *entry)) {
            found.abandoned.push_back(entry->path());
        }
    }
    if (error) {
        report_unpruned(place, error);
        return std::nullopt;
    }
    std::ranges::sort(found.dated, std::greater{}, [&added](const std::filesystem::path& backup) {
        return std::pair{backup.filename() == added, backup.filename().string()};
    });
    return found;
}

bool remove_backups(const BackupPaths& surplus) {
    for (const std::filesystem::path& old : surplus) {
        if (std::error_code error; !std::filesystem::remove(old, error) && error) {
            report_unpruned(old, error);
            return false;
        }
    }
    return true;
}

/// Returns the backups that stay.
std::optional<BackupPaths> prune_backups(const std::filesystem::path& file, std::size_t keep,
                                         const std::string& added) {
    const auto found = find_backups(file, added);
    if (!found) {
        return std::nullopt;
    }
    if (added.empty() && found->dated.size() <= keep && found->abandoned.empty()) {
        return found->dated;
    }
    BackupPaths surplus = found->abandoned;
    BackupPaths kept;
    std::vector<log::BackupFacts> sound; // of those that stay
    for (const std::filesystem::path& backup : found->dated) {
        const auto facts = log::check_backup_file(backup);
        if (facts ? facts->point.has_value() : log::may_be_intact(facts.error())) {
            continue;
        }
        const bool is_last_copy =
            facts && std::ranges::none_of(sound, [&facts](const log::BackupFacts& newer) {
                return log::why_still_needed(*facts, newer).empty();
            });
        const bool stays = kept.size() < keep || is_last_copy;
        (stays ? kept : surplus).push_back(backup);
        if (stays && facts) {
            sound.push_back(*facts);
        }
    }
    return remove_backups(surplus) ? std::optional{kept} : std::nullopt;
}

} // namespace

std::filesystem::path dated_name(const std::filesystem::path& file) {
    const std::time_t now = std::time(nullptr);
    std::tm utc{};
    ::gmtime_r(&now, &utc);
    return file.parent_path() /
           fmt::format("{}{:%Y%m%dT%H%M%SZ}{}", dated_prefix(file), utc, file.extension().string());
}

bool prune_dated_sets(const std::filesystem::path& file, std::size_t keep,
                      const std::filesystem::path& added, const FilesOfBackup& files_of) {
    const auto found = find_backups(file, added.filename());
    std::size_t sets = 0;
    return found && std::ranges::all_of(found->dated, [&](const std::filesystem::path& backup) {
               const BackupPaths files = files_of(backup);
               return files.empty() || ++sets <= keep || remove_backups(files);
           });
}

bool prune_dated_backups(const std::filesystem::path& file, std::size_t keep) {
    return prune_backups(file, keep, "").has_value();
}

bool add_dated_backup(const std::filesystem::path& file, const std::string& content, mode_t mode,
                      std::size_t keep) {
    const std::filesystem::path dated = dated_name(file);
    if (!link_whole_file(file, dated) && !write_whole_file(dated, content, mode)) {
        fmt::print(stderr, "concordat: {} cannot be written: {}\n", dated.string(),
                   std::strerror(errno));
        return false;
    }
    const auto kept = prune_backups(file, keep, dated.filename());
    for (const std::filesystem::path& backup : kept.value_or(BackupPaths{})) {
        fmt::print(stderr, "concordat: keeps {}\n", backup.string());
    }
    return kept.has_value();
}

} // namespace concordat::cli
