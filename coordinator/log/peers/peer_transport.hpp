#pragma once

// Messages between coordinator nodes over TCP. Every node dials every other member and sends on
// that connection; it receives on connections it accepted. Losing a message is allowed, for Raft
// repeats; so every queue is bounded and drops when it is full.
//
// A connection starts with a hello each way: protocol version, cluster name, node ids, incarnation,
// level and log. Who does not fit is refused with a reason. A node with an empty disk does
// nothing but introduce itself, again and again, and hear who the others are (founding.hpp). Lost
// connections are dialled again with full-jitter exponential back-off, and a connection to a
// machine that is gone without a word counts as lost after `silence_limit`. Snapshots travel in
// pieces between the other messages.
//
// With TLS both sides show a certificate that names the host at which the others reach them. No
// frame of anybody else is decoded.
//
// Threading: one io thread inside. send() from any thread, never blocks. Callbacks come on the io
// thread. Boost stays out of this header.

#include "coordinator/log/consensus/consensus.hpp"
#include "coordinator/log/consensus/founding.hpp"
#include "coordinator/log/log_types.hpp"
#include "coordinator/log/peers/peer_health.hpp"
#include "participant-sdk/base/transport/tls.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace concordat::log {

struct PeerTransportOptions {
    Peer self = 0;
    std::string cluster_name;
    std::uint64_t incarnation = 0;
    std::string listen_address;       ///< host:port; port 0: chosen by the system
    std::vector<VotingMember> others; ///< members without this node
    std::vector<VotingMember> listed; ///< the nodes of the settings, who may know the group better
    std::size_t max_frame_bytes = 16UL << 20;
    std::uint64_t max_snapshot_bytes = 2UL << 30;
    std::size_t max_queue_bytes = 64UL << 20; ///< per peer
    std::chrono::milliseconds reconnect_initial{20};
    std::chrono::milliseconds reconnect_cap{1000};
    std::chrono::milliseconds handshake_timeout{2000};
    /// A peer that confirms nothing for so long is dialled anew; at least a second.
    std::chrono::milliseconds silence_limit{3000};
    std::uint64_t seed = 0;                                ///< of the back-off's jitter
    Introduction introduction{Standing::member, 0, 0, {}}; ///< until introduce()
    /// With a certificate for this node's host, signed as those of the others are; null: plain.
    std::shared_ptr<transport::TlsContext> tls;
    bool accepts_plain = false; ///< beside TLS, in both directions, while a group changes over
};

struct PeerTransportCallbacks {
    /// A whole, decoded message of a peer; InstallSnapshot carries all its data.
    std::function<void(Message)> received;
    /// May this incarnation of the peer talk to us? Nothing: yes. Otherwise the reason why not.
    std::function<std::optional<std::string>(Peer, std::uint64_t incarnation)> objection;
    /// For the log: refused by a peer, or a peer refused. Repeated reasons are not repeated here.
    std::function<void(Peer, const std::string& reason)> refused;
    /// What another node said while one of the two is no member.
    std::function<void(Introduction)> introduced;
    /// What this node says of its log.
    std::function<LogStanding()> standing{};
    /// What a peer says of its own, before any message that it sends on the same connection. Only
    /// who has called tells what is durable: what it confirmed before, it has confirmed to this
    /// node already.
    std::function<void(Peer, LogStanding, KnownMembers)> greeted{};
};

class PeerTransport {
public:
    virtual ~PeerTransport() = default;
    /// Binds, starts dialling. The error names the address.
    virtual std::expected<void, std::string> start() = 0;
    /// Queues a message for message.to; dropped when that peer is not connected or its queue full.
    virtual void send(Message message) = 0;
    /// Ends the connection from that peer, which calls again. Any thread.
    virtual void hang_up(Peer peer) = 0;
    /// Who this node is by now. Messages flow only between members. Any thread.
    virtual void introduce(Introduction introduction) = 0;
    /// Exchanges introductions with that node, unless this is under way already. Any thread.
    virtual void ask(VotingMember node) = 0;
    /// Why this node takes no part in the group, for the others to show; empty: it does. Any
    /// thread.
    virtual void tell_condition(std::string condition) = 0;
    /// This node asks the group to let it go, until it stops. Members of versions that do not know
    /// this are not told. Any thread.
    virtual void tell_leaving() = 0;
    /// The members without this node, from now on. One that has gone does not come back.
    virtual void set_others(std::vector<VotingMember> others) = 0;
    /// A connection to that peer stands.
    [[nodiscard]] virtual bool is_connected(Peer peer) const = 0;
    /// Any thread.
    [[nodiscard]] virtual PeerHealth health(Peer peer) const = 0;
    /// Port that is listened on; after start().
    [[nodiscard]] virtual std::uint16_t port() const = 0;
    /// Closes all connections and joins. No callback comes afterwards.
    virtual void stop() = 0;
};

[[nodiscard]] std::unique_ptr<PeerTransport> make_peer_transport(PeerTransportOptions options,
                                                                 PeerTransportCallbacks callbacks);

} // namespace concordat::log
