#pragma once

// `--keep N` of `cluster save` and `restore-point`. The dated backups of shop.state and of
// shop-latest.state are named like shop-20270102T031700Z.state, in UTC, and lie in the same folder.
// No other backup is deleted.
//
// Threading: one thread. Errors: false, after a line on standard error.

#include <sys/types.h>

#include <cstddef>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

namespace concordat::cli {

using BackupPaths = std::vector<std::filesystem::path>;
/// The files that make up a dated backup. With none, it is neither counted nor deleted.
using FilesOfBackup = std::function<BackupPaths(const std::filesystem::path&)>;

/// The name of a dated backup of `file` that is made now.
[[nodiscard]] std::filesystem::path dated_name(const std::filesystem::path& file);

/// Deletes the files of all but the newest `keep` backups. `added` counts as the newest.
[[nodiscard]] bool prune_dated_sets(const std::filesystem::path& file, std::size_t keep,
                                    const std::filesystem::path& added,
                                    const FilesOfBackup& files_of);

/// Deletes all but the newest `keep`, and what killed commands have left of `file` an hour ago. A
/// sound backup stays until a newer one has all its decisions. Restore points stay, and do not
/// count.
[[nodiscard]] bool prune_dated_backups(const std::filesystem::path& file, std::size_t keep);

/// Gives `file`, which holds `content`, a dated name. Then prunes, and lists the rest. The new name
/// stays even if the clock went back.
[[nodiscard]] bool add_dated_backup(const std::filesystem::path& file, const std::string& content,
                                    mode_t mode, std::size_t keep);

} // namespace concordat::cli
