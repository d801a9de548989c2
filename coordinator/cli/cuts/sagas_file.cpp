#include "coordinator/cli/cuts/sagas_file.hpp"

#include <fmt/format.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <random>
#include <vector>

namespace concordat::cli {
namespace {

bool lets_others_in(const std::filesystem::path& folder) {
    struct stat about{};
    return ::stat(folder.c_str(), &about) == 0 && (about.st_mode & S_IXOTH) != 0 &&
           (!folder.has_relative_path() || lets_others_in(folder.parent_path()));
}

/// TMPDIR is often private to its user. A container with a read-only root still has /dev/shm.
std::vector<std::filesystem::path> temporary_folders() {
    std::vector<std::filesystem::path> folders{"/tmp", "/dev/shm"};
    std::error_code error;
    const auto own = std::filesystem::canonical(std::filesystem::temp_directory_path(error), error);
    if (!error) {
        folders.insert(lets_others_in(own) ? folders.begin() : folders.end(), own);
    }
    return folders;
}

} // namespace

SagasFile::~SagasFile() {
    if (!folder_.empty()) {
        std::error_code ignored;
        std::filesystem::remove_all(folder_, ignored);
    }
}

CutResult<std::string> SagasFile::write(const std::set<std::string>& sagas) {
    const auto failure = [] {
        return std::unexpected(
            CutFailure{ExitCode::refused,
                       fmt::format("the list of sagas cannot be stored: {}", std::strerror(errno)),
                       "Name a writable folder in TMPDIR"});
    };
    for (const auto& parent : temporary_folders()) {
        std::string name = parent / "concordat-cut-XXXXXX";
        if (::mkdtemp(name.data()) != nullptr) {
            folder_ = name;
            break;
        }
    }
    if (folder_.empty()) {
        return failure();
    }
    std::random_device device;
    std::string path =
        folder_ / fmt::format("sagas-{:08x}{:08x}{:08x}", device(), device(), device());
    std::ofstream file(path);
    for (const std::string& xid : sagas) {
        file << xid << '\n';
    }
    file.close();
    if (!file || ::chmod(path.c_str(), 0644) != 0 || ::chmod(folder_.c_str(), 0711) != 0) {
        return failure();
    }
    return path;
}

} // namespace concordat::cli
