#include "coordinator/api/groups/courier.hpp"

#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/homes.hpp"
#include "coordinator/api/request_headers.hpp"
#include "participant-sdk/base/tracing/trace_headers.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <utility>

namespace concordat::api::groups {
namespace {

constexpr std::string_view list_parameter = "; list=";
constexpr std::string_view route_parameter = "; route";

/// A group may wait for its own leader first. A read may name its wait in the query instead.
core::Duration patience_for(const transport::Request& request, const ApiOptions& options) {
    std::vector<Complaint> ignored;
    const auto preferred = parse_prefer(request.headers, ignored).wait;
    return preferred && !request.query().contains("wait=")
               ? std::min<core::Duration>(*preferred, options.max_wait)
               : options.max_wait;
}

void serve_at(Api& api, const ExchangePtr& outer, std::size_t group, transport::Request request,
              Answered answered) {
    const auto inner = std::make_shared<Exchange>();
    inner->request = std::move(request);
    RouteMatch match = match_route(inner->request.method, inner->request.path());
    if (match.route == nullptr) {
        answered(render_missing(match));
        return;
    }
    inner->route = match.route;
    inner->parameter = std::move(match.parameter);
    inner->caller = outer->caller;
    inner->io_thread = outer->io_thread;
    inner->started = std::chrono::steady_clock::now();
    inner->on_answer = std::move(answered);
    if (inner->route->waits != Waits::no) { // a change of all groups must not stop halfway
        inner->has_hung_up = outer->has_hung_up;
    }
    if (group == outer->groups->own) {
        api.dispatch(inner);
        return;
    }
    inner->groups = outer->groups;
    inner->relayed_for = outer;
    inner->relayed_to = group;
    inner->is_joined = outer->is_joined;
    inner->wait = patience_for(inner->request, api.options);
    api.forward(inner);
}

} // namespace

Address parse_address(std::string_view field) {
    Address address{.group = field, .list = {}, .is_routed = field.ends_with(route_parameter)};
    field.remove_suffix(address.is_routed ? route_parameter.size() : 0);
    if (const std::size_t at = field.find(list_parameter); at != std::string_view::npos) {
        address.group = field.substr(0, at);
        address.list = field.substr(at + list_parameter.size());
    }
    return address;
}

std::string address_of(const GroupList& list, std::string_view group) {
    return std::string(group).append(list_parameter).append(fingerprint_of(list));
}

void send(Api& api, const ExchangePtr& exchange, std::size_t group, transport::Request request,
          Delivery delivery, Answered answered) {
    const GroupList& list = *exchange->groups;
    request.headers.set(group_header,
                        address_of(list, list.groups[group].name)
                            .append(delivery == Delivery::routed ? route_parameter : ""));
    Answered later = [self = api.shared_from_this(), thread = exchange->io_thread,
                      answered = std::move(answered)](transport::Response response) {
        self->threads().post(thread, [answered, kept = std::move(response)]() mutable {
            answered(std::move(kept));
        });
    };
    serve_at(api, exchange, group, std::move(request), std::move(later));
}

void relay(Api& api, const ExchangePtr& exchange, std::size_t group, transport::Request request,
           Delivery delivery) {
    send(api, exchange, group, std::move(request), delivery,
         [self = api.shared_from_this(), exchange](transport::Response response) {
             self->answer(*exchange, std::move(response));
         });
}

void send_all(Api& api, const ExchangePtr& exchange, std::vector<transport::Request> requests,
              AllAnswered answered, std::size_t first) {
    struct Gathered {
        std::vector<transport::Response> answers;
        std::size_t missing = 0;
        AllAnswered answered;
    };
    const auto gathered =
        std::make_shared<Gathered>(std::vector<transport::Response>(requests.size()),
                                   requests.size() - first, std::move(answered));
    for (std::size_t group = first; group < requests.size(); ++group) {
        send(api, exchange, group, std::move(requests[group]), Delivery::here,
             [gathered, group](transport::Response response) {
                 gathered->answers[group] = std::move(response);
                 if (--gathered->missing == 0) {
                     gathered->answered(std::move(gathered->answers));
                 }
             });
    }
}

transport::Request request_for(const Exchange& exchange, std::string method, std::string target,
                               std::string body) {
    const transport::Request& from = exchange.request;
    transport::Request request{std::move(method), std::move(target),   {},
                               std::move(body),   from.remote_address, from.peer_identity};
    for (const std::string_view name :
         {std::string_view("Authorization"), std::string_view(tracing::parent_header)}) {
        if (const auto value = from.headers.find(name)) {
            request.headers.add(name, *value);
        }
    }
    return request;
}

std::vector<transport::Request> copies_of(const Exchange& exchange) {
    std::vector<transport::Request> copies(exchange.groups->groups.size(), exchange.request);
    return copies;
}

transport::Response blamed(transport::Response problem, std::string_view group) {
    auto document = nlohmann::ordered_json::parse(problem.body, nullptr, false);
    if (document.is_object()) {
        const auto& text = document[document.contains("detail") ? "detail" : "title"];
        document["detail"] = "group " + std::string(group) + ": " +
                             (text.is_string() ? text.get<std::string>() : text.dump());
        problem.body = document.dump();
    }
    return problem;
}

} // namespace concordat::api::groups
