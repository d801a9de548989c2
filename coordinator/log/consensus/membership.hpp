#pragma once

// The leader's part in who belongs to the group: it takes newcomers in, brings back those that lost
// their disk, and lets members go. One change of the configuration at a time, and each leaves the
// group able to decide:
//
//   newcomer ──▶ learns the log, has no vote ──caught up──▶ its predecessor is removed ──▶ votes
//
// Why by steps: a new voter counts in every majority from the moment it is named. One that has
// nothing yet could only delay, and one that goes away again could stop a small group.
// Why the predecessor goes before the new one votes: it is gone already; with both of them on the
// list the group would need one node more than it has. If it returns before that, with its disk,
// the successor goes instead.
//
// What is under way stands in the configuration, so the next leader goes on with it. What was asked
// for and not begun does not: it is asked for again.
//
// Threading: none; one caller at a time. The simulator runs the same object.

#include "coordinator/log/consensus/consensus.hpp"
#include "coordinator/log/consensus/founding.hpp"

#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat::log {

/// A node with an empty disk that would like to belong to the group.
struct Newcomer {
    NodeName node = 0;
    Peer member = 0; ///< that it would become
    std::string address;
    bool operator==(const Newcomer&) const = default;
};
[[nodiscard]] Newcomer newcomer_of(const Introduction& introduction);

/// What a member's address says: where its peers reach it, and its clients.
struct Contact {
    std::string peer_address;
    std::string api_url;
};
[[nodiscard]] Contact contact_of(std::string_view address);
[[nodiscard]] std::string address_of(const Contact& contact);

class Membership {
public:
    using Members = std::vector<VotingMember>;

    /// `replace_after`: a member that is silent for so long gives its place to a newcomer of its
    /// name; 0: only when somebody asks for it.
    Membership(Peer self, Milliseconds replace_after)
        : self_(self), replace_after_(replace_after) {}

    /// Nobody has been silent for longer than this node leads.
    void leads_since(Milliseconds now);
    /// All nodes that there shall be, until this node leads anew. A newcomer among them is taken in
    /// unasked where no member has its name; silent members that are not among them go. None: it
    /// is not known.
    void expect(std::set<NodeName> nodes) { expected_ = std::move(nodes); }
    [[nodiscard]] bool is_surplus(NodeName node) const {
        return !expected_.empty() && !expected_.contains(node);
    }
    /// Any message of a member.
    void heard(Peer member, Milliseconds now) { heard_[member] = now; }
    void heard(Newcomer newcomer, Milliseconds now);
    /// That leader has named this node its heir.
    void inherits_from(Peer leader) { predecessor_ = leader; }
    /// It was a newcomer until it was taken in, and is none now.
    void left(Peer member);

    /// Asks for it; next() does it. The error is a sentence, and nothing has happened. For the
    /// leader itself remove() only checks, because its heir has to be asked. A removal waits until
    /// enough other voters have answered since the request, and lapses if they do not.
    [[nodiscard]] std::expected<void, std::string> admit(NodeName node, const Members& members,
                                                         Milliseconds now);
    [[nodiscard]] std::expected<void, std::string> remove(NodeName node, const Members& members,
                                                          Milliseconds now);

    /// The configuration that should follow `members` now, if any. The log has those at
    /// `configuration_index`. `matches`: how much of it each other member is known to have.
    [[nodiscard]] std::optional<Members> next(const Members& members, Index configuration_index,
                                              const std::vector<std::pair<Peer, Index>>& matches,
                                              Index commit_index, Milliseconds now);

    /// The most advanced of these voters that was heard within `patience`.
    [[nodiscard]] std::optional<Peer> heir_among(const Members& members,
                                                 const std::vector<std::pair<Peer, Index>>& matches,
                                                 Milliseconds patience, Milliseconds now) const;

    /// Somebody has asked for it, and it has not been done.
    [[nodiscard]] bool is_wanted(NodeName node) const { return wanted_.contains(node); }
    [[nodiscard]] bool is_unwanted(NodeName node) const { return unwanted_.contains(node); }
    /// Those that are there now.
    [[nodiscard]] std::vector<Newcomer> newcomers(Milliseconds now) const;
    [[nodiscard]] bool is_alive(Peer member, Milliseconds now) const;

private:
    struct Waiting {
        Newcomer newcomer;
        Milliseconds heard_at = 0;
    };
    [[nodiscard]] Milliseconds silence_of(Peer member, Milliseconds now) const;
    [[nodiscard]] bool was_heard(Peer member, Milliseconds since, Milliseconds now) const;
    [[nodiscard]] bool can_go_on_without(Peer member, const Members& members, Milliseconds now,
                                         Milliseconds since = 0) const;
    [[nodiscard]] std::optional<Members> let_go(const Members& members, Milliseconds now);
    [[nodiscard]] std::optional<Members> take_in(const Members& members, Milliseconds now);

    Peer self_;
    Milliseconds replace_after_;
    Milliseconds leads_since_ = 0;
    Peer predecessor_ = 0;
    std::map<Peer, Milliseconds> heard_;
    std::map<NodeName, Waiting> waiting_;
    std::set<NodeName> wanted_;
    std::map<NodeName, Milliseconds> unwanted_; ///< with the time of the request
    std::set<NodeName> expected_;
};

} // namespace concordat::log
