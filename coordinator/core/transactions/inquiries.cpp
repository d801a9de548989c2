// What became of a transaction, for participants in doubt. Only the history that would hold its
// record may say that there is none. The first row that fits gives the answer:
//
//   the stamp of another group, or an awaited service    421
//   known, unless it is aborted under another stamp      its outcome, or "undecided"
//   a branch without a stamp, and several groups         404
//   the current stamp, and no recent restore             aborted, after a tombstone
//   otherwise                                            404, until no peer has an outcome

#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/transactions.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

constexpr const char* not_known_any_more =
    "this group was restored and may have lost the transaction: its participants know the outcome, "
    "if there is one";

constexpr const char* of_another_run =
    "the branch lacks the current stamp, and the log may have gone back since its prepare: its "
    "peers know the outcome, if there is one";

constexpr const char* forgotten_perhaps = "the branch is older than the memory of this group: its "
                                          "peers know the outcome, if there is one";
/// A younger branch has lost its BEGIN, and must not wait for all of its peers.
constexpr Duration min_forgotten_age = std::chrono::minutes{1};

/// The decided transaction does not have the branch that is asked for.
bool is_foreign(const TransactionRecord& record, const InquiryRequest& request) {
    const auto& branches = record.begin.branches; // none are left when the record is forgotten
    if (!request.branch || branches.empty()) {
        return false;
    }
    const StepRun run = record.steps.empty() ? StepRun{.step = request.branch->value()}
                                             : step_run_of(*request.branch);
    return run.step >= branches.size() ||
           request.participant !=
               (run.undo ? who_undoes(branches[run.step]) : branches[run.step].participant);
}

/// The outcome of one run in a decided saga. Only a step on hold follows the decision. Any other
/// run is in doubt when a reservation has not confirmed it yet, and the leader's next call ends it.
std::optional<Outcome> outcome_of_run(const TransactionRecord& record, const StepRun& run,
                                      VolatileTransaction* live) {
    const Decide& decision = decision_of(record);
    if (std::ranges::count(decision.without_effect, BranchNumber{run.step}) != 0) {
        return Outcome::aborted;
    }
    if (record.begin.branches[run.step].step->hold) {
        return run == StepRun{.step = run.step} ? decision.outcome : Outcome::aborted;
    }
    const StepRecord& known = record.steps[run.step];
    if (known.how == StepEnd::settled || run.run < (run.undo ? known.undo_run : known.run)) {
        return Outcome::aborted;
    }
    if (live != nullptr) {
        const bool is_closed = action_of(*live, run.step).step == StepState::closed;
        return is_closed && !run.undo ? std::optional{Outcome::aborted} : std::nullopt;
    }
    return run.undo == (decision.outcome == Outcome::aborted) ? Outcome::committed
                                                              : Outcome::aborted;
}

} // namespace

/// A state from before the raise of the level may lack the id that its group drew for stamps.
bool Transactions::is_of_other_group(const Stamp& stamp) const {
    const GroupId own = state_.stamp().empty() ? state_.group() : state_.stamp().group;
    return !stamp.empty() && stamp.group != own && !(own == GroupId{} && state_.is_restored());
}

/// Under another stamp, a lost history may have committed the xid.
bool Transactions::holds_for(const TransactionRecord& record, std::optional<Outcome> outcome,
                             const Stamp& stamp) {
    return outcome != Outcome::aborted || stamp.empty() || stamp.run == record.begin.run ||
           decision_of(record).reason == DecisionReason::operator_aborted;
}

bool Transactions::refuses_stranger(RequestToken token, const InquiryRequest& request) {
    if (is_of_other_group(request.stamp)) {
        waits_.note(ListedWait::Cause::other_group, request);
        turn_.reject(token, RejectCode::misdirected,
                     "the branch belongs to group " + to_text(request.stamp.group) +
                         ", and this is group " +
                         to_text(state_.stamp().empty() ? state_.group() : state_.stamp().group),
                     request.xid);
        return true;
    }
    const ParticipantDefinition* service = state_.find_participant(request.participant);
    if (service != nullptr && service->awaited) {
        turn_.reject(token, RejectCode::misdirected,
                     "this group was restored, and '" + request.participant.value() +
                         "' has not registered here",
                     request.xid);
        return true;
    }
    return false;
}

/// A decision is final and is told at once. "Undecided" is always a safe answer.
void Transactions::serve(RequestToken token, const InquiryRequest& request) {
    if (refuses_stranger(token, request)) {
        return;
    }
    const TransactionRecord* record = find_or_remember(request.xid);
    if (record != nullptr && record->decision) {
        const bool is_foreign_branch = is_foreign(*record, request);
        if (is_foreign_branch && record->decision->outcome == Outcome::committed &&
            state_.find_participant(request.participant) == nullptr) {
            // Whoever got its own name wrong would roll back a branch that is committed.
            turn_.reject(token, RejectCode::invalid_request,
                         "Concordat-Branch names no registered participant; the name is the one "
                         "that \"participant\" of the PREPARE had",
                         request.xid);
            return;
        }
        std::optional<Outcome> outcome = record->decision->outcome;
        if (is_foreign_branch) {
            outcome = Outcome::aborted;
        } else if (request.branch && !record->steps.empty()) {
            outcome =
                outcome_of_run(*record, step_run_of(*request.branch),
                               is_finished(record->state) ? nullptr : live_.find(request.xid));
        }
        if (holds_for(*record, outcome, request.stamp) || !leaves_to_peers(token, request)) {
            waits_.erase(request.xid);
            turn_.reply(token, InquiryReply{request.xid, outcome});
        }
        return;
    }
    if (VolatileTransaction* transaction = live_.find_known(request.xid)) {
        if (!transaction->is_live()) {
            if (transaction->decision == Outcome::committed ||
                transaction->begin.run == request.stamp.run || !leaves_to_peers(token, request)) {
                turn_.reply(token, InquiryReply{request.xid, transaction->outcome()});
            }
        } else if (transaction->superseded && !transaction->decision) {
            // A ballot among participants stands in the way of ballot 0: they must finish it, and
            // do so when no coordinator answers them. What they decide is learnt (Q9).
            turn_.reply(token, Rejected{RejectCode::overloaded, "the participants are deciding",
                                        request.xid, election_retry_after, std::nullopt, false,
                                        Limit::ballot});
        } else if (turn_.now() >= transaction->deadline &&
                   transaction->driver->may_abort(*transaction)) {
            transaction->driver->deadline_passed(*transaction);
            inquire_later(token, request);
        } else {
            turn_.reply(token, InquiryReply{request.xid, std::nullopt});
        }
        return;
    }
    inquire_about_unknown(token, request);
}

bool Transactions::may_have_forgotten(Duration age) const {
    const TransactionTable& table = state_.transactions();
    return table.names().is_full() && age >= min_forgotten_age &&
           age > turn_.wall() - table.complete_since();
}

/// Answers 404 if another history may have committed the branch. An inquiry without a stamp and
/// without a branch is about joined work that has not voted, so no commit includes it.
bool Transactions::leaves_to_peers(RequestToken token, const InquiryRequest& request) {
    const bool is_own = request.stamp == state_.stamp() ||
                        (request.stamp.empty() && !request.branch && !request.is_ballot);
    const bool may_be_committed =
        !request.peers_are_undecided || turn_.now() < in_office_since_ + options_.lost_calls_last;
    const bool is_restored = state_.may_lack_history(turn_.wall());
    // Without a stamp, a branch may belong to another group of the list. Other inquiries are routed
    // by their xid, but the xid of a key names no group.
    const bool may_be_anothers = request.stamp.empty() && state_.registry().groups() &&
                                 (!is_own || !split_key_xid(request.xid).request.empty());
    if (!may_be_anothers && ((is_own && !is_restored) || !may_be_committed)) {
        return false;
    }
    waits_.note(ListedWait::Cause::unknown_history, request);
    turn_.reject(token, RejectCode::transaction_not_found,
                 is_restored ? not_known_any_more : of_another_run, request.xid);
    return true;
}

void Transactions::inquire_about_unknown(RequestToken token, const InquiryRequest& request) {
    if (leaves_to_peers(token, request)) {
        return;
    }
    if (!request.peers_are_undecided && may_have_forgotten(request.age)) {
        // A restore of its database may have brought back a branch that had committed.
        waits_.note(ListedWait::Cause::unknown_history, request);
        turn_.reject(token, RejectCode::transaction_not_found, forgotten_perhaps, request.xid);
        return;
    }
    waits_.erase(request.xid);
    if (state_.transactions().is_closed(request.xid)) {
        // Forgotten: a commit is forgotten only after everybody acknowledged it, so who is still
        // in doubt belongs to an abort.
        turn_.reply(token, InquiryReply{request.xid, Outcome::aborted});
        return;
    }
    if (!parse_xid(request.xid.value())) {
        turn_.reject(token, RejectCode::invalid_request, "xid must match [A-Za-z0-9._-]{1,64}");
        return;
    }
    if (turn_.has_room(token)) {
        const bool is_stamped = !request.stamp.empty() && !state_.stamp().empty();
        propose_tombstone(request.xid, DecisionReason::inquiry_before_decision, {},
                          is_stamped ? request.stamp.run : state_.stamp().run);
        inquire_later(token, request);
    }
}

/// Once what was proposed for it is applied.
void Transactions::inquire_later(RequestToken token, const InquiryRequest& request) {
    turn_.after_commit(token, IfLost::unknown, request.xid, [this, token, request] {
        const TransactionRecord* record = state_.find(request.xid);
        if (record != nullptr && record->decision) {
            serve(token, request);
        } else {
            turn_.reply(token, InquiryReply{request.xid, std::nullopt});
        }
    });
}

void Transactions::propose_tombstone(const Xid& xid, DecisionReason reason, std::string detail,
                                     RunId run) {
    turn_.propose(Decide{xid, Outcome::aborted, reason, std::move(detail), {}, turn_.wall(), run});
}

} // namespace concordat::core
