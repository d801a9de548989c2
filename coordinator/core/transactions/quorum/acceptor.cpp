#include "coordinator/core/transactions/quorum/acceptor.hpp"

#include "participant-sdk/base/wire/equal_secrets.hpp"

namespace concordat::core {
namespace {

Command command_of(const PromiseRequest& request, WallTime at) {
    return Promise{request.xid, request.ballot, at};
}
Command command_of(const AcceptRequest& request, WallTime at) {
    return Accept{request.xid, request.ballot, request.value, at};
}

bool is_granted(const PromiseRequest& request, const AcceptorRecord& acceptor) {
    return acceptor.promised == request.ballot;
}
bool is_granted(const AcceptRequest& request, const AcceptorRecord& acceptor) {
    return acceptor.accepted == request.ballot;
}

} // namespace

void BallotRequests::serve(RequestToken token, const PromiseRequest& request) {
    promise_or_accept(token, request);
}

void BallotRequests::serve(RequestToken token, const AcceptRequest& request) {
    promise_or_accept(token, request);
}

template <class Request>
void BallotRequests::promise_or_accept(RequestToken token, const Request& request) {
    const Xid& xid = request.xid;
    if (request.ballot <= Ballot{}) {
        // Ballot 0 is the group's own: whoever could accept at it could take PRECOMMIT back.
        turn_.reject(token, RejectCode::invalid_request, "the ballot must be above (0, 0)", xid);
        return;
    }
    const InquiryRequest inquiry{
        .xid = xid, .age = request.age, .stamp = request.stamp, .is_ballot = true};
    VolatileTransaction* transaction = live_.find(xid);
    if (transaction == nullptr || inquiries_.is_of_other_group(request.stamp)) {
        const TransactionRecord* record = state_.find(xid);
        if (record != nullptr && record->decision && !inquiries_.is_of_other_group(request.stamp) &&
            (record->decision->outcome == Outcome::committed ||
             Inquiries::covers(*record, request.stamp))) {
            answer_ballot(token, request);
        } else {
            inquiries_.serve(token, inquiry);
        }
        return;
    }
    // The abort of a repetition says nothing about the use that has prepared the branch.
    if (!request.stamp.empty() && request.stamp.run != transaction->begin.run &&
        !transaction->precommit_proposed) {
        inquiries_.serve(token, inquiry);
        return;
    }
    if (!wire::are_equal_secrets(transaction->begin.capability, request.capability)) {
        turn_.reject(token, RejectCode::transaction_not_found,
                     "no such transaction for this capability", xid);
        return;
    }
    if (transaction->begin.protocol != Protocol::three_phase ||
        !coordinator_accepts(transaction->branches.size())) {
        turn_.reject(token, RejectCode::invalid_request,
                     "the coordinator cluster is not an acceptor", xid);
        return;
    }
    if (!turn_.has_room(token)) {
        return;
    }
    if (quorum_.may_abort(*transaction)) {
        quorum_.abort(*transaction, DecisionReason::inquiry_before_decision,
                      "a participant terminates the transaction");
    } else if (transaction->stage != Stage::delivering && transaction->stage != Stage::sealing) {
        transaction->superseded = true;
        turn_.propose(command_of(request, turn_.wall()));
    }
    turn_.after_commit(token, IfLost::unknown, xid,
                       [this, token, request] { answer_ballot(token, request); });
}

template <class Request>
void BallotRequests::answer_ballot(RequestToken token, const Request& request) {
    BallotReply answer;
    answer.xid = request.xid;
    const TransactionRecord* record = state_.find(request.xid);
    if (record != nullptr && record->decision) {
        answer.outcome = record->decision->outcome;
    }
    if (record != nullptr && record->acceptor) {
        answer.promised = record->acceptor->promised;
        answer.accepted = record->acceptor->accepted;
        answer.accepted_value = record->acceptor->accepted_value;
        answer.granted = !answer.outcome && is_granted(request, *record->acceptor);
    }
    turn_.reply(token, std::move(answer));
}

} // namespace concordat::core
