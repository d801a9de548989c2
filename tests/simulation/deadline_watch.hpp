#pragma once

// Finds the transactions that a leader must have decided by now, because their deadline has passed
// or it has accepted an abort. Faults of participants and of the network are no excuse.

#include "tests/simulation/node.hpp"

#include <map>
#include <tuple>
#include <vector>

namespace concordat::simulation {

class DeadlineWatch {
public:
    /// To be called several times a second. Each leadership begins the count again, and so does a
    /// pause of the leader. Null: no node leads.
    [[nodiscard]] std::vector<core::Xid> overdue(const Node* leader, Milliseconds now);
    void abort_accepted(const Node& node, const core::Xid& xid, Milliseconds now);
    /// The node is still the leader that was watched, and the transaction's time is up.
    [[nodiscard]] bool is_overdue(const Node& node, const core::Xid& xid, Milliseconds now) const;

private:
    using Leadership = std::tuple<log::NodeName, std::uint64_t, std::size_t>;
    [[nodiscard]] static Leadership leadership_of(const Node& node) {
        return {node.id(), node.life(), node.offices()};
    }

    Leadership watched_;
    std::map<core::Xid, Milliseconds> deadlines_;
};

} // namespace concordat::simulation
