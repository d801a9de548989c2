#pragma once

// How a new group begins. Every node of the list says that its disk is empty; the one with the
// lowest id proposes who they all are; every one makes its agreement durable; and only when all
// have agreed do they begin, with the same first entry.
//
//   newcomer ──proposed, durable──▶ agreed ──all have agreed, or one has begun──▶ member
//   newcomer ──a member says that the group has taken it in (membership.hpp)─────▶ member
//
// All, not a majority: empty disks may be what is left of a group whose log the missing node holds,
// and a second group would answer "aborted" for what the first one has committed. For the same
// reason nobody agrees twice: when a disk is lost in between, one of the others may have begun.
//
// Threading: none; one caller at a time. The simulator runs the same object.

#include "coordinator/log/log_types.hpp"
#include "coordinator/log/storage/identity.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace concordat::log {

enum class Standing : std::uint8_t { newcomer = 1, agreed = 2, member = 3 };

/// Who may act in a group, as far as one member knows: whoever leads is among them. They are named
/// by its log up to that entry, of which the last ones may not be committed.
struct KnownMembers {
    Index index = 0;
    std::vector<VotingMember> members;
    bool operator==(const KnownMembers&) const = default;
};

/// What a node tells about itself to one that has an empty disk, and such a node to everybody.
struct Introduction {
    Standing standing = Standing::newcomer;
    Peer id = 0;
    std::uint64_t incarnation = 0;
    /// newcomer: its list, without incarnations; agreed: with whom; member: whom it knows, itself,
    /// and whom the group has taken in since it was founded.
    std::vector<Founder> founders;
    KnownMembers known_members{}; ///< member: all that it listens to
    bool operator==(const Introduction&) const = default;
};

class Founding {
public:
    /// `list`: all nodes of the settings, this one included. `before`: what this disk remembers.
    Founding(std::vector<VotingMember> list, FoundingRecord before);

    /// Only these nodes of the list found the group, as far as nothing is agreed. None: it is not
    /// known yet which, and nothing is proposed.
    void choose(const std::set<NodeName>& founders);
    void hear(const Introduction& other);
    /// To be made durable, then confirmed by agree().
    [[nodiscard]] std::optional<std::vector<Founder>> proposal() const;
    void agree(std::vector<Founder> founders) { agreed_ = std::move(founders); }
    /// Then the log begins with founders().
    [[nodiscard]] bool may_begin() const;
    [[nodiscard]] const std::vector<Founder>& founders() const noexcept { return agreed_; }

    /// The group has taken this node in, as this member: its log begins empty.
    [[nodiscard]] std::optional<Peer> admitted_as() const;
    /// Then: who the others are.
    [[nodiscard]] KnownMembers hosts() const;

    /// Another node has said that it belongs to a group.
    [[nodiscard]] bool has_met_member() const;
    [[nodiscard]] Introduction introduction() const;
    /// For people: who is missing, or what is in the way and what to do.
    [[nodiscard]] std::string waits_for() const;

private:
    [[nodiscard]] Peer successor() const;
    [[nodiscard]] const Introduction* host() const;
    [[nodiscard]] bool proposes() const;
    [[nodiscard]] bool contradicts(const std::vector<Founder>& founders) const;
    [[nodiscard]] bool is_in_the_way(const Introduction& other) const;
    [[nodiscard]] bool is_met_by(const Introduction& member) const;
    [[nodiscard]] std::string obstacle(const Introduction& other) const;

    Peer self_;
    std::uint64_t incarnation_;
    std::vector<Founder> nodes_; ///< of the settings, by id, without incarnations
    std::vector<Founder> list_;  ///< those of them that found the group
    std::vector<Founder> agreed_;
    std::map<Peer, Introduction> heard_; ///< the last of each other node
};

/// What a member tells: a newcomer begins when it finds those with whom it agreed, or itself.
/// `committed`: the members by the last committed configuration; nobody begins on the word of one
/// that may be void.
[[nodiscard]] Introduction introduction_of_member(const Identity& identity, const KnownPeers& known,
                                                  const std::vector<VotingMember>& committed = {},
                                                  KnownMembers known_members = {});

} // namespace concordat::log
