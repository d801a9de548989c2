#pragma once

// One page of a list with the newest transactions first: the unfinished ones by their begin, then
// the finished ones by their end, then the aborts whose records are kept for longer.
//
// The search reads on until the page is full or nothing is left, over as many turns as it takes.
// Why there is no index: finished records are stored in the order of their end, so a scan costs a
// few milliseconds. An index would cost time and memory for every transaction.

#include "coordinator/core/transactions/leader_context.hpp"

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace concordat::core {

class NewestFirst : LeaderContext {
public:
    explicit NewestFirst(const LeaderContext& context) : LeaderContext(context) {}

    /// Adds to the page and uses up `looks`. True: the page is complete.
    [[nodiscard]] bool look(const ListRequest& request, TransactionPage& page, std::size_t& looks);

private:
    /// Finished records as they were when the search reached them.
    struct Scan {
        FinishedRecords records;
        std::size_t passed = 0; ///< counted from the newest
    };

    [[nodiscard]] bool look_at_unfinished(const ListRequest& request, TransactionPage& page,
                                          std::size_t& looks);
    void list_unfinished(const ListRequest& request, TransactionPage& page);
    void begin_scans(const ListRequest& request, TransactionPage& page);
    [[nodiscard]] bool scan(Scan& scan, const ListRequest& request, TransactionPage& page,
                            std::size_t& looks);
    /// Sets the page's cursor instead if the page is full.
    void add(const TransactionRecord& record, ListPosition position, const ListRequest& request,
             TransactionPage& page);

    std::string after_xid_;                             ///< among the unfinished ones
    std::set<std::pair<WallTime, std::string>> newest_; ///< of those that pass the filters
    bool has_scans_ = false;
    Scan finished_;
    Scan forgotten_;
    ListPosition last_; ///< of the page's last item
};

} // namespace concordat::core
