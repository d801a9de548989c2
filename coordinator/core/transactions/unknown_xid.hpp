#pragma once

// The answer to a request whose xid is neither live nor remembered.

#include "coordinator/core/turn.hpp"

namespace concordat::core {

/// Rejects the request if it is `confirmed`. Otherwise a newer leader may know the transaction, and
/// `confirm` must serve the request again once this leadership is confirmed.
template <class Confirm>
void reject_unknown_xid(Turn& turn, RequestToken token, const Xid& xid, bool confirmed,
                        const Confirm& confirm) {
    if (confirmed) {
        turn.reject(token, RejectCode::transaction_not_found, "no such transaction", xid);
    } else {
        confirm();
    }
}

} // namespace concordat::core
