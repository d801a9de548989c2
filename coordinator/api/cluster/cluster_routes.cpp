#include "coordinator/api/api.hpp"
#include "coordinator/api/cluster/cluster_replies.hpp"
#include "coordinator/api/cluster/cluster_requests.hpp"
#include "coordinator/api/cluster/current_state.hpp"
#include "coordinator/api/cluster/history_reply.hpp"
#include "coordinator/api/query_reading.hpp"
#include "coordinator/core/levels.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <span>
#include <utility>

namespace concordat::api {
namespace {

bool is_follower_of_known_leader(const ClusterView& view) {
    return view.leader && *view.leader != view.self;
}

transport::Response own_view(const Api& api, int status) {
    ClusterView view = api.gateway.cluster();
    view.trouble = api.leader_probe().trouble(view);
    view.free_disk_bytes = api.gateway.free_disk_bytes();
    return render_cluster(view, status);
}

std::string member_parameter(std::optional<NodeView>& out, const ClusterView& view,
                             const std::string& value) {
    for (const NodeView& node : view.nodes) {
        if (std::to_string(node.id.value()) == value) {
            out = node;
            return {};
        }
    }
    return "must be the id of a member, as GET /v1/cluster lists them";
}

void handle_cluster(Api& api, const ExchangePtr& exchange) {
    bool stale_allowed = true;
    std::optional<NodeView> member;
    std::vector<Complaint> complaints;
    for_each_parameter(exchange->request.query(), complaints,
                       [&](const std::string& name, const std::string& value) {
                           if (name == "node") {
                               return member_parameter(member, api.gateway.cluster(), value);
                           }
                           return name == "consistency"
                                      ? consistency_parameter(stale_allowed, value)
                                      : std::string(unknown_parameter);
                       });
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
    } else if (member && !member->is_self) {
        api.forward_to(exchange, member->id);
    } else if (member || stale_allowed || !api.forward_if_possible(exchange)) {
        api.answer(*exchange, own_view(api, 200));
    }
}

void handle_history(Api& api, const ExchangePtr& exchange) {
    bool stale_allowed = false;
    core::Duration range = std::chrono::hours{1};
    std::vector<Complaint> complaints;
    for_each_parameter(exchange->request.query(), complaints,
                       [&](const std::string& name, const std::string& value) -> std::string {
                           if (name != "range") {
                               return name == "consistency"
                                          ? consistency_parameter(stale_allowed, value)
                                          : unknown_parameter;
                           }
                           const auto wanted = wire::parse_duration(value, core::History::length);
                           range = wanted.value_or(range);
                           return wanted ? "" : "must be a duration of at most 6h, such as 10m";
                       });
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
    } else if (stale_allowed || !api.forward_if_possible(exchange)) {
        api.answer(*exchange, render_history(api.gateway.history(), range,
                                             !api.gateway.cluster().leader_is_serving));
    }
}

void transfer(Api& api, Exchange& exchange, TransferBody body) {
    std::string why_not;
    if (api.gateway.transfer_leadership(body.to, exchange.caller.name, std::move(body.reason),
                                        why_not)) {
        api.answer(exchange, render_cluster(api.gateway.cluster(), 202));
    } else {
        api.refuse(exchange, {.code = ProblemCode::transfer_refused, .detail = std::move(why_not)});
    }
}

/// Only a node itself knows that it is drained.
void transfer_unless_drained(Api& api, const ExchangePtr& exchange, const TransferBody& body,
                             core::NodeId heir) {
    const auto hear = [api = api.shared_from_this(), exchange,
                       body](const transport::Response& answer) {
        if (answer.body.contains(draining_detail)) {
            api->refuse(*exchange,
                        {.code = ProblemCode::transfer_refused,
                         .detail = "that node is drained: restart it, or choose another"});
        } else {
            transfer(*api, *exchange, body);
        }
    };
    api.forward_to(api.own_request(*match_route("GET", "/readyz").route, hear), heir);
}

void handle_transfer(Api& api, const ExchangePtr& exchange) {
    auto body = decode_transfer(exchange->request.body);
    if (!body) {
        api.refuse(*exchange, std::move(body.error()));
        return;
    }
    const ClusterView view = api.gateway.cluster();
    if (is_follower_of_known_leader(view)) {
        api.forward(exchange);
        return;
    }
    const auto known = [&body](const NodeView& node) { return node.id == *body->to; };
    if (body->to && std::none_of(view.nodes.begin(), view.nodes.end(), known)) {
        api.refuse(*exchange, {{Complaint::Place::body, "/to", "is not a node of the cluster"}});
        return;
    }
    if (const auto heir = body->to; heir && *heir != view.self) {
        transfer_unless_drained(api, exchange, *body, *heir);
    } else {
        transfer(api, *exchange, std::move(*body));
    }
}

void change_member(Api& api, const ExchangePtr& exchange, core::NodeId node, bool add,
                   std::string why) {
    const ClusterView view = api.gateway.cluster();
    if (is_follower_of_known_leader(view)) {
        api.forward(exchange);
        return;
    }
    // The wish lives only in a leader's memory, so the request itself must reach the heir.
    const bool is_for_heir = !add && node == view.self;
    if (!view.leader && exchange->tries > 0) {
        api.forward(exchange); // it waits for the election
        return;
    }
    if (!view.leader) { // a new node knows nobody yet: whoever asks has other nodes to ask
        api.refuse(*exchange, {.code = ProblemCode::no_leader, .detail = view.waits_for});
        return;
    }
    api.gateway.change_member(
        node, add, exchange->caller.name, std::move(why),
        [api = api.shared_from_this(), exchange, is_for_heir](std::string why_not) {
            if (why_not.empty() && is_for_heir) {
                api->forward(exchange); // it waits while this node leads
            } else if (why_not.empty()) {
                api->answer(*exchange, render_cluster(api->gateway.cluster(), 202));
            } else {
                api->refuse(*exchange,
                            {.code = ProblemCode::member_refused, .detail = std::move(why_not)});
            }
        });
}

void handle_add_member(Api& api, const ExchangePtr& exchange) {
    auto body = decode_member(exchange->request.body);
    if (!body) {
        api.refuse(*exchange, std::move(body.error()));
        return;
    }
    change_member(api, exchange, body->id, true, std::move(body->reason));
}

void handle_remove_member(Api& api, const ExchangePtr& exchange) {
    std::uint64_t node = 0;
    const char* const end = exchange->parameter.data() + exchange->parameter.size();
    const auto [rest, error] = std::from_chars(exchange->parameter.data(), end, node);
    std::vector<Complaint> complaints;
    std::string reason = parse_reason_query(exchange->request.query(), complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    if (error != std::errc{} || rest != end || node == 0) {
        api.refuse(*exchange, {.code = ProblemCode::invalid_request,
                               .detail = "a node id is a number from 1"});
        return;
    }
    change_member(api, exchange, core::NodeId{node}, false, std::move(reason));
}

transport::Response render_level(const core::Acknowledged&) {
    transport::Response response;
    response.body = R"({"level":)" + std::to_string(core::base_level) + "}";
    return response;
}

void handle_level(Api& api, const ExchangePtr& exchange) {
    if (auto decoded = decode_level(exchange->request.body); !decoded) {
        api.refuse(*exchange, std::move(decoded.error()));
        return;
    }
    api.ask<render_level>(exchange, core::RaiseLevelRequest{});
}

void handle_drain(Api& api, const ExchangePtr& exchange) {
    auto reason = decode_reason(exchange->request.body);
    if (!reason) {
        api.refuse(*exchange, std::move(reason.error()));
        return;
    }
    if (const ClusterView view = api.gateway.cluster(); !view.draining) {
        api.note_drain(*exchange, std::to_string(view.self.value()), *reason);
    }
    api.gateway.drain(exchange->caller.name, std::move(*reason));
    api.answer(*exchange, render_cluster(api.gateway.cluster(), 202));
}

void send_state(Api& api, const ExchangePtr& exchange) {
    api.gateway.save_state(
        exchange->caller.name,
        [api = api.shared_from_this(), exchange](std::expected<std::ifstream, std::string> file) {
            if (file) {
                api->inspector->note_backup();
                api->download(*exchange, std::move(*file));
            } else {
                api->refuse(*exchange,
                            {.code = ProblemCode::not_ready, .detail = std::move(file.error())});
            }
        });
}

void send_current_state(Api& api, const ExchangePtr& exchange) {
    wait_until_current(
        api, exchange, [api = api.shared_from_this(), exchange](const std::string& why_not) {
            if (why_not.empty()) {
                send_state(*api, exchange);
                return;
            }
            api->refuse(*exchange, {.code = ProblemCode::not_ready,
                                    .detail = "the state of this node may be old: " + why_not +
                                              ". Ask another node. If the cluster is lost, use "
                                              "consistency=stale (cluster save --stale)"});
        });
}

void handle_state(Api& api, const ExchangePtr& exchange) {
    bool stale_allowed = false;
    std::vector<Complaint> complaints;
    for_each_parameter(exchange->request.query(), complaints,
                       [&](const std::string& name, const std::string& value) -> std::string {
                           if (name != "consistency") {
                               return unknown_parameter;
                           }
                           stale_allowed = value == "stale";
                           return stale_allowed || value == "linearizable"
                                      ? ""
                                      : "must be linearizable or stale";
                       });
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
    } else if (!stale_allowed) {
        send_current_state(api, exchange);
    } else if (api.gateway.cluster().replayed) {
        send_state(api, exchange);
    } else { // only a leader can tell this node to apply the rest of its log
        api.refuse(*exchange,
                   {.code = ProblemCode::not_ready,
                    .detail = "this node has not replayed its log. To rescue its state, "
                              "stop it and run concordatd --save FILE with its usual settings"});
    }
}

void handle_caller(Api& api, const ExchangePtr& exchange) {
    api.take_note(*exchange);
    api.answer(*exchange, render_caller(exchange->caller));
}

void handle_events(Api& api, const ExchangePtr& exchange) {
    std::vector<Complaint> complaints;
    std::uint32_t rate = 0;
    for_each_parameter(exchange->request.query(), complaints,
                       [&rate](const std::string& name, const std::string& value) {
                           if (name != "rate") {
                               return std::string(unknown_parameter);
                           }
                           rate = parse_number<std::uint32_t>(value).value_or(0);
                           return std::string(rate == 0 ? "must be a number of events a second"
                                                        : "");
                       });
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    if (api.events.open(exchange->responder, exchange->io_thread, rate)) {
        api.metrics.count(exchange->route, 200,
                          std::chrono::steady_clock::now() - exchange->started);
        return;
    }
    api.refuse(*exchange, {.code = ProblemCode::overloaded,
                           .detail = "too many event streams are open",
                           .limit = core::Limit::streams});
}

void handle_livez(Api& api, const ExchangePtr& exchange) {
    transport::Response response;
    response.body = R"({"status":"alive"})";
    api.answer(*exchange, std::move(response));
}

void answer_check(Api& api, Exchange& exchange, std::optional<Problem> problem, const char* body) {
    if (problem) {
        api.refuse(exchange, std::move(*problem));
        return;
    }
    transport::Response response;
    response.body = body;
    api.answer(exchange, std::move(response));
}

void handle_readyz(Api& api, const ExchangePtr& exchange) {
    answer_check(api, *exchange, why_not_ready(api.gateway.cluster()), R"({"status":"ready"})");
}

void handle_healthz(Api& api, const ExchangePtr& exchange) {
    answer_check(api, *exchange, api.leader_probe().why_not_healthy(api.gateway.cluster()),
                 R"({"status":"healthy"})");
}

void handle_metrics(Api& api, const ExchangePtr& exchange) {
    transport::Response response;
    response.content_type = "text/plain; version=0.0.4; charset=utf-8";
    response.body = api.gateway.metrics() + api.metrics.text();
    api.answer(*exchange, std::move(response));
}

// Whoever watches adds parameters that mean something elsewhere: the last four read none.
constexpr std::array cluster_table{
    Route{"GET", "/v1/cluster", observers, handle_cluster, Repeat::safe, Waits::no,
          Reach::one_group, true},
    Route{"GET", "/v1/history", observers, handle_history, Repeat::safe, Waits::no,
          Reach::one_group, true},
    Route{"POST", "/v1/cluster/transfer", operators, handle_transfer, Repeat::never, Waits::no,
          Reach::one_group},
    Route{"PUT", "/v1/cluster/level", operators, handle_level, Repeat::safe, Waits::no,
          Reach::one_group},
    Route{"POST", "/v1/cluster/members", operators, handle_add_member, Repeat::never, Waits::no,
          Reach::one_group},
    Route{"DELETE", "/v1/cluster/members/{id}", operators, handle_remove_member, Repeat::never,
          Waits::no, Reach::one_group, true},
    Route{"GET", "/v1/node/state", operators, handle_state, Repeat::safe, Waits::no,
          Reach::one_group, true},
    Route{"POST", "/v1/node/drain", operators, handle_drain, Repeat::never, Waits::no,
          Reach::one_group},
    Route{"GET", "/v1/caller", everybody, handle_caller, Repeat::safe, Waits::no, Reach::one_group},
    Route{"GET", "/v1/events", observers, handle_events, Repeat::safe, Waits::no, Reach::own_group,
          true},
    Route{"GET", "/livez", anyone, handle_livez, Repeat::safe, Waits::no, Reach::one_group, true},
    Route{"GET", "/readyz", anyone, handle_readyz, Repeat::safe, Waits::no, Reach::one_group, true},
    Route{"GET", "/healthz", anyone, handle_healthz, Repeat::safe, Waits::no, Reach::one_group,
          true},
    Route{"GET", "/metrics", observers, handle_metrics, Repeat::safe, Waits::no, Reach::one_group,
          true},
};

} // namespace

std::span<const Route> cluster_routes() noexcept {
    return cluster_table;
}

} // namespace concordat::api
