#pragma once

// Replaces the log of a data directory, and deletes nothing. Each step survives a crash:
//
//   recovery.tmp/     the next log is being made in new/. The directory is unchanged
//   recovery/old/     the swap is decided, and the node's own files move in here
//   former-N/         old/ under its final name. The files of recovery/new/ move up
//
// Threading: one thread. The directory's lock keeps nodes out. Errors: sentences.

#include "coordinator/log/storage/file_system.hpp"

#include <expected>
#include <filesystem>
#include <memory>
#include <string>

namespace concordat::app {

/// Ends a swap that was decided and interrupted. Call it before anything reads the directory.
[[nodiscard]] std::expected<void, std::string> finish_swap(const std::filesystem::path& directory);

/// Leaves the directory without a log, and returns the folder that now holds the old one.
[[nodiscard]] std::expected<std::filesystem::path, std::string>
set_aside(const std::filesystem::path& directory);

class LogSwap {
public:
    explicit LogSwap(std::filesystem::path directory);
    /// Removes the work of a swap that was not decided.
    ~LogSwap();
    LogSwap(const LogSwap&) = delete;
    LogSwap& operator=(const LogSwap&) = delete;

    /// Fails while a node or another swap uses the directory. It stays unlocked, for reading.
    [[nodiscard]] std::expected<void, std::string> begin();
    /// Keeps nodes out from now on.
    [[nodiscard]] std::expected<void, std::string> lock();
    /// After lock(). Returns the folder with the old files, or an empty path if there were none.
    [[nodiscard]] std::expected<std::filesystem::path, std::string> commit();

    /// The folder whose files become the directory's. It may stay empty.
    [[nodiscard]] std::filesystem::path next() const { return work_ / "new"; }
    /// A name for a file that ends with the swap.
    [[nodiscard]] std::filesystem::path scratch(const char* name) const { return work_ / name; }

private:
    std::unique_ptr<log::FileSystem> files_ = log::make_posix_file_system(true);
    std::filesystem::path directory_;
    std::filesystem::path work_;
    std::unique_ptr<log::DirectoryLock> work_lock_;
    std::unique_ptr<log::DirectoryLock> lock_;
};

} // namespace concordat::app
