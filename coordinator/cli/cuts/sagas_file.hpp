#pragma once

// The file behind CONCORDAT_CUT_SAGAS_FILE. The list can exceed the size of a variable.
//
// A command may read it as another user, such as postgres. So every user may read it, but only
// under its random name, in a folder that others cannot list.
//
// Threading: one thread. Ownership: the destructor removes file and folder.

#include "coordinator/cli/cuts/cut.hpp"

#include <filesystem>
#include <set>
#include <string>

namespace concordat::cli {

class SagasFile {
public:
    SagasFile() = default;
    ~SagasFile();
    SagasFile(const SagasFile&) = delete;
    SagasFile& operator=(const SagasFile&) = delete;

    /// Writes one xid a line, and returns the file's absolute path. Call it once.
    [[nodiscard]] CutResult<std::string> write(const std::set<std::string>& sagas);

private:
    std::filesystem::path folder_;
};

} // namespace concordat::cli
