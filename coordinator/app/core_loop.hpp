#pragma once

// The core thread: one loop that owns the replicated coordinator and gives it everything that has
// arrived, turn by turn. Everybody else talks to it through a queue.
//
// Threading: submit(), forget(), post(), results() from any thread. Client requests are bounded by
// max_queued_requests; results and log completions are bounded by what is in flight.
// Ownership: the log, the caller and the observer outlive the loop's thread; stop() joins it.

#include "coordinator/api/gateway.hpp"
#include "coordinator/app/replicated_coordinator.hpp"
#include "coordinator/log/decision_log.hpp"

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <unordered_map>
#include <variant>
#include <vector>

namespace concordat::app {

/// What the rest of the node learns from the core thread. Called on the core thread.
class CoreObserver : public CoordinatorOutlet {
public:
    /// State for readers on other threads; at most every few milliseconds, and at once when the
    /// leadership changed.
    virtual void publish(const log::Status& status, const core::CoordinatorFigures& figures,
                         const core::ReplicatedState& state, bool serving) = 0;
};

class CoreLoop {
public:
    CoreLoop(core::CoordinatorOptions options, std::size_t max_queued_requests,
             CoreObserver& observer);
    ~CoreLoop();
    CoreLoop(const CoreLoop&) = delete;
    CoreLoop& operator=(const CoreLoop&) = delete;

    /// Runs a function on the core thread, in order. Before start() it is kept.
    void post(std::function<void()> function);
    /// Starts the core thread; the log has been opened with this loop as its state machine.
    void start(log::DecisionLog& log);
    /// Ends the loop after the current turn and joins; waiting requests are answered no_leader.
    void stop();

    std::optional<core::RequestToken> submit(core::ClientRequest request,
                                             api::Gateway::ReplyHandler handler);
    void forget(core::RequestToken token);
    void results(std::vector<core::CallResult> results);
    /// Audited change of the group; `done` hears on the core thread why not.
    void change_member(core::NodeId node, bool add, core::OperatorAction audit,
                       std::function<void(std::string why_not)> done);
    /// As DecisionLog has them.
    void expect(std::vector<core::NodeId> nodes);
    void leave();
    void take_limits(const core::CoordinatorOptions& wanted);
    /// `done` runs on the core thread.
    void take_snapshot(log::SnapshotTaken done);
    /// Audited hand-over of leadership, on the core thread.
    void transfer(std::optional<core::NodeId> to, core::OperatorAction audit);

    [[nodiscard]] std::size_t queued_requests() const noexcept { return queued_requests_.load(); }
    [[nodiscard]] std::uint64_t rejected_requests() const noexcept { return rejected_.load(); }

    /// For the log: called on the core thread, or before start() on the opening one.
    [[nodiscard]] log::StateMachine& machine() noexcept { return coordinator_; }

private:
    struct Arrival {
        core::RequestToken token;
        core::ClientRequest request;
        api::Gateway::ReplyHandler handler;
    };
    struct Forgotten {
        core::RequestToken token;
    };
    using Item =
        std::variant<std::function<void()>, Arrival, Forgotten, std::vector<core::CallResult>>;

    void enqueue(Item item);
    void wake();
    /// Of the core thread itself.
    void ask(core::ClientRequest request, api::Gateway::ReplyHandler handler);
    [[nodiscard]] bool wait_for_work(core::Instant until);
    void run();
    [[nodiscard]] core::Instant turn();
    [[nodiscard]] core::Instant end_turn(core::Instant now);
    void take(Item& item);
    void publish(core::Instant now);

    void answer(core::RequestToken token, core::Reply&& reply);

    ReplicatedCoordinator coordinator_;
    CoreObserver& observer_;
    const std::size_t max_queued_requests_;
    log::DecisionLog* log_ = nullptr;

    std::mutex mutex_; // guards the members down to stopping_
    std::condition_variable woken_;
    std::vector<Item> queue_;
    bool is_asleep_ = false; ///< the core thread, and nobody has woken it yet
    bool stopping_ = false;

    std::atomic<std::size_t> queued_requests_{0};
    std::atomic<std::uint64_t> rejected_{0};
    std::atomic<std::uint64_t> next_token_{1};

    std::vector<Item> turn_items_;
    std::unordered_map<core::RequestToken, api::Gateway::ReplyHandler> handlers_;
    core::Instant published_at_{};
    std::thread thread_;
};

} // namespace concordat::app
