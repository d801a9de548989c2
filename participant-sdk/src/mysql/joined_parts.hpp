#pragma once

// The database's side of joined transactions: "On MySQL" in docs/internals/joining.md.
//
// It writes the same rows as the procedures of the other libraries, but does not call them. So it
// needs only one more table, concordat_part.
//
// Threading: any thread, and one for each session.

#include "participant-sdk/src/mysql/branch_rows.hpp"
#include "participant-sdk/src/store/joined_work.hpp"

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace concordat::mysql {

/// What the parts of one service share.
struct PartSetting {
    SessionPool& pool; ///< the resource's, for statements outside a part
    store::BranchHooks& hooks;
    std::string participant;
    /// Fails if the user could not abort a prepared branch.
    std::function<std::expected<void, SqlError>(Session&)> check_rights;
};

[[nodiscard]] std::unique_ptr<store::JoinedDatabase> open_parts(PartSetting setting,
                                                                std::size_t connections);

/// Turns the facts of a branch that is not fresh into those that vote_of() needs for a joined step.
/// The first vote of a prepared part stores its context.
[[nodiscard]] std::expected<Facts, SqlError> facts_for_vote(Session& session,
                                                            const PrepareOrder& order, Facts facts);

/// The XA ids of the parts for which this process has voted. They spare a commit the search.
class VotedParts {
public:
    void note(const BranchKey& key, const Facts& facts);
    /// The second half of the id, or an empty text.
    [[nodiscard]] std::string take(const BranchKey& key);

private:
    std::mutex mutex_;
    std::map<BranchKey, std::string> halves_;
};

} // namespace concordat::mysql
