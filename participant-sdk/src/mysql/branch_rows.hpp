#pragma once

// What XA branches and reservations share: the meaning of a branch's row, and the answers that
// follow from it. The statements and their order belong to each style.
//
// Threading: pure, or one thread for each session.

#include "participant-sdk/src/mysql/session_pool.hpp"
#include "participant-sdk/src/store/answers.hpp"

#include <concordat/resource.hpp>

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace concordat::mysql {

using store::twice;

enum class State : std::uint8_t { fresh, prepared, committed, aborted, read_only };
enum class Phases : std::uint8_t { one, two };

/// What the database says about a branch.
struct Facts {
    State state = State::fresh;
    std::string reason{}; ///< of an abort, or else the result
    std::uint64_t epoch = 0;
    std::string work{};    ///< digest of the payload; empty: unknown
    std::string context{}; ///< as store::encode_context() writes it
    /// The member "first_use" of the context. Its "use" proves nothing: released procedures replace
    /// it.
    std::string use{};

    [[nodiscard]] FirstUse first_use() const;
};
using Cells = std::span<const std::optional<std::string>>;
/// From five cells in the order of the members.
[[nodiscard]] Facts facts_in(Cells cells);

/// `xid = '…' AND branch = …`, and the same for SET.
[[nodiscard]] std::string sql_where(const BranchKey& key);
[[nodiscard]] std::string sql_set_key(const BranchKey& key);
/// The branch in two cells. Nothing: the SDK has not written them.
[[nodiscard]] std::optional<BranchKey> key_in(Cells cells);

/// Assignments of `epoch`, `work` and `context`. A context that the session cannot send is left out
/// of a refusal, which must be recorded in any case.
[[nodiscard]] std::string sql_set_call(const Session& session, const PrepareOrder& order,
                                       bool is_refusal);
/// The assignment of `context` for a step, which keeps only its use.
[[nodiscard]] std::string sql_set_step(const PrepareOrder& order);
/// The value of `context` after a prepare of a later epoch. A later leader may have begun the
/// transaction anew, with another capability. A call with other work is refused, and its peers must
/// not take this branch for one of theirs.
[[nodiscard]] std::string sql_next_context(const Facts& facts, const PrepareOrder& order);
/// Looks for the step of an undo in the undo's transaction, and rolls that back unless it is found.
[[nodiscard]] std::expected<bool, NotDone> find_step(Session& session, Style style,
                                                     const BranchKey& step);
/// The step that the branch undoes, if it is an undo.
[[nodiscard]] std::optional<BranchKey> step_undone_by(const BranchKey& key,
                                                      std::string_view payload);
[[nodiscard]] bool is_same_work(const Facts& facts, const PrepareOrder& order);

/// The answers for a branch that is not fresh.
[[nodiscard]] std::expected<VoteCast, NotDone> vote_of(const Facts& facts,
                                                       const PrepareOrder& order);
[[nodiscard]] std::expected<OnePhaseResult, NotDone> outcome_of(const Facts& facts);

inline constexpr std::string_view ballot_columns =
    "promised_round, promised_proposer, accepted_round, accepted_proposer, accepted_value";
/// `ballots` are the cells of ballot_columns, or none.
[[nodiscard]] AcceptorState acceptor_of(const Facts& facts, Cells ballots);
[[nodiscard]] std::string sql_set_ballots(const AcceptorState& state);
/// The reason of a tombstone that an acceptor's rule asks for.
[[nodiscard]] std::string tombstone_reason(const AcceptorState& state);
inline constexpr const char* was_aborted = "the transaction was aborted";

/// From the cells xid, branch, age in milliseconds, context.
[[nodiscard]] std::optional<InDoubtBranch> in_doubt_in(Cells cells);

/// Records that the branch contradicts the decision, and returns the refusal. Rolls back first.
[[nodiscard]] NotDone contradiction(Session& session, const BranchKey& key, Outcome decided,
                                    const Facts& found);

/// The statements had no effect.
[[nodiscard]] NotDone nothing_done(const SqlError& error);
/// The statements may have had their effect.
[[nodiscard]] NotDone effect_unknown(const SqlError& error);
/// For a call that failed before its work. Missing rights or tables refuse a prepare, so that its
/// transaction aborts at once. A lock means that another call is at work, and may commit.
[[nodiscard]] NotDone not_begun(const SqlError& error, Phases phases);

} // namespace concordat::mysql
