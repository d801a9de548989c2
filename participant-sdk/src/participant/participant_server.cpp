#include "participant-sdk/base/tracing/span.hpp"
#include "participant-sdk/base/tracing/trace_headers.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/problem_document.hpp"
#include "participant-sdk/src/participant/branch_routes.hpp"
#include "participant-sdk/src/participant/callers.hpp"
#include "participant-sdk/src/participant/open_requests.hpp"
#include "participant-sdk/src/participant/worker_pool.hpp"

#include <concordat/participant.hpp>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <exception>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

namespace concordat {

namespace {

HttpRequest from_transport(transport::Request&& request) {
    HttpRequest plain;
    for (const transport::Header header : request.headers) {
        plain.headers.emplace_back(header.name, header.value);
    }
    // A service may tell them apart.
    plain.method = request.is_head ? "HEAD" : std::move(request.method);
    plain.target = std::move(request.target);
    plain.body = std::move(request.body);
    return plain;
}

transport::Response to_transport(HttpResponse&& plain) {
    transport::Response response;
    response.status = plain.status;
    for (const auto& [name, value] : plain.headers) {
        if (transport::equals_ignoring_case(name, "content-type")) {
            response.content_type = value;
        } else if (transport::equals_ignoring_case(name, "connection")) {
            response.close = response.close || transport::equals_ignoring_case(value, "close");
        } else {
            response.headers.add(name, value);
        }
    }
    response.body = std::move(plain.body);
    return response;
}

HttpResponse problem(int status, std::string_view code, std::string_view title) {
    return {.status = status,
            .headers = {{"Content-Type", std::string(wire::problem_media_type)}},
            .body = wire::write_problem({.title = title, .status = status, .code = code})};
}

HttpResponse overloaded() {
    HttpResponse busy = problem(503, "overloaded", "too many requests wait");
    busy.headers.emplace_back("Retry-After", "1");
    return busy;
}

transport::Response stopped_before_answer() {
    return to_transport(
        problem(503, "outcome-unknown", "the service stops before the request has ended"));
}

/// One request to the service's routes. All copies of its Respond share it.
class RouteCall {
public:
    // Of the route only the service knows where it ends and a parameter begins.
    RouteCall(std::shared_ptr<participant::OpenRequests> open, const HttpRequest& request,
              transport::Responder responder)
        : open_(std::move(open)),
          number_(open_->add(std::move(responder))),
          span_(request.method, tracing::Kind::server, tracing::read_headers(request.headers)) {}
    RouteCall(const RouteCall&) = delete;
    RouteCall& operator=(const RouteCall&) = delete;
    ~RouteCall() {
        if (!is_answered_) {
            wire::log({LogLevel::error, "service_error",
                       "a route has dropped its Respond without an answer"});
            fail();
        }
    }

    void answer(HttpResponse response) {
        if (!is_answered_.exchange(true)) {
            span_.set("http.response.status_code", response.status);
            if (response.status >= 500) {
                span_.fail("");
            }
            open_->answer(number_, to_transport(std::move(response)));
        }
    }
    void fail() { answer(problem(500, "internal-error", "the service failed")); }
    [[nodiscard]] const tracing::Span& span() const noexcept { return span_; }

private:
    const std::shared_ptr<participant::OpenRequests> open_;
    const std::uint64_t number_;
    tracing::Span span_;
    std::atomic<bool> is_answered_{false};
};

using Tls = std::expected<std::shared_ptr<transport::TlsContext>, std::string>;

Tls load(const TlsFiles& files) {
    auto tls =
        transport::TlsContext::load_if_any({files.certificate_file, files.key_file, files.ca_file});
    if (tls && *tls && !(*tls)->has_certificate()) {
        return std::unexpected("a server with tls.ca_file needs tls.certificate_file as well");
    }
    return tls;
}

transport::ServerOptions server_options(const ParticipantServerOptions& options, const Tls& tls) {
    transport::ServerOptions server;
    server.tls = tls.value_or(nullptr);
    server.address = options.address;
    server.port = options.port;
    server.header_limit_bytes = options.max_header_bytes;
    server.header_limit_name = "server.max_header_bytes";
    server.framing = {.max_fields = 256, .max_target_bytes = options.max_header_bytes};
    server.body_limit_bytes = options.max_body_bytes;
    server.body_limit_name = "server.max_body_bytes";
    server.buffered_bytes = options.max_buffered_bytes;
    server.max_connections = options.max_connections;
    server.max_connections_per_address = options.max_connections;
    return server;
}

} // namespace

class ParticipantServer::Impl {
public:
    Impl(Participant& participant, ParticipantServerOptions options)
        : participant_(participant),
          options_(std::move(options)),
          tls_(load(options_.tls)),
          threads_(std::max<std::size_t>(1, options_.io_threads), "concordat-srv"),
          service_("service", has_routes() ? std::max<std::size_t>(2, options_.service_threads) : 1,
                   options_.max_queued_service_requests),
          readiness_("readiness", 2, options_.max_connections),
          server_(
              threads_, server_options(options_, tls_),
              [this](transport::Request&& request, transport::Responder responder) {
                  serve(std::move(request), std::move(responder));
              },
              [](const transport::ProtocolError& error) {
                  return to_transport(
                      problem(error.status, error.status == 503 ? "overloaded" : "invalid-request",
                              error.detail));
              },
              [this](transport::Request& head) { return refusal_of(head); }) {}

    std::expected<void, std::string> start() {
        if (!tls_) {
            return std::unexpected(tls_.error());
        }
        if (!options_.coordinator_names.empty() &&
            (options_.tls.certificate_file.empty() || options_.tls.ca_file.empty())) {
            return std::unexpected("coordinator_names need tls.certificate_file and tls.ca_file");
        }
        if (options_.service && options_.async_service) {
            return std::unexpected("set either server.service or server.async_service");
        }
        if (checks_certificates()) {
            participant_.callers().do_without_file();
        }
        threads_.start();
        if (auto started = server_.start(); !started) {
            return started;
        }
        participant_.start_recovery();
        is_started_ = true;
        return {};
    }

    void stop(std::chrono::milliseconds grace) {
        if (is_started_.exchange(false)) {
            const auto end = std::chrono::steady_clock::now() + grace;
            const auto left = [end] {
                return std::max(std::chrono::milliseconds{0},
                                std::chrono::duration_cast<std::chrono::milliseconds>(
                                    end - std::chrono::steady_clock::now()));
            };
            // Who is interrupted has the rest of the grace to answer.
            std::mutex mutex;
            std::condition_variable_any ended;
            const std::jthread interrupter([&](const std::stop_token& stop) {
                std::unique_lock lock(mutex);
                ended.wait_for(lock, stop, grace * 3 / 4, [] { return false; });
                is_interrupted_ = true;
                service_.run_queued();
                if (options_.interrupt_service) {
                    options_.interrupt_service();
                }
                ended.wait_for(lock, stop, left(), [] { return false; });
                open_->answer_all(stopped_before_answer());
            });
            participant_.finish_prepares(grace);
            // The answers at the end of the grace still have to be written.
            server_.stop(left() + std::chrono::seconds(open_->is_empty() ? 0 : 2));
        }
        server_.stop(grace);
        service_.stop();
        readiness_.stop();
        open_->answer_all(stopped_before_answer());
        threads_.stop();
    }

    [[nodiscard]] std::uint16_t port() const noexcept { return server_.port(); }

private:
    // std::function must be copyable and a Responder is not.
    using SharedResponder = std::shared_ptr<transport::Responder>;

    [[nodiscard]] bool has_routes() const { return options_.service || options_.async_service; }
    /// If so, a request that has passed may_call() needs no drawn secret.
    [[nodiscard]] bool checks_certificates() const { return !options_.coordinator_names.empty(); }

    [[nodiscard]] static HttpResponse no_coordinator(const std::string& name) {
        return problem(401, "unauthenticated",
                       name.empty() ? "only coordinators that show their certificate may do this"
                                    : "the certificate of " + name + " is no coordinator's");
    }

    /// What needs no body to be refused.
    [[nodiscard]] std::optional<transport::Response> refusal_of(const transport::Request& head) {
        const std::string_view path = head.path();
        if (!may_call(head.peer_identity, path)) {
            return to_transport(no_coordinator(head.peer_identity));
        }
        if (!Participant::serves(path)) {
            return std::nullopt; // the service knows
        }
        auto refusal = participant_.refusal_of(from_transport(transport::Request(head)),
                                               checks_certificates());
        return refusal ? std::optional(to_transport(std::move(*refusal))) : std::nullopt;
    }

    void serve(transport::Request&& request, transport::Responder responder) {
        auto answer = std::make_shared<transport::Responder>(std::move(responder));
        const std::string_view path = request.path();
        if (!may_call(request.peer_identity, path)) {
            (*answer)(to_transport(no_coordinator(request.peer_identity)));
            return;
        }
        if (Participant::serves(path)) {
            participant_.handle_async(
                from_transport(std::move(request)),
                [answer](HttpResponse response) { (*answer)(to_transport(std::move(response))); },
                checks_certificates());
            return;
        }
        if (path == "/livez") {
            (*answer)(to_transport({.status = 200, .headers = {}, .body = "{\"status\":\"ok\"}"}));
            return;
        }
        if (path != "/readyz" && !has_routes()) {
            (*answer)(to_transport(problem(404, "route-not-found", "no such resource")));
            return;
        }
        const auto arrival = std::chrono::steady_clock::now();
        const bool is_probe = path == "/readyz";
        const auto limit = is_probe ? std::chrono::milliseconds{0} : options_.max_queue_time;
        participant::WorkerPool& workers = is_probe ? readiness_ : service_;
        const bool queued = workers.submit([this, answer, arrival, limit, is_probe,
                                            plain = from_transport(std::move(request))] {
            const bool is_late =
                limit.count() > 0 && std::chrono::steady_clock::now() - arrival > limit;
            if (is_late || is_probe) {
                (*answer)(to_transport(is_late ? overloaded() : readiness()));
            } else if (is_interrupted_) { // its answer might not reach the caller any more
                (*answer)(to_transport(
                    problem(503, "not-ready", "the service stops, and has not run the request")));
            } else {
                run_route(plain, std::move(*answer));
            }
        });
        if (!queued) {
            (*answer)(to_transport(overloaded()));
        }
    }

    [[nodiscard]] bool may_call(const std::string& name, std::string_view path) const {
        const std::vector<std::string>& names = options_.coordinator_names;
        const auto route = names.empty() ? std::nullopt : participant::branch_route(path);
        return !route || route->is_for_peers || std::ranges::find(names, name) != names.end();
    }

    HttpResponse readiness() {
        std::string wrong = participant_.problem();
        if (wrong.empty() && options_.not_ready) {
            wrong = options_.not_ready();
        }
        return wrong.empty()
                   ? HttpResponse{.status = 200, .headers = {}, .body = "{\"status\":\"ok\"}"}
                   : problem(503, "not-ready", wrong);
    }

    void run_route(const HttpRequest& request, transport::Responder responder) {
        const auto call = std::make_shared<RouteCall>(open_, request, std::move(responder));
        const tracing::Scope scope(call->span());
        try {
            if (options_.service) {
                call->answer(options_.service(request));
            } else {
                options_.async_service(request, std::bind_front(&RouteCall::answer, call));
            }
            return;
        } catch (const std::exception& error) {
            tell(request, error.what());
        } catch (...) {
            tell(request, "something that is not a std::exception");
        }
        call->fail();
    }

    void tell(const HttpRequest& request, const std::string& error) {
        if (!options_.on_service_error) {
            const std::string detail = request.method + " " + request.target + ": " + error;
            wire::log({LogLevel::error, "service_error", detail});
            return;
        }
        try {
            options_.on_service_error(request, error);
        } catch (
            ...) { // NOLINT(bugprone-empty-catch): the service's own, and nothing depends on it
        }
    }

    Participant& participant_;
    const ParticipantServerOptions options_;
    const Tls tls_;
    std::atomic<bool> is_started_{false};
    std::atomic<bool> is_interrupted_{false}; ///< by stop(), so no further route begins
    const std::shared_ptr<participant::OpenRequests> open_ =
        std::make_shared<participant::OpenRequests>();
    transport::IoThreads threads_;
    participant::WorkerPool service_;
    participant::WorkerPool readiness_; ///< so that /readyz never waits for the service's routes
    transport::Server server_;
};

ParticipantServer::ParticipantServer(Participant& participant, ParticipantServerOptions options)
    : impl_(std::make_unique<Impl>(participant, std::move(options))) {}

ParticipantServer::~ParticipantServer() {
    stop(std::chrono::milliseconds{0});
}

std::expected<void, std::string> ParticipantServer::start() {
    return impl_->start();
}
std::uint16_t ParticipantServer::port() const noexcept {
    return impl_->port();
}
void ParticipantServer::stop(std::chrono::milliseconds grace) {
    impl_->stop(grace);
}

} // namespace concordat
