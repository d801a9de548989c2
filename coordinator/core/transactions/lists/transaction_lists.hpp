#pragma once

// Lists of transactions. Any node answers from its own state: an operator must see something
// without a quorum, too. The page says so if the node is not the serving leader.
//
// They give way to transactions: what a turn has time for is looked at, and the next one goes on.
// The cost of one call is bounded; a page in the order of xids may be short and still have a
// successor.

#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/lists/newest_first.hpp"
#include "coordinator/core/transactions/lists/wait_census.hpp"
#include "coordinator/core/transactions/unknown_xid.hpp"

#include <cstddef>
#include <deque>
#include <memory>

namespace concordat::core {

class TransactionLists : LeaderContext {
public:
    explicit TransactionLists(const LeaderContext& context) : LeaderContext(context) {}

    void serve(RequestToken token, const ListRequest& request);
    /// `aborts`: the latest ones, newest first.
    void serve(RequestToken token, const SummaryRequest& request, const std::deque<Xid>& aborts,
               WaitCensus& census);
    void forget(RequestToken token);
    /// Once a turn.
    void advance(bool beside_work);
    [[nodiscard]] bool empty() const noexcept { return lists_.empty(); }

private:
    struct List {
        RequestToken token;
        ListRequest request; ///< its after_xid moves on
        TransactionPage page;
        std::size_t looked_at = 0;
        std::unique_ptr<NewestFirst> newest_first; ///< null: in the order of xids
    };
    [[nodiscard]] bool look(List& list, std::size_t& looks) const;

    std::deque<List> lists_;
    RecordFinder records_{state_};
};

} // namespace concordat::core
