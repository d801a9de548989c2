#include "coordinator/log/storage/data_files.hpp"

#include "coordinator/log/storage/storage.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

namespace concordat::log {
namespace {

bool is_part_of_log(std::string_view name) {
    return name == identity_file || name == known_peers_file || name == vote_file.name ||
           name == mark_file.name || name == rescued_file || name == source_note_file ||
           parse_segment_name(name) || is_snapshot_name(name);
}

bool is_own_file(std::string_view name) {
    const std::string_view finished = name.ends_with(temporary_suffix)
                                          ? name.substr(0, name.size() - temporary_suffix.size())
                                          : name;
    return is_part_of_log(finished) || finished == creating_file || finished == founding_file ||
           finished == cut_file || name == cut_file || name == backup_marker_file;
}

} // namespace

IoResult<std::vector<std::string>> list_own_files(FileSystem& files,
                                                  const FileSystem::Path& directory) {
    auto names = files.list(directory);
    if (names) {
        std::erase_if(*names, [](const std::string& name) { return !is_own_file(name); });
    }
    return names;
}

bool holds_log(const std::vector<std::string>& names) {
    return std::ranges::count(names, creating_file) == 0 &&
           std::ranges::any_of(names, is_part_of_log);
}

IoResult<void> give_to_owner(const FileSystem::Path& path, const FileSystem::Path& directory) {
    struct stat owner{};
    if (::geteuid() == 0 && (::stat(directory.c_str(), &owner) != 0 ||
                             ::lchown(path.c_str(), owner.st_uid, owner.st_gid) != 0)) {
        const std::error_code error{errno, std::generic_category()};
        return std::unexpected(IoError{
            error.value(), path.string() + ": its owner cannot be changed: " + error.message()});
    }
    return {};
}

} // namespace concordat::log
