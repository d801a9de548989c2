// The other members as this node reaches and sees them.

#include "coordinator/log/node_log_impl.hpp"
#include "coordinator/log/random_number.hpp"

#include <fmt/ranges.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

namespace concordat::log {
namespace {

constexpr std::chrono::milliseconds watch_interval{100};
/// A peer that is back within this time is not worth a line.
constexpr std::chrono::seconds patience_with_absence{1};
/// It says that it hears this node, and confirms nothing.
constexpr std::chrono::seconds patience_with_disks{3};
/// Received and not yet stepped; beyond it messages are dropped, for Raft repeats them.
constexpr std::size_t max_waiting_messages = 4096;

} // namespace

void NodeLogImpl::make_transport() {
    if (options_.peer_listen_address.empty()) {
        return;
    }
    std::vector<VotingMember> others = replica_.others(); // a node alone may take others in
    for (const VotingMember& other : others) {
        watched_.try_emplace(other.id);
    }
    PeerTransportOptions transport;
    transport.self = identity().node;
    transport.cluster_name = options_.cluster_name;
    transport.incarnation = identity().incarnation;
    transport.listen_address = options_.peer_listen_address;
    transport.others = std::move(others);
    transport.listed = replica_.listed();
    transport.max_frame_bytes = options_.max_entry_bytes + (8UL << 20);
    transport.silence_limit = silence_limit();
    transport.seed = random_number();
    transport.tls = options_.tls;
    transport.accepts_plain = options_.accepts_plain_peers;
    transport.introduction = replica_.introduction();
    PeerTransportCallbacks callbacks;
    callbacks.received = [this](Message message) { message_arrived(std::move(message)); };
    callbacks.objection = [this](Peer peer, std::uint64_t incarnation) {
        return registry_.validation_error(peer, incarnation);
    };
    callbacks.refused = [this](Peer peer, const std::string& reason) {
        post([this, peer, reason] {
            if (!watched_.contains(peer)) { // else watch_members() says it
                spdlog::error("peer {}: {}", node_of(peer), reason);
            }
        });
    };
    callbacks.introduced = [this](Introduction other) {
        post([this, other = std::move(other)] { replica_.introduced(other); });
    };
    tell(replica_.standing());
    callbacks.standing = [this] {
        const std::lock_guard lock{standing_mutex_};
        return standing_;
    };
    callbacks.greeted = [this](Peer peer, const LogStanding& other, KnownMembers known_members) {
        post([this, peer, other, known_members = std::move(known_members)] {
            replica_.greeted(peer, other, known_members);
        });
    };
    transport_ = make_peer_transport(std::move(transport), std::move(callbacks));
    told_condition_ = condition();
    transport_->tell_condition(told_condition_);
}

/// On the transport's thread.
void NodeLogImpl::message_arrived(Message message) {
    if (waiting_messages_ >= max_waiting_messages) {
        return;
    }
    ++waiting_messages_;
    const auto shared = std::make_shared<Message>(std::move(message));
    executor_([this, alive = alive_, shared] {
        if (*alive) {
            --waiting_messages_;
            replica_.receive(std::move(*shared));
        }
    });
}

PeerHealth NodeLogImpl::health(Peer peer) const {
    return transport_ ? transport_->health(peer) : PeerHealth{};
}

void NodeLogImpl::tell(const LogStanding& standing) {
    const std::lock_guard lock{standing_mutex_};
    standing_ = standing;
}

void NodeLogImpl::send(Message message) {
    if (transport_ && transport_->is_connected(message.to)) {
        transport_->send(std::move(message));
    }
}

void NodeLogImpl::send_snapshot(Message message) {
    snapshots_.add([this, message = std::move(message)]() mutable {
        const Peer peer = message.to;
        auto& install = std::get<InstallSnapshot>(message.body);
        auto snapshot = read_snapshot(*environment_.files,
                                      options_.data_directory / snapshot_name(install.metadata));
        const bool is_read = snapshot.has_value();
        if (is_read) {
            install.data = std::move(snapshot->data);
            transport_->send(std::move(message));
        } else {
            report_lost(install.metadata, snapshot.error());
        }
        post([this, peer, is_read] { replica_.snapshot_read(peer, is_read); });
    });
}

void NodeLogImpl::hang_up(Peer peer) {
    if (transport_) {
        transport_->hang_up(peer);
    }
}

void NodeLogImpl::introduce(Introduction introduction) {
    if (transport_) {
        transport_->introduce(std::move(introduction));
    }
}

void NodeLogImpl::ask(const VotingMember& node) {
    if (transport_) {
        transport_->ask(node);
    }
}

void NodeLogImpl::set_others(std::vector<VotingMember> others) {
    if (!transport_) {
        return;
    }
    std::erase_if(watched_, [&others](const auto& one) {
        return std::ranges::find(others, one.first, &VotingMember::id) == others.end();
    });
    for (const VotingMember& other : others) {
        watched_.try_emplace(other.id);
    }
    transport_->set_others(std::move(others));
}

// ---------------------------------------------------------------- what is told of them

/// A few heartbeats, and enough for TCP to repeat what was lost.
std::chrono::milliseconds NodeLogImpl::silence_limit() const {
    return std::max<std::chrono::milliseconds>(6 * options_.election_timeout,
                                               std::chrono::seconds{2});
}

MemberHealth NodeLogImpl::health_of(Peer peer) const {
    const Consensus& engine = replica_.engine();
    const PeerHealth way = transport_->health(peer);
    MemberHealth health{.id = core::NodeId{node_of(peer)},
                        .connected = way.connected,
                        .level = way.connected ? way.level : core::first_level,
                        .trouble = way.trouble};
    health.address = way.address;
    const auto known = std::ranges::find(replica_.known_others(), peer, &VotingMember::id);
    if (known != replica_.known_others().end()) {
        Contact contact = contact_of(known->address);
        health.peer_address = std::move(contact.peer_address);
        health.api_url = std::move(contact.api_url);
        health.votes = known->votes;
    }
    const bool leads = engine.role() == Role::leader;
    if (way.heard && (leads || engine.leader() == peer || !way.connected)) {
        const auto watched = watched_.find(peer);
        const std::chrono::steady_clock::time_point excused{
            watched == watched_.end() ? core::Duration{}
                                      : watched->second.excused_at.time_since_epoch()};
        health.silence = std::chrono::duration_cast<std::chrono::milliseconds>(
            std::chrono::steady_clock::now() - std::max(*way.heard, excused));
        if (way.connected && *health.silence > silence_limit()) {
            health.trouble = "is connected and does not answer";
        }
    }
    for (const auto& [other, index] : engine.peers()) {
        if (other == peer) {
            health.lag = engine.last_index() - std::min(index, engine.last_index());
        }
    }
    return health;
}

/// Without those who refuse this node there must be a majority that may take it. One of them alone
/// may be the one that is wrong.
std::string NodeLogImpl::refusal() const {
    std::size_t refusing = 0;
    std::string reason;
    for (const auto& [peer, watched] : watched_) {
        if (std::string peer_refusal = transport_->health(peer).refusal; !peer_refusal.empty()) {
            ++refusing;
            reason = std::move(peer_refusal);
        }
    }
    const std::size_t all = watched_.size() + 1;
    return all - refusing > all / 2 ? std::string{} : reason;
}

/// Why this node takes no part in the group; empty: it does. The same words go to /readyz, to its
/// log and to the other members.
std::string NodeLogImpl::condition() const {
    if (std::string absence = replica_.absence(); !absence.empty()) {
        return absence;
    }
    if (const std::string refused = refusal(); !refused.empty()) {
        return "the other members refuse this node: " + refused;
    }
    return replica_.is_replayed() ? std::string{} : what_replay_waits_for();
}

std::string NodeLogImpl::what_replay_waits_for() const {
    for (const auto& [peer, watched] : watched_) {
        if (const auto snapshot = transport_->health(peer).sends_snapshot) {
            return fmt::format("it receives a snapshot from node {}, {} of {} bytes", node_of(peer),
                               snapshot->received_bytes, snapshot->all_bytes);
        }
    }
    const Consensus& engine = replica_.engine();
    if (engine.leader() || watched_.empty()) {
        return fmt::format("the log is being replayed, entry {} of {}", engine.applied_index(),
                           engine.last_index());
    }
    return what_election_waits_for();
}

std::string NodeLogImpl::what_election_waits_for() const {
    std::vector<NodeName> voters;
    std::vector<NodeName> missing;
    std::string troubles;
    for (const VotingMember& member : replica_.engine().members()) {
        if (!member.votes) {
            continue;
        }
        voters.push_back(node_of(member.id));
        const PeerHealth way = transport_->health(member.id);
        if (member.id != identity().node && !way.connected) {
            missing.push_back(node_of(member.id));
            if (!way.trouble.empty()) {
                troubles += fmt::format("; node {}: {}", node_of(member.id), way.trouble);
            }
        }
    }
    const std::size_t reached = voters.size() - missing.size();
    const std::size_t majority = voters.size() / 2 + 1;
    if (reached >= majority) {
        return "the members are electing a leader";
    }
    if (troubles.empty()) {
        return "this node is connecting to the other members";
    }
    std::ranges::sort(voters);
    std::ranges::sort(missing);
    return fmt::format("this node reaches too few members to know what is decided. The cluster has "
                       "the members {}, and needs {} more of {}{}",
                       fmt::join(voters, ", "), majority - reached, fmt::join(missing, ", "),
                       troubles);
}

/// To the others at once, and to the log of the process when it lasts.
void NodeLogImpl::say_condition(core::Instant now) {
    std::string condition = this->condition();
    if (condition.empty() || replica_.is_founding()) { // which says itself what it waits for
        unready_since_.reset();
        if (std::exchange(unready_said_, false)) {
            spdlog::info("decision log: this node takes part in the group");
        }
    } else if (!unready_since_) {
        unready_since_ = now;
    } else if (!unready_said_ && now - *unready_since_ >= patience_with_absence) {
        unready_said_ = true;
        spdlog::warn("decision log: this node is not ready: {}", condition);
    }
    // A node that cannot store a new term may send no Raft message. It repeats its condition
    // instead, so the others can tell a full disk from a process that hangs.
    if (transport_ && (condition != told_condition_ || disk_.no_space())) {
        told_condition_ = std::move(condition);
        transport_->tell_condition(told_condition_);
    }
}

/// One line each time a peer is there, is gone or is refused.
void NodeLogImpl::watch_members(core::Instant now) {
    if (now - watched_at_ < watch_interval) {
        return;
    }
    watched_at_ = now;
    say_condition(now);
    for (auto& [peer, watched] : watched_) {
        const MemberHealth health = health_of(peer);
        const bool is_there = health.connected && health.trouble.empty();
        if (health.connected && !health.silence) {
            watched.excused_at = now;
        }
        // There is no group yet that anybody could have left.
        if (is_there || replica_.is_founding()) {
            watched.gone_since.reset();
        } else if (!watched.gone_since) {
            watched.gone_since = now;
        }
        const std::uint64_t lag = health.lag.value_or(0);
        if (lag == 0 || lag < watched.lag || !health.connected) {
            watched.took_entries_at = now;
        }
        watched.lag = lag;
        watched.takes_nothing = now - watched.took_entries_at > patience_with_disks;
        auto seen = watched.said;
        if (is_there) {
            seen = Presence::there;
        } else if (transport_->health(peer).is_refused) {
            seen = Presence::refused;
        } else if (watched.gone_since && now - *watched.gone_since >= patience_with_absence) {
            seen = Presence::gone;
        }
        if (seen == watched.said) {
            continue;
        }
        if (seen == Presence::there) {
            spdlog::info("peer {}: is {}", node_of(peer),
                         watched.said == Presence::unknown ? "connected" : "back");
        } else if (seen == Presence::gone) {
            spdlog::warn("peer {}: is gone: {}", node_of(peer), health.trouble);
        } else {
            spdlog::error("peer {}: {}", node_of(peer), health.trouble);
        }
        watched.said = seen;
    }
}

} // namespace concordat::log
