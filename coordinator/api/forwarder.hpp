#pragma once

// Sends a request on to another node, of this group or of another one, and its answer back.
//
// Why one hop: two nodes that each believe the other leads would send a request in circles. A
// forwarded request carries Concordat-Forwarded and is never forwarded again. One exception: a node
// that the group has let go hears of no leader any more. It asks any member, which may forward.
//
// The same field says for whom a member asks, where that is known by a certificate: "member;
// caller=ops.example". A node always writes this field anew, so a client cannot forge it.
//
// Threading: any thread; the callback runs on an io thread. Errors: when the connection broke
// after bytes were sent, a request that changes something has an unknown outcome (504); everything
// else had no effect and may be repeated (503). The caller learns whether another try makes sense.

#include "coordinator/api/api_options.hpp"
#include "coordinator/api/gateway.hpp"
#include "coordinator/api/problem.hpp"
#include "coordinator/api/routes.hpp"
#include "participant-sdk/base/transport/client.hpp"

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace concordat::api {

inline constexpr const char* forwarded_header = "Concordat-Forwarded";

enum class Sender : std::uint8_t { client, former_member, member, other_group };
/// A node of another group counts as a client, because it does not know who leads here.
[[nodiscard]] Sender sender_of(const transport::Request& request);
/// The name in the certificate of the member's own caller, empty for callers without one; nothing
/// when the request does not say. To be believed from members alone.
[[nodiscard]] std::optional<std::string> caller_named_in(const transport::Request& request);

class Forwarder {
public:
    Forwarder(transport::IoThreads& threads, const ApiOptions& options);

    struct Place {
        std::string url;
        std::string address{}; ///< that counts instead of the URL's host, if there is one
    };
    using Flag = std::shared_ptr<const std::atomic<bool>>;
    struct Terms {
        Sender self = Sender::member;
        std::chrono::milliseconds timeout{};
        Waits waits = Waits::no;
        std::size_t flow = 0; ///< a hash, which is equal for requests that wait for the same things
        bool has_effect = false;
        Problem lost{};     ///< is told when no answer comes, with code and detail
        Flag is_given_up{}; ///< the node has fallen silent
        /// Counts only while connections are scarce, because a client that has closed just its
        /// sending side still wants the answer.
        Flag has_hung_up{};
    };
    struct Answer {
        transport::Response response;
        /// Nobody who leads has answered: what the request may have done. Another try makes sense.
        std::optional<Effect> leaderless{};
        bool is_unreachable = false; ///< no connection came about
        bool is_from_a_node = false; ///< not made up here, and no error page of a proxy
        bool is_unwanted = false;    ///< the client has hung up, so the node is not to blame
    };
    using Callback = std::move_only_function<void(Answer)>;
    void send(const transport::Request& request, const Place& place, Terms terms,
              Callback callback);
    /// On their way to another node, those included that wait for their turn.
    [[nodiscard]] std::uint64_t count() const noexcept;
    /// Ends the requests whose flags are set. Those that were not sent have no effect.
    void cancel_abandoned(bool closes_idle);
    void stop();

private:
    [[nodiscard]] transport::Client& pool_for(Waits waits, std::size_t of_flow);

    const std::size_t max_forwards_;
    std::array<std::atomic<std::uint32_t>, 4093> by_flow_{}; ///< requests on their way, by hash
    std::atomic<bool> is_stopping_{false};
    std::deque<transport::Client> clients_; ///< one for each value of Waits, and the reserve
};

/// Empty for an unknown node. `has_moved` prefers the address at which the log reaches it.
[[nodiscard]] Forwarder::Place place_of(const ClusterView& view, std::optional<core::NodeId> node,
                                        bool has_moved);

} // namespace concordat::api
