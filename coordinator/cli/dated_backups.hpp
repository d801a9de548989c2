#pragma once

// `cluster save FILE --keep N`. The dated backups of shop.state and of shop-latest.state are named
// like shop-20270102T031700Z.state, in UTC, and lie in the same folder. No other backup is deleted.
//
// Threading: one thread. Errors: false, after a line on standard error.

#include <sys/types.h>

#include <cstddef>
#include <filesystem>
#include <string>

namespace concordat::cli {

/// Deletes all but the newest `keep`, and what killed commands have left of `file` an hour ago. If
/// the newest ones are all damaged, the newest sound one stays too.
[[nodiscard]] bool prune_dated_backups(const std::filesystem::path& file, std::size_t keep);

/// Gives `file`, which holds `content`, a dated name. Then prunes, and lists the rest. The new name
/// stays even if the clock went back.
[[nodiscard]] bool add_dated_backup(const std::filesystem::path& file, const std::string& content,
                                    mode_t mode, std::size_t keep);

} // namespace concordat::cli
