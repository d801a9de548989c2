#pragma once

// Limits and times of the REST API.

#include "coordinator/api/access.hpp"
#include "coordinator/api/check/options.hpp"
#include "participant-sdk/base/transport/tls.hpp"

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace concordat::api {

/// How a follower checks that it reaches the API of its leader.
struct LeaderProbeOptions {
    std::chrono::milliseconds interval{1'000}; ///< after an answer; a quarter of it after a failure
    std::chrono::milliseconds timeout{2'000};
    /// The API counts as unreachable when probes still fail this long after the first failure.
    std::chrono::milliseconds patience{1'500};
    /// Hears why the API has become unreachable; an empty text when that is over.
    std::function<void(const std::string& cause)> changed{};
};

/// A request that was answered 401, or a known caller's that was answered 403.
struct RefusedRequest {
    std::string caller; ///< empty: it has no valid credentials
    std::string route;  ///< method and pattern, and so nothing that the client has written
    std::string address;
    std::string certificate; ///< the name in the client's certificate, if it has shown one
};

struct ApiOptions {
    AccessTable access; ///< at first; see replace_access()
    /// Hears of each refusal, on any thread. True: a known caller's goes into the audit trail.
    std::function<bool(const RefusedRequest&)> refused{};
    /// A request waits for its decision at most this long, then it is answered 202; the client's
    /// own Prefer: wait=N is cut to it.
    std::chrono::milliseconds max_wait{60'000};
    /// Long polls (wait_index) that name no time.
    std::chrono::milliseconds default_poll{30'000};
    /// What a forwarded request may take on top of its own wait.
    std::chrono::milliseconds forward_margin{5'000};
    /// While no leader is known, requests wait for one at most this long; 0: they are refused.
    std::chrono::milliseconds leader_wait{0};
    LeaderProbeOptions probe{};
    check::Options check{};
    /// Transactions without an answer, or connections; with more, new transactions are refused
    /// while the node is overloaded.
    std::size_t max_busy_transactions = 500;
    /// How many connections of clients there are; null: not known.
    std::function<std::size_t()> connections{};
    /// The URLs that a PREPARE names; null: participants cannot carry their votes.
    std::function<std::shared_ptr<const std::vector<std::string>>()> coordinators{};
    /// To one node at once, each on a connection of its own: so many submissions, and as many
    /// steps, claims of locks and long polls.
    std::size_t max_forwards = 256;
    std::size_t max_forwards_waiting = 4096;
    std::size_t max_forwarded_answer_bytes = 16UL << 20;
    /// Without an access file, it refuses a public name in Host, which DNS rebinding would send.
    bool serves_only_local_names = false;
    bool console = true; ///< the page for people is served
    std::size_t max_event_streams = 64;
    std::chrono::milliseconds event_keep_alive{15'000};
    std::shared_ptr<transport::TlsContext> tls; ///< for a leader behind https; null: the system's
};

} // namespace concordat::api
