#pragma once

// Watches the nodes to which requests are forwarded, and ends the requests of a node that has
// fallen silent. What it finds about the leader is also the answer of /healthz.
//
// Why a probe: the log reaches the leader on the peer port, and forwarded requests need its API
// port. A follower therefore asks the leader's /healthz regularly, also while no client sends
// anything. Each probe opens a new connection, because a firewall may let old connections pass.
// Other nodes, such as those of another group, are probed only while requests are under way there.
// Why a grace period: requests wait for a new leader for `leader_wait`. A node that was healthy
// stays so for that time, so that an election takes no node out of a load balancer.
//
// Threading: every member from any thread; the listeners run under a lock and must not call back.
// Ownership: make it with std::make_shared and stop() it; its arguments must outlive it.

#include "coordinator/api/api_options.hpp"
#include "coordinator/api/forwarder.hpp"
#include "coordinator/api/gateway.hpp"
#include "coordinator/api/problem.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/timer.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace concordat::api {

/// Why /readyz refuses after a drain.
inline constexpr std::string_view draining_detail = "the node is draining";

/// The answer of /readyz; nothing: the node is ready.
[[nodiscard]] std::optional<Problem> why_not_ready(const ClusterView& view);

class LeaderProbe : public std::enable_shared_from_this<LeaderProbe> {
public:
    struct Watch;

    LeaderProbe(const Gateway& gateway, transport::IoThreads& threads, const ApiOptions& options,
                Forwarder& forwarder);

    void start();
    /// Not from an io thread.
    void stop();

    /// The answer of /healthz; nothing: the node is healthy.
    [[nodiscard]] std::optional<Problem> why_not_healthy(const ClusterView& view) const;
    /// Why requests at this node are not decided, apart from its readiness; empty: no known cause.
    [[nodiscard]] std::string trouble(const ClusterView& view) const;
    /// Why the API of the view's leader counts as unreachable; empty: it does not.
    [[nodiscard]] std::string unreachable(const ClusterView& view) const;
    /// Watches the node for as long as the result is held. `leader` is its id, if it is asked as
    /// the leader of this group.
    [[nodiscard]] std::shared_ptr<Watch> watch(const std::string& url,
                                               std::optional<core::NodeId> leader);
    /// The node has answered a forwarded request. A busy node may be too slow for probes.
    void answered(Watch& watch) noexcept;

private:
    using Clock = std::chrono::steady_clock;
    /// What is known of one leader in one term, or of another node.
    struct Findings {
        std::optional<core::NodeId> leader{};
        std::uint64_t term = 0;
        bool was_reached = false;
        bool lacks_quorum = false;  ///< by its own answer
        bool tries_address = false; ///< instead of the host in its URL
        std::size_t failures = 0;   ///< in a row
        Clock::time_point failing_since{};
        Clock::time_point next_probe{};
        std::string unreachable{};

        [[nodiscard]] bool are_about(const ClusterView& view) const {
            return leader == view.leader && term == view.term;
        }
    };

    void poll();
    void take(const ClusterView& view, const transport::Client::Result& result);
    // These need the mutex.
    void probe(const ClusterView& view);
    void look_after(const std::string& url, const std::shared_ptr<Watch>& watch,
                    const ClusterView& view);
    /// False: the URL cannot be used.
    bool send_probe(const Forwarder::Place& place, transport::Client::Callback callback);
    /// Notes the result of a probe. True: the node counts as silent.
    bool note_probe(Findings& findings, bool has_answered) const;
    void report(const std::string& unreachable);
    [[nodiscard]] std::optional<Problem> obstacle(const ClusterView& view) const;
    [[nodiscard]] std::optional<Problem> lasting_obstacle(const ClusterView& view) const;

    const Gateway& gateway_;
    const LeaderProbeOptions options_;
    const std::chrono::milliseconds grace_;
    Forwarder& forwarder_;
    std::atomic<bool> has_answered_{false};
    transport::Client client_;
    mutable std::mutex mutex_; // guards what follows
    Findings findings_;
    std::map<std::pair<std::string, std::optional<core::NodeId>>, std::weak_ptr<Watch>> watches_;
    std::optional<Clock::time_point> healthy_at_;
    bool is_probing_ = false;
    bool is_reported_ = false; ///< the listener has heard that the leader is unreachable
    bool stopped_ = false;
    transport::Timer timer_;
};

/// Shared by the requests that are under way at one node.
struct LeaderProbe::Watch {
    std::atomic<bool> is_given_up{false};
    std::atomic<bool> has_answered{false};
    // The probe's mutex guards the rest. `findings.leader` never changes.
    Findings findings;
    Clock::time_point led_at = Clock::now();
};

} // namespace concordat::api
