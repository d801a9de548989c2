#pragma once

// Requests whose xid is not live: the log may remember it, or a newer leader may know it.

#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/transactions/views.hpp"
#include "coordinator/core/turn.hpp"

namespace concordat::core {

class RecordFinder {
public:
    explicit RecordFinder(const ReplicatedState& state) : state_(state) {}

    /// The record, or what is left of a forgotten one; that is valid until the next call.
    [[nodiscard]] const TransactionRecord* find_or_remember(const Xid& xid) {
        if (const TransactionRecord* record = state_.find(xid)) {
            return record;
        }
        const TransactionTable& known = state_.transactions();
        const auto remembered = known.find_name(FinishedNames::Kind::xid, xid.value());
        if (!remembered) {
            return nullptr;
        }
        if (const TransactionRecord* aborted = known.forgotten_aborts().find(xid)) {
            return aborted;
        }
        remembered_ = make_remembered(xid, remembered->ending);
        return &remembered_;
    }

private:
    const ReplicatedState& state_;
    TransactionRecord remembered_;
};

/// Gives the request to `server` again, as a confirmed one: a log entry that was appended after its
/// arrival is then committed, so what is not found does not exist.
template <class Server, class Request>
void confirm(Turn& turn, Server& server, RequestToken token, Request request) {
    if (turn.has_room(token)) {
        const Xid xid = request.xid;
        turn.after_commit(token, IfLost::nothing, xid,
                          [&server, token, asked = std::move(request)]() mutable {
                              server.serve(token, std::move(asked), true);
                          });
    }
}

/// Rejects the request if it is `confirmed`. Otherwise a newer leader may know the transaction.
template <class Server, class Request>
void reject_unknown_xid(Turn& turn, Server& server, RequestToken token, Request request,
                        bool confirmed) {
    if (confirmed) {
        turn.reject(token, RejectCode::transaction_not_found, "no such transaction", request.xid);
    } else {
        confirm(turn, server, token, std::move(request));
    }
}

} // namespace concordat::core
