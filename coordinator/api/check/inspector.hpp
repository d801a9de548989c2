#pragma once

// Gathers what the rules of the check need: from the core, the other nodes and every service, all
// at once. A check changes nothing. The leader also checks at intervals, for its metric.
//
// Threading: every member from any thread. Ownership: make it with std::make_shared, and stop() it.
// Gateway and threads must outlive it.

#include "coordinator/api/api_options.hpp"
#include "coordinator/api/check/report.hpp"
#include "coordinator/api/gateway.hpp"
#include "coordinator/api/problem.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/timer.hpp"

#include <atomic>
#include <cstddef>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

namespace concordat::api::check {

class Inspector : public std::enable_shared_from_this<Inspector> {
public:
    /// Runs on an io thread. A problem means that the core has not answered as a leader.
    using Done = std::function<void(std::expected<Report, Problem>)>;

    Inspector(Gateway& gateway, transport::IoThreads& threads, const ApiOptions& options);

    void start();
    void stop();
    /// For the serving leader. It takes at most five seconds.
    void inspect(Done done);

    /// Takes the settings that a reload may change.
    void take(const Options& wanted);
    void note_access_file(bool is_there) { has_access_file_ = is_there; }
    /// Records that this node has served a backup. The record outlasts a restart.
    void note_backup() const;
    [[nodiscard]] NodeFacts own_facts() const;
    /// Of this leader's last check, without what its caller has accepted.
    [[nodiscard]] std::optional<Report> latest() const;

private:
    class Inspection;

    [[nodiscard]] Options options() const;

    Gateway& gateway_;
    transport::IoThreads& threads_;
    const decltype(ApiOptions::coordinators) coordinators_;
    const decltype(ApiOptions::tls) tls_;
    std::atomic<bool> has_access_file_;
    std::atomic<bool> is_stopped_{false};
    std::atomic<std::size_t> running_{0};
    mutable std::mutex mutex_;
    Options options_;
    std::optional<Report> latest_;
    std::uint64_t term_of_latest_ = 0;
    transport::Client members_;
    transport::Timer timer_;
};

} // namespace concordat::api::check
