// The check of the guarantees, and the facts that the leader asks each node for.

#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "coordinator/api/query_reading.hpp"

#include <array>
#include <utility>

namespace concordat::api {
namespace {

void handle_check(Api& api, const ExchangePtr& exchange) {
    check::Accepted accepted;
    std::vector<Complaint> complaints;
    for_each_parameter(exchange->request.query(), complaints,
                       [&](const std::string& name, const std::string& value) -> std::string {
                           if (name != "accept") {
                               return unknown_parameter;
                           }
                           auto names = check::parse_accepted(value);
                           accepted = names.value_or(check::Accepted{});
                           return names ? "" : names.error();
                       });
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    if (!api.gateway.cluster().leader_is_serving) {
        api.forward(exchange);
        return;
    }
    api.inspector->inspect([weak = api.weak_from_this(), exchange,
                            accepted](std::expected<check::Report, Problem> report) {
        const auto self = weak.lock();
        if (self && report) {
            report->accept(accepted);
            self->answer(*exchange, {.status = 200, .headers = {}, .body = report->json()});
        } else if (self) {
            self->refuse(*exchange, std::move(report.error()));
        }
    });
}

void handle_node_facts(Api& api, const ExchangePtr& exchange) {
    api.answer(*exchange,
               {.status = 200, .headers = {}, .body = check::json_of(api.inspector->own_facts())});
}

// Nodes have no tokens for each other. So these facts are only booleans, and name no file or
// caller.
constexpr std::array check_table{
    Route{"GET", "/v1/check", observers, handle_check, Repeat::safe, Waits::no, Reach::all_groups,
          true, groups::check_all},
    Route{"GET", "/v1/node/facts", anyone, handle_node_facts, Repeat::safe, Waits::no,
          Reach::one_group},
};

} // namespace

std::span<const Route> check_routes() noexcept {
    return check_table;
}

} // namespace concordat::api
