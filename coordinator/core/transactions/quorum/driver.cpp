#include "coordinator/core/transactions/quorum/driver.hpp"

#include "coordinator/core/transactions/quorum/plan.hpp"

#include <utility>

namespace concordat::core {

void QuorumDriver::advance(VolatileTransaction& transaction) {
    plan_by_quorum(transaction, next_);
    if (next_.kind == NextStep::Kind::precommit) {
        life_.propose_precommit(transaction);
    } else {
        carry_out(transaction, next_);
    }
}

void QuorumDriver::precommitted(VolatileTransaction& transaction) {
    live_.note(transaction, EventKind::precommitted);
    transaction.move_to(Stage::precommitting);
    advance(transaction);
}

void QuorumDriver::resume(const TransactionRecord& record) {
    if (record.state != TransactionState::precommitted) {
        TwoPhaseDriver::resume(record);
        return;
    }
    VolatileTransaction& transaction = take_over(record);
    life_.set_deadline(transaction, record.begin);
    transaction.precommit_proposed = true;
    // What an earlier leader promised binds this one: ballot 0 is contested already.
    transaction.superseded = record.acceptor && record.acceptor->promised > Ballot{};
    precommitted(transaction);
}

void QuorumDriver::fill(VolatileBranch& branch, ParticipantCall& call) {
    TwoPhaseDriver::fill(branch, call);
    if (branch.operation == Operation::prepare) {
        const Quorum quorum = quorum_of(branch.transaction->branches.size());
        call.quorum = static_cast<std::uint16_t>(quorum.accepts_needed);
        call.coordinator_is_acceptor = quorum.coordinator_is_acceptor;
    } else if (const auto& own = branch.transaction->ballot;
               own && branch.operation == Operation::learn &&
               own->unasked.erase(branch.branch) > 0) {
        call.ballot = own->ballot;
        call.value = own->value;
        call.capability = branch.transaction->begin.capability;
    }
}

// ---------------------------------------------------------------------------------------- answers

void QuorumDriver::answered(VolatileBranch& branch, CallResult& result) {
    if ((branch.operation != Operation::pre_commit && branch.operation != Operation::learn) ||
        branch.transaction->stage == Stage::sealing) {
        TwoPhaseDriver::answered(branch, result);
    } else if (branch.transaction->decision) {
        return;
    } else if (branch.operation == Operation::pre_commit) {
        pre_commit_answered(branch, result);
    } else {
        learn_answered(branch, result);
    }
}

void QuorumDriver::voted(VolatileBranch& branch, Vote vote, std::string reason) {
    if (vote == Vote::read_only && branch.transaction->stage == Stage::preparing) {
        // Who leaves the protocol cannot accept, and would refuse for ever when its peers ask (Q2):
        // with such a branch a commit could not be safe.
        vote = Vote::no;
        reason = "a read-only vote has no place in quorum three-phase commit";
    }
    TwoPhaseDriver::voted(branch, vote, std::move(reason));
}

void QuorumDriver::pre_commit_answered(VolatileBranch& branch, CallResult& result) {
    VolatileTransaction& transaction = *branch.transaction;
    if (const auto* decided = std::get_if<CallResult::Decided>(&result.answer)) {
        participants_decided(branch, decided->outcome);
    } else if (std::holds_alternative<CallResult::Done>(result.answer)) {
        branch.vote = VoteState::accepted;
        branch.last_error.clear();
        live_.note(transaction, EventKind::accepted, &branch);
        advance(transaction);
    } else if (const auto* refused = std::get_if<CallResult::Refused>(&result.answer)) {
        // Something higher than ballot 0 was promised: the participants are deciding by themselves.
        if (refused->reason == "ballot") { // the contract's word; no service's text gets here
            outbid_at(branch);
        }
        live_.note(transaction, EventKind::superseded, &branch, refused->reason);
        transaction.superseded = true;
        branch.operation = Operation::learn;
        branch.tries = 0;
        calls_.again_later(branch, result);
    } else {
        calls_.again_later(branch, result);
    }
}

void QuorumDriver::learn_answered(VolatileBranch& branch, CallResult& result) {
    if (const auto* decided = std::get_if<CallResult::Decided>(&result.answer)) {
        participants_decided(branch, decided->outcome);
    } else if (const auto* answer = std::get_if<CallResult::Balloted>(&result.answer)) {
        ballot_answered(branch, *answer);
    } else if (std::holds_alternative<CallResult::Done>(result.answer)) {
        calls_.again_later(branch, "the participants have not decided yet");
    } else {
        calls_.again_later(branch, result);
    }
}

} // namespace concordat::core
