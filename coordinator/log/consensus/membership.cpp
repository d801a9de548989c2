#include "coordinator/log/consensus/membership.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace concordat::log {
namespace {

/// Newcomers say every second who they are.
constexpr Milliseconds newcomer_is_gone_after = 5'000;
/// Whoever reaches the peer port may call itself anything.
constexpr std::size_t most_newcomers = 64;
constexpr Milliseconds member_is_alive_for = 2'000;
/// A learner that lacks no more than this has caught up: the rest arrives with the next message.
constexpr Index close_enough = 100;

using Members = Membership::Members;

Members without(Members members, Peer member) {
    std::erase_if(members, [member](const VotingMember& one) { return one.id == member; });
    return members;
}

const VotingMember* find(const Members& members, Peer member) {
    const auto found = std::ranges::find(members, member, &VotingMember::id);
    return found == members.end() ? nullptr : &*found;
}

/// The member of that name, but not `other`.
const VotingMember* named(const Members& members, NodeName node, Peer other = 0) {
    const auto found = std::ranges::find_if(members, [&](const VotingMember& one) {
        return node_of(one.id) == node && one.id != other;
    });
    return found == members.end() ? nullptr : &*found;
}

Index match_of(const std::vector<std::pair<Peer, Index>>& matches, Peer member) {
    const auto found = std::ranges::find(matches, member, &std::pair<Peer, Index>::first);
    return found == matches.end() ? 0 : found->second;
}

} // namespace

Newcomer newcomer_of(const Introduction& introduction) {
    Newcomer newcomer{introduction.id, admitted_id(introduction.id, introduction.incarnation), {}};
    const auto self = std::ranges::find(introduction.founders, introduction.id, &Founder::id);
    if (self != introduction.founders.end()) {
        // Its predecessor may have lived at the same place, and the engine tells them apart by
        // this.
        newcomer.address = fmt::format("{} {:08x}", self->address, newcomer.member >> 32U);
    }
    return newcomer;
}

Contact contact_of(std::string_view address) {
    const std::size_t space = std::min(address.find(' '), address.size());
    Contact contact{std::string{address.substr(0, space)}, {}};
    std::string_view rest = address.substr(std::min(space + 1, address.size()));
    rest = rest.substr(0, rest.find(' '));
    if (rest.starts_with("http")) {
        contact.api_url = rest;
    }
    return contact;
}

std::string address_of(const Contact& contact) {
    return contact.api_url.empty() ? contact.peer_address
                                   : contact.peer_address + ' ' + contact.api_url;
}

void Membership::leads_since(Milliseconds now) {
    leads_since_ = now;
    wanted_.clear();
    unwanted_.clear();
    expected_.clear();
}

void Membership::heard(Newcomer newcomer, Milliseconds now) {
    std::erase_if(waiting_, [now](const auto& waiting) {
        return now >= waiting.second.heard_at + newcomer_is_gone_after;
    });
    const NodeName node = newcomer.node;
    if (waiting_.size() < most_newcomers || waiting_.contains(node)) {
        waiting_[node] = {std::move(newcomer), now};
    }
}

void Membership::left(Peer member) {
    std::erase_if(waiting_, [member](const auto& waiting) {
        return waiting.second.newcomer.member == member;
    });
}

Milliseconds Membership::silence_of(Peer member, Milliseconds now) const {
    const auto found = heard_.find(member);
    const Milliseconds since =
        found == heard_.end() ? leads_since_ : std::max(found->second, leads_since_);
    return member == self_ || now < since ? 0 : now - since;
}

bool Membership::is_alive(Peer member, Milliseconds now) const {
    return silence_of(member, now) < member_is_alive_for;
}

/// A new leader takes nobody's presence on trust when others depend on it.
bool Membership::was_heard(Peer member, Milliseconds since, Milliseconds now) const {
    const auto found = heard_.find(member);
    return member == self_ || (found != heard_.end() && found->second >= since &&
                               now < found->second + member_is_alive_for);
}

/// A majority of the voters that remain is there, and has answered at `since` or later.
bool Membership::can_go_on_without(Peer member, const Members& members, Milliseconds now,
                                   Milliseconds since) const {
    std::size_t voters = 0;
    std::size_t alive = 0;
    for (const VotingMember& one : members) {
        if (one.votes && one.id != member) {
            ++voters;
            alive += was_heard(one.id, since, now) ? 1U : 0U;
        }
    }
    return alive > voters / 2;
}

std::vector<Newcomer> Membership::newcomers(Milliseconds now) const {
    std::vector<Newcomer> result;
    for (const auto& [node, waiting] : waiting_) {
        if (now < waiting.heard_at + newcomer_is_gone_after) {
            result.push_back(waiting.newcomer);
        }
    }
    return result;
}

std::expected<void, std::string> Membership::admit(NodeName node, const Members& members,
                                                   Milliseconds now) {
    const std::vector<Newcomer> present = newcomers(now);
    const auto newcomer = std::ranges::find(present, node, &Newcomer::node);
    const VotingMember* predecessor = named(members, node);
    if (predecessor != nullptr && newcomer != present.end() &&
        predecessor->id == newcomer->member) { // it is being taken in, and has not heard of it yet
        return {};
    }
    if (predecessor != nullptr && is_alive(predecessor->id, now)) {
        return std::unexpected(fmt::format("node {} belongs to the cluster, and is there", node));
    }
    if (newcomer == present.end()) {
        return std::unexpected(
            fmt::format("node {} is not waiting to be added: start it with an empty data directory "
                        "and the members of this cluster in its settings",
                        node));
    }
    wanted_.insert(node);
    unwanted_.erase(node);
    return {};
}

std::expected<void, std::string> Membership::remove(NodeName node, const Members& members,
                                                    Milliseconds now) {
    const VotingMember* member = named(members, node);
    if (member == nullptr) {
        return std::unexpected(fmt::format("node {} does not belong to the cluster", node));
    }
    // An heir may not have heard the others yet. next() checks again before it removes the
    // predecessor.
    const bool is_checked = member->id == predecessor_ && now < leads_since_ + member_is_alive_for;
    if (member->votes && !is_checked && !can_go_on_without(member->id, members, now)) {
        unwanted_.erase(node);
        return std::unexpected(
            fmt::format("without node {} too few members would be left that can be reached: start "
                        "the missing ones, which concordat cluster status names",
                        node));
    }
    if (member->id != self_) {
        unwanted_.try_emplace(node, now);
        wanted_.erase(node);
    }
    return {};
}

std::optional<Members> Membership::next(const Members& members, Index configuration_index,
                                        const std::vector<std::pair<Peer, Index>>& matches,
                                        Index commit_index, Milliseconds now) {
    // This comes first, because a member that still counted as a newcomer would be taken in again
    // after its removal.
    for (const Newcomer& newcomer : newcomers(now)) {
        if (find(members, newcomer.member) != nullptr) {
            wanted_.erase(newcomer.node);
            waiting_.erase(newcomer.node);
        }
    }
    if (auto change = let_go(members, now)) {
        return change;
    }
    for (const VotingMember& learner : members) {
        if (learner.votes) {
            continue;
        }
        const VotingMember* predecessor = named(members, node_of(learner.id), learner.id);
        // A message may be old, so a member is back only once it has confirmed this configuration.
        if (predecessor != nullptr && !is_alive(learner.id, now) &&
            (predecessor->id == self_ ||
             match_of(matches, predecessor->id) >= configuration_index)) {
            return without(members, learner.id);
        }
        const Index match = match_of(matches, learner.id);
        if (match == 0 || match + close_enough < commit_index || !is_alive(learner.id, now)) {
            continue;
        }
        if (predecessor != nullptr) {
            return can_go_on_without(predecessor->id, members, now)
                       ? std::optional{without(members, predecessor->id)}
                       : std::nullopt;
        }
        Members changed = members;
        std::ranges::find(changed, learner.id, &VotingMember::id)->votes = true;
        return changed;
    }
    return take_in(members, now);
}

std::optional<Peer> Membership::heir_among(const Members& members,
                                           const std::vector<std::pair<Peer, Index>>& matches,
                                           Milliseconds patience, Milliseconds now) const {
    std::optional<Peer> heir;
    std::pair<Index, Milliseconds> best;
    for (const auto& [peer, match] : matches) {
        const VotingMember* member = find(members, peer);
        const auto heard = heard_.find(peer);
        if (member == nullptr || !member->votes || heard == heard_.end() ||
            now >= heard->second + patience) {
            continue;
        }
        if (const std::pair standing{match, heard->second}; !heir || standing > best) {
            heir = peer;
            best = standing;
        }
    }
    return heir;
}

std::optional<Members> Membership::let_go(const Members& members, Milliseconds now) {
    for (const VotingMember& member : members) {
        const NodeName node = node_of(member.id);
        // A voter that died just before the request would still count as alive.
        const auto request = unwanted_.find(node);
        const Milliseconds since = request == unwanted_.end() ? 0 : request->second + 1;
        const bool goes = since != 0 || (is_surplus(node) && !is_alive(member.id, now));
        if (goes && (!member.votes || can_go_on_without(member.id, members, now, since))) {
            return without(members, member.id);
        }
    }
    std::erase_if(unwanted_, [&](const auto& request) {
        return named(members, request.first) == nullptr ||
               now >= request.second + member_is_alive_for;
    });
    return std::nullopt;
}

std::optional<Members> Membership::take_in(const Members& members, Milliseconds now) {
    for (const Newcomer& newcomer : newcomers(now)) {
        const auto is_missed = [&](const VotingMember& one) {
            return node_of(one.id) == newcomer.node && replace_after_ > 0 &&
                   silence_of(one.id, now) >= replace_after_;
        };
        const bool is_new =
            expected_.contains(newcomer.node) && named(members, newcomer.node) == nullptr;
        if (!is_new && !wanted_.contains(newcomer.node) &&
            std::ranges::none_of(members, is_missed)) {
            continue;
        }
        const auto learner = std::ranges::find_if(members, [&newcomer](const VotingMember& one) {
            return node_of(one.id) == newcomer.node && !one.votes;
        });
        if (learner != members.end()) { // it lost its disk again before it was done
            return without(members, learner->id);
        }
        Members changed = members;
        changed.push_back({newcomer.member, newcomer.address, false});
        return changed;
    }
    return std::nullopt;
}

} // namespace concordat::log
