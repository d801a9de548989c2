// What participants are asked, and what their answers mean to their branches.

#include "coordinator/core/assert.hpp"
#include "coordinator/core/transactions/two_phase/driver.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

constexpr Duration contention_lasts = std::chrono::hours{1};
/// A participant that serves no sagas may fail every seal. One try in so many is the call itself.
constexpr std::uint32_t tries_per_repeated_call = 8;

/// With them participants find out the outcome among themselves.
std::vector<Peer> peers_of(const VolatileBranch& branch, const ReplicatedState& state) {
    const std::vector<VolatileBranch>& branches = branch.transaction->branches;
    std::vector<Peer> peers;
    peers.reserve(branches.size() - 1);
    for (const VolatileBranch& other : branches) {
        if (&other != &branch) {
            const ParticipantDefinition* known = state.find_participant(other.spec.participant);
            peers.push_back({other.branch, other.spec.participant,
                             known == nullptr ? std::string{} : known->base_url,
                             other.spec.database});
        }
    }
    return peers;
}

} // namespace

void TwoPhaseDriver::fill(VolatileBranch& branch, ParticipantCall& call) {
    VolatileTransaction& transaction = *branch.transaction;
    if (branch.operation == Operation::prepare) {
        branch.may_be_prepared = true;
        call.payload = branch.spec.payload;
        // An answer after the deadline is of no use and would only hold the participant's slot.
        call.timeout = std::clamp<Duration>(transaction.deadline - turn_.now(),
                                            std::chrono::milliseconds{1}, call.timeout);
        call.capability = transaction.begin.capability;
        call.peers = peers_of(branch, state_);
    } else if (branch.operation == Operation::commit_one_phase) {
        branch.may_be_prepared = true;
        transaction.one_phase_sent = true;
        // A single branch has no quorum. If it took itself for a three-phase branch, its recovery
        // would wait for a ballot that nobody can run.
        call.protocol = Protocol::two_phase;
        call.payload = branch.spec.payload;
    }
}

void TwoPhaseDriver::answered(VolatileBranch& branch, CallResult& result) {
    const bool is_settled = branch.transaction->decision.has_value();
    branch.refusal = kind_of_refusal(result.answer);
    if (branch.refusal == RefusalKind::conflict) {
        branch.lane->contended_until = turn_.now() + contention_lasts;
    }
    if (!is_settled && branch.transaction->stage == Stage::sealing) {
        proof_answered(branch, result);
        return;
    }
    switch (branch.operation) {
    case Operation::prepare:
        prepare_answered(branch, result);
        return;
    case Operation::commit:
    case Operation::abort:
        delivery_answered(branch, result);
        return;
    case Operation::commit_one_phase:
        if (!is_settled) {
            one_phase_answered(branch, result);
        }
        return;
    case Operation::seal:
        if (!is_settled) {
            seal_answered(branch, result);
        }
        return;
    case Operation::pre_commit:
    case Operation::learn:
        return; // other protocols
    }
}

// ----------------------------------------------------------------------------------------- votes

void TwoPhaseDriver::prepare_answered(VolatileBranch& branch, CallResult& result) {
    if (auto* vote = std::get_if<CallResult::Voted>(&result.answer)) {
        if (vote->vote == Vote::no || keep_result(branch, std::move(vote->result)) ||
            !abort_without_result(branch)) {
            voted(branch, vote->vote, std::move(vote->reason));
        }
    } else if (auto* refused = std::get_if<CallResult::Refused>(&result.answer)) {
        voted(branch, Vote::no, std::move(refused->reason));
    } else if (const auto* decided = std::get_if<CallResult::Decided>(&result.answer)) {
        if (decided->outcome == Outcome::committed && state_.is_restored()) {
            // Its client submits again what this group has lost. The first who knows is enough.
            if (!branch.transaction->decision) {
                participants_decided(branch, Outcome::committed);
            }
            return;
        }
        if (decided->outcome == Outcome::committed) {
            // Undecided here and committed there: the xid was used before, or somebody interfered.
            alarm(branch, "committed before it was asked to prepare");
        }
        voted(branch, Vote::no, "the branch has an outcome already");
    } else if (!branch.transaction->decision) {
        calls_.again_later(branch, result);
    }
}

bool TwoPhaseDriver::keep_result(VolatileBranch& branch, SharedBytes result) {
    if (!branch.spec.wants_result) {
        return true;
    }
    branch.result = std::move(result);
    live_.keep_results(*branch.transaction);
    return branch.result != nullptr;
}

/// An earlier use of the xid may have committed. Then the vote counts, and the result stays
/// unknown.
bool TwoPhaseDriver::abort_without_result(VolatileBranch& branch) {
    VolatileTransaction& transaction = *branch.transaction;
    branch.vote = VoteState::yes; // so that the abort reaches it
    const EarlierUses& earlier = transaction.earlier_uses;
    if (transaction.decision || !may_abort(transaction) ||
        earlier.need_proof(earlier.are_possible() && state_.may_lack_history(turn_.wall()))) {
        return false;
    }
    decide(transaction, Outcome::aborted, DecisionReason::participant_refused,
           branch.spec.participant.value() + ": " + result_is_missing);
    return true;
}

void TwoPhaseDriver::voted(VolatileBranch& branch, Vote vote, std::string reason) {
    VolatileTransaction& transaction = *branch.transaction;
    branch.last_error.clear();
    switch (vote) {
    case Vote::yes:
        branch.vote = VoteState::yes;
        live_.note(transaction, EventKind::voted_yes, &branch);
        break;
    case Vote::read_only:
        branch.vote = VoteState::read_only;
        live_.note(transaction, EventKind::voted_read_only, &branch);
        break;
    case Vote::no:
        branch.vote = VoteState::no;
        live_.note(transaction, EventKind::voted_no, &branch, reason);
        branch.last_error = std::move(reason);
        break;
    }
    if (!transaction.decision) {
        advance(transaction);
    }
}

/// Once a call was sent, only the participant knows the outcome. Not even "later" proves anything:
/// a proxy may have repeated the call, and the other copy may still commit.
void TwoPhaseDriver::one_phase_answered(VolatileBranch& branch, CallResult& result) {
    VolatileTransaction& transaction = *branch.transaction;
    if (std::holds_alternative<CallResult::Done>(result.answer)) {
        acknowledged(branch, VoteState::committed);
    } else if (auto* vote = std::get_if<CallResult::Voted>(&result.answer)) {
        // It may have prepared only: then COMMIT is delivered like any other.
        keep_result(branch, std::move(vote->result));
        voted(branch, vote->vote, std::move(vote->reason));
    } else if (auto* refused = std::get_if<CallResult::Refused>(&result.answer)) {
        voted(branch, Vote::no, std::move(refused->reason));
    } else if (auto* decided = std::get_if<CallResult::Decided>(&result.answer)) {
        if (decided->outcome == Outcome::committed) {
            keep_result(branch, decided->result.value_or(nullptr));
            acknowledged(branch, VoteState::committed);
        } else {
            voted(branch, Vote::no, std::move(decided->reason));
        }
    } else {
        transaction.one_phase_sent = branch.may_have_arrived;
        branch.may_be_prepared = transaction.one_phase_sent;
        calls_.again_later(branch, result);
        if (const auto& wanted = transaction.wanted_abort) {
            branch.operation = Operation::seal;
            abort(transaction, wanted->reason, wanted->detail);
        }
    }
}

void TwoPhaseDriver::seal_answered(VolatileBranch& branch, CallResult& result) {
    VolatileTransaction& transaction = *branch.transaction;
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    if (decided == nullptr) {
        const bool has_failed = std::holds_alternative<CallResult::Later>(result.answer) ||
                                std::holds_alternative<CallResult::Unknown>(result.answer);
        calls_.again_later(branch, result);
        // If the participant cannot seal, only the call itself tells the outcome.
        if (!has_failed || (result.was_sent && branch.tries % tries_per_repeated_call == 0)) {
            branch.operation = Operation::commit_one_phase;
        }
    } else if (decided->outcome == Outcome::committed) {
        keep_result(branch, decided->result.value_or(nullptr));
        acknowledged(branch, VoteState::committed);
    } else {
        branch.may_be_prepared = false;
        decide(transaction, Outcome::aborted, transaction.wanted_abort->reason,
               transaction.wanted_abort->detail);
    }
}

void TwoPhaseDriver::participants_decided(VolatileBranch& branch, Outcome outcome) {
    branch.last_error.clear();
    decide(*branch.transaction, outcome, DecisionReason::participants_terminated,
           branch.spec.participant.value());
}

// ------------------------------------------------------------------------------- acknowledgements

void TwoPhaseDriver::delivery_answered(VolatileBranch& branch, CallResult& result) {
    const bool commit = branch.operation == Operation::commit;
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    if (std::holds_alternative<CallResult::Done>(result.answer) ||
        (decided != nullptr && decided->outcome == branch.transaction->outcome())) {
        acknowledged(branch, commit ? VoteState::committed : VoteState::aborted);
        return;
    }
    auto* refused = std::get_if<CallResult::Refused>(&result.answer);
    if (refused == nullptr && decided == nullptr) {
        calls_.again_later(branch, result);
        return;
    }
    std::string detail =
        refused == nullptr ? "the participant has another outcome" : std::move(refused->reason);
    if (!commit) {
        alarm(branch, detail);
        branch.last_error = std::move(detail);
        branch.vote = VoteState::no;
        advance(*branch.transaction);
        return;
    }
    // The decision stands: somebody must repair the participant, until then we keep asking.
    if (!std::exchange(branch.has_other_outcome, true)) {
        alarm(branch, detail);
    }
    calls_.again_later(branch, std::move(detail));
}

void TwoPhaseDriver::acknowledged(VolatileBranch& branch, VoteState state) {
    branch.vote = state;
    branch.last_error.clear();
    live_.note(*branch.transaction, EventKind::acknowledged, &branch);
    advance(*branch.transaction);
}

/// Something outside the protocol happened to a branch: never repaired silently, always shown.
void TwoPhaseDriver::alarm(VolatileBranch& branch, std::string detail) {
    ++figures_.heuristic_alarms;
    live_.note(*branch.transaction, EventKind::alarm, &branch, std::move(detail));
}

} // namespace concordat::core
