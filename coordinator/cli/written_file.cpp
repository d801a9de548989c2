#include "coordinator/cli/written_file.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <optional>
#include <random>
#include <system_error>

namespace concordat::cli {

namespace {

// Each has a sync of its own: the log of a node on the same disk would wait for the whole file.
constexpr std::size_t piece_bytes = 128UL << 10;

bool synced(int descriptor) {
    return ::fsync(descriptor) == 0 || errno == EINVAL; // the file system has no such thing
}

bool write_all(int descriptor, const std::string& text) {
    std::size_t unsynced = 0;
    for (std::size_t done = 0; done < text.size();) {
        const std::size_t most = std::min(piece_bytes - unsynced, text.size() - done);
        const ssize_t count = ::write(descriptor, text.data() + done, most);
        if (count < 0 && errno == EINTR) {
            continue;
        }
        if (count <= 0) {
            return false;
        }
        done += static_cast<std::size_t>(count);
        unsynced += static_cast<std::size_t>(count);
        if (unsynced == piece_bytes) {
            unsynced = 0;
            if (!synced(descriptor)) {
                return false;
            }
        }
    }
    return synced(descriptor);
}

bool sync_folder_of(const std::filesystem::path& file) {
    const std::filesystem::path folder = file.has_parent_path() ? file.parent_path() : ".";
    const int descriptor = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) {
        return errno == EACCES; // who may write there need not be allowed to read
    }
    const bool is_synced = synced(descriptor);
    ::close(descriptor);
    return is_synced;
}

/// Of this process: "/dev/fd/3", and "/dev/stdout" behind its link. Opened anew it would lose its
/// place, and may belong to somebody else.
std::optional<int> own_descriptor(const std::filesystem::path& file) {
    const std::filesystem::path folder = file.parent_path();
    if (folder != "/proc/self/fd" && folder != "/dev/fd") {
        return std::nullopt;
    }
    const std::string name = file.filename();
    int number = -1;
    const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
    return error == std::errc{} && end == name.data() + name.size() ? std::optional{number}
                                                                    : std::nullopt;
}

/// A pipe or a device.
bool write_into(const std::filesystem::path& file, const std::string& text) {
    const int descriptor = ::open(file.c_str(), O_WRONLY | O_CLOEXEC);
    if (descriptor < 0) {
        return false;
    }
    const bool is_written = write_all(descriptor, text);
    const int error = errno;
    ::close(descriptor);
    errno = error;
    return is_written;
}

bool replace_file(const std::filesystem::path& file, const std::string& text, mode_t mode) {
    // A name of its own: another command may write the same file, and nothing else may be lost.
    const std::string unfinished =
        file.string() + "." + std::to_string(std::random_device{}()) + ".tmp";
    const int descriptor =
        ::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (descriptor < 0) {
        return false;
    }
    const bool is_there =
        write_all(descriptor, text) && ::rename(unfinished.c_str(), file.c_str()) == 0;
    const int error = errno;
    ::close(descriptor);
    if (!is_there) {
        ::unlink(unfinished.c_str());
        errno = error;
        return false;
    }
    return sync_folder_of(file);
}

/// Follows links up to a descriptor of this process. Nothing if they form a circle.
std::optional<std::filesystem::path> behind_links(std::filesystem::path place) {
    constexpr int most_links = 40; // as the kernel has it
    for (int links = 0; links <= most_links; ++links) {
        std::error_code error;
        const std::filesystem::path target = std::filesystem::read_symlink(place, error);
        if (error || own_descriptor(place)) {
            return place;
        }
        place = place.parent_path() / target;
    }
    return std::nullopt;
}

} // namespace

bool is_replaced_when_written(const std::filesystem::path& file) {
    const auto place = behind_links(file);
    struct stat about{};
    return place && !own_descriptor(*place) &&
           (::stat(place->c_str(), &about) != 0 || S_ISREG(about.st_mode));
}

bool link_whole_file(const std::filesystem::path& file, const std::filesystem::path& name) {
    return ::linkat(AT_FDCWD, file.c_str(), AT_FDCWD, name.c_str(), AT_SYMLINK_FOLLOW) == 0 &&
           sync_folder_of(name);
}

bool write_whole_file(const std::filesystem::path& file, const std::string& text, mode_t mode) {
    const auto place = behind_links(file);
    if (!place) {
        errno = ELOOP;
        return false;
    }
    if (const auto descriptor = own_descriptor(*place)) {
        return write_all(*descriptor, text);
    }
    return is_replaced_when_written(*place) ? replace_file(*place, text, mode)
                                            : write_into(*place, text);
}

} // namespace concordat::cli
