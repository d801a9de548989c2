#pragma once

// The group follows the pods of a StatefulSet: this asks for their number, and tells the log which
// nodes there shall be.
//
// The leader also records its cluster in a ConfigMap. While that record exists, nodes with empty
// disks can join, but bootstrap nothing: a second cluster would answer "aborted" for what the first
// one has committed.
//
// A node asks every ten seconds, so that operators learn of a missing answer before a pod stops. It
// asks every second while it has no leader, while a new node waits for it, and while it has the
// disk of a removed member. A new leader asks at once. A node that stops asks until its deadline.
//
// Threading: look() on the core thread, stops_for_good() on the one that stops the node, known() on
// any. The listener is called on an io thread. Call stop() before the listener goes away.

#include "coordinator/app/pod_advice.hpp"
#include "coordinator/core/ids.hpp"
#include "coordinator/kubernetes/stateful_set_client.hpp"
#include "coordinator/log/decision_log.hpp"

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace concordat::app {

class PodWatch {
public:
    using Clock = std::chrono::steady_clock;

    struct Listener {
        std::function<void(std::vector<core::NodeId>)> expect; ///< the nodes that there shall be
        /// This node shall be there, and its disk is that of a member that was let go.
        std::function<void()> begin_anew;
    };

    /// The result of the last question.
    struct Known {
        std::optional<kubernetes::StatefulSet> set;
        std::string trouble;  ///< why there is no `set`; empty before the first question ends
        ClusterRecord record; ///< empty until the node has had time to meet the others
    };

    PodWatch(std::unique_ptr<kubernetes::StatefulSetClient> client, core::NodeId self,
             Listener listener)
        : client_(std::move(client)), self_(self), listener_(std::move(listener)) {}

    /// `is_former_member`: the node has started with the disk of a member that was let go.
    /// `served`: the cluster that this node serves as its leader.
    void look(const log::Status& status, bool is_former_member, std::optional<core::GroupId> served,
              Clock::time_point now);
    /// No pod will come back under this node's id. Repeats the question until `deadline` if the
    /// trouble may pass, and calls `waits` before each repetition. Empty: there was no answer.
    [[nodiscard]] std::optional<bool> stops_for_good(Clock::time_point deadline,
                                                     const std::function<void()>& waits);
    [[nodiscard]] Known known() const;
    void stop();

private:
    using Answer = kubernetes::StatefulSetClient::Answer;
    using Text = kubernetes::StatefulSetClient::Text;

    /// The state of the node when it asked.
    struct Asker {
        bool is_founding = false;
        bool is_former_member = false;
        std::optional<core::GroupId> served;
    };

    // Each step of a question starts the next one, and the last one clears is_asking_.
    void take(const Answer& answer, const Asker& asker);
    void bootstrap_unless_recorded(const kubernetes::StatefulSet& set);
    void record(const std::string& name, const std::string& cluster_id);
    void end_recording(const Text& result);
    void remember(const Answer& answer);

    std::unique_ptr<kubernetes::StatefulSetClient> client_;
    const core::NodeId self_;
    const Listener listener_;
    std::optional<Clock::time_point> asked_at_;
    const Clock::time_point started_at_ = Clock::now();
    bool leads_ = false;
    std::optional<core::GroupId> served_;
    std::string recording_trouble_;
    std::atomic<bool> is_asking_ = false;
    std::atomic<bool> is_stopped_ = false;
    mutable std::mutex known_mutex_;
    Known known_;
};

} // namespace concordat::app
