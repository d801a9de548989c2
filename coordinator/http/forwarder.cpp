#include "coordinator/http/forwarder.hpp"

#include "coordinator/http/problem.hpp"
#include "coordinator/http/routes.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace concordat::http {
namespace {

// What the field says.
constexpr std::string_view from_former_member = "former member";
constexpr std::string_view for_caller = "member; caller=";
constexpr std::string_view for_caller_of_group = "group; caller=";

transport::ClientOptions client_options(const ApiOptions& options) {
    transport::ClientOptions out;
    out.max_queued_per_origin = options.max_forwards_waiting;
    out.max_connections_per_origin = options.max_forwards;
    out.connect_timeout = std::chrono::milliseconds{1000};
    out.response_body_limit_bytes = options.max_forwarded_answer_bytes;
    out.tls = options.tls;
    return out;
}

/// Fields that belong to one connection or are written anew by the next hop. Origin has been
/// compared with Host, and the next one is another.
bool is_hop_by_hop(std::string_view name) {
    static constexpr std::array<std::string_view, 15> names{"Connection",
                                                            "Keep-Alive",
                                                            "Proxy-Connection",
                                                            "TE",
                                                            "Trailer",
                                                            "Upgrade",
                                                            "Host",
                                                            "Origin",
                                                            "Content-Length",
                                                            "Content-Type",
                                                            "Transfer-Encoding",
                                                            "Expect",
                                                            "Date",
                                                            "Server",
                                                            forwarded_header};
    return std::any_of(names.begin(), names.end(), [name](std::string_view other) {
        return transport::equals_ignoring_case(name, other);
    });
}

transport::Response relayed(transport::Response answer) {
    transport::Response response;
    response.status = answer.status;
    response.content_type = answer.headers.find("Content-Type").value_or("application/json");
    for (const transport::Header header : answer.headers) {
        if (!is_hop_by_hop(header.name)) {
            response.headers.add(header.name, header.value);
        }
    }
    response.body = std::move(answer.body);
    return response;
}

/// What the problem document of a node says that does not lead, or lost the lead meanwhile.
std::optional<Effect> leaderless(const transport::Response& answer) {
    if (answer.status != 503 && answer.status != 504) {
        return std::nullopt;
    }
    const auto problem = read_problem(answer);
    const auto is_told = [&problem](ProblemCode code) {
        return problem->code == kind_of(code).name;
    };
    const bool is_leaderless =
        problem && (is_told(ProblemCode::no_leader) || is_told(ProblemCode::no_quorum) ||
                    is_told(ProblemCode::outcome_unknown));
    return is_leaderless ? std::optional(problem->effect) : std::nullopt;
}

/// A leader that cannot be reached may not lead any more; one that answers nonsense does.
std::optional<Effect> leaderless(const transport::TransportError& error) {
    using Kind = transport::TransportError::Kind;
    if (error.kind != Kind::connect_failed && error.kind != Kind::timed_out &&
        error.kind != Kind::reset) {
        return std::nullopt;
    }
    return error.effect;
}

} // namespace

Sender sender_of(const transport::Request& request) {
    const auto sender = request.headers.find(forwarded_header);
    if (!sender || sender->starts_with(for_caller_of_group)) {
        return Sender::client;
    }
    return *sender == from_former_member ? Sender::former_member : Sender::member;
}

bool changes_nothing(const transport::Request& request) {
    return request.method == "GET" && !request.path().starts_with("/v1/inquiry/") &&
           !stamp_in(request.path());
}

std::optional<std::string> caller_named_in(const transport::Request& request) {
    const std::string_view sender = request.headers.find(forwarded_header).value_or("");
    return sender.starts_with(for_caller) || sender.starts_with(for_caller_of_group)
               ? transport::percent_decode(sender.substr(sender.find('=') + 1))
               : std::nullopt;
}

Forwarder::Forwarder(transport::IoThreads& threads, const ApiOptions& options)
    : reads_(threads, client_options(options)), changes_(threads, client_options(options)) {}

void Forwarder::give_up() {
    reads_.cancel_all();
    changes_.cancel_all();
}

void Forwarder::stop() {
    is_stopping_ = true;
    reads_.stop();
    changes_.stop();
}

void Forwarder::send(const transport::Request& request, const Place& place, Sender self,
                     Problem lost, std::chrono::milliseconds timeout, Callback callback) {
    lost.code = ProblemCode::no_leader;
    auto url = transport::parse_base_url(place.url);
    if (!url) {
        lost.detail = "the leader's api_url cannot be used: " + url.error();
        callback({render(lost)});
        return;
    }
    if (!place.address.empty()) { // whose certificate is still for the name
        url->origin.certificate_name = std::exchange(url->origin.host, place.address);
    }
    transport::OutboundRequest out;
    out.method = request.method;
    out.target = url->base_path + request.target;
    for (const transport::Header header : request.headers) {
        if (!is_hop_by_hop(header.name)) {
            out.headers.add(header.name, header.value);
        }
    }
    out.headers.add(forwarded_header,
                    self == Sender::former_member
                        ? std::string{from_former_member}
                        : std::string{self == Sender::member ? for_caller : for_caller_of_group} +
                              transport::percent_encode(request.peer_identity));
    out.body = request.body;
    out.timeout = timeout;
    const bool reads = request.method == "GET";
    out.idempotent = reads;
    transport::Client& client = reads ? reads_ : changes_;
    client.send(
        url->origin, std::move(out),
        [this, has_effect = !changes_nothing(request), lost = std::move(lost),
         callback = std::move(callback)](transport::Client::Result result) mutable {
            if (result) {
                const auto effect = leaderless(*result);
                const bool is_from_a_node = result->status < 500 || read_problem(*result);
                callback({relayed(std::move(*result)), effect, false, is_from_a_node});
                return;
            }
            if (result.error().effect == Effect::unknown && has_effect) {
                lost.code = ProblemCode::outcome_unknown;
            }
            if (result.error().kind == transport::TransportError::Kind::stopped && !is_stopping_) {
                lost.detail = "this node cannot reach the API of the leader";
                callback({render(lost), result.error().effect});
                return;
            }
            lost.detail = "the leader did not answer: " + result.error().detail;
            callback({render(lost), leaderless(result.error()),
                      result.error().kind == transport::TransportError::Kind::connect_failed});
        });
}

} // namespace concordat::http
