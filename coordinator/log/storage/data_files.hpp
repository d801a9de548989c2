#pragma once

// Tells a node's own files from other files in its data directory, such as a backup or .gitkeep.
// A node neither deletes nor moves those other files.
//
// Threading: any thread. Errors: those of the file system.

#include "coordinator/log/storage/file_system.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace concordat::log {

/// Exists while a log is being created. Up to 0.6.0, it also marked a log that was being set aside.
inline constexpr const char* creating_file = "creating";
/// Holds two places: the directory's own after the restore, and its source's.
inline constexpr const char* source_note_file = "restored-from";
/// Exists while the backup for a cut is being written.
inline constexpr const char* cut_file = "cut.tmp";
/// Its modification time is that of the log's last backup, so it must not outlast the log.
inline constexpr const char* backup_marker_file = "last-backup";
inline constexpr std::string_view temporary_suffix = ".tmp";

/// The sorted names of the files that a node has written, without its lock file.
[[nodiscard]] IoResult<std::vector<std::string>> list_own_files(FileSystem& files,
                                                                const FileSystem::Path& directory);

/// Whether these files are a log, or the remains of one. A directory that is being created, or that
/// waits for its group, has promised nothing and holds no log.
[[nodiscard]] bool holds_log(const std::vector<std::string>& names);

/// If root runs this program, gives `path` to the owner of `directory`, so that the node's own user
/// can still open it.
[[nodiscard]] IoResult<void> give_to_owner(const FileSystem::Path& path,
                                           const FileSystem::Path& directory);

} // namespace concordat::log
