#include "coordinator/api/forwarder.hpp"

#include "coordinator/api/problem.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace concordat::api {
namespace {

// What the field says.
constexpr std::string_view from_former_member = "former member";
constexpr std::string_view for_caller = "member; caller=";
constexpr std::string_view for_caller_of_group = "group; caller=";

/// For requests that end the waits of others. With the defaults, all kinds together stay below the
/// leader's api.max_connections_per_address.
constexpr std::size_t urgent_connections = 1024;

transport::ClientOptions client_options(const ApiOptions& options, Waits waits) {
    const bool is_urgent = waits == Waits::no || waits == Waits::for_decision;
    transport::ClientOptions out;
    out.max_queued_per_origin = options.max_forwards_waiting;
    out.max_connections_per_origin =
        is_urgent ? std::max(options.max_forwards, urgent_connections) : options.max_forwards;
    out.connect_timeout = std::chrono::milliseconds{1000};
    out.response_body_limit_bytes = options.max_forwarded_answer_bytes;
    out.tls = options.tls;
    out.is_same_elsewhere = [](const transport::Response& answer) {
        return answer.body.contains(R"("code":"overloaded")"); // a quote in a text is escaped
    };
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

bool is_raised(const Forwarder::Flag& flag) {
    return flag && *flag;
}

Forwarder::Answer answer_after(const transport::TransportError& error, Forwarder::Terms terms,
                               bool is_stopping) {
    using Kind = transport::TransportError::Kind;
    const Effect effect = terms.has_effect ? error.effect : Effect::none;
    Problem& lost = terms.lost;
    lost.code = effect == Effect::unknown ? ProblemCode::outcome_unknown : ProblemCode::no_leader;
    if (error.kind != Kind::stopped || is_stopping) {
        lost.detail = "the leader did not answer: " + error.detail;
        return {render(lost), leaderless(error), error.kind == Kind::connect_failed};
    }
    if (is_raised(terms.is_given_up)) {
        lost.detail = "this node cannot reach the API of the leader";
        return {render(lost), effect};
    }
    lost.detail = "the client closed its side of the connection while other requests were waiting";
    return {.response = render(lost), .is_unwanted = true};
}

} // namespace

Sender sender_of(const transport::Request& request) {
    const auto sender = request.headers.find(forwarded_header);
    if (!sender || sender->starts_with(for_caller_of_group)) {
        return Sender::client;
    }
    return *sender == from_former_member ? Sender::former_member : Sender::member;
}

std::optional<std::string> caller_named_in(const transport::Request& request) {
    const std::string_view sender = request.headers.find(forwarded_header).value_or("");
    return sender.starts_with(for_caller) || sender.starts_with(for_caller_of_group)
               ? transport::percent_decode(sender.substr(sender.find('=') + 1))
               : std::nullopt;
}

Forwarder::Place place_of(const ClusterView& view, std::optional<core::NodeId> node,
                          bool has_moved) {
    const auto found =
        node ? std::ranges::find(view.nodes, *node, &NodeView::id) : view.nodes.end();
    return found == view.nodes.end()
               ? Forwarder::Place{}
               : Forwarder::Place{found->api_url, has_moved ? found->address : std::string()};
}

Forwarder::Forwarder(transport::IoThreads& threads, const ApiOptions& options)
    : max_forwards_(options.max_forwards) {
    for (int kind = 0; kind <= std::to_underlying(Waits::for_change); ++kind) {
        clients_.emplace_back(threads, client_options(options, static_cast<Waits>(kind)));
    }
    transport::ClientOptions reserve = client_options(options, Waits::no);
    reserve.max_connections_per_origin = std::max(2 * max_forwards_, urgent_connections);
    clients_.emplace_back(threads, std::move(reserve));
}

// Requests that wait for one team's service must not delay other teams. So small flows pass a busy
// pool. Half full counts as busy, because each io thread has its own part of a pool.
transport::Client& Forwarder::pool_for(Waits waits, std::size_t of_flow) {
    transport::Client& usual = clients_.at(std::to_underlying(waits));
    transport::Client& reserve = clients_.back();
    const bool passes = waits > Waits::for_decision && of_flow < max_forwards_ / 4 &&
                        usual.statistics().in_flight >= max_forwards_ / 2 &&
                        reserve.statistics().in_flight < 2 * max_forwards_;
    return passes ? reserve : usual;
}

std::uint64_t Forwarder::count() const noexcept {
    std::uint64_t sum = 0;
    for (const transport::Client& client : clients_) {
        sum += client.statistics().in_flight;
    }
    return sum;
}

void Forwarder::cancel_abandoned(bool closes_idle) {
    for (transport::Client& client : clients_) {
        if (closes_idle || client.statistics().in_flight > 0) {
            client.cancel_abandoned(closes_idle);
        }
    }
}

void Forwarder::stop() {
    is_stopping_ = true;
    std::ranges::for_each(clients_, &transport::Client::stop);
}

void Forwarder::send(const transport::Request& request, const Place& place, Terms terms,
                     Callback callback) {
    auto url = transport::parse_base_url(place.url);
    if (!url) {
        terms.lost.code = ProblemCode::no_leader;
        terms.lost.detail = "the leader's api_url cannot be used: " + url.error();
        callback({render(terms.lost)});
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
    out.headers.add(
        forwarded_header,
        terms.self == Sender::former_member
            ? std::string{from_former_member}
            : std::string{terms.self == Sender::member ? for_caller : for_caller_of_group} +
                  transport::percent_encode(request.peer_identity));
    out.body = request.body;
    out.timeout = terms.timeout;
    out.idempotent = request.method == "GET";
    out.is_abandoned = [node = terms.is_given_up, caller = terms.has_hung_up](bool is_pool_full) {
        return is_raised(node) || (is_pool_full && is_raised(caller));
    };
    auto& of_flow = by_flow_[(terms.flow + std::to_underlying(terms.waits)) % by_flow_.size()];
    transport::Client& client = pool_for(terms.waits, of_flow++);
    client.send(url->origin, std::move(out),
                [this, &of_flow, terms = std::move(terms),
                 callback = std::move(callback)](transport::Client::Result result) mutable {
                    --of_flow;
                    if (result) {
                        const auto effect = leaderless(*result);
                        const bool is_from_a_node = result->status < 500 || read_problem(*result);
                        callback({relayed(std::move(*result)), effect, false, is_from_a_node});
                        return;
                    }
                    callback(answer_after(result.error(), std::move(terms), is_stopping_));
                });
}

} // namespace concordat::api
