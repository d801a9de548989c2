// The HTTP/1.1 client: keep-alive pools, one per origin.
//
// What: sends requests to origins over pooled connections and calls back with the answer or with an
// error that says what is known about its effect. No redirects, no cookies, no proxies.
// Why bounded per origin: an origin that hangs fills its own connections and its own queue and
// gets queue_full at once; requests to other origins are not delayed.
//
// Threading: send() from any thread. The callback runs exactly once, on an io thread (when send()
// was called on an io thread, usually on that same one), never inside send(). It must not block.
// Ownership: the IoThreads must outlive the client. stop() completes every outstanding callback
// before it returns; the destructor calls it.
// Errors: TransportError. An HTTP error status is not an error here: it is a Response.
#pragma once

#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/transport/tls.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/include/concordat/vocabulary.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace concordat::transport {

struct TransportError {
    enum class Kind : std::uint8_t {
        invalid_request,    // the request itself cannot be sent; effect none
        queue_full,         // too many requests wait for this origin; effect none
        connect_failed,     // no connection could be made, or the name not resolved; effect none
        address_refused,    // the name resolved only to forbidden addresses; effect none
        timed_out,          // effect none while it waited, unknown once bytes were written
        reset,              // the connection broke; effect none if surely nothing was written
        bad_response,       // not HTTP/1.x; effect unknown
        response_too_large, // effect unknown
        stopped,            // stop(); effect none while it waited, unknown otherwise
    };

    Kind kind;
    Effect effect;      // never applied: an answer says that
    std::string detail; // one sentence for logs, without secrets
    // Of response_too_large, if only the body is too large: status and headers. Else null.
    std::shared_ptr<const Response> head{};
};

[[nodiscard]] std::string_view name(TransportError::Kind kind) noexcept;

struct ClientOptions {
    std::size_t max_connections_per_origin = 64;
    std::size_t max_queued_per_origin = 1024; // requests that wait for a connection
    std::chrono::milliseconds connect_timeout{3000};
    std::chrono::milliseconds request_timeout{
        10000};                                    // when the request names none; queueing included
    std::chrono::milliseconds idle_timeout{20000}; // less if the server's Keep-Alive says so
    // False: each request gets a new connection. For requests that must not be sent twice: a
    // server may close a kept connection while a request is on its way.
    bool keeps_connections = true;
    std::size_t response_header_limit_bytes = 8 * 1024;
    std::size_t response_body_limit_bytes = 64 * 1024;
    // Sends a request that is marked idempotent once more, on a fresh connection, when a reused
    // connection was closed by the peer before any byte of the answer came.
    bool retry_on_stale_connection = true;
    std::size_t resolver_threads = 2; // started when the first host name (not an IP) is used
    // Asked for every resolved address ("10.0.0.7", "fd00::7"); empty allows all. On an io thread.
    std::function<bool(const std::string& ip)> allow_address;
    std::shared_ptr<TlsContext> tls; // for https; null: TlsContext::of_system()
    // After a status of 500 or more the connection is replaced, because a new one may reach another
    // server. If this says that none would do better, it is kept: thousands of refused requests
    // would otherwise overload the server with handshakes. Asked on an io thread; may be empty.
    std::function<bool(const Response&)> is_same_elsewhere{};
};

struct OutboundRequest {
    std::string method = "POST";
    std::string target = "/"; // origin form, already escaped
    Headers headers;          // Host and Content-Length are added by the client
    std::string body;
    std::string content_type = "application/json"; // sent with a non-empty body; "" sends none
    std::chrono::milliseconds timeout{0};          // 0: ClientOptions::request_timeout
    bool idempotent = true;
    // Client::cancel_abandoned() asks this on an io thread. `is_pool_full` says that further
    // requests to the origin have to wait for a connection.
    std::function<bool(bool is_pool_full)> is_abandoned{};
};

struct ClientStatistics {
    std::uint64_t connections_opened = 0;
    std::uint64_t connections_open = 0;
    std::uint64_t requests = 0;  // accepted by send()
    std::uint64_t in_flight = 0; // callbacks outstanding, waiting ones included
    std::uint64_t queued = 0;    // waiting for a connection
    std::uint64_t errors = 0;
    std::uint64_t stale_retries = 0;
};

class Client {
public:
    using Result = std::expected<Response, TransportError>;
    using Callback = std::move_only_function<void(Result)>;

    Client(IoThreads& threads, ClientOptions options);
    ~Client();
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;

    void send(const Origin& origin, OutboundRequest request, Callback callback);
    // Completes the requests that say they are abandoned with `stopped`, and resets their
    // connections. Does not wait for that. `closes_idle` also closes all unused connections.
    void cancel_abandoned(bool closes_idle);
    // Completes everything with `stopped`; later send() calls get `stopped` as well. Blocks until
    // all callbacks have run; not from an io thread. Idempotent.
    void stop();

    [[nodiscard]] ClientStatistics statistics() const noexcept;

private:
    struct State;
    std::shared_ptr<State> state_;
};

} // namespace concordat::transport
