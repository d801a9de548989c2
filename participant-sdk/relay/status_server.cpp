#include "participant-sdk/relay/status_server.hpp"

#include "participant-sdk/base/transport/addresses.hpp"
#include "participant-sdk/base/transport/other_site.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/wire/equal_secrets.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/base/wire/metric_text.hpp"
#include "participant-sdk/base/wire/problem_document.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <charconv>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

namespace concordat::relay {
namespace {

constexpr std::chrono::milliseconds stop_grace{500};
constexpr int list_limit = 1000;
constexpr std::size_t told_limit_bytes = 1000; // of "by" and "reason"

transport::Response problem(int status, std::string_view title, std::string_view detail) {
    transport::Response response;
    response.status = status;
    response.content_type = wire::problem_media_type;
    response.body = wire::write_problem(
        {.type = "about:blank", .title = title, .status = status, .detail = detail});
    return response;
}

// The number after "name=" in a query; the default without it, nothing if it is no number.
std::optional<std::int64_t> query_number(std::string_view query, std::string_view name,
                                         std::int64_t fallback) {
    while (!query.empty()) {
        const std::string_view field = query.substr(0, query.find('&'));
        query.remove_prefix(std::min(query.size(), field.size() + 1));
        if (!field.starts_with(name) || field.substr(name.size(), 1) != "=") {
            continue;
        }
        const std::string_view text = field.substr(name.size() + 1);
        std::int64_t value = 0;
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
        if (error != std::errc{} || end != text.data() + text.size() || value < 0) {
            return std::nullopt;
        }
        return value;
    }
    return fallback;
}

bool is_about_dead_row(AdminRequest::Kind kind) {
    return kind == AdminRequest::Kind::replay_dead || kind == AdminRequest::Kind::drop_dead;
}

// Empty unless it is a short list of distinct integers.
std::vector<std::int64_t> ids_in(const nlohmann::json& list) {
    if (!list.is_array() || list.size() > std::size_t{list_limit}) {
        return {};
    }
    std::vector<std::int64_t> ids;
    for (const auto& id : list) {
        if (!id.is_number_integer() || std::ranges::count(ids, id.get<std::int64_t>()) > 0) {
            return {};
        }
        ids.push_back(id.get<std::int64_t>());
    }
    return ids;
}

// {"topic", "key_hex"}, {"id"} or {"ids"}; and who asks why, if they say so.
std::optional<AdminRequest> parse_change(AdminRequest::Kind kind, const std::string& body) {
    const auto document = nlohmann::json::parse(body, nullptr, false);
    if (!document.is_object()) {
        return std::nullopt;
    }
    AdminRequest request{.kind = kind};
    const bool dead = is_about_dead_row(kind);
    int needed = dead ? 1 : 2;
    for (const auto& [name, value] : document.items()) {
        const std::string text = value.is_string() ? value.get<std::string>() : std::string();
        if (dead && name == "id" && value.is_number_integer()) {
            request.id = value.get<std::int64_t>();
            --needed;
        } else if (kind == AdminRequest::Kind::replay_dead && name == "ids") {
            request.ids = ids_in(value);
            if (request.ids.empty()) {
                return std::nullopt;
            }
            --needed;
        } else if (!dead && name == "topic" && value.is_string()) {
            request.topic = text;
            --needed;
        } else if (!dead && name == "key_hex" && value.is_string()) {
            auto key = wire::from_hex(text);
            if (!key) {
                return std::nullopt;
            }
            request.key = std::move(*key);
            --needed;
        } else if (name == "by" && value.is_string() && text.size() <= told_limit_bytes) {
            request.by = text;
        } else if (name == "reason" && value.is_string() && text.size() <= told_limit_bytes) {
            request.reason = text;
        } else {
            return std::nullopt;
        }
    }
    return needed == 0 ? std::optional(std::move(request)) : std::nullopt;
}

// The number that follows the route's path; nothing if the path is another one.
std::optional<std::int64_t> id_in(std::string_view path, const StatusServer::Route& route) {
    if (!path.starts_with(route.path)) {
        return std::nullopt;
    }
    path.remove_prefix(route.path.size());
    std::int64_t id = 0;
    const auto [end, error] = std::from_chars(path.data(), path.data() + path.size(), id);
    return error == std::errc{} && end == path.data() + path.size() ? std::optional(id)
                                                                    : std::nullopt;
}

std::optional<transport::Response> refusal_of_token(const Options::Http& options,
                                                    const transport::Request& request) {
    const auto tokens = transport::read_secrets(options.token_file);
    if (!tokens) {
        return problem(503, "Service Unavailable", "http.token_file: " + tokens.error());
    }
    const auto shown = transport::bearer_of(request.headers.find("authorization").value_or(""));
    const auto is_shown = [shown](const auto& one) { return wire::are_equal_secrets(one, shown); };
    if (std::ranges::count_if(*tokens, is_shown) > 0) { // all, so that the time says nothing
        return std::nullopt;
    }
    transport::Response response = problem(
        401, "Unauthorized", "the relay's token is missing or wrong: pass --relay-token-file");
    response.headers.add("WWW-Authenticate", "Bearer");
    return response;
}

// Why the request may not use a route with this access. Nothing: it may.
std::optional<transport::Response> refusal(StatusServer::Access access,
                                           const Options::Http& options,
                                           const transport::Request& request) {
    using enum StatusServer::Access;
    if (access == probe) {
        return std::nullopt;
    }
    const bool is_on_loopback = transport::is_loopback(options.address);
    // A web page reaches loopback under its own host name, if that name resolves to 127.0.0.1.
    if (options.token_file.empty() && is_on_loopback && !transport::names_local_host(request)) {
        return problem(403, "Forbidden",
                       "without http.token_file, this relay serves only local host names: call it "
                       "as localhost or 127.0.0.1, or set http.token_file");
    }
    if (access == figures) {
        return std::nullopt;
    }
    if (request.method != "GET" && transport::comes_from_another_site(request)) {
        return problem(403, "Forbidden", transport::another_site_may_not);
    }
    if (access == admin && !options.admin) {
        return problem(403, "Forbidden",
                       "http.admin is off: this relay only shows; start it with --http.admin=true");
    }
    if (!options.token_file.empty()) {
        return refusal_of_token(options, request);
    }
    if (!is_on_loopback) {
        return problem(403, "Forbidden",
                       "other machines reach this relay, so it shows keys only for a token: set "
                       "http.token_file (relay.tokenSecret in the chart), and pass "
                       "--relay-token-file");
    }
    return std::nullopt;
}

} // namespace

std::span<const StatusServer::Route> StatusServer::routes() {
    using enum AdminRequest::Kind;
    using enum Access;
    static constexpr Route table[] = {
        {"GET", "/livez", &StatusServer::show_liveness, {}, probe},
        {"GET", "/readyz", &StatusServer::show_readiness, {}, probe},
        {"GET", "/metrics", &StatusServer::show_metrics, {}, probe},
        {"GET", "/v1/outbox", &StatusServer::show_figures, {}, figures},
        {"GET", "/v1/outbox/leases", &StatusServer::show_leases, list_leases, figures},
        {"GET", "/v1/outbox/parked", &StatusServer::list, list_parked, keys},
        {"GET", "/v1/outbox/dead", &StatusServer::list, list_dead, keys},
        {"GET", "/v1/outbox/dead/", &StatusServer::show_dead_row, show_dead},
        {"POST", "/v1/outbox/parked/replay", &StatusServer::repair, replay_parked},
        {"POST", "/v1/outbox/parked/skip", &StatusServer::repair, skip_parked},
        {"POST", "/v1/outbox/dead/replay", &StatusServer::repair, replay_dead},
        {"POST", "/v1/outbox/dead/drop", &StatusServer::repair, drop_dead},
    };
    return table;
}

std::expected<const StatusServer::Route*, transport::Response>
StatusServer::admit(const Options::Http& options, const transport::Request& request) {
    const std::span<const Route> all = routes();
    const auto route = std::ranges::find_if(all, [path = request.path()](const Route& one) {
        return one.path.ends_with('/') ? id_in(path, one).has_value() : path == one.path;
    });
    if (route == all.end()) {
        return std::unexpected(problem(404, "Not Found", "there is nothing at this address"));
    }
    if (request.method != route->method) {
        const std::string allowed(route->method == "GET" ? "GET, HEAD" : route->method);
        transport::Response response =
            problem(405, "Method Not Allowed", "here is only " + allowed);
        response.headers.add("Allow", allowed);
        return std::unexpected(std::move(response));
    }
    if (auto refused = refusal(route->access, options, request)) {
        return std::unexpected(std::move(*refused));
    }
    return &*route;
}

std::expected<std::shared_ptr<transport::TlsContext>, std::string>
load_certificate(const Options::Http& options) {
    auto loaded = transport::TlsContext::load_if_any(
        {.certificate_file = options.certificate_file, .key_file = options.key_file});
    if (!loaded) {
        return std::unexpected("http: " + loaded.error());
    }
    if (*loaded && !(*loaded)->has_certificate()) {
        return std::unexpected("http.key_file needs http.certificate_file");
    }
    return loaded;
}

StatusServer::StatusServer(const Options& options, std::shared_ptr<transport::TlsContext> tls,
                           const Telemetry& telemetry, const LeaseKeeper& leases, Monitor& monitor)
    : options_(options),
      telemetry_(telemetry),
      leases_(leases),
      monitor_(monitor),
      tls_(std::move(tls)),
      kafka_expiry_(transport::expiry_in(options.kafka.certificate_file)),
      threads_(1, "http") {
    transport::ServerOptions server;
    server.address = options.http.address;
    server.port = options.http.port;
    server.body_limit_bytes = 64 * 1024;
    server.max_connections = 64;
    server.tls = tls_;
    server_ = std::make_unique<transport::Server>(
        threads_, server,
        [this](transport::Request&& request, transport::Responder respond) {
            handle(std::move(request), std::move(respond));
        },
        [](const transport::ProtocolError& error) {
            return problem(error.status, "Bad Request", error.detail);
        });
}

std::string StatusServer::certificate_metrics() const {
    using Days = std::chrono::duration<double, std::chrono::days::period>;
    constexpr std::string_view name = "concordat_outbox_certificate_days";
    wire::MetricText text;
    text.describe(name, "Until a certificate of this relay expires.", "gauge");
    for (const auto& [use, end] : {std::pair{"http", tls_ ? tls_->expiry() : std::nullopt},
                                   std::pair{"kafka", kafka_expiry_}}) {
        if (end) {
            text.add(name, {{"use", use}},
                     std::to_string(Days(*end - transport::TlsContext::Clock::now()).count()));
        }
    }
    return text.take();
}

StatusServer::~StatusServer() {
    stop();
}

std::expected<void, std::string> StatusServer::start() {
    threads_.start();
    return server_->start();
}

std::uint16_t StatusServer::port() const noexcept {
    return server_->port();
}

void StatusServer::stop() {
    server_->stop(stop_grace);
    threads_.stop();
}

void StatusServer::handle(transport::Request&& request, transport::Responder respond) {
    auto route = admit(options_.http, request);
    if (!route) {
        respond(std::move(route.error()));
        return;
    }
    std::invoke((*route)->serve, this, **route, request, std::move(respond));
}

void StatusServer::show_liveness(const Route&, const transport::Request&,
                                 transport::Responder respond) {
    transport::Response response;
    response.body = R"({"status":"alive"})";
    respond(std::move(response));
}

void StatusServer::show_metrics(const Route&, const transport::Request&,
                                transport::Responder respond) {
    transport::Response response;
    response.content_type = "text/plain; version=0.0.4";
    response.body = render_metrics(telemetry_, leases_.status(), reasons_not_ready().empty()) +
                    certificate_metrics();
    respond(std::move(response));
}

void StatusServer::show_leases(const Route& route, const transport::Request&,
                               transport::Responder respond) {
    pass_on({.kind = route.kind}, std::move(respond));
}

void StatusServer::list(const Route& route, const transport::Request& request,
                        transport::Responder respond) {
    const auto after = query_number(request.query(), "after", 0);
    const auto limit = query_number(request.query(), "limit", 100);
    if (!after || !limit || *limit < 1 || *limit > list_limit) {
        respond(problem(400, "Bad Request", "after and limit (1 to 1000) must be numbers"));
        return;
    }
    pass_on({.kind = route.kind, .id = *after, .limit = static_cast<int>(*limit)},
            std::move(respond));
}

void StatusServer::show_dead_row(const Route& route, const transport::Request& request,
                                 transport::Responder respond) {
    pass_on({.kind = route.kind, .id = id_in(request.path(), route).value_or(0)},
            std::move(respond));
}

void StatusServer::repair(const Route& route, const transport::Request& request,
                          transport::Responder respond) {
    const auto change = parse_change(route.kind, request.body);
    if (!change) {
        respond(problem(400, "Bad Request",
                        R"(expected {"topic":"...","key_hex":"..."} or {"id":N}, and "by" and )"
                        R"("reason" of at most 1000 bytes; dead/replay also takes "ids", )"
                        "a list of 1 to 1000 distinct ids"));
        return;
    }
    pass_on(*change, std::move(respond));
}

void StatusServer::pass_on(AdminRequest request, transport::Responder respond) {
    monitor_.ask(std::move(request), [respond = std::move(respond)](AdminAnswer answer) mutable {
        switch (answer.kind) {
        case AdminAnswer::Kind::done: {
            transport::Response response;
            response.body = std::move(answer.text);
            respond(std::move(response));
            return;
        }
        case AdminAnswer::Kind::not_found:
            respond(problem(404, "Not Found", answer.text));
            return;
        case AdminAnswer::Kind::unavailable:
            respond(problem(503, "Service Unavailable", answer.text));
            return;
        }
    });
}

std::map<std::string, std::string> StatusServer::troubles() const {
    auto troubles = telemetry_.troubles();
    const LeaseKeeper::Status leases = leases_.status();
    if (!telemetry_.database_connected || !leases.connected) {
        troubles.emplace("database", leases.detail.empty() ? "not connected" : leases.detail);
    }
    if (!leases.reaches_kafka) {
        troubles.emplace("kafka",
                         "no broker answers: check kafka.bootstrap_servers and the network");
    }
    if (leases.name_is_shared) {
        troubles["instance"] = LeaseKeeper::name_is_shared;
    }
    return troubles;
}

std::map<std::string, std::string> StatusServer::reasons_not_ready() const {
    auto reasons = troubles();
    // A bad topic or partition is the operator's business; the relay itself is fit for the others.
    // A quota makes it slower, and another relay in its place would meet the same one. One that
    // shares its name waits for the end of the other.
    std::erase_if(reasons, [](const auto& trouble) {
        return trouble.first.starts_with("topic ") || trouble.first == Telemetry::quota ||
               trouble.first == Telemetry::partition || trouble.first == "instance";
    });
    if (!telemetry_.producer_ready) {
        reasons.emplace("kafka", "the producer is being made");
    }
    if (telemetry_.stopping) {
        reasons["process"] = "stopping";
    }
    return reasons;
}

void StatusServer::show_readiness(const Route&, const transport::Request&,
                                  transport::Responder respond) {
    const auto reasons = reasons_not_ready();
    transport::Response response;
    response.status = reasons.empty() ? 200 : 503;
    response.body = nlohmann::json{
        {"status", reasons.empty() ? "ready" : "not ready"},
        {"reasons",
         reasons}}.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    respond(std::move(response));
}

void StatusServer::show_figures(const Route&, const transport::Request&,
                                transport::Responder respond) {
    const LeaseKeeper::Status leases = leases_.status();
    transport::Response response;
    response.body =
        nlohmann::json{
            {"instance", leases_.instance()},
            {"buckets_owned", leases.owned},
            {"instances", leases.instances},
            {"pending_rows", telemetry_.pending_rows.load()},
            {"oldest_pending_ms", telemetry_.oldest_pending_ms.load()},
            {"oldest_pending_instance", telemetry_.oldest_owner()},
            {"parked_keys", telemetry_.parked_now.load()},
            {"dead_rows", telemetry_.dead_now.load()},
            {"rows_published", telemetry_.rows_published.load()},
            {"published_per_second", telemetry_.published_per_second.load()},
            {"rows_in_memory", telemetry_.rows_in_memory.load()},
            {"rows_at_kafka", telemetry_.rows_at_kafka.load()},
            {"position", telemetry_.position.load()},
            {"floor", telemetry_.floor.load()},
            {"troubles", troubles()},
        }
            .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    respond(std::move(response));
}

} // namespace concordat::relay
