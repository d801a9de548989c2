#include "participant-sdk/src/client/exchange.hpp"

#include "participant-sdk/base/tracing/trace_headers.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/retry_after.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/token_source.hpp"
#include "participant-sdk/src/client/background.hpp"
#include "participant-sdk/src/client/documents.hpp"

#include <algorithm>
#include <atomic>
#include <future>
#include <mutex>

namespace concordat::client {

namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

using Tls = std::expected<std::shared_ptr<transport::TlsContext>, std::string>;

Tls load(const TlsFiles& files) {
    return transport::TlsContext::load_if_any(
        {files.certificate_file, files.key_file, files.ca_file});
}

transport::ClientOptions transport_options(const ClientOptions& options, const Tls& tls) {
    transport::ClientOptions transport;
    transport.tls = tls.value_or(nullptr);
    transport.max_connections_per_origin = options.max_connections;
    transport.max_queued_per_origin =
        std::max(transport.max_queued_per_origin, options.max_in_progress);
    transport.connect_timeout = options.connect_timeout;
    transport.response_body_limit_bytes = 4UL << 20;
    // Overload is mostly the leader's, and a new handshake for each refusal would add to it.
    transport.is_same_elsewhere = [](const transport::Response& answer) {
        return read_problem(answer.status, answer.body).code == "overloaded";
    };
    return transport;
}

class BlockingWaiter final : public Waiter {
public:
    BlockingWaiter(transport::Client& transport, StopSignal& stopped)
        : transport_(transport), stopped_(stopped) {}

    Task<transport::Client::Result> send(const transport::Origin& origin,
                                         transport::OutboundRequest request) override {
        std::promise<transport::Client::Result> promise;
        auto result = promise.get_future();
        transport_.send(origin, std::move(request), [&promise](transport::Client::Result answer) {
            promise.set_value(std::move(answer));
        });
        co_return result.get();
    }

    Task<bool> pause_until(Clock::time_point time) override {
        stopped_.wait_until(time);
        co_return !is_stopped();
    }

    [[nodiscard]] bool is_stopped() const override { return stopped_.is_set(); }

private:
    transport::Client& transport_;
    StopSignal& stopped_;
};

} // namespace

void add_trace(decltype(Call::headers)& headers, const TraceContext& trace) {
    if (!trace.traceparent.empty()) {
        headers.emplace_back(tracing::parent_header, trace.traceparent);
    }
    if (!trace.tracestate.empty()) {
        headers.emplace_back(tracing::state_header, trace.tracestate);
    }
}

class Exchange::Impl {
public:
    Impl(const ClientOptions& options, milliseconds return_interval)
        : options_(options),
          return_interval_(return_interval),
          token_(options.bearer_token, options.token_file),
          tls_(load(options.tls)),
          threads_(1, "concordat-cli"),
          client_(threads_, transport_options(options, tls_)),
          blocking_(client_, stopped_),
          background_(threads_, client_, stopped_, options.max_in_progress) {
        if (!tls_) {
            problem_ = tls_.error();
        }
        for (const std::string& url : options.coordinators) {
            if (auto parsed = transport::parse_base_url(url)) {
                nodes_.push_back(std::move(*parsed));
            } else {
                problem_ = "the coordinator URL " + transport::without_user(url) +
                           " is not usable: " + parsed.error();
            }
        }
        if (nodes_.empty() && problem_.empty()) {
            problem_ = "no coordinator is configured";
        }
        threads_.start();
    }

    ~Impl() {
        client_.stop();
        threads_.stop();
    }

    Task<ClientResult<Answer>> run(Waiter& waiter, const Call& call, Clock::time_point deadline) {
        if (!problem_.empty()) {
            co_return std::unexpected(
                ClientError{"invalid-request", problem_, Effect::none, false, 0, call.xid});
        }
        try_to_return();
        bool may_have_had_effect = false;
        BackOff backoff(options_.backoff_initial, options_.backoff_cap, stopped_);
        ClientError last{"unreachable", "no coordinator answered", Effect::none, true, 0, call.xid};
        for (std::size_t attempt = 1;; ++attempt) {
            const std::size_t node = preferred_.load() % nodes_.size();
            milliseconds pause{0};
            auto result = co_await send(waiter, node, call, deadline);
            if (result) {
                if (result->status >= 200 && result->status < 300) {
                    co_return Answer{result->status, std::move(result->body)};
                }
                may_have_had_effect = may_have_had_effect || result->is_of_repetition;
                last = read_problem(result->status, result->body);
                pause = std::min(transport::retry_after(result->headers).value_or(milliseconds{0}),
                                 options_.backoff_cap);
                const bool is_final = !last.retryable;
                if (is_final && !is_same_again(last, call)) {
                    co_return std::unexpected(finished(std::move(last), call, may_have_had_effect));
                }
            } else if (last.http_status != 0 && Clock::now() >= deadline) {
                last.effect = result.error().effect; // the last answer says more than our deadline
            } else {
                last.code = "unreachable";
                last.http_status = 0;
                last.detail = nodes_[node].origin.host_header() + ": " + result.error().detail;
                last.retryable = true;
                last.effect = result.error().effect;
            }
            may_have_had_effect = may_have_had_effect || last.effect != Effect::none;
            if (waiter.is_stopped()) {
                co_return std::unexpected(finished(stopped_error(), call, may_have_had_effect));
            }
            if (may_have_had_effect && !call.idempotent) {
                co_return std::unexpected(finished(std::move(last), call, true));
            }
            // Another node may know the leader, or be it. Whoever moved on first wins.
            if (node == 0) {
                away_since_ = Clock::now();
            }
            std::size_t expected = node;
            preferred_.compare_exchange_strong(expected, (node + 1) % nodes_.size());
            if (attempt % nodes_.size() == 0) {
                if (options_.on_retry) {
                    options_.on_retry(last);
                }
                co_await waiter.pause_until(backoff.end_of_next(pause, deadline));
            }
            if (Clock::now() >= deadline) {
                co_return std::unexpected(finished(std::move(last), call, may_have_had_effect));
            }
        }
    }

    void start(const Call& call) {
        if (problem_.empty() && !stopped_.is_set()) {
            const std::size_t node = preferred_.load() % nodes_.size();
            client_.send(nodes_[node].origin, make_request(node, call), [](const auto&) {});
        }
    }

    void stop() {
        stopped_.set();
        client_.stop();
        background_.wake_all();
    }
    [[nodiscard]] Waiter& blocking() noexcept { return blocking_; }
    [[nodiscard]] Background& background() noexcept { return background_; }
    [[nodiscard]] StopSignal& stopped() noexcept { return stopped_; }

private:
    void try_to_return() {
        const auto now = Clock::now();
        auto since = away_since_.load();
        if (preferred_.load() == 0 || now - since < return_interval_ ||
            !away_since_.compare_exchange_strong(since, now)) {
            return;
        }
        client_.send(nodes_.front().origin,
                     make_request(0, {.target = "/healthz", .body = {}, .headers = {}, .xid = {}}),
                     [this](const transport::Client::Result& answer) {
                         if (answer && answer->status == 200) {
                             preferred_ = 0;
                         }
                     });
    }

    /// An idempotent call counts once, however often it is sent.
    static bool is_same_again(const ClientError& error, const Call& call) {
        return call.idempotent && error.code == "outcome-unknown";
    }

    static ClientError stopped_error() {
        return {"stopped", "the client was stopped", Effect::none, false, 0, {}};
    }

    static ClientError finished(ClientError error, const Call& call, bool may_have_had_effect) {
        if (may_have_had_effect && error.effect == Effect::none) {
            error.effect = Effect::unknown;
        }
        if (error.xid.empty()) {
            error.xid = call.xid;
        }
        return error;
    }

    transport::OutboundRequest make_request(std::size_t node, const Call& call) {
        transport::OutboundRequest request;
        request.method = call.method;
        request.target = nodes_[node].base_path + call.target;
        request.body = call.body;
        request.idempotent = call.idempotent;
        request.timeout =
            (call.attempt.count() > 0 ? call.attempt : options_.attempt_timeout) + call.held;
        for (const auto& [name, value] : call.headers) {
            request.headers.add(name, value);
        }
        if (const std::string authorization = token_.authorization(); !authorization.empty()) {
            request.headers.add("Authorization", authorization);
        }
        return request;
    }

    Task<transport::Client::Result> send(Waiter& waiter, std::size_t node, const Call& call,
                                         Clock::time_point deadline) {
        transport::OutboundRequest request = make_request(node, call);
        const auto left = std::chrono::ceil<milliseconds>(deadline - Clock::now());
        request.timeout =
            std::clamp(request.timeout, milliseconds(1), std::max(left, milliseconds(1)));
        return waiter.send(nodes_[node].origin, std::move(request));
    }

    const ClientOptions options_;
    const milliseconds return_interval_;
    const wire::TokenSource token_;
    const Tls tls_;
    std::vector<transport::BaseUrl> nodes_;
    std::string problem_;
    std::atomic<std::size_t> preferred_{0};
    std::atomic<Clock::time_point> away_since_; ///< when the first node last failed or was probed
    StopSignal stopped_;
    transport::IoThreads threads_;
    transport::Client client_;
    BlockingWaiter blocking_;
    Background background_;
};

Exchange::Exchange(const ClientOptions& options, milliseconds return_interval)
    : impl_(std::make_unique<Impl>(options, return_interval)) {}
Exchange::~Exchange() = default;

ClientResult<Answer> Exchange::run(const Call& call,
                                   std::chrono::steady_clock::time_point deadline) {
    return impl_->run(blocking(), call, deadline).take();
}

Task<ClientResult<Answer>> Exchange::run(Waiter& waiter, const Call& call,
                                         std::chrono::steady_clock::time_point deadline) {
    return impl_->run(waiter, call, deadline);
}

Waiter& Exchange::blocking() noexcept {
    return impl_->blocking();
}

Background& Exchange::background() noexcept {
    return impl_->background();
}

void Exchange::start(const Call& call) {
    impl_->start(call);
}

void Exchange::stop() {
    impl_->stop();
}

StopSignal& Exchange::stopped() noexcept {
    return impl_->stopped();
}

} // namespace concordat::client
