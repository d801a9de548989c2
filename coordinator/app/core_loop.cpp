#include "coordinator/app/core_loop.hpp"

#include "coordinator/app/failpoint_kinds.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"

#include <pthread.h>

#include <algorithm>
#include <utility>

namespace concordat::app {

namespace {

core::Instant monotonic_now() {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return core::Instant{std::chrono::duration_cast<core::Duration>(now)};
}

core::WallTime wall_now() {
    return std::chrono::time_point_cast<std::chrono::milliseconds>(
        std::chrono::system_clock::now());
}

/// How often readers on other threads get a new picture while nothing important changes.
constexpr std::chrono::milliseconds publish_interval{20};

} // namespace

CoreLoop::CoreLoop(core::CoordinatorOptions options, std::size_t max_queued_requests,
                   CoreObserver& observer)
    : coordinator_(options, observer,
                   [this](core::RequestToken token, core::Reply&& reply) {
                       answer(token, std::move(reply));
                   }),
      observer_(observer),
      max_queued_requests_(max_queued_requests) {}

CoreLoop::~CoreLoop() {
    stop();
}

void CoreLoop::enqueue(Item item) {
    bool is_asleep = false;
    {
        const std::lock_guard lock(mutex_);
        queue_.push_back(std::move(item));
        is_asleep = is_asleep_;
    }
    // All that an io thread finds at once gets one turn.
    if (is_asleep && !transport::IoThreads::run_after_arrivals([this] { wake(); })) {
        wake();
    }
}

void CoreLoop::wake() {
    {
        const std::lock_guard lock(mutex_);
        // An io thread calls this once for each item. The core may have taken them all after the
        // first call, and each further call would then cost an empty turn and two thread switches.
        if (queue_.empty() || !std::exchange(is_asleep_, false)) {
            return;
        }
    }
    woken_.notify_one();
}

void CoreLoop::post(std::function<void()> function) {
    enqueue(std::move(function));
}

std::optional<core::RequestToken> CoreLoop::submit(core::ClientRequest request,
                                                   api::Gateway::ReplyHandler handler) {
    if (queued_requests_.fetch_add(1) >= max_queued_requests_) {
        queued_requests_.fetch_sub(1);
        rejected_.fetch_add(1);
        return std::nullopt;
    }
    const core::RequestToken token{next_token_.fetch_add(1)};
    enqueue(Arrival{token, std::move(request), std::move(handler)});
    return token;
}

void CoreLoop::forget(core::RequestToken token) {
    enqueue(Forgotten{token});
}

void CoreLoop::results(std::vector<core::CallResult> results) {
    enqueue(std::move(results));
}

void CoreLoop::transfer(std::optional<core::NodeId> to, core::OperatorAction audit) {
    // A log that hands over takes nothing more, so the audit trail has it first. Who does not lead
    // any more has nothing to hand over.
    post([this, to, audit = std::move(audit)]() mutable {
        ask(core::AuditRequest{std::move(audit)}, [this, to](const core::Reply& reply) {
            if (std::holds_alternative<core::Acknowledged>(reply)) {
                post([this, to] { log_->transfer_leadership(to); });
            }
        });
    });
}

void CoreLoop::ask(core::ClientRequest request, api::Gateway::ReplyHandler handler) {
    const core::RequestToken token{next_token_.fetch_add(1)};
    handlers_.emplace(token, std::move(handler));
    coordinator_.request(token, std::move(request));
}

void CoreLoop::take_limits(const core::CoordinatorOptions& wanted) {
    post([this, wanted] { coordinator_.take_limits(wanted); });
}

void CoreLoop::take_snapshot(log::SnapshotTaken done) {
    post([this, done = std::move(done)]() mutable { log_->take_snapshot(std::move(done)); });
}

void CoreLoop::change_member(core::NodeId node, bool add, core::OperatorAction audit,
                             std::function<void(std::string why_not)> done) {
    post([this, node, add, audit = std::move(audit), done = std::move(done)]() mutable {
        const auto begun = add ? log_->add_member(node) : log_->remove_member(node);
        const log::Status status = log_->status();
        if (begun && status.role == log::Role::leader &&
            (add || status.leader != node)) { // else the heir records it
            ask(core::AuditRequest{std::move(audit)}, [](const core::Reply&) {});
        }
        done(begun ? std::string{} : begun.error());
    });
}

void CoreLoop::expect(std::vector<core::NodeId> nodes) {
    post([this, nodes = std::move(nodes)]() mutable { log_->expect(std::move(nodes)); });
}

void CoreLoop::leave() {
    post([this] { log_->leave(); });
}

void CoreLoop::start(log::DecisionLog& log) {
    log_ = &log;
    coordinator_.use(log);
    thread_ = std::thread([this] {
        pthread_setname_np(pthread_self(), "core");
        run();
    });
}

void CoreLoop::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    woken_.notify_one();
    if (thread_.joinable()) {
        thread_.join();
    }
}

bool CoreLoop::wait_for_work(core::Instant until) {
    std::unique_lock lock(mutex_);
    const auto deadline = std::chrono::steady_clock::time_point{
        std::chrono::duration_cast<std::chrono::steady_clock::duration>(until.time_since_epoch())};
    is_asleep_ = queue_.empty();
    woken_.wait_until(lock, deadline, [this] { return stopping_ || !is_asleep_; });
    is_asleep_ = false;
    turn_items_.swap(queue_);
    return !stopping_;
}

void CoreLoop::run() {
    log_->start();
    core::Instant next = monotonic_now();
    while (wait_for_work(next)) {
        next = turn();
    }
    coordinator_.stop();
    handlers_.clear();
}

core::Instant CoreLoop::turn() {
    const auto now = monotonic_now();
    coordinator_.begin_turn(now, wall_now());
    for (auto& item : turn_items_) {
        take(item);
    }
    turn_items_.clear();
    const auto next = end_turn(now);
    if (coordinator_.take_news() || now - published_at_ >= publish_interval) {
        publish(now);
    }
    return std::min(next, published_at_ + publish_interval * 5);
}

core::Instant CoreLoop::end_turn(core::Instant now) {
    const transport::IoThreads::Burst burst;
    return coordinator_.end_turn(now);
}

void CoreLoop::take(Item& item) {
    if (auto* function = std::get_if<std::function<void()>>(&item)) {
        (*function)();
    } else if (auto* arrival = std::get_if<Arrival>(&item)) {
        queued_requests_.fetch_sub(1);
        handlers_.emplace(arrival->token, std::move(arrival->handler));
        coordinator_.request(arrival->token, std::move(arrival->request));
    } else if (const auto* forgotten = std::get_if<Forgotten>(&item)) {
        if (handlers_.erase(forgotten->token) > 0) {
            coordinator_.forget_request(forgotten->token);
        }
    } else {
        for (auto& result : std::get<std::vector<core::CallResult>>(item)) {
            coordinator_.call_result(std::move(result));
        }
    }
}

void CoreLoop::answer(core::RequestToken token, core::Reply&& reply) {
    const auto handler = handlers_.find(token);
    if (handler != handlers_.end()) {
        const auto handle = std::move(handler->second);
        handlers_.erase(handler);
        // Other threads route the caller's next request, so they must know what this reply knows.
        if (coordinator_.take_news()) {
            publish(monotonic_now());
        }
        CONCORDAT_FAILPOINT("leader.reply.*.before", kind_of(reply));
        handle(std::move(reply));
        CONCORDAT_FAILPOINT("leader.reply.*.after", kind_of(reply));
    }
}

void CoreLoop::publish(core::Instant now) {
    published_at_ = now;
    observer_.publish(log_->status(), coordinator_.core().figures(), coordinator_.core().state(),
                      coordinator_.core().is_serving());
}

} // namespace concordat::app
