#pragma once

// Which participants use the databases of a cut. The registry has the id of each participant's
// database, and the database has it in concordat_identity.
//
// Snapshots and restore points cover a whole database, so the tables of all its schemas count.
//
// Threading: one thread. Errors: nothing was written.

#include "coordinator/cli/cuts/databases.hpp"

#include <map>
#include <set>
#include <string>
#include <vector>

namespace concordat::cli {

struct RegisteredParticipant {
    std::string database; ///< its id; empty: the group knows none
    bool is_plain = false;
};
using RegisteredParticipants = std::map<std::string, RegisteredParticipant>;

/// The role `cut` is refused.
[[nodiscard]] CutResult<RegisteredParticipants> list_registered(Session& session);

/// Concordat's tables in one database, as far as the session's role sees them.
struct DatabaseIdentity {
    std::vector<std::string> schemas; ///< quoted; those with concordat_outcome and concordat_branch
    bool shows_branches = true;       ///< the role may read these two tables in all of them
    bool has_id_table = false;
    std::set<std::string> ids;
    std::string grant; ///< what the role lacks to read all ids; empty: nothing

    [[nodiscard]] bool shows_all_ids() const { return grant.empty() && !ids.empty(); }
};
using DatabaseIdentities = std::map<std::string, DatabaseIdentity>; ///< by participant

[[nodiscard]] CutResult<DatabaseIdentities> read_identities(Databases& databases);

/// Refuses a name that is not registered, and a database that lacks the id of its participant.
[[nodiscard]] CutResult<> check_ids(const RegisteredParticipants& registered,
                                    const DatabaseIdentities& identities);

/// Refuses a database with lost commits that are not recorded as repaired. It passes a role that
/// may not read them.
[[nodiscard]] CutResult<> check_losses(Session& session, const RegisteredParticipants& registered,
                                       const DatabaseIdentities& identities);

/// After check_ids(). Where ids prove nothing, it looks for branches that the participant's peers
/// name, and refuses a database that has none of them. Participants in `exempt` are
/// skipped.
[[nodiscard]] CutResult<> check_owners(Databases& databases,
                                       const RegisteredParticipants& registered,
                                       const DatabaseIdentities& identities,
                                       const std::vector<std::string>& exempt);

} // namespace concordat::cli
