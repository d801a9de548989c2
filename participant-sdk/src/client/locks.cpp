#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/src/client/exchange.hpp"
#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/client/lease.hpp"
#include "participant-sdk/src/client/lock_documents.hpp"

#include <concordat/locks.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

namespace concordat {

namespace {

using client::Hold;
using client::Lease;
using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

// How long a coordinator holds one answer back. Short enough that a dead node is noticed.
constexpr std::chrono::seconds hold_answer{5};
// Coordinators that are away are asked for so long, however short the wait is: an election fits in.
constexpr milliseconds least_patience{5000};
constexpr const char* taken = "lock-taken";
constexpr const char* session_ended = "session-ended";

ClientError not_in_time() {
    return {taken, "it was not our turn in time", Effect::none, true, 0, {}};
}

std::string done_under(const std::string& lock) {
    return "/v1/locks/" + transport::percent_encode(lock) + "/done";
}

ClientError was_stopped() {
    return {"stopped", "the client was stopped", Effect::none, false, 0, {}};
}

} // namespace

// ----------------------------------------------------------------------------------------- Lock

bool Lock::is_held() const {
    return hold_->is_held();
}

milliseconds Lock::time_left() const {
    return hold_->lost.stop_requested() ? milliseconds{0} : hold_->lease->time_left();
}

std::uint64_t Lock::token() const {
    return hold_->locks.front().token;
}

std::uint64_t Lock::token(std::string_view name) const {
    const auto lock = std::ranges::find(hold_->locks, name, &client::GrantedLock::name);
    return lock == hold_->locks.end() ? 0 : lock->token;
}

std::uint32_t Lock::slot() const {
    return hold_->locks.front().slot;
}

std::string Lock::claim() const {
    return hold_->lease->id() + '/' + hold_->claim;
}

std::stop_token Lock::lost() const {
    return hold_->lost.get_token();
}

void Lock::release() {
    hold_->release();
}

// ---------------------------------------------------------------------------------------- Locks

class Locks::Impl {
public:
    Impl(ClientOptions coordinators, LocksOptions options)
        : coordinators_(std::move(coordinators)),
          options_(std::move(options)),
          exchange_(std::make_shared<client::Exchange>(coordinators_)),
          renewer_([this](const std::stop_token& stop) { renew_until(stop); }) {}

    ~Impl() {
        renewer_.request_stop();
        stop();
    }
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    ClientResult<Lock> acquire(const std::vector<LockOrder>& locks, milliseconds wait,
                               bool may_wait) {
        const auto until = Clock::now() + wait;
        for (int attempt = 0;; ++attempt) {
            const auto lease = open(patience(until, may_wait));
            if (!lease) {
                return std::unexpected(lease.error());
            }
            auto lock = claim(*lease, locks, until, may_wait);
            if (lock || lock.error().code != session_ended || attempt > 0) {
                return lock;
            }
            forget(*lease); // it was not renewed in time
        }
    }

    /// The coordinators hear of it before calls are ended, or places in queues would stay.
    void stop() {
        is_stopping_ = true;
        if (const auto lease = leave(); lease && !exchange_->stopped().is_set()) {
            constexpr milliseconds farewell{1000}; // without an answer it ends by itself
            client::Call end = call("DELETE", "/v1/sessions/" + lease->id(), {});
            end.attempt = farewell / 3;
            [[maybe_unused]] const auto answer = exchange_->run(end, Clock::now() + farewell);
        }
        exchange_->stop();
    }
    ClientResult<client::Answer> ask(std::string method, std::string target, std::string body) {
        const client::Call request = call(std::move(method), std::move(target), std::move(body));
        return exchange_->run(request, Clock::now() + coordinators_.deadline);
    }

    /// A session that is opened later says it, too.
    ClientResult<void> describe(const std::map<std::string, std::string>& metadata) {
        const std::lock_guard opening(opening_);
        options_.metadata = metadata;
        std::shared_ptr<Lease> lease;
        {
            const std::lock_guard lock(mutex_);
            lease = lease_;
        }
        if (!lease || lease->time_left() == milliseconds{0}) {
            return {};
        }
        const auto answer = ask("POST", "/v1/sessions/" + lease->id() + "/metadata",
                                client::write_metadata(metadata));
        const bool is_told = answer || answer.error().code == session_ended;
        return is_told ? ClientResult<void>{} : std::unexpected(answer.error());
    }
    [[nodiscard]] client::StopSignal& stopped() { return exchange_->stopped(); }
    [[nodiscard]] const ClientOptions& coordinators() const noexcept { return coordinators_; }

private:
    static client::Call call(std::string method, std::string target, std::string body) {
        return {.method = std::move(method),
                .target = std::move(target),
                .body = std::move(body),
                .headers = {},
                .idempotent = true,
                .xid = {},
                .held = {}};
    }

    /// For how long a call goes on while no coordinator answers.
    [[nodiscard]] milliseconds patience(Clock::time_point until, bool may_wait) const {
        const auto left = std::chrono::ceil<milliseconds>(until - Clock::now());
        return may_wait ? std::min(coordinators_.deadline, std::max(left, least_patience))
                        : coordinators_.deadline;
    }

    /// The session, or a new one.
    ClientResult<std::shared_ptr<Lease>> open(milliseconds within) {
        const std::lock_guard opening(opening_);
        {
            const std::lock_guard lock(mutex_);
            if (lease_ && lease_->time_left() > milliseconds{0}) {
                return lease_;
            }
        }
        leave(); // cancels the holders of a lease that has run out, unless the renewer was faster
        if (is_stopping_) {
            return std::unexpected(was_stopped());
        }
        const Lease::Time sent = Lease::now();
        const auto answer = exchange_->run(
            call("POST", "/v1/sessions", client::write_session(options_, Xid::random().value())),
            Clock::now() + within);
        if (!answer) {
            return std::unexpected(answer.error());
        }
        if (is_stopping_) {
            return std::unexpected(was_stopped());
        }
        auto opened = client::read_locks(answer->body);
        if (!opened) {
            return std::unexpected(opened.error());
        }
        const auto free = [exchange = exchange_, id = opened->session](const std::string& claim) {
            exchange->start(call("DELETE", "/v1/claims/" + claim + "?session=" + id, {}));
        };
        auto lease = std::make_shared<Lease>(opened->session, options_.ttl, sent, free);
        {
            const std::lock_guard lock(mutex_);
            lease_ = lease;
        }
        changed_.notify_all();
        return lease;
    }

    ClientResult<Lock> claim(const std::shared_ptr<Lease>& lease,
                             const std::vector<LockOrder>& locks, Clock::time_point until,
                             bool may_wait) {
        // So the coordinators see who waits for whom in a circle, and refuse the last one.
        std::string under = may_wait ? lease->kept_by_this_thread(locks) : "";
        if (under.empty() && may_wait) {
            under = options_.under;
        }
        auto lock = claim_under(under, lease, locks, until, may_wait);
        // It was released meanwhile, or the options name no valid claim.
        static constexpr std::array refusals{"claim-ended", "invalid-request"};
        const bool is_worth_less = !lock && !under.empty() &&
                                   std::ranges::find(refusals, lock.error().code) != refusals.end();
        return is_worth_less ? claim_under({}, lease, locks, until, may_wait) : std::move(lock);
    }

    ClientResult<Lock> claim_under(const std::string& under, const std::shared_ptr<Lease>& lease,
                                   const std::vector<LockOrder>& locks, Clock::time_point until,
                                   bool may_wait) {
        const std::string id = Xid::random().value();
        lease->ask(id);
        client::Call request =
            call("POST", "/v1/locks", client::write_claim(lease->id(), id, locks, may_wait, under));
        for (;;) {
            const auto left = std::chrono::ceil<std::chrono::seconds>(until - Clock::now());
            const auto held = std::clamp(left, std::chrono::seconds{0}, hold_answer);
            request.headers = {{"Prefer", "wait=" + std::to_string(held.count())}};
            request.held = held;
            const auto answer =
                exchange_->run(request, Clock::now() + held + patience(until, may_wait));
            auto parsed = answer
                              ? client::read_locks(answer->body)
                              : ClientResult<client::LockAnswer>(std::unexpected(answer.error()));
            if (parsed && parsed->is_held && !parsed->locks.empty()) {
                auto hold = std::make_shared<Hold>(lease, id, std::move(parsed->locks));
                if (lease->add(hold)) {
                    return Lock(std::move(hold));
                }
                parsed = std::unexpected(ClientError{
                    session_ended, "it was not renewed in time", Effect::none, true, 0, {}});
            } else if (parsed && Clock::now() >= until) {
                parsed = std::unexpected(not_in_time());
            }
            if (!parsed) {
                lease->release(id);
                return std::unexpected(parsed.error());
            }
        }
    }

    /// The lease, if the coordinators may still keep its locks.
    std::shared_ptr<Lease> leave() {
        std::shared_ptr<Lease> lease;
        {
            const std::lock_guard lock(mutex_);
            lease = std::move(lease_);
            lease_.reset();
        }
        changed_.notify_all();
        const bool was_over = !lease || lease->time_left() == milliseconds{0};
        if (lease) {
            lease->end();
        }
        return was_over ? nullptr : lease;
    }

    void forget(const std::shared_ptr<Lease>& lease) {
        lease->end();
        const std::lock_guard lock(mutex_);
        if (lease_ == lease) {
            lease_.reset();
        }
    }

    void renew_until(const std::stop_token& stop) {
        while (!stop.stop_requested()) {
            std::shared_ptr<Lease> lease;
            {
                std::unique_lock lock(mutex_);
                changed_.wait(lock, stop, [this] { return lease_ != nullptr; });
                lease = lease_;
                const auto pause = lease ? lease->pause() : milliseconds{0};
                const Lease::Time due = Lease::now() + pause;
                // The condition variable does not count the time that the machine sleeps.
                constexpr milliseconds longest_look_away{250};
                while (lease_ == lease && lease && Lease::now() < due && !stop.stop_requested()) {
                    changed_.wait_for(lock, stop, std::min(pause, longest_look_away),
                                      [&] { return lease_ != lease; });
                }
                if (lease_ != lease || !lease) {
                    continue;
                }
            }
            renew(lease);
        }
    }

    /// A node that takes the request and never answers costs one attempt, not the lease.
    void renew(const std::shared_ptr<Lease>& lease) {
        const milliseconds left = lease->time_left();
        if (left == milliseconds{0}) {
            forget(lease);
            return;
        }
        client::Call request = call("POST", "/v1/sessions/" + lease->id() + "/renew", {});
        request.attempt = Lease::attempt_timeout(options_.ttl);
        const Lease::Time sent = Lease::now();
        const std::vector<std::string> held = lease->held();
        const auto answer = exchange_->run(request, Clock::now() + left);
        const auto parsed = answer
                                ? client::read_locks(answer->body)
                                : ClientResult<client::LockAnswer>(std::unexpected(answer.error()));
        if (parsed) {
            lease->renewed(sent, held, parsed->claims);
        }
        if ((!parsed && parsed.error().code == session_ended) ||
            lease->time_left() == milliseconds{0}) {
            forget(lease);
        }
    }

    const ClientOptions coordinators_;
    LocksOptions options_; ///< its metadata is guarded by opening_
    std::atomic<bool> is_stopping_{false};
    const std::shared_ptr<client::Exchange> exchange_;
    std::mutex opening_; ///< one session is opened at a time
    std::mutex mutex_;   ///< guards what follows
    std::condition_variable_any changed_;
    std::shared_ptr<Lease> lease_;
    std::jthread renewer_;
};

Locks::Locks(ClientOptions coordinators, LocksOptions options)
    : impl_(std::make_unique<Impl>(std::move(coordinators), std::move(options))) {}
Locks::~Locks() = default;

const ClientOptions& Locks::coordinators() const {
    return impl_->coordinators();
}

ClientResult<Lock> Locks::acquire(const std::string& name, milliseconds wait) {
    return impl_->acquire({{name}}, wait, true);
}

ClientResult<Lock> Locks::acquire(const std::vector<LockOrder>& locks, milliseconds wait) {
    return impl_->acquire(locks, wait, true);
}

ClientResult<Lock> Locks::try_acquire(const std::string& name) {
    return impl_->acquire({{name}}, milliseconds{0}, false);
}

ClientResult<Lock> Locks::try_acquire(const std::vector<LockOrder>& locks) {
    return impl_->acquire(locks, milliseconds{0}, false);
}

ClientResult<void>
Locks::lead(const std::string& office,
            const std::function<void(std::stop_token lost, std::uint64_t token)>& work) {
    constexpr std::chrono::hours long_time{24};
    const ClientOptions& options = impl_->coordinators();
    client::BackOff pause(options.backoff_initial, options.backoff_cap, impl_->stopped());
    while (!impl_->stopped().is_set()) {
        auto lock = acquire(office, long_time);
        if (lock) {
            work(lock->lost(), lock->token());
            lock->release();
        } else if (!lock.error().retryable && lock.error().code != "stopped") {
            return std::unexpected(lock.error());
        } else {
            pause.wait(milliseconds{0}, Clock::now() + options.backoff_cap);
        }
    }
    return {};
}

ClientResult<void> Locks::set_metadata(const std::map<std::string, std::string>& metadata) {
    return impl_->describe(metadata);
}

// ------------------------------------------------------------------------------- what was done

namespace {

std::unexpected<ClientError> done_too_early() {
    constexpr const char* cause =
        "the job would stay done if the transaction around it aborts: call once() around the "
        "whole transaction, or in a TransactionScope with TransactionContext::outside()";
    return std::unexpected(ClientError{"invalid-request",
                                       wire::raise_doubt(wire::Doubt::once, {}, cause),
                                       Effect::none,
                                       false,
                                       0,
                                       {}});
}

} // namespace

ClientResult<bool> Locks::was_done(const std::string& lock, const std::string& name) {
    const auto answer = impl_->ask(
        "GET", done_under(lock) + "?name=" + transport::percent_encode(name), std::string());
    return answer ? client::read_done(answer->body) : std::unexpected(answer.error());
}

ClientResult<void> Locks::note_done(const std::string& lock, const std::string& name) {
    if (client::works_for_a_branch()) {
        return done_too_early();
    }
    const auto answer = impl_->ask("POST", done_under(lock), client::write_done(name));
    return answer ? ClientResult<void>{} : std::unexpected(answer.error());
}

ClientResult<bool> Locks::once(const std::string& lock, const std::string& name, milliseconds wait,
                               const std::function<bool(const Lock& lock)>& work) {
    if (client::works_for_a_branch()) {
        return done_too_early();
    }
    const auto held = acquire(lock, wait);
    if (!held) {
        return std::unexpected(held.error());
    }
    const auto was = was_done(lock, name);
    if (!was || *was) {
        return was ? ClientResult<bool>(false) : was;
    }
    if (!held->is_held() || !work(*held) || !held->is_held()) {
        // After a loss, this holder or the next one may have done the work. So a record waits.
        const Effect effect = held->is_held() ? Effect::none : Effect::unknown;
        return std::unexpected(ClientError{
            "not-done", "the work has failed, or its lock was lost", effect, true, 0, {}});
    }
    const auto noted = note_done(lock, name);
    return noted ? ClientResult<bool>(true) : std::unexpected(noted.error());
}

void Locks::stop() {
    impl_->stop();
}

} // namespace concordat
