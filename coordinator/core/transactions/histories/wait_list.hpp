#pragma once

// The waits that replace a guess. A branch is listed for as long as it keeps asking this leader.

#include "coordinator/core/transactions/leader_context.hpp"

#include <set>
#include <unordered_map>
#include <vector>

namespace concordat::core {

class WaitList : LeaderContext {
public:
    explicit WaitList(const LeaderContext& context) : LeaderContext(context) {}

    void begin_leadership();
    /// The inquiry gets no outcome.
    void note(ListedWait::Cause cause, const InquiryRequest& request);
    /// A transaction has met another use or another database.
    void note_suspect() noexcept { has_suspects_ = true; }
    void erase(const Xid& xid) { strays_.erase(xid); }

    [[nodiscard]] bool is_left_to_peers(const Xid& xid) const;
    /// Those that have asked about it. Null: nobody has.
    [[nodiscard]] const std::set<BranchPlace>* branches_of(const Xid& xid) const;
    [[nodiscard]] WaitsReply list() const;
    /// Without the transactions that need attention for their age.
    [[nodiscard]] std::size_t needing_attention() const;

private:
    struct Stray {
        ListedWait wait;
        Instant first_asked;
        Instant last_asked;
    };
    [[nodiscard]] bool still_asks(const Stray& stray) const;
    [[nodiscard]] bool is_long(Duration age) const;
    [[nodiscard]] std::vector<ListedWait> own_waits() const;

    /// Figures are read often, and most groups never have a transaction that waits.
    mutable bool has_suspects_ = true;
    std::unordered_map<Xid, Stray> strays_;
    Instant in_office_since_{};
    Instant pruned_at_{};
};

} // namespace concordat::core
