#pragma once

// `concordat restore-point`: marks one cut in the WAL of every database, and saves the group's
// state of that cut (docs/operating/restore.md).
//
// With several groups, the state of each but the first goes to a further file, with its name
// behind.
//
// Unlike a snapshot, a restore point includes prepared branches. A transaction that a restored
// group does not know is therefore finished after the recovery, and needs no check here.
//
// Threading: one thread. Errors: there is no state file. Marks of failed attempts stay in the WAL,
// under names that no later point has. Only an error in deleting old points leaves the new one.

#include "coordinator/cli/cuts/wal_servers.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace concordat::cli {

struct RestorePointOptions {
    std::string name;                 ///< the cut's id is appended
    std::string state_file;           ///< must not exist, unless `keep` adds the time to it
    std::size_t keep = 0;             ///< how many dated points stay; 0: none is dated or deleted
    std::vector<std::string> without; ///< participants that get no mark
    WalOptions wal;
};

/// A check for CLI11: the complaint about a name, or an empty text.
[[nodiscard]] std::string check_point_name(const std::string& name);

/// Once the WAL is archived and the state is on disk, records the point in the group and prints it.
[[nodiscard]] CutResult<> create_restore_point(Session& session, Databases& databases,
                                               CutOptions options,
                                               const RestorePointOptions& point);

} // namespace concordat::cli
