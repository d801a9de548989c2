// What became of a transaction, for clients.
//
// A read is linearizable when some log entry that was appended after the read arrived has been
// committed under this leadership. All reads of a turn share one entry, and any entry will do.
// Decided outcomes never change (I4), so they are answered without waiting.

#include "coordinator/core/transactions/transactions.hpp"
#include "coordinator/core/transactions/views.hpp"

namespace concordat::core {

void Transactions::serve(RequestToken token, GetRequest&& request, bool confirmed) {
    if (!turn_.is_serving() && !request.stale_allowed) {
        turn_.reject_without_leader(token);
        return;
    }
    const TransactionRecord* record = records_.find_or_remember(request.xid);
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
        confirm(turn_, *this, token, std::move(request));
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

} // namespace concordat::core
