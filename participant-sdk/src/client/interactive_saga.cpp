#include "participant-sdk/src/client/interactive_saga.hpp"

#include "participant-sdk/base/tracing/span.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/src/client/documents.hpp"

namespace concordat::client {
namespace {

bool ends_repetitions(const ClientError& error) {
    const int status = error.http_status;
    return error.code == "stopped" ||
           (status >= 400 && status < 500 && status != 408 && status != 425 && status != 429);
}

ClientResult<StepAnswer> read_step_answer(std::string_view body) {
    const auto branch = read_branch_number(body);
    if (!branch) {
        return std::unexpected(branch.error());
    }
    constexpr std::uint64_t longest_ms = 1ULL << 40; // a clock can still add it
    StepAnswer answer{.branch = *branch};
    wire::JsonReader reader(body);
    const auto read_part = [&](std::string_view name) {
        if (name == "remaining_ms") {
            answer.remaining = std::chrono::milliseconds(reader.integer(0, longest_ms).value_or(0));
        } else if (name == "count") {
            answer.count = static_cast<std::uint32_t>(reader.integer(0, UINT32_MAX).value_or(0));
        } else {
            reader.raw();
        }
    };
    reader.lenient_object([&](std::string_view name) {
        if (name == "part") {
            answer.is_open = reader.lenient_object(read_part);
        } else {
            reader.raw();
        }
    });
    return answer;
}

} // namespace

std::string with_counts(std::string object, const PartCounts& counts) {
    if (counts.empty()) {
        return object;
    }
    object.back() = ',';
    object += R"("counts":)";
    wire::ObjectWriter members(object);
    for (const auto& [step, count] : counts) {
        members.number(step, count);
    }
    members.end();
    return object + '}';
}

std::unexpected<TransactionError> InteractiveSaga::aborted(const TransactionStatus& status) const {
    const std::string general =
        "the transaction is aborted" + (status.reason.empty() ? "" : ": " + status.reason);
    return error_of(status, TransactionError::Kind::aborted,
                    status.detail.empty() ? general : status.detail);
}

Call InteractiveSaga::request(std::string method, std::string body) const {
    return {.method = std::move(method),
            .target = "/v1/transactions/" + xid_.value(),
            .body = std::move(body),
            .headers = {},
            .xid = xid_.value()};
}

Call InteractiveSaga::post(const char* route, std::string body, std::chrono::seconds wait) const {
    Call call = request("POST", std::move(body));
    call.target += route;
    call.headers.emplace_back("Prefer", "wait=" + std::to_string(wait.count()));
    call.held = wait;
    return call;
}

ClientResult<Answer> InteractiveSaga::send(const Call& call) const {
    return exchange_.run(call, BackOff::Clock::now() + call.held + options_.deadline);
}

ClientResult<Answer> InteractiveSaga::open(const TransactionOptions& options, bool joined) const {
    const Submission saga{
        .protocol = Protocol::saga, .timeout = options.timeout, .metadata = options.metadata};
    Call call = request("PUT", write_submission(saga, Mode::interactive, joined));
    tracing::Span span("begin transaction", tracing::Kind::client, current_trace());
    span.set("concordat.xid", xid_.value());
    add_trace(call.headers, span.context());
    auto answer = send(call);
    if (!answer) {
        span.fail(answer.error().detail);
    }
    return answer;
}

ClientResult<TransactionStatus> InteractiveSaga::read() const {
    const auto answer = send(request("GET", {}));
    return answer ? read_transaction(answer->body) : std::unexpected(answer.error());
}

ClientResult<StepAnswer> InteractiveSaga::send_step(const std::string& step,
                                                    const StepWish& wish) const {
    Call call = post("/steps", step, wish.wait);
    call.headers.back().second += wish.stays_open ? ", stay-open" : "";
    const auto answer = wish.until ? exchange_.run(call, *wish.until) : send(call);
    return answer ? read_step_answer(answer->body) : std::unexpected(answer.error());
}

void InteractiveSaga::pause_after(std::chrono::steady_clock::time_point sent) const {
    exchange_.stopped().wait_until(sent + options_.backoff_initial);
}

ClientResult<BranchStatus> InteractiveSaga::await_step(const std::string& step) const {
    const Call call = post("/steps", step, std::chrono::seconds(2));
    for (;;) {
        const auto sent = BackOff::Clock::now();
        const auto answer = send(call);
        if (!answer || answer->status != 202) {
            return answer ? read_step(answer->body) : std::unexpected(answer.error());
        }
        pause_after(sent);
    }
}

ClientResult<TransactionStatus> InteractiveSaga::decide(const Call& call, Outcome opposite,
                                                        std::chrono::milliseconds patience) const {
    const auto until = BackOff::Clock::now() + patience;
    BackOff pause(options_.backoff_initial, options_.backoff_cap, exchange_.stopped());
    for (;;) {
        const auto answer = exchange_.run(call, until);
        auto status = answer ? read_transaction(answer->body) : std::unexpected(answer.error());
        if (!status && status.error().code == "already-decided") {
            TransactionStatus decided;
            decided.outcome = opposite;
            decided.detail = status.error().detail;
            return decided;
        }
        if (status ? status->outcome.has_value() : ends_repetitions(status.error())) {
            return status;
        }
        pause.wait({}, until);
        if (BackOff::Clock::now() >= until) {
            const std::string why =
                status ? "the deadline passed before the outcome" : status.error().detail;
            return std::unexpected(
                ClientError{"outcome-unknown", why, Effect::unknown, true, 0, xid_.value()});
        }
    }
}

TransactionResult<void> InteractiveSaga::commit(const std::vector<std::string>& steps,
                                                TransactionError::Kind if_steps_differ,
                                                const PartCounts& counts) const {
    const Call call = post("/commit", with_counts(write_commit(steps, WaitFor::completion), counts),
                           completion_wait);
    const auto status = decide(call, Outcome::aborted, options_.deadline);
    if (!status) {
        const bool steps_differ = status.error().code == "steps-differ";
        return error(steps_differ ? if_steps_differ : TransactionError::Kind::unknown,
                     status.error().detail);
    }
    if (status->outcome == Outcome::aborted) {
        return aborted(*status);
    }
    return {};
}

ClientResult<TransactionStatus> InteractiveSaga::abort(std::chrono::milliseconds patience) const {
    return decide(post("/abort", write_wait_for(WaitFor::completion), completion_wait),
                  Outcome::committed, patience);
}

} // namespace concordat::client
