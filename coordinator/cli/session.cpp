#include "coordinator/cli/session.hpp"

#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>

#include <future>

namespace concordat::cli {
namespace {

using transport::TransportError;

std::string quoted_for_shell(const std::string& text) {
    std::string out = "'";
    for (const char c : text) {
        out += c == '\'' ? std::string("'\\''") : std::string(1, c);
    }
    return out + "'";
}

void print_curl(const Settings& settings, const ApiRequest& request) {
    fmt::print("curl -sS -X {} {}", request.method,
               quoted_for_shell(settings.servers.front() + request.target));
    for (const auto& [option, file] : {std::pair{"--cacert", &settings.tls.ca_file},
                                       std::pair{"--cert", &settings.tls.certificate_file},
                                       std::pair{"--key", &settings.tls.key_file}}) {
        if (!file->empty()) {
            fmt::print(" \\\n  {} {}", option, quoted_for_shell(*file));
        }
    }
    for (const auto& [name, value] : request.headers) {
        fmt::print(" \\\n  -H {}", quoted_for_shell(name + ": " + value));
    }
    if (!settings.group.empty()) {
        fmt::print(" \\\n  -H {}", quoted_for_shell("Concordat-Group: " + settings.group));
    }
    if (!settings.token_file.empty()) {
        // The token stays in its file.
        fmt::print(" \\\n  -H \"Authorization: Bearer $(cat {})\"",
                   quoted_for_shell(settings.token_file));
    }
    if (!request.body.empty()) {
        fmt::print(" \\\n  -H 'Content-Type: application/json' \\\n  --data-binary {}",
                   quoted_for_shell(request.body));
    }
    fmt::print("\n");
}

std::string next_step_with(const Settings& settings, const ApiAnswer& answer) {
    std::string step = next_step_after(answer);
    if (answer.status == 401 && !step.empty() && !settings.token_file.empty()) {
        return fmt::format("Check that {} has the right token, and that api.access_file of every "
                           "node lists its hash.",
                           settings.token_file);
    }
    return step;
}

bool is_success_of_api(const ApiAnswer& answer) {
    return answer.status < 300 && (answer.body.empty() || Json::accept(answer.body));
}

} // namespace

ExitCode exit_code_for(int status) noexcept {
    if (status < 400) {
        return ExitCode::ok;
    }
    switch (status) {
    case 404:
        return ExitCode::not_found;
    case 409:
    case 410:
        return ExitCode::conflict;
    case 504:
        return ExitCode::outcome_unknown;
    default:
        return status >= 500 || status == 429 ? ExitCode::unhealthy : ExitCode::refused;
    }
}

class Session::Impl {
public:
    explicit Impl(Settings wanted)
        : settings(std::move(wanted)),
          tls_(transport::TlsContext::load_if_any(settings.tls)),
          threads_(1, "cli"),
          client_(threads_, client_options(tls_.value_or(nullptr))) {
        threads_.start();
    }
    ~Impl() {
        client_.stop();
        threads_.stop();
    }
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    using Result = std::expected<ApiAnswer, TransportError>;
    Result exchange(const std::string& server, const ApiRequest& request);

    const Settings settings;

private:
    static transport::ClientOptions client_options(std::shared_ptr<transport::TlsContext> tls) {
        transport::ClientOptions options;
        options.tls = std::move(tls);
        options.connect_timeout = std::chrono::seconds{3};
        options.response_body_limit_bytes = 4UL << 30; // a saved state
        return options;
    }
    [[nodiscard]] std::expected<std::string, TransportError> token() const;

    const std::expected<std::shared_ptr<transport::TlsContext>, std::string> tls_;
    transport::IoThreads threads_;
    transport::Client client_;
};

std::expected<std::string, TransportError> Session::Impl::token() const {
    if (settings.token_file.empty()) {
        return std::string();
    }
    auto token = wire::read_first_word(settings.token_file);
    if (!token) {
        return std::unexpected(TransportError{TransportError::Kind::invalid_request, Effect::none,
                                              std::move(token.error())});
    }
    return std::move(*token);
}

Session::Impl::Result Session::Impl::exchange(const std::string& server,
                                              const ApiRequest& request) {
    const auto url = transport::parse_base_url(server);
    if (!url) {
        return std::unexpected(
            TransportError{TransportError::Kind::invalid_request, Effect::none, url.error()});
    }
    if (!tls_) {
        return std::unexpected(
            TransportError{TransportError::Kind::invalid_request, Effect::none, tls_.error()});
    }
    const auto bearer = token();
    if (!bearer) {
        return std::unexpected(bearer.error());
    }
    transport::OutboundRequest out;
    out.method = request.method;
    out.target = url->base_path + request.target;
    out.body = request.body;
    if (!request.content_type.empty()) {
        out.content_type = request.content_type;
    }
    out.idempotent = request.repeatable;
    out.timeout = std::chrono::ceil<std::chrono::milliseconds>(
        std::chrono::duration<double>(settings.timeout_seconds));
    for (const auto& [name, value] : request.headers) {
        out.headers.add(name, value);
    }
    if (!settings.group.empty() && !out.headers.contains("Concordat-Group")) {
        out.headers.add("Concordat-Group", settings.group);
    }
    if (!bearer->empty()) {
        out.headers.add("Authorization", "Bearer " + *bearer);
    }
    std::promise<transport::Client::Result> promise;
    auto future = promise.get_future();
    client_.send(url->origin, std::move(out), [&promise](transport::Client::Result result) {
        promise.set_value(std::move(result));
    });
    transport::Client::Result result = future.get();
    if (!result) {
        return std::unexpected(std::move(result.error()));
    }
    ApiAnswer answer;
    answer.status = result->status;
    answer.etag = result->headers.find("ETag").value_or("");
    answer.group = result->headers.find("Concordat-Group").value_or("");
    answer.body = std::move(result->body);
    answer.server = server;
    answer.is_of_repetition = result->is_of_repetition;
    return answer;
}

Session::Session(Settings settings) : impl_(std::make_unique<Impl>(std::move(settings))) {}

Session::~Session() = default;

const Settings& Session::settings() const noexcept {
    return impl_->settings;
}

std::expected<ApiAnswer, std::string> Session::ask(const std::string& server,
                                                   const ApiRequest& request) {
    auto answer = impl_->exchange(server, request);
    if (!answer) {
        return std::unexpected(answer.error().detail);
    }
    return std::move(*answer);
}

std::expected<ApiAnswer, ExitCode> Session::send(const ApiRequest& request) {
    if (settings().curl) {
        print_curl(settings(), request);
        return std::unexpected(ExitCode::ok);
    }
    ExitCode worst = ExitCode::unreachable;
    std::string next_step; // printed once, however many servers fail
    for (const std::string& server : settings().servers) {
        const auto answer = impl_->exchange(server, request);
        if (!answer) {
            fmt::print(stderr, "concordat: {}: {}\n", transport::without_user(server),
                       answer.error().detail);
            if (next_step.empty() && answer.error().effect == Effect::none &&
                answer.error().kind != TransportError::Kind::invalid_request) {
                next_step = request.target.starts_with("/v1/outbox")
                                ? "Check that the relay runs, and that --relay or CONCORDAT_RELAY "
                                  "has its URL."
                                : "Check that the nodes run, and that --server or CONCORDAT_SERVER "
                                  "has their URLs. For https, --ca or CONCORDAT_CA names their CA.";
            }
            if (answer.error().effect == Effect::unknown && request.method != "GET") {
                worst = ExitCode::outcome_unknown;
                if (!request.repeatable) {
                    break;
                }
            }
            continue;
        }
        if (is_success_of_api(*answer)) {
            return *answer;
        }
        if (answer->status < 400) { // such as a gateway's redirect or login page
            fmt::print(stderr,
                       "concordat: {}: the answer (status {}) is not that of a node or relay. "
                       "Check the URL, and any proxy in front of it\n",
                       transport::without_user(server), answer->status);
            return std::unexpected(request.method == "GET" ? ExitCode::unhealthy
                                                           : ExitCode::outcome_unknown);
        }
        fmt::print(stderr, "concordat: {}: {}\n", server, describe_problem(*answer));
        next_step = next_step_with(settings(), *answer);
        const bool is_unknown = request.method != "GET" && may_have_had_effect(*answer);
        const ExitCode code =
            is_unknown ? ExitCode::outcome_unknown : exit_code_for(answer->status);
        const bool next_may_help =
            (answer->status == 503 || answer->status == 504) && (!is_unknown || request.repeatable);
        if (answer->is_of_repetition && request.method != "GET") {
            worst = ExitCode::outcome_unknown;
        }
        // What this server refuses says nothing of what another one may have begun before, unless
        // it knows the transaction.
        const bool knows = code == ExitCode::conflict || code == ExitCode::not_found;
        worst = worst == ExitCode::outcome_unknown && !knows ? worst : code;
        if (!next_may_help) {
            break;
        }
    }
    if (!next_step.empty()) {
        fmt::print(stderr, "{}\n", next_step);
    }
    return std::unexpected(worst);
}

ExitCode show(Session& session, const ApiRequest& request,
              void (*print)(const std::string& body, bool json)) {
    const auto answer = session.send(request);
    if (!answer) {
        return answer.error();
    }
    print(answer->body, session.settings().json);
    return ExitCode::ok;
}

ExitCode carry_out(Session& session, const ApiRequest& request, const std::string& done) {
    const auto answer = session.send(request);
    if (!answer) {
        return answer.error();
    }
    fmt::print(stderr, "concordat: {}\n", done);
    return ExitCode::ok;
}

std::expected<ApiAnswer, std::string> ask_any(Session& session, const ApiRequest& request) {
    std::string trouble = "no server";
    for (const std::string& server : session.settings().servers) {
        auto answer = session.ask(server, request);
        if (answer && is_success_of_api(*answer)) {
            return answer;
        }
        trouble = transport::without_user(server) + ": " +
                  (answer ? describe_problem(*answer) : answer.error());
    }
    return std::unexpected(std::move(trouble));
}

std::expected<ApiAnswer, std::string> ask_for_cluster(Session& session) {
    std::string trouble = "no server";
    for (const std::string& server : session.settings().servers) {
        auto answer = session.ask(server, {.target = "/v1/cluster"});
        const auto facts =
            answer && answer->status < 400 ? cluster_facts(answer->body) : std::nullopt;
        if (facts && facts->has_leader) {
            return std::move(*answer);
        }
        if (!answer) {
            trouble = transport::without_user(server) + ": " + answer.error();
        } else {
            trouble =
                facts ? server + " knows no leader" : server + ": " + describe_problem(*answer);
        }
    }
    return std::unexpected(std::move(trouble));
}

} // namespace concordat::cli
