// The relay's HTTP endpoint: health, metrics, and the outbox as an operator sees it.
//
//   GET  /livez                    200 while the process runs
//   GET  /readyz                   200 when database, leases and producer are fit; else 503, why
//   GET  /metrics                  Prometheus text format
//   GET  /v1/outbox                state and figures
//   GET  /v1/outbox/leases         who publishes which share of the buckets
//   GET  /v1/outbox/parked         parked keys; ?after=ID&limit=N
//   GET  /v1/outbox/dead           dead rows, without payloads; ?after=ID&limit=N
//   GET  /v1/outbox/dead/ID        one dead row, with its payload
//   POST /v1/outbox/parked/replay  {"topic","key_hex"}: the key goes on, with the refused row
//   POST /v1/outbox/parked/skip    {"topic","key_hex"}: without it
//   POST /v1/outbox/dead/replay    {"id"}
//   POST /v1/outbox/dead/drop      {"id"}: for ever
//
// routes() says who may call each. http.token_file is read for each request that needs a token.
// A change may carry "by" and "reason"; both go into the log with what was changed. Errors are
// problem documents (RFC 9457).
//
// With a certificate the server speaks TLS; new files are taken while it runs.
//
// Threading: handlers run on the server's io thread. Ownership: refers to what it is given; stop
// and destroy it first.
#pragma once

#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/relay/engine/lease_keeper.hpp"
#include "participant-sdk/relay/engine/monitor.hpp"
#include "participant-sdk/relay/options.hpp"
#include "participant-sdk/relay/telemetry.hpp"

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace concordat::relay {

// The certificate that http.certificate_file names; null without one.
[[nodiscard]] std::expected<std::shared_ptr<transport::TlsContext>, std::string>
load_certificate(const Options::Http& options);

// All metrics as Prometheus text. `is_ready`: what /readyz answers.
[[nodiscard]] std::string render_metrics(const Telemetry& telemetry,
                                         const LeaseKeeper::Status& leases, bool is_ready);

class StatusServer {
public:
    enum class Access : std::uint8_t {
        admin,   // repairs and payloads: as `keys`, and only with http.admin
        keys,    // the token. Without http.token_file: only on loopback, under a local name
        figures, // anybody. On loopback without http.token_file: only under a local name
        probe,   // anybody, under any name
    };

    struct Route {
        using Serve = void (StatusServer::*)(const Route&, const transport::Request&,
                                             transport::Responder);
        std::string_view method;
        std::string_view path; // a final '/' is followed by a row's id
        Serve serve;
        AdminRequest::Kind kind{}; // for the routes that ask the database
        Access access = Access::admin;
    };

    [[nodiscard]] static std::span<const Route> routes();
    // The route that serves the request, or the answer that refuses it.
    [[nodiscard]] static std::expected<const Route*, transport::Response>
    admit(const Options::Http& options, const transport::Request& request);

    StatusServer(const Options& options, std::shared_ptr<transport::TlsContext> tls,
                 const Telemetry& telemetry, const LeaseKeeper& leases, Monitor& monitor);
    ~StatusServer();
    StatusServer(const StatusServer&) = delete;
    StatusServer& operator=(const StatusServer&) = delete;

    [[nodiscard]] std::expected<void, std::string> start();
    [[nodiscard]] std::uint16_t port() const noexcept;
    void stop();

private:
    void handle(transport::Request&& request, transport::Responder respond);
    void show_liveness(const Route&, const transport::Request&, transport::Responder respond);
    void show_readiness(const Route&, const transport::Request&, transport::Responder respond);
    void show_metrics(const Route&, const transport::Request&, transport::Responder respond);
    void show_figures(const Route&, const transport::Request&, transport::Responder respond);
    void show_leases(const Route& route, const transport::Request&, transport::Responder respond);
    void list(const Route& route, const transport::Request& request, transport::Responder respond);
    void show_dead_row(const Route& route, const transport::Request& request,
                       transport::Responder respond);
    void repair(const Route& route, const transport::Request& request,
                transport::Responder respond);
    void pass_on(AdminRequest request, transport::Responder respond);
    // By subject. Those that may stop the relay's work are the reasons why it is not ready.
    [[nodiscard]] std::map<std::string, std::string> troubles() const;
    [[nodiscard]] std::map<std::string, std::string> reasons_not_ready() const;
    [[nodiscard]] std::string certificate_metrics() const;

    const Options& options_;
    const Telemetry& telemetry_;
    const LeaseKeeper& leases_;
    Monitor& monitor_;
    const std::shared_ptr<transport::TlsContext> tls_;
    // librdkafka does not notice a renewed file, so this is read only at the start too.
    const std::optional<transport::TlsContext::Clock::time_point> kafka_expiry_;
    transport::IoThreads threads_;
    std::unique_ptr<transport::Server> server_;
};

} // namespace concordat::relay
