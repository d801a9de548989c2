#pragma once

// `concordat snapshot`: runs a command with one exported snapshot of each database, all from one
// cut. The cut covers every participant that may use one of these databases.
//
// Threading: one thread. Errors: the command has not run.

#include "coordinator/cli/cuts/databases.hpp"

#include <string>
#include <vector>

namespace concordat::cli {

/// The exit status when there are no snapshots. Lower ones belong to the command.
inline constexpr int exit_no_snapshot = 125;

struct SnapshotOptions {
    std::vector<std::string> command;
    bool accepts_sagas = false; ///< otherwise a cut with unfinished sagas is repeated
};

/// Keeps the snapshots until the command ends, and returns its exit status.
[[nodiscard]] CutResult<int> run_with_snapshots(Session& session, Databases& databases,
                                                CutOptions options,
                                                const SnapshotOptions& snapshot);

} // namespace concordat::cli
