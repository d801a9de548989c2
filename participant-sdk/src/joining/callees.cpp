#include "participant-sdk/src/joining/callees.hpp"

#include "participant-sdk/base/transport/forwarded_host.hpp"
#include "participant-sdk/base/wire/unreadable_response.hpp"
#include "participant-sdk/src/joining/joining_messages.hpp"
#include "participant-sdk/src/joining/part.hpp"

#include <future>
#include <utility>

namespace concordat::service {
namespace {

transport::ClientOptions options_for_callees(std::shared_ptr<transport::TlsContext> tls) {
    transport::ClientOptions options;
    options.tls = std::move(tls);
    options.response_header_limit_bytes = 32UL << 10;
    options.response_body_limit_bytes = 16UL << 20;
    return options;
}

transport::ClientOptions options_for_replicas(std::shared_ptr<transport::TlsContext> tls) {
    transport::ClientOptions options = options_for_callees(std::move(tls));
    options.connect_timeout = std::chrono::seconds(2);
    options.request_timeout = std::chrono::minutes(10);
    return options;
}

std::string host_of(const std::string& url) {
    const auto parsed = transport::parse_base_url(url);
    return parsed ? parsed->origin.host : std::string();
}

/// Without these a request would run outside its transaction, or for another tenant.
bool must_reach_owner(std::string_view name) {
    constexpr std::string_view prefix = "Concordat-";
    return transport::equals_ignoring_case(name, "Host") ||
           transport::equals_ignoring_case(name.substr(0, prefix.size()), prefix);
}

void remove_headers_of_hop(HeaderList& headers) {
    for (const std::string& name :
         pieces_of(header_value(headers, "Connection").value_or(""), ',')) {
        if (!must_reach_owner(name)) {
            remove_header(headers, name);
        }
    }
    for (const char* name :
         {"Connection", "Expect", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization",
          "Proxy-Connection", "TE", "Trailer", "Transfer-Encoding", "Upgrade"}) {
        remove_header(headers, name);
    }
}

transport::Client::Result send_and_wait(transport::Client& client, const transport::Origin& origin,
                                        transport::OutboundRequest request) {
    std::promise<transport::Client::Result> promise;
    auto future = promise.get_future();
    client.send(origin, std::move(request),
                [promise = std::move(promise)](transport::Client::Result result) mutable {
                    promise.set_value(std::move(result));
                });
    return future.get();
}

transport::OutboundRequest outbound_of(const OutgoingRequest& request, const JoinedCall& call) {
    transport::OutboundRequest outbound;
    outbound.method = request.method;
    outbound.target = split_url(request.url).target;
    outbound.body = request.body;
    outbound.timeout = request.timeout;
    outbound.idempotent = only_reads(request.method);
    outbound.content_type =
        header_value(request.headers, "Content-Type").value_or(outbound.content_type);
    for (const auto& [name, value] : call.headers_with(request.headers)) {
        outbound.headers.add(name, value);
    }
    outbound.headers.remove("Content-Type");
    return outbound;
}

/// A handler may return it as its own, so it lacks the headers that belong to the connection.
HttpResponse plain_response(transport::Response response) {
    for (const char* name :
         {"Connection", "Content-Length", "Date", "Keep-Alive", "Transfer-Encoding"}) {
        response.headers.remove(name);
    }
    if (!response.content_type.empty() && !response.headers.contains("Content-Type")) {
        response.headers.add("Content-Type", response.content_type);
    }
    HttpResponse plain{.status = response.status, .body = std::move(response.body)};
    for (const transport::Header header : response.headers) {
        plain.headers.emplace_back(header.name, header.value);
    }
    return plain;
}

std::unexpected<ClientError> error_of_call(const OutgoingRequest& request,
                                           const transport::TransportError& error) {
    using Kind = transport::TransportError::Kind;
    std::string code = "unreachable";
    if (error.kind == Kind::invalid_request) {
        code = "invalid-request";
    } else if (error.kind == Kind::stopped) {
        code = "stopped";
    } else if (error.kind == Kind::bad_response || error.kind == Kind::response_too_large) {
        code = "bad-answer";
    }
    const bool retryable = code == "unreachable" && only_reads(request.method);
    std::string detail = name_of_call(request.method, request.url) + ": " + error.detail;
    if (code == "bad-answer") {
        detail += wire::unreadable_response;
    }
    return std::unexpected(ClientError{code, detail, error.effect, retryable, 0, {}});
}

} // namespace

Callees::Callees(const TlsFiles& tls, const std::string& own_url)
    : tls_(transport::TlsContext::load_if_any({tls.certificate_file, tls.key_file, tls.ca_file})),
      certificate_name_(host_of(own_url)),
      client_(threads_, options_for_callees(tls_.value_or(nullptr))),
      forwarder_(threads_, options_for_replicas(tls_.value_or(nullptr))) {
    threads_.start();
}

Callees::~Callees() {
    stop();
    threads_.stop();
}

void Callees::stop() {
    client_.stop();
    forwarder_.stop();
}

ClientResult<HttpResponse> Callees::call(const OutgoingRequest& request) {
    // First, so that a write which cannot be sent aborts the transaction too.
    const auto joined = JoinedCall::begin(request.method, request.url);
    if (!joined) {
        return std::unexpected(joined.error());
    }
    const auto url = transport::parse_base_url(split_url(request.url).origin);
    if (!url || !tls_) {
        return error_of_call(request, {transport::TransportError::Kind::invalid_request,
                                       Effect::none, url ? tls_.error() : url.error()});
    }
    auto answer = send_and_wait(client_, url->origin, outbound_of(request, *joined));
    if (!answer) {
        return error_of_call(request, answer.error());
    }
    HttpResponse response = plain_response(std::move(*answer));
    if (const auto part = Part::current(); part && response.status == 503) {
        part->note_unavailable_callee();
    }
    joined->finish(header_value(response.headers, JoinedCall::receipts_header).value_or(""),
                   header_value(response.headers, JoinedCall::tickets_header).value_or(""));
    return response;
}

std::expected<HttpResponse, std::string> Callees::forward(const HttpRequest& request,
                                                          const std::string& owner) {
    auto url = transport::parse_base_url(owner);
    if (!url || !tls_) {
        return std::unexpected(url ? tls_.error() : url.error());
    }
    url->origin.certificate_name = url->origin.tls ? certificate_name_ : "";
    transport::OutboundRequest outbound{.method = request.method,
                                        .target = request.target,
                                        .body = request.body,
                                        .content_type = {}, // it is among the headers
                                        .idempotent = false};
    HeaderList headers = request.headers;
    remove_headers_of_hop(headers);
    for (const auto& [name, value] : headers) {
        const bool is_host = transport::equals_ignoring_case(name, "Host");
        outbound.headers.add(is_host ? transport::forwarded_host_field : name, value);
    }
    outbound.headers.set(forwarded_header, "1");
    auto answer = send_and_wait(forwarder_, url->origin, std::move(outbound));
    if (!answer) {
        return std::unexpected(std::move(answer.error().detail));
    }
    HttpResponse response = plain_response(std::move(*answer));
    remove_headers_of_hop(response.headers);
    return response;
}

} // namespace concordat::service
