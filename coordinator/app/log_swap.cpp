#include "coordinator/app/log_swap.hpp"

#include "coordinator/log/storage/data_files.hpp"

#include <fmt/core.h>

#include <system_error>
#include <tuple>
#include <utility>

namespace concordat::app {
namespace {

constexpr const char* undecided_swap = "recovery.tmp";
constexpr const char* decided_swap = "recovery";

log::IoResult<void> checked(const std::filesystem::path& path, const std::error_code& error) {
    if (error) {
        return std::unexpected(log::IoError{error.value(), path.string() + ": " + error.message()});
    }
    return {};
}

/// Only a missing path counts as absent, so that a failing disk skips no step.
bool may_exist(const std::filesystem::path& path) {
    std::error_code error;
    return std::filesystem::status(path, error).type() != std::filesystem::file_type::not_found;
}

log::IoResult<void> remove_work(const std::filesystem::path& folder) {
    std::error_code error;
    std::filesystem::remove_all(folder, error);
    return checked(folder, error);
}

log::IoResult<void> move_files(log::FileSystem& files, const std::filesystem::path& from,
                               const std::filesystem::path& to,
                               const std::filesystem::path& directory) {
    const auto names = log::list_own_files(files, from);
    if (!names) {
        return std::unexpected(names.error());
    }
    log::IoResult<void> done;
    for (const std::string& name : *names) {
        if (done) {
            done = log::in_order([&] { return log::give_to_owner(from / name, directory); },
                                 [&] { return files.rename(from / name, to / name); });
        }
    }
    return log::in_order([&] { return done; }, [&] { return files.sync_directory(to); },
                         [&] { return files.sync_directory(from); });
}

/// Needs the directory's lock. Returns the folder that it has given the old files.
std::expected<std::filesystem::path, std::string> roll_forward(log::FileSystem& files,
                                                               const std::filesystem::path& home) {
    const std::filesystem::path swap = home / decided_swap;
    std::filesystem::path former;
    const auto name_old_files = [&]() -> log::IoResult<void> {
        std::error_code error;
        if (std::filesystem::is_empty(swap / "old", error)) {
            return remove_work(swap / "old");
        }
        for (int number = 1; former.empty() || std::filesystem::exists(former, error); ++number) {
            former = home / fmt::format("former-{}", number);
        }
        return files.rename(swap / "old", former);
    };
    log::IoResult<void> done = files.sync_directory(home);
    if (done && may_exist(swap / "old")) {
        done = log::in_order([&] { return move_files(files, home, swap / "old", home); },
                             name_old_files, [&] { return files.sync_directory(home); });
    }
    // The last rename ends the swap in one step.
    done = log::in_order([&] { return done; }, [&] { return files.sync_directory(swap); },
                         [&] { return move_files(files, swap / "new", home, home); },
                         [&] { return files.rename(swap, home / undecided_swap); },
                         [&] { return files.sync_directory(home); },
                         [&] { return remove_work(home / undecided_swap); });
    if (!done) {
        return std::unexpected(done.error().message +
                               ". The directory is half replaced. Correct the cause and repeat");
    }
    return former;
}

std::expected<std::unique_ptr<log::DirectoryLock>, std::string>
lock_out_nodes(log::FileSystem& files, const std::filesystem::path& directory) {
    auto lock = files.lock(directory);
    const auto given = lock ? log::give_to_owner(directory / log::lock_file, directory)
                            : std::unexpected(lock.error());
    if (!given) {
        return std::unexpected(given.error().message);
    }
    return std::move(*lock);
}

} // namespace

std::expected<void, std::string> finish_swap(const std::filesystem::path& directory) {
    // An operator's own folder of that name has no new/.
    if (std::error_code error; !std::filesystem::exists(directory / decided_swap / "new", error)) {
        return {};
    }
    const auto files = log::make_posix_file_system(true);
    const auto lock = lock_out_nodes(*files, directory);
    if (!lock) {
        return std::unexpected(lock.error());
    }
    if (const auto done = roll_forward(*files, directory); !done) {
        return std::unexpected(done.error());
    }
    return {};
}

std::expected<std::filesystem::path, std::string>
set_aside(const std::filesystem::path& directory) {
    LogSwap swap{directory};
    const auto begun = swap.begin();
    const auto locked = begun ? swap.lock() : begun;
    return locked ? swap.commit() : std::unexpected(locked.error());
}

LogSwap::LogSwap(std::filesystem::path directory)
    : directory_(std::move(directory)), work_(directory_ / undecided_swap) {}

LogSwap::~LogSwap() {
    if (work_lock_) {
        std::ignore = remove_work(work_); // the next swap tries again
    }
}

std::expected<void, std::string> LogSwap::begin() {
    if (const auto made = files_->create_directories(directory_); !made) {
        return std::unexpected(made.error().message);
    }
    const auto lock = lock_out_nodes(*files_, directory_);
    if (!lock) {
        return std::unexpected(lock.error());
    }
    if (may_exist(work_) && !files_->lock(work_)) {
        return std::unexpected(work_.string() + ": another restore is using it");
    }
    log::IoResult<void> made = remove_work(work_);
    for (const std::filesystem::path& folder : {work_, next(), work_ / "old"}) {
        made =
            log::in_order([&] { return made; }, [&] { return files_->create_directories(folder); },
                          [&] { return log::give_to_owner(folder, directory_); });
    }
    auto work_lock = made ? files_->lock(work_) : std::unexpected(made.error());
    if (!work_lock) {
        return std::unexpected(work_lock.error().message);
    }
    work_lock_ = std::move(*work_lock);
    return {};
}

std::expected<void, std::string> LogSwap::lock() {
    auto lock = lock_out_nodes(*files_, directory_);
    if (!lock) {
        return std::unexpected(lock.error());
    }
    lock_ = std::move(*lock);
    return {};
}

std::expected<std::filesystem::path, std::string> LogSwap::commit() {
    const auto decided =
        log::in_order([&] { return files_->sync_directory(next()); },
                      [&] { return files_->sync_directory(work_); },
                      [&] { return files_->rename(work_, directory_ / decided_swap); });
    if (!decided) {
        return std::unexpected(decided.error().message);
    }
    return roll_forward(*files_, directory_);
}

} // namespace concordat::app
