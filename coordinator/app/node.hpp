#pragma once

// One coordinator node: wires the core loop, the decision log, the participant caller and the REST
// API, and takes them down in the right order.
//
// Start: open the log (replays what is on disk) -> listen -> run the core loop.
// Stop: leave the group, if no pod will come back under this id -> not ready -> stop accepting ->
// hand leadership over -> finish or leave in-flight requests to the next leader -> join everything.
//
// Threading: construct, start and stop on the main thread. Gateway members from any thread,
// CoreObserver members on the core thread.

#include "coordinator/api/gateway.hpp"
#include "coordinator/app/configuration.hpp"
#include "coordinator/app/core_loop.hpp"
#include "coordinator/app/credential_watch.hpp"
#include "coordinator/app/cut_saver.hpp"
#include "coordinator/app/event_stream.hpp"
#include "coordinator/app/log_sampler.hpp"
#include "coordinator/app/metrics.hpp"
#include "coordinator/app/pod_watch.hpp"
#include "coordinator/app/work_watch.hpp"

#include <atomic>
#include <condition_variable>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace concordat::api {
class Api;
}
namespace concordat::transport {
class Client;
class IoThreads;
class Server;
} // namespace concordat::transport

namespace concordat::app {

using StartError = log::OpenError;

class Node final : public api::Gateway, private CoreObserver {
public:
    /// `begin_anew`: called on another thread, once or more, when this node should end() and start
    /// again with an empty directory: the group has let its member go, and the node is wanted.
    explicit Node(Configuration configuration, std::function<void()> begin_anew = nullptr);
    ~Node() override;
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    /// Error: names the file or address; nothing runs then.
    std::expected<void, StartError> start();
    /// For what begins from now on: callers, certificates, the participants' secret, and limits and
    /// times of transactions and connections. Between start() and stop(). False when TLS is
    /// switched on or off: that is not taken.
    bool take(const Configuration& wanted);
    /// Graceful stop within `node.drain_deadline`; false when work was cut off by the deadline.
    bool stop();
    /// The same without a word to anybody, for a node that takes part in nothing.
    bool end(std::chrono::steady_clock::time_point deadline = {});
    /// Returns when this node leads and has replayed its log, or after `limit`.
    void wait_until_serving(std::chrono::seconds limit);
    [[nodiscard]] std::uint16_t api_port() const;

    // api::Gateway
    std::optional<core::RequestToken> submit(core::ClientRequest request,
                                             ReplyHandler handler) override;
    void forget(core::RequestToken token) override;
    [[nodiscard]] api::ClusterView cluster() const override;
    [[nodiscard]] core::History history() const override;
    [[nodiscard]] std::shared_ptr<const core::GroupList> groups() const override;
    [[nodiscard]] std::optional<std::uint64_t> free_disk_bytes() const override;
    [[nodiscard]] std::string metrics() const override;
    bool transfer_leadership(std::optional<core::NodeId> to, std::string who, std::string why,
                             std::string& why_not) override;
    void drain(std::string who, std::string why) override;
    void save_state(std::string who, Saved done) override;
    void save_cut(std::string cut, std::string who, Saved done) override;
    void change_member(core::NodeId node, bool add, std::string who, std::string why,
                       std::function<void(std::string why_not)> done) override;
    std::uint64_t subscribe(std::function<void(const std::string& event_json)> sink,
                            std::uint32_t rate) override;
    bool tell_rest(std::uint64_t id) override;
    void unsubscribe(std::uint64_t id) override;

private:
    void send(std::vector<core::ParticipantCall> calls) override;
    void publish(const log::Status& status, const core::CoordinatorFigures& figures,
                 const core::ReplicatedState& state, bool serving) override;
    void aborted(const core::Abort& abort) override;
    void alarmed(const core::SagaAlarm& alarm) override;
    void commit_lost(const core::LostCommit& loss) override;
    void changed(const core::Change& change) override;
    [[nodiscard]] bool wants_changes() const override;

    /// What other threads see of the core; replaced as a whole.
    struct Published {
        api::ClusterView cluster;
        log::Status log;
        core::CoordinatorFigures transactions;
        bool serving = false;
        std::shared_ptr<const core::GroupList> groups;
    };
    [[nodiscard]] std::shared_ptr<const Published> published() const;
    [[nodiscard]] std::string advise(const log::Status& status) const;
    void watch_membership(const log::Status& status, std::optional<core::GroupId> served);
    void watch_work();
    void announce_role(const log::Status& status, bool serving);
    void connection_refused(std::string_view why);
    [[nodiscard]] bool request_refused(const api::RefusedRequest& request);
    void leave_if_unwanted();
    void leave_group(std::chrono::steady_clock::time_point deadline);
    void hand_over(std::string who, const std::string& why);
    void wait_for_successor(std::chrono::steady_clock::time_point deadline);
    [[nodiscard]] api::ApiOptions make_api_options();
    [[nodiscard]] std::expected<void, StartError> follow_pods();

    const Configuration configuration_;
    const std::function<void()> begin_anew_;
    std::atomic<bool> draining_{false};
    std::atomic<bool> has_groups_{false}; ///< saves a lone group the lock for each request
    mutable std::mutex published_mutex_;
    std::condition_variable published_anew_;
    std::shared_ptr<const Published> published_;
    std::string unlisted_url_; ///< of this node, if its settings list no members
    std::string announced_role_;
    bool took_part_ = false; ///< in a group, since start(); of the core thread
    std::chrono::steady_clock::time_point refusals_said_until_; ///< of the thread that accepts
    EventStream events_;
    CutSaver cut_saver_;
    LogSampler aborts_said_; ///< of the core thread
    std::mutex refusals_mutex_;
    LogSampler unauthenticated_said_;
    LogSampler forbidden_said_{std::chrono::minutes{10}};

    // In the order of construction; destroyed in reverse.
    std::unique_ptr<transport::IoThreads> threads_;
    std::unique_ptr<WorkWatch> work_watch_; ///< of those threads
    std::shared_ptr<calls::ParticipantCaller> caller_;
    std::unique_ptr<CoreLoop> loop_;
    std::unique_ptr<log::DecisionLog> log_;
    std::unique_ptr<PodWatch> pods_; ///< null: operators say which nodes there shall be
    std::shared_ptr<api::Api> api_;
    std::unique_ptr<CredentialWatch> credentials_;
    std::unique_ptr<transport::Server> server_;
};

} // namespace concordat::app
