// What became of a transaction, for clients and for participants in doubt.
//
// A read is linearizable when some log entry that was appended after the read arrived has been
// committed under this leadership. All reads of a turn share one entry, and any entry will do.
// Decided outcomes never change (I4), so they are answered without waiting.

#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/transactions.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

constexpr const char* not_known_any_more =
    "this group was restored and may have lost the transaction: its participants know the outcome, "
    "if there is one";

constexpr const char* forgotten_perhaps = "the branch is older than the memory of this group: its "
                                          "peers know the outcome, if there is one";
/// A younger branch has lost its BEGIN, and must not wait for all of its peers.
constexpr Duration min_forgotten_age = std::chrono::minutes{1};
constexpr std::size_t max_left_to_peers = 10'000;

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

const TransactionRecord* Transactions::find_or_remember(const Xid& xid) {
    if (const TransactionRecord* record = state_.find(xid)) {
        return record;
    }
    const TransactionTable& known = state_.transactions();
    const auto remembered = known.names().find(FinishedNames::Kind::xid, xid.value());
    if (!remembered) {
        return nullptr;
    }
    if (const TransactionRecord* aborted = known.forgotten_aborts().find(xid)) {
        return aborted;
    }
    remembered_ = make_remembered(xid, remembered->ending);
    return &remembered_;
}

void Transactions::serve(RequestToken token, GetRequest&& request, bool confirmed) {
    if (!turn_.is_serving() && !request.stale_allowed) {
        turn_.reject_without_leader(token);
        return;
    }
    const TransactionRecord* record = find_or_remember(request.xid);
    if (!turn_.is_serving() || (record != nullptr && is_finished(record->state))) {
        if (record == nullptr) {
            turn_.reject(token, RejectCode::transaction_not_found, "no such transaction",
                         request.xid);
            return;
        }
        // A follower does not wait: it cannot know when something will change.
        const bool pending = !is_finished(record->state) && request.wait_index &&
                             record->changed_index <= *request.wait_index;
        clients_.reply(token, *record, pending, false, true);
        return;
    }
    if (!confirmed && !request.stale_allowed) {
        confirm(token, std::move(request));
        return;
    }
    if (record == nullptr) {
        turn_.reject(token, RejectCode::transaction_not_found, "no such transaction", request.xid);
        return;
    }
    if (!request.wait_index || record->changed_index > *request.wait_index) {
        clients_.reply(token, *record, false, false, true);
        return;
    }
    if (turn_.has_room(token)) {
        Waiter waiter;
        waiter.token = token;
        waiter.purpose = Waiter::Purpose::watch;
        waiter.newer_than = *request.wait_index;
        clients_.add(*live_.find(request.xid), waiter, request.wait_limit);
    }
}

/// "What became of xid?" from a participant in doubt. A decision is final and is told at once;
/// "not decided yet" is always a safe answer; an unknown xid is aborted in the log first. A
/// restored group leaves that to the participants: any of them that knows the outcome is right.
void Transactions::serve(RequestToken token, const InquiryRequest& request) {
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
        turn_.reply(token, InquiryReply{request.xid, outcome});
        return;
    }
    if (VolatileTransaction* transaction = live_.find_known(request.xid)) {
        if (!transaction->is_live()) {
            turn_.reply(token, InquiryReply{request.xid, transaction->proposed_outcome});
        } else if (transaction->superseded && !transaction->decision_proposed) {
            // A ballot among participants stands in the way of ballot 0: they must finish it, and
            // do so when no coordinator answers them. What they decide is learnt (Q9).
            turn_.reply(token, Rejected{RejectCode::overloaded, "the participants are deciding",
                                        request.xid, election_retry_after, std::nullopt, false,
                                        Limit::ballot});
        } else if (turn_.now() >= transaction->deadline &&
                   transaction->driver->may_abort(*transaction)) {
            transaction->driver->deadline_passed(*transaction);
            inquire_later(token, request.xid);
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

void Transactions::inquire_about_unknown(RequestToken token, const InquiryRequest& request) {
    const bool may_be_committed =
        !request.peers_are_undecided || turn_.now() < in_office_since_ + options_.lost_calls_last;
    if (state_.is_restored() && may_be_committed) {
        turn_.reject(token, RejectCode::transaction_not_found, not_known_any_more, request.xid);
        return;
    }
    if (!request.peers_are_undecided && may_have_forgotten(request.age)) {
        // A restore of its database may have brought back a branch that had committed.
        if (left_to_peers_.size() == max_left_to_peers) {
            left_to_peers_.clear(); // the branches that still wait will ask again
        }
        left_to_peers_.insert(request.xid);
        turn_.reject(token, RejectCode::transaction_not_found, forgotten_perhaps, request.xid);
        return;
    }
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
        propose_tombstone(request.xid, DecisionReason::inquiry_before_decision, {});
        inquire_later(token, request.xid);
    }
}

/// Once what was proposed for it is applied.
void Transactions::inquire_later(RequestToken token, const Xid& xid) {
    turn_.after_commit(token, IfLost::unknown, xid, [this, token, xid] {
        const TransactionRecord* record = state_.find(xid);
        turn_.reply(token, InquiryReply{xid, record != nullptr && record->decision
                                                 ? std::optional{record->decision->outcome}
                                                 : std::nullopt});
    });
}

void Transactions::propose_tombstone(const Xid& xid, DecisionReason reason, std::string detail) {
    turn_.propose(Decide{xid, Outcome::aborted, reason, std::move(detail), {}, turn_.wall()});
}

} // namespace concordat::core
