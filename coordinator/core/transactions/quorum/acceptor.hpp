#pragma once

// The coordinator group as an acceptor of quorum 3PC, when the participants are even in number.
//
// Before PRECOMMIT the group can still abort by itself, and does: whoever terminates has waited too
// long. After it, promise and accept are entries of the log before they are answers (Q1).

#include "coordinator/core/transactions/inquiries.hpp"
#include "coordinator/core/transactions/quorum/driver.hpp"

namespace concordat::core {

class BallotRequests : LeaderContext {
public:
    BallotRequests(const LeaderContext& context, QuorumDriver& quorum, Inquiries& inquiries)
        : LeaderContext(context), quorum_(quorum), inquiries_(inquiries) {}

    void serve(RequestToken token, const PromiseRequest& request);
    void serve(RequestToken token, const AcceptRequest& request);

private:
    template <class Request>
    void promise_or_accept(RequestToken token, const Request& request);
    template <class Request>
    void answer_ballot(RequestToken token, const Request& request);

    QuorumDriver& quorum_;
    Inquiries& inquiries_;
};

} // namespace concordat::core
