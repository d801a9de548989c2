#include "coordinator/core/transactions/histories/uses.hpp"

#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

constexpr const char* used_by_other_request =
    "another request was submitted under this xid before: begin a new transaction";

constexpr const char* used_at_other_databases =
    "this xid was used before, when a participant had another database: reconcile your data";

/// The lowest bits of a nonce count the bound branches, and the next ones are a hash of their ids.
constexpr std::uint64_t count_mask = 0x3F;
constexpr std::uint64_t databases_mask = 0xFF'FFFF;

/// A database that has taken a name since lacks the earlier use, so its answers prove nothing.
bool had_other_databases(const Use& first, const Use& own) noexcept {
    const std::uint64_t difference = first.nonce ^ own.nonce;
    return (difference & count_mask) == 0 && (difference & databases_mask) != 0;
}

/// FNV-1a. Participants store the result, so it must never change.
std::uint64_t folded(std::uint64_t hash, std::string_view digest) noexcept {
    for (const char c : digest) {
        hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3U;
    }
    return hash;
}

bool is_tombstone(const CallResult::Answer& answer) {
    const auto* voted = std::get_if<CallResult::Voted>(&answer);
    const auto* decided = std::get_if<CallResult::Decided>(&answer);
    const auto* refused = std::get_if<CallResult::Refused>(&answer);
    return (voted != nullptr && voted->vote == Vote::no) ||
           (decided != nullptr && decided->outcome == Outcome::aborted) ||
           (refused != nullptr && refused->outcome == Outcome::aborted);
}

CallResult::Answer as_refusal(Operation operation, const char* reason) {
    if (operation == Operation::abort) {
        return CallResult::Done{};
    }
    if (operation == Operation::prepare) {
        return CallResult::Voted{Vote::no, reason};
    }
    return CallResult::Decided{Outcome::aborted, reason};
}

/// Says which use did the work that a branch reports.
enum class WorkOrigin : std::uint8_t { other_request, other_databases, this_use, earlier_use };

WorkOrigin origin_of(const Use& first, const Use& own) noexcept {
    if (first.digest != own.digest) {
        return WorkOrigin::other_request;
    }
    if (had_other_databases(first, own)) {
        return WorkOrigin::other_databases;
    }
    return first == own ? WorkOrigin::this_use : WorkOrigin::earlier_use;
}

bool shows_tombstone(const CallResult& result) {
    return !result.first_use && is_tombstone(result.answer);
}

/// A branch that is prepared under another stamp refuses an abort that names this use.
bool refuses_abort(const VolatileBranch& branch, const CallResult::Answer& answer,
                   const FirstUse& first) {
    return branch.operation == Operation::abort && !first.is_committed &&
           std::holds_alternative<CallResult::Refused>(answer);
}

/// Says whether the abort of this use may also roll back what an earlier one has prepared. An
/// earlier use of an interactive transaction may have had other branches, so no proof covers it.
bool may_roll_back_earlier_use(const VolatileTransaction& transaction, const Use& first,
                               const ReplicatedState& state) {
    const EarlierUses& earlier = transaction.earlier_uses;
    const auto& decision = state.find(transaction.xid)->decision;
    const bool is_proven = earlier.cannot_have_committed() &&
                           transaction.begin.mode == Mode::submit &&
                           (transaction.saga || !earlier.has_committed_branch());
    const bool is_ordered = !transaction.saga && first.stamp.group == state.stamp().group &&
                            decision && decision->reason == DecisionReason::operator_aborted;
    return is_proven || is_ordered;
}

CallResult::Answer after_refused_abort(const VolatileBranch& branch, const Use& first) {
    const VolatileTransaction& transaction = *branch.transaction;
    const bool may_get_proof =
        transaction.saga && (transaction.saga->plan.open(progress_of(transaction)) &
                             ~transaction.saga->plan.on_hold()) != 0;
    if (branch.may_roll_back || may_get_proof) {
        return CallResult::Later{{},
                                 "the branch is prepared under the stamp " + to_text(first.stamp)};
    }
    return CallResult::Done{}; // it asks its peers, and is listed as a wait if they do not know
}

/// Returns what an answer about the work of an earlier use means for this use.
CallResult::Answer effective_answer(const VolatileBranch& branch, CallResult::Answer answer,
                                    const FirstUse& first, const Use& own) {
    const VolatileTransaction& transaction = *branch.transaction;
    const bool is_refused = std::holds_alternative<CallResult::Refused>(answer);
    if (refuses_abort(branch, answer, first)) {
        return after_refused_abort(branch, first.use);
    }
    if (branch.operation == Operation::commit_one_phase && is_refused && !transaction.saga) {
        // A reservation has refused the epoch. Once it is reserved, its recovery confirms it.
        return first.is_committed
                   ? CallResult::Answer{CallResult::Decided{Outcome::committed, {}}}
                   : CallResult::Later{{}, "an earlier use of this xid has reserved it"};
    }
    if (branch.operation != Operation::prepare) {
        return answer;
    }
    // Unless this epoch is higher, the branch keeps its first capability. No ballot of this use
    // could then end it after PRECOMMIT. The epochs of two groups are often equal.
    if (transaction.begin.protocol == Protocol::three_phase && !first.is_committed &&
        !transaction.earlier_uses.has_committed_branch() &&
        (first.use.stamp.group != own.stamp.group || is_refused)) {
        return CallResult::Voted{Vote::no,
                                 "an earlier use of this xid is still in doubt, and may commit"};
    }
    const bool uses_plain_result =
        branch.spec.step && (branch.spec.step->uses & transaction.saga->plan.plain()) != 0;
    if (is_refused && transaction.begin.mode == Mode::submit && first.use.stamp != own.stamp &&
        !uses_plain_result) {
        // The payload is the same, so the branch has refused the epoch of another history.
        return CallResult::Voted{Vote::yes, {}};
    }
    return answer;
}

} // namespace

std::uint64_t make_nonce(std::uint64_t random, const std::vector<BranchSpec>& branches) noexcept {
    std::uint64_t count = 0;
    std::uint64_t hash = 0;
    for (const BranchSpec& branch : branches) {
        count += branch.database == DatabaseId{} ? 0U : 1U;
        hash = (hash ^ branch.database.value()) * 0x9e3779b97f4a7c15U;
    }
    return std::max(random & ~databases_mask, databases_mask + 1) | (hash >> 40U & ~count_mask) |
           (count & count_mask);
}

Use use_of(const Begin& begin, const BranchSpec& branch, const ReplicatedState& state) {
    Use use{{state.stamp().group, begin.run}, begin.nonce};
    if (begin.nonce != 0) {
        const Digest& digest = begin.digest;
        use.digest = folded(0xcbf29ce484222325U, digest.value.empty() ? digest.text : digest.value);
        if (branch.step) { // the request of an interactive saga does not cover its steps
            use.digest = folded(use.digest, branch.step->digest);
        }
    }
    return use;
}

bool is_unrelated(const Use& first, const Use& own) noexcept {
    const WorkOrigin origin = origin_of(first, own);
    return origin == WorkOrigin::other_request || origin == WorkOrigin::other_databases;
}

void name_use(const VolatileBranch& branch, const ReplicatedState& state, ParticipantCall& call) {
    const VolatileTransaction& transaction = *branch.transaction;
    call.database = branch.spec.database;
    const Operation operation = branch.operation;
    if (operation == Operation::prepare || operation == Operation::commit_one_phase ||
        operation == Operation::seal || (operation == Operation::abort && !branch.may_roll_back)) {
        call.use = use_of(transaction.begin, branch.spec, state);
        // Only a participant with an id is known to accept the member.
        call.tells_use = !call.use.stamp.empty() && !(transaction.saga && undoes(branch)) &&
                         (call.database != DatabaseId{} || call.target->database != DatabaseId{});
    }
}

void compare_uses(VolatileBranch& branch, CallResult& result, const ReplicatedState& state) {
    VolatileTransaction& transaction = *branch.transaction;
    EarlierUses& earlier = transaction.earlier_uses;
    if (!earlier.are_possible()) {
        return;
    }
    branch.shows_tombstone = shows_tombstone(result);
    if (branch.shows_tombstone && !transaction.saga) { // a step may have a later run
        earlier.note_proof();
    }
    if (!result.first_use) {
        return;
    }
    const FirstUse& first = *result.first_use;
    const Use own = use_of(transaction.begin, branch.spec, state);
    switch (origin_of(first.use, own)) {
    case WorkOrigin::other_request:
        result.answer = as_refusal(branch.operation, used_by_other_request);
        return;
    case WorkOrigin::other_databases:
        result.answer = as_refusal(branch.operation, used_at_other_databases);
        return;
    case WorkOrigin::this_use:
        branch.may_roll_back = true;
        if (!is_of_lost_group(transaction, state)) { // Otherwise this use may have committed.
            earlier.note_proof();
        }
        return;
    case WorkOrigin::earlier_use:
        earlier.note_work(first.is_committed && transaction.begin.mode == Mode::submit);
        if (refuses_abort(branch, result.answer, first)) {
            branch.may_roll_back = may_roll_back_earlier_use(transaction, first.use, state);
        }
        result.answer = effective_answer(branch, std::move(result.answer), first, own);
        return;
    }
}

} // namespace concordat::core
