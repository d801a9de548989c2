#pragma once

// Nodes that bear this cluster's name and belong to another group. Such a group arises when a state
// is restored at several nodes, or when empty disks found a group while the old ones are away. Two
// groups behind one address give two outcomes for one xid.
//
// A group id cannot tell them apart: a restore keeps it, and older groups have none. The disks that
// two nodes have met can, for nodes of all released versions.
//
// A single stranger harms nobody, and must not stop a group that works. Strangers that are a
// majority of their own group can decide: they are rivals, and a node that meets rivals stands
// aside. Both groups do so, because only an operator knows which one is right. One node of a group
// that was restored later is a rival too: an operator has given this node's group up.
//
// A newly founded group of one voter is most likely a machine that has lost its disk and its list
// of members. A larger group ignores it, so only the lone node stands aside.
//
// Threading: none; one caller at a time. The simulator runs the same object.

#include "coordinator/log/consensus/consensus.hpp"
#include "coordinator/log/consensus/founding.hpp"

#include <map>
#include <vector>

namespace concordat::log {

/// Of two members. One of them may have left the group long ago.
[[nodiscard]] bool are_of_one_group(const Introduction& one, const Introduction& other);

class OtherGroups {
public:
    /// The word of a node that are_of_one_group() does not count to this node's group.
    /// `last_index`: of this node's log. `is_alone`: this node is the only voter of its group.
    void hear(const Introduction& stranger, Index last_index, Milliseconds now,
              bool is_alone = false);
    /// The node has an empty disk by now, or belongs to this node's group.
    void forget(NodeName node);
    /// Forgets silent strangers. Rivals stay: they may go on behind a partition.
    void expire(Milliseconds now);

    /// Rivals included. In rising order, as rivals() is.
    [[nodiscard]] std::vector<NodeName> strangers() const;
    [[nodiscard]] const std::vector<NodeName>& rivals() const noexcept { return rivals_; }
    /// The members that the strangers name: they may complete a majority.
    [[nodiscard]] std::vector<VotingMember> named() const;

private:
    struct Stranger {
        Peer id = 0;
        KnownMembers group;
        Milliseconds heard_at = 0;
        bool is_restored_later = false;
        bool is_ignored = false;
    };
    [[nodiscard]] bool has_majority(const KnownMembers& group) const;
    void find_rivals();

    std::map<NodeName, Stranger> strangers_;
    std::vector<NodeName> rivals_;
};

} // namespace concordat::log
