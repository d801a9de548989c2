#include "coordinator/log/consensus/founding.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>

namespace concordat::log {
namespace {

/// An introduction must fit into a handshake, however many members have come and gone.
constexpr std::size_t most_former_members = 48;

const Founder* find(const std::vector<Founder>& founders, Peer id) {
    const auto found = std::ranges::find(founders, id, &Founder::id);
    return found == founders.end() ? nullptr : &*found;
}

bool has(const std::vector<Founder>& founders, Peer id, std::uint64_t incarnation) {
    const Founder* founder = find(founders, id);
    return founder != nullptr && founder->incarnation == incarnation;
}

std::string ids_of(const std::vector<Founder>& founders) {
    std::string text;
    for (const Founder& founder : founders) {
        text += fmt::format("{}{}", text.empty() ? "" : ", ", founder.id);
    }
    return text;
}

} // namespace

Founding::Founding(std::vector<VotingMember> list, FoundingRecord before)
    : self_(before.identity.node),
      incarnation_(before.identity.incarnation),
      agreed_(std::move(before.agreed)) {
    for (VotingMember& member : list) {
        nodes_.push_back({member.id, 0, std::move(member.address)});
    }
    std::ranges::sort(nodes_, {}, &Founder::id);
    list_ = nodes_;
}

void Founding::choose(const std::set<NodeName>& founders) {
    list_.clear();
    std::ranges::copy_if(nodes_, std::back_inserter(list_),
                         [&founders](const Founder& node) { return founders.contains(node.id); });
}

void Founding::hear(const Introduction& other) {
    const NodeName node = node_of(other.id);
    if (node != self_ && find(nodes_, node) != nullptr) {
        heard_[node] = other;
    }
}

bool Founding::proposes() const {
    return !list_.empty() && list_.front().id == self_;
}

/// A node that does not found the group matters only if it has one already.
bool Founding::is_in_the_way(const Introduction& other) const {
    return find(list_, node_of(other.id)) != nullptr || other.standing != Standing::newcomer;
}

/// Somebody in there is known under another incarnation, or lists other members: it would never
/// agree.
bool Founding::contradicts(const std::vector<Founder>& founders) const {
    return ids_of(founders) != ids_of(list_) || std::ranges::any_of(heard_, [&](const auto& heard) {
               const Introduction& other = heard.second;
               if (!is_in_the_way(other)) {
                   return false;
               }
               return !has(founders, other.id, other.incarnation) ||
                      (other.standing == Standing::newcomer &&
                       ids_of(other.founders) != ids_of(list_));
           });
}

std::optional<std::vector<Founder>> Founding::proposal() const {
    if (!agreed_.empty()) {
        return std::nullopt;
    }
    std::vector<Founder> founders;
    if (proposes()) {
        founders = list_;
        for (Founder& founder : founders) {
            const auto heard = heard_.find(founder.id);
            if (founder.id == self_) {
                founder.incarnation = incarnation_;
            } else if (heard != heard_.end() && heard->second.standing == Standing::newcomer) {
                founder.incarnation = heard->second.incarnation;
            } else {
                return std::nullopt;
            }
        }
    } else if (const auto proposer = heard_.find(list_.empty() ? 0 : list_.front().id);
               proposer != heard_.end() && proposer->second.standing == Standing::agreed) {
        founders = proposer->second.founders;
    }
    if (!has(founders, self_, incarnation_) || contradicts(founders)) {
        return std::nullopt;
    }
    return founders;
}

/// This member began with those with whom this node agreed.
bool Founding::is_met_by(const Introduction& member) const {
    return !agreed_.empty() && std::ranges::all_of(agreed_, [&](const Founder& founder) {
        return has(member.founders, founder.id, founder.incarnation);
    });
}

bool Founding::may_begin() const {
    if (agreed_.empty()) {
        return false;
    }
    std::size_t agreed = 1;
    for (const auto& [id, other] : heard_) {
        if (other.standing == Standing::member && is_met_by(other)) {
            return true;
        }
        if (other.standing == Standing::agreed && other.founders == agreed_) {
            ++agreed;
        }
    }
    return agreed == agreed_.size();
}

/// What this node would be as a member: never what an earlier disk of its was.
Peer Founding::successor() const {
    return admitted_id(self_, incarnation_);
}

/// A member that knows this node as one.
const Introduction* Founding::host() const {
    const Peer member = successor();
    const auto found = std::ranges::find_if(heard_, [member](const auto& heard) {
        return heard.second.standing == Standing::member &&
               find(heard.second.founders, member) != nullptr;
    });
    return found == heard_.end() ? nullptr : &found->second;
}

std::optional<Peer> Founding::admitted_as() const {
    return host() == nullptr ? std::nullopt : std::optional{successor()};
}

KnownMembers Founding::hosts() const {
    const Introduction* const member = host();
    return member == nullptr ? KnownMembers{} : member->known_members;
}

bool Founding::has_met_member() const {
    return std::ranges::any_of(
        heard_, [](const auto& heard) { return heard.second.standing == Standing::member; });
}

Introduction Founding::introduction() const {
    Introduction own{Standing::newcomer, self_, incarnation_, list_};
    if (!agreed_.empty()) {
        own.standing = Standing::agreed;
        own.founders = agreed_;
    } else if (find(list_, self_) == nullptr) { // the others have to know where it is
        own.founders.push_back(*find(nodes_, self_));
    }
    return own;
}

std::string Founding::obstacle(const Introduction& other) const {
    if (other.standing == Standing::member && !is_met_by(other)) {
        const bool has_a_place =
            std::ranges::any_of(other.known_members.members, [this](const VotingMember& member) {
                return node_of(member.id) == self_;
            });
        return fmt::format(
            "node {} belongs to a cluster already, and this node's data directory is empty. The "
            "cluster adds this node {}after: concordat member add {} --reason TEXT --yes",
            node_of(other.id),
            has_a_place
                ? fmt::format("when it has missed node {} for some time, or at once ", self_)
                : "if Kubernetes asks for it, or ",
            self_);
    }
    if (other.standing == Standing::newcomer && ids_of(other.founders) != ids_of(list_)) {
        return fmt::format("node {} lists the members {}, this node {}", other.id,
                           ids_of(other.founders), ids_of(list_));
    }
    const bool has_agreed = other.standing == Standing::agreed;
    if ((has_agreed && !has(other.founders, self_, incarnation_)) ||
        (!agreed_.empty() && !has(agreed_, other.id, other.incarnation))) {
        return fmt::format("a disk was lost while the cluster was being bootstrapped (node {} or "
                           "this one). If the cluster has never served a request, stop all its "
                           "nodes, delete their data directories and start them again",
                           other.id);
    }
    return {};
}

std::string Founding::waits_for() const {
    for (const auto& [node, other] : heard_) {
        if (std::string reason = is_in_the_way(other) ? obstacle(other) : ""; !reason.empty()) {
            return reason;
        }
    }
    if (list_.empty()) {
        return "it is not known yet which nodes bootstrap the cluster";
    }
    std::vector<Founder> silent;
    std::vector<Founder> undecided;
    for (const Founder& founder : list_) {
        const auto heard = heard_.find(founder.id);
        if (founder.id == self_) {
            continue;
        }
        if (heard == heard_.end()) {
            silent.push_back(founder);
        } else if (heard->second.standing == Standing::newcomer) {
            undecided.push_back(founder);
        }
    }
    if (!silent.empty()) {
        return fmt::format(
            "a new cluster begins when all its members are there; no word yet from node {}",
            ids_of(silent));
    }
    return undecided.empty()
               ? "the cluster is being bootstrapped"
               : fmt::format("the cluster begins when node {} has agreed to it", ids_of(undecided));
}

Introduction introduction_of_member(const Identity& identity, const KnownPeers& known,
                                    const std::vector<VotingMember>& committed,
                                    KnownMembers known_members) {
    Introduction introduction{
        Standing::member, identity.node, identity.incarnation, {}, std::move(known_members)};
    const std::vector<VotingMember>& members = introduction.known_members.members;
    std::size_t former = 0;
    for (const auto& [id, incarnation] : known) {
        const bool is_needed =
            id == node_of(id) || std::ranges::find(members, id, &VotingMember::id) != members.end();
        if (is_needed || former++ < most_former_members) {
            introduction.founders.push_back({id, incarnation, {}});
        }
    }
    introduction.founders.push_back({identity.node, identity.incarnation, {}});
    for (const VotingMember& member : committed) {
        const auto known_already =
            std::ranges::find(introduction.founders, member.id, &Founder::id);
        if (known_already != introduction.founders.end()) {
            known_already->address = member.address;
        } else if (member.id != node_of(member.id)) { // founders are known by their disks
            introduction.founders.push_back({member.id, 0, member.address});
        }
    }
    return introduction;
}

} // namespace concordat::log
