#include "coordinator/kubernetes/stateful_set_client.hpp"

#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <chrono>
#include <utility>

namespace concordat::kubernetes {
namespace {

/// A node that stops waits for the answer.
constexpr std::chrono::seconds patience{2};
/// The largest object that the API server keeps.
constexpr std::size_t largest_answer_bytes = 2UL << 20;
constexpr int status_ok = 200;
constexpr int status_too_many = 429;
constexpr int status_server_error = 500;

/// Of the API's own error document.
std::string message_in(const std::string& body) {
    auto document = nlohmann::json::parse(body, nullptr, false);
    return document.is_object() && document["message"].is_string()
               ? document["message"].get<std::string>()
               : "";
}

StatefulSetClient::Text body_of(transport::Client::Result result) {
    if (!result) {
        return std::unexpected(Trouble{result.error().detail, true});
    }
    const int status = result->status;
    if (status != status_ok) {
        return std::unexpected(
            Trouble{"it answers " + std::to_string(status) + ": " + message_in(result->body),
                    status == status_too_many || status >= status_server_error});
    }
    return std::move(result->body);
}

/// Returns a callback that parses a body with `read`, and passes the result to `done`.
auto parsing(auto read, auto done) {
    return [read, done = std::move(done)](const StatefulSetClient::Text& body) mutable {
        done(body.and_then([read](const std::string& json) {
            return read(json).transform_error(
                [](std::string why) { return Trouble{std::move(why)}; });
        }));
    };
}

} // namespace

std::expected<std::unique_ptr<StatefulSetClient>, std::string>
StatefulSetClient::make(transport::IoThreads& threads, ClientOptions options) {
    const std::string& name = options.stateful_set;
    if (!name.contains('/') || name.starts_with('/') || name.ends_with('/')) {
        return std::unexpected("kubernetes.stateful_set: \"" + name + "\" is not namespace/name");
    }
    auto server = transport::parse_base_url(options.api_url);
    if (!server) {
        return std::unexpected("kubernetes.api: " + server.error());
    }
    transport::ClientOptions connections;
    connections.max_connections_per_origin = 1;
    connections.connect_timeout = patience;
    connections.request_timeout = patience;
    connections.response_body_limit_bytes = largest_answer_bytes;
    if (server->origin.tls) {
        auto tls =
            transport::TlsContext::load({.certificate_file = {},
                                         .key_file = {},
                                         .ca_file = options.credentials_directory + "/ca.crt"});
        if (!tls) {
            return std::unexpected("kubernetes.credentials: " + tls.error());
        }
        connections.tls = std::move(*tls);
    }
    return std::unique_ptr<StatefulSetClient>{new StatefulSetClient(
        threads, std::move(options), std::move(*server), std::move(connections))};
}

StatefulSetClient::StatefulSetClient(transport::IoThreads& threads, ClientOptions options,
                                     transport::BaseUrl server,
                                     transport::ClientOptions connections)
    : options_(std::move(options)),
      threads_(threads),
      server_(std::move(server)),
      client_(threads, std::move(connections)) {}

void StatefulSetClient::ask(std::move_only_function<void(Answer)> done) {
    const std::string name = options_.stateful_set.substr(options_.stateful_set.find('/') + 1);
    send(path_of("apis/apps/v1", "statefulsets", name), {},
         parsing(read_stateful_set, std::move(done)));
}

void StatefulSetClient::read_record(std::string_view record,
                                    std::move_only_function<void(Text)> done) {
    send(path_of("api/v1", "configmaps", record), {}, parsing(read_cluster_id, std::move(done)));
}

void StatefulSetClient::write_record(std::string_view record, std::string_view cluster_id,
                                     std::move_only_function<void(Text)> done) {
    send(path_of("api/v1", "configmaps", record),
         fmt::format(R"({{"metadata":{{"annotations":{{"{}":"{}"}}}}}})", cluster_id_annotation,
                     cluster_id),
         parsing(read_cluster_id, std::move(done)));
}

std::string StatefulSetClient::path_of(std::string_view api, std::string_view kind,
                                       std::string_view name) const {
    const std::string space = options_.stateful_set.substr(0, options_.stateful_set.find('/'));
    return fmt::format("{}/{}/namespaces/{}/{}/{}", server_.base_path, api,
                       transport::percent_encode(space), kind, transport::percent_encode(name));
}

void StatefulSetClient::send(std::string path, std::string patch,
                             std::move_only_function<void(Text)> done) {
    transport::OutboundRequest request;
    request.method = patch.empty() ? "GET" : "PATCH";
    request.target = std::move(path);
    request.headers.add("Accept", "application/json");
    if (!patch.empty()) {
        request.content_type = "application/merge-patch+json";
        request.body = std::move(patch);
    }
    // The caller's thread reads no files.
    threads_.post([this, request = std::move(request), done = std::move(done)]() mutable {
        auto token = wire::read_first_word(options_.credentials_directory + "/token");
        if (!token) {
            done(std::unexpected(Trouble{std::move(token.error()), true}));
            return;
        }
        request.headers.add("Authorization", "Bearer " + *token);
        client_.send(server_.origin, std::move(request),
                     [done = std::move(done)](transport::Client::Result result) mutable {
                         done(body_of(std::move(result)));
                     });
    });
}

} // namespace concordat::kubernetes
