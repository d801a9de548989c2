#include "participant-sdk/base/tracing/span.hpp"
#include "participant-sdk/base/wire/database_ids.hpp"
#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/base/wire/submitted_xid.hpp"
#include "participant-sdk/src/client/background.hpp"
#include "participant-sdk/src/client/cut.hpp"
#include "participant-sdk/src/client/documents.hpp"
#include "participant-sdk/src/client/exchange.hpp"
#include "participant-sdk/src/client/joined_work.hpp"
#include "participant-sdk/src/client/runs.hpp"
#include "participant-sdk/src/client/saga_run.hpp"

#include <concordat/client.hpp>

#include <algorithm>
#include <string_view>
#include <utility>

namespace concordat {

namespace {

using client::Call;
using client::Waiter;
using StatusTask = client::Task<ClientResult<TransactionStatus>>;
using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

// How long a coordinator holds one answer back. Short enough that a dead node is noticed.
constexpr std::chrono::seconds hold_back{5};
// Of WaitFor::brief_completion, after the decision.
constexpr std::chrono::seconds brief_wait{3};
// Of a transaction that names none, unless the coordinators are told otherwise.
constexpr std::chrono::seconds usual_timeout{30};

ClientError invalid(std::string detail, const std::string& xid) {
    return {"invalid-request", std::move(detail), Effect::none, false, 0, xid};
}

// A conflict is not final while a call with the same xid can do the next run.
ClientError runs_are_left(bool is_stopped, const std::string& xid) {
    return {.code = is_stopped ? "stopped" : "outcome-unknown",
            .detail = "the call has ended between two runs after a conflict",
            .effect = Effect::unknown,
            .retryable = !is_stopped,
            .http_status = 0,
            .xid = xid};
}

// A request about the transaction that may be repeated.
Call call_about(const Xid& xid, const char* method, const std::string& path = {},
                std::string body = {}) {
    return {.method = method,
            .target = "/v1/transactions/" + xid.value() + path,
            .body = std::move(body),
            .headers = {},
            .idempotent = true,
            .xid = xid.value(),
            .held = {}};
}

// The node holds the answer until the transaction has a new log index, or the time has passed.
Call long_poll(const Xid& xid, const TransactionStatus& status, milliseconds held) {
    Call call = call_about(xid, "GET",
                           "?wait_index=" + std::to_string(status.changed_index) +
                               "&wait=" + client::write_duration(held));
    call.held = held;
    return call;
}

bool is_committing(const BranchStatus& branch) {
    return branch.state == "committing";
}

// Such as a step after the pivot, which may take days.
bool has_other_work(const BranchStatus& branch) {
    return !is_committing(branch) && branch.state != "committed" && branch.state != "done" &&
           branch.state != "read_only";
}

// It changes nothing after the decision. Unlike a long poll, it makes the node log the end at once.
Call repeated_commit(const Xid& xid, const Call& first, milliseconds left) {
    Call call = call_about(xid, "POST", "/commit", client::write_wait_for(WaitFor::completion));
    const auto held = std::chrono::ceil<std::chrono::seconds>(left);
    call.headers = first.headers; // with the trace
    std::erase_if(call.headers, [](const auto& header) { return header.first == "Prefer"; });
    call.headers.emplace_back("Prefer", "wait=" + std::to_string(held.count()));
    call.held = held;
    return call;
}

// Is what was waited for reached?
bool reached(const TransactionStatus& status, WaitFor wait_for) {
    switch (wait_for) {
    case WaitFor::begun:
        return true;
    case WaitFor::decision:
    case WaitFor::brief_completion:
        return status.outcome.has_value();
    case WaitFor::completion:
        return status.state == "committed" || status.state == "aborted";
    }
    return true;
}

} // namespace

class Client::Impl {
public:
    explicit Impl(ClientOptions options) : options_(std::move(options)), exchange_(options_) {}

    [[nodiscard]] Clock::time_point deadline() const { return Clock::now() + options_.deadline; }

    // Coordinators that cannot be reached are given up after the deadline of a call, however long
    // there is to wait for an outcome.
    StatusTask run(Waiter& waiter, const Call& call, Clock::time_point until) {
        const auto answer = co_await exchange_.run(waiter, call, std::min(until, deadline()));
        if (!answer) {
            co_return std::unexpected(answer.error());
        }
        co_return client::read_transaction(answer->body);
    }

    // A saga may take as long as its timeout.
    [[nodiscard]] Clock::time_point deadline_of(const Submission& submission) const {
        return submission.steps.empty() ? deadline()
                                        : deadline() + submission.timeout.value_or(usual_timeout);
    }

    void submit_async(Submission submission, Callback callback, std::stop_token stop) {
        const Xid xid = wire::xid_to_submit(submission.xid);
        submission.xid = xid;
        if (submission.traceparent.empty()) { // the io thread does not know the caller's trace
            TraceContext trace = current_trace();
            submission.traceparent = std::move(trace.traceparent);
            submission.tracestate = std::move(trace.tracestate);
        }
        auto work = [this, submission = std::move(submission),
                     refusal = check_new(xid)](Waiter& waiter) {
            return refusal ? refuse(*refusal) : submit(waiter, submission);
        };
        exchange_.background().launch(std::move(work), std::move(callback), std::move(stop),
                                      xid.value());
    }

    static StatusTask refuse(ClientError error) { co_return std::unexpected(std::move(error)); }

    // Why the calling thread may not begin this transaction.
    [[nodiscard]] std::optional<ClientError> check_new(const std::optional<Xid>& xid) const {
        const std::string name = xid ? xid->value() : "";
        if (!options_.require_outside) {
            return invalid(std::string("require_outside ") + wire::strict_stays_on, name);
        }
        if (client::works_for_a_branch()) {
            return invalid(client::outside_is_missing, name);
        }
        if (xid && is_reserved(*xid)) {
            return invalid(client::xid_is_reserved, name);
        }
        return std::nullopt;
    }

    [[nodiscard]] bool reserves_runs() const {
        return options_.reserve_retry_xids || wire::all_clients_reserve_xids;
    }

    [[nodiscard]] bool is_reserved(const Xid& xid) const {
        return reserves_runs() && client::run_number(xid) > 1;
    }

    [[nodiscard]] std::optional<Xid>
    run_after(const ClientResult<TransactionStatus>& status) const {
        return reserves_runs() && status ? client::next_run(*status) : std::nullopt;
    }

    StatusTask submit(Waiter& waiter, const Submission& submission) {
        const auto until = deadline_of(submission);
        const Xid first = wire::xid_to_submit(submission.xid);
        auto done = co_await repeat_after_conflicts(waiter, submission, first, until);
        const auto failed_run = done ? std::nullopt : Xid::parse(done.error().xid);
        if (!failed_run || client::run_number(*failed_run) == 1) {
            co_return done;
        }
        // That also covers a caller who submits the xid of an earlier error.
        const bool is_taken = done.error().code == "xid-reused";
        if (is_taken && reserves_runs()) { // an abort may have taken the xid
            auto status = co_await get(waiter, *failed_run, until);
            if (status && status->outcome == Outcome::aborted && !run_after(status)) {
                co_return status;
            }
        }
        if (is_taken) {
            done.error().code = "outcome-unknown";
            done.error().effect = Effect::unknown;
            done.error().detail = failed_run->value() + client::xid_is_taken;
        }
        if (is_taken || reserves_runs()) {
            done.error().xid = first.value(); // which the caller must repeat
        }
        co_return done;
    }

    StatusTask repeat_after_conflicts(Waiter& waiter, const Submission& submission,
                                      const Xid& first, Clock::time_point until) {
        const auto xid_of = [&first](unsigned run) {
            return run == 1 ? first : Xid::parse(first.value() + "." + std::to_string(run));
        };
        const unsigned most_runs = submission.conflict_retries + 1;
        if (!xid_of(most_runs)) {
            co_return std::unexpected(
                invalid("the xid leaves no room for those of its repetitions", first.value()));
        }
        // Those that met must not meet again, so the pauses are longer than what they did.
        client::BackOff pause(4 * options_.backoff_initial, options_.backoff_cap,
                              exchange_.stopped());
        Submission next = submission;
        for (unsigned run = 1;; ++run) {
            next.xid = xid_of(run);
            if (run > 1) {
                next.metadata[client::first_xid_key] = first.value();
            }
            auto done = co_await start(waiter, next, client::Mode::submit, until);
            if (run > 1 && !done) {
                done.error().effect = Effect::unknown; // another call may do this run
            }
            if (run == most_runs || !done) {
                co_return done;
            }
            if (client::is_refused_without_reason(*done)) {
                // Why is forgotten with the record. If it was a conflict, the next run took place.
                const Xid later = *xid_of(run + 1);
                auto following = co_await get(waiter, later, until);
                if (!following && following.error().http_status != 404) {
                    following.error().effect = Effect::unknown; // of the submission
                    co_return following;
                }
                if (!following) {
                    co_return done;
                }
                continue;
            }
            if (!is_conflict(*done)) {
                co_return done;
            }
            const bool goes_on =
                co_await waiter.pause_until(pause.end_of_next(milliseconds{0}, until));
            if (Clock::now() >= until || !goes_on) {
                co_return std::unexpected(runs_are_left(!goes_on, first.value()));
            }
        }
    }

    StatusTask get(Waiter& waiter, const Xid& xid, Clock::time_point until) {
        const Call call = call_about(xid, "GET");
        co_return co_await run(waiter, call, until);
    }

    StatusTask start(Waiter& waiter, const Submission& submission, client::Mode mode,
                     Clock::time_point until) {
        const Xid xid = wire::xid_to_submit(submission.xid);
        if (auto wrong = client::check_payloads(submission); !wrong.empty()) {
            co_return std::unexpected(invalid(std::move(wrong), xid.value()));
        }
        const WaitFor wait_for =
            mode == client::Mode::interactive ? WaitFor::begun : submission.wait_for;
        Call call = call_about(xid, "PUT", {}, client::write_submission(submission, mode));
        // Which the caller names, or works for.
        TraceContext trace{submission.traceparent, submission.tracestate};
        tracing::Span span(
            mode == client::Mode::submit ? "submit transaction" : "begin transaction",
            tracing::Kind::client, trace.traceparent.empty() ? current_trace() : std::move(trace));
        span.set("concordat.xid", xid.value());
        client::add_trace(call.headers, span.context());
        if (mode == client::Mode::submit) {
            prefer(call, wait_for);
        } else if (!submission.locks.empty()) {
            prefer(call, WaitFor::decision); // which it does not wait for, but for the locks
        }
        auto done = co_await finish(waiter, call, xid, wait_for, until);
        while (mode == client::Mode::interactive && done && done->waits_for_locks &&
               !done->outcome) {
            if (Clock::now() >= until) {
                done = std::unexpected(ClientError{"lock-taken", "the locks were not free in time",
                                                   Effect::unknown, true, 0, xid.value()});
                break;
            }
            done = co_await finish(waiter, call, xid, wait_for, until);
        }
        if (!done) {
            span.fail(done.error().detail);
        } else if (done->outcome) {
            span.set("concordat.outcome", name_of(*done->outcome));
        }
        co_return done;
    }

    // Sends the call, then waits on with long polls for what the caller wants to see.
    StatusTask finish(Waiter& waiter, const Call& call, const Xid& xid, WaitFor wait_for,
                      Clock::time_point until) {
        auto status = co_await run(waiter, call, until);
        if (status && !reached(*status, wait_for)) {
            status = co_await poll(waiter, xid, std::move(*status), wait_for, until);
        }
        if (status && wait_for == WaitFor::brief_completion) {
            status = co_await wait_for_commits(waiter, call, xid, std::move(*status), until);
        }
        co_return status;
    }

    // Never fails, because the caller must hear of the commit.
    StatusTask wait_for_commits(Waiter& waiter, const Call& first, const Xid& xid,
                                TransactionStatus status, Clock::time_point until) {
        constexpr milliseconds poll_interval{10};
        const Clock::time_point end = std::min(until, Clock::now() + brief_wait);
        const Clock::time_point last_answer = std::min(until, end + std::chrono::seconds{1});
        bool is_own = true; // a client may only read another caller's transaction
        while (std::ranges::any_of(status.branches, is_committing) && Clock::now() < end) {
            // No log entry tells when a step on hold has committed, and the saga may go on.
            const bool polls = !is_own || std::ranges::any_of(status.branches, has_other_work);
            const auto left = std::chrono::ceil<milliseconds>(end - Clock::now());
            const Call call =
                polls ? long_poll(xid, status, poll_interval) : repeated_commit(xid, first, left);
            auto later = co_await run(waiter, call, last_answer);
            if (later && later->outcome == Outcome::committed) {
                status = std::move(*later);
            } else if (!later && later.error().code == "forbidden" && !polls) {
                is_own = false;
            } else {
                break;
            }
        }
        co_return status;
    }

    StatusTask poll(Waiter& waiter, const Xid& xid, TransactionStatus status, WaitFor wait_for,
                    Clock::time_point until) {
        while (!reached(status, wait_for)) {
            const auto left = std::chrono::floor<milliseconds>(until - Clock::now());
            if (left.count() <= 0) {
                co_return std::unexpected(with_outcome(too_late(xid, status), status));
            }
            const Call call = long_poll(xid, status, std::min<milliseconds>(hold_back, left));
            auto next = co_await run(waiter, call, until);
            if (!next) {
                ClientError& error = next.error();
                error.effect = Effect::unknown; // of the transaction, not of the question
                // The node holds its answer for as long as a participant is away.
                const bool is_cut_off =
                    status.outcome && error.code == "unreachable" && Clock::now() >= until;
                co_return std::unexpected(
                    with_outcome(is_cut_off ? too_late(xid, status) : error, status));
            }
            status = std::move(*next);
        }
        co_return status;
    }

    static ClientError too_late(const Xid& xid, const TransactionStatus& status) {
        const char* const detail =
            status.outcome ? "the deadline has passed" : "the deadline passed before the outcome";
        return {"outcome-unknown", detail, Effect::unknown, true, 0, xid.value()};
    }

    // After a conflict, a retry of the submission may still commit in its next run.
    static ClientError with_outcome(ClientError error, const TransactionStatus& status) {
        if (status.outcome && !is_conflict(status)) {
            error.outcome = status.outcome;
            error.detail = "the transaction is " + std::string(name_of(*status.outcome)) +
                           ", but some participants may not have finished it: " + error.detail;
        }
        return error;
    }

    static void prefer(Call& call, WaitFor wait_for) {
        if (wait_for == WaitFor::begun) {
            call.headers.emplace_back("Prefer", "respond-async");
            return;
        }
        call.headers.emplace_back("Prefer", "wait=" + std::to_string(hold_back.count()));
        call.held = hold_back;
    }

    ClientResult<TransactionStatus> abort(const Xid& xid, Clock::time_point until) {
        Call call = call_about(xid, "POST", "/abort", client::write_wait_for(WaitFor::decision));
        prefer(call, WaitFor::decision);
        return finish(blocking(), call, xid, WaitFor::decision, until).take();
    }

    ClientResult<BranchStatus> run_step(const Xid& xid, const StepOrder& step) {
        const Clock::time_point until = deadline();
        Call call = call_about(xid, "POST", "/steps", client::write_step(step));
        prefer(call, WaitFor::decision);
        for (;;) {
            const auto answer = exchange_.run(call, until);
            if (!answer) {
                return std::unexpected(answer.error());
            }
            auto status = client::read_step(answer->body);
            if (!status || answer->status != 202 || Clock::now() >= until) {
                return status;
            }
        }
    }

    [[nodiscard]] std::shared_ptr<client::SagaRun> new_run(const Xid& xid) {
        return std::make_shared<client::SagaRun>(exchange_, options_, xid);
    }

    ClientResult<void> cut(const std::function<void(const Cut&)>& work, const CutOptions& options) {
        return client::run_cut(exchange_, options_, work, options);
    }

    void stop() { exchange_.stop(); }
    void wait_for_callbacks() { exchange_.background().finish(); }
    [[nodiscard]] Waiter& blocking() { return exchange_.blocking(); }

    ClientResult<void> register_participant(const ParticipantName& name,
                                            const ParticipantRegistration& where) {
        client::Call call{.method = "PUT",
                          .target = "/v1/participants/" + name.value(),
                          .body = client::write_registration(where),
                          .headers = {},
                          .idempotent = true,
                          .xid = {},
                          .held = {}};
        if (!where.database_ids.empty()) {
            call.headers.emplace_back(wire::database_header, wire::list_of_ids(where.database_ids));
            call.held = wire::longest_registration_hold;
        }
        const auto answer = exchange_.run(call, deadline());
        if (!answer) {
            return std::unexpected(answer.error());
        }
        return {};
    }

private:
    const ClientOptions options_;
    client::Exchange exchange_;
};

bool is_conflict(const TransactionStatus& status) {
    return status.outcome == Outcome::aborted && status.conflict.value_or(false);
}

Client::Client(ClientOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}
Client::~Client() {
    // Callbacks may still call this object, so they end before its members do.
    impl_->stop();
    impl_->wait_for_callbacks();
}

ClientResult<TransactionStatus> Client::submit(const Submission& submission) {
    if (auto refusal = impl_->check_new(submission.xid)) {
        return std::unexpected(std::move(*refusal));
    }
    return impl_->submit(impl_->blocking(), submission).take();
}

void Client::submit_async(Submission submission, Callback callback, std::stop_token stop) {
    impl_->submit_async(std::move(submission), std::move(callback), std::move(stop));
}

ClientResult<TransactionStatus> Client::begin(const Submission& submission) {
    if (auto refusal = impl_->check_new(submission.xid)) {
        return std::unexpected(std::move(*refusal));
    }
    return impl_->start(impl_->blocking(), submission, client::Mode::interactive, impl_->deadline())
        .take();
}

ClientResult<TransactionStatus> Client::enlist(const Xid& xid, const BranchOrder& branch) {
    if (auto wrong = client::check_payload(branch.payload); !wrong.empty()) {
        return std::unexpected(invalid(std::move(wrong), xid.value()));
    }
    // Repeated blindly it could enlist two branches.
    Call call = call_about(xid, "POST", "/branches", client::write_branch(branch));
    call.idempotent = false;
    return impl_->run(impl_->blocking(), call, impl_->deadline()).take();
}

ClientResult<TransactionStatus> Client::commit(const Xid& xid, WaitFor wait_for) {
    Call call = call_about(xid, "POST", "/commit", client::write_wait_for(wait_for));
    Impl::prefer(call, wait_for);
    return impl_->finish(impl_->blocking(), call, xid, wait_for, impl_->deadline()).take();
}

ClientResult<BranchStatus> Client::run_step(const Xid& xid, const StepOrder& step) {
    for (const std::string& payload :
         {step.payload, step.compensation ? step.compensation->payload : std::string{}}) {
        if (auto wrong = client::check_payload(payload); !wrong.empty()) {
            return std::unexpected(invalid(std::move(wrong), xid.value()));
        }
    }
    return impl_->run_step(xid, step);
}

ClientResult<TransactionStatus>
Client::commit(const Xid& xid, const std::vector<std::string>& steps, WaitFor wait_for) {
    Call call = call_about(xid, "POST", "/commit", client::write_commit(steps, wait_for));
    Impl::prefer(call, wait_for);
    return impl_->finish(impl_->blocking(), call, xid, wait_for, impl_->deadline()).take();
}

ClientResult<TransactionStatus> Client::abort(const Xid& xid) {
    const auto until = impl_->deadline();
    auto status = impl_->abort(xid, until);
    while (const auto run = impl_->run_after(status)) {
        // The run may still come, so an empty transaction takes its xid.
        const Submission blocker{.xid = run, .timeout = milliseconds{1}};
        auto blocking =
            impl_->start(impl_->blocking(), blocker, client::Mode::interactive, until).take();
        status = impl_->abort(*run, until);
        if (!blocking && !status && status.error().http_status == 404) {
            blocking.error().effect = Effect::unknown;
            return blocking;
        }
    }
    return status;
}

TransactionResult<void> Client::run_saga(const Xid& xid,
                                         const std::function<TransactionResult<void>(Saga&)>& work,
                                         const TransactionOptions& options) {
    if (const auto refusal = impl_->check_new(xid)) {
        return std::unexpected(TransactionError{.kind = TransactionError::Kind::not_begun,
                                                .detail = refusal->detail,
                                                .xid = xid.value()});
    }
    return impl_->new_run(xid)->run(work, options);
}

ClientResult<void> Client::run_cut(const std::function<void(const Cut&)>& work,
                                   const CutOptions& options) {
    return impl_->cut(work, options);
}

ClientResult<TransactionStatus> Client::get(const Xid& xid) {
    const auto until = impl_->deadline();
    auto status = impl_->get(impl_->blocking(), xid, until).take();
    while (const auto run = impl_->run_after(status)) {
        auto later = impl_->get(impl_->blocking(), *run, until).take();
        if (!later && later.error().code == "transaction-not-found") {
            break;
        }
        status = std::move(later);
    }
    return status;
}

ClientResult<TransactionStatus> Client::wait(const Xid& xid, std::chrono::milliseconds limit) {
    const auto until = Clock::now() + limit;
    auto status = get(xid);
    if (!status || status->outcome) {
        return status;
    }
    const Xid run = Xid::parse(status->xid).value_or(xid);
    auto decided = impl_->poll(impl_->blocking(), run, *status, WaitFor::decision, until).take();
    if (!decided && decided.error().code == "outcome-unknown") {
        return status;
    }
    return decided;
}

ClientResult<void> Client::register_participant(const ParticipantName& name,
                                                const ParticipantRegistration& where) {
    return impl_->register_participant(name, where);
}

ClientResult<void> Client::register_participant(std::string_view name,
                                                const ParticipantRegistration& where) {
    const auto parsed = ParticipantName::parse(name);
    if (!parsed) {
        return std::unexpected(invalid("a participant's name has 1 to 63 characters of a-z, 0-9 "
                                       "and -, unlike \"" +
                                           std::string(name) + '"',
                                       {}));
    }
    return impl_->register_participant(*parsed, where);
}

void Client::stop() {
    impl_->stop();
}

} // namespace concordat
