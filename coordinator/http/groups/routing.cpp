#include "coordinator/http/groups/routing.hpp"

#include "coordinator/http/api.hpp"
#include "coordinator/http/groups/all_groups.hpp"
#include "coordinator/http/groups/search.hpp"
#include "coordinator/http/transactions/transaction_requests.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace concordat::http::groups {
namespace {

/// It has neither stamp nor branch, so it is about joined work that has not voted (H2). Its service
/// may not know the group.
bool is_about_unvoted_work(const Exchange& exchange) {
    return exchange.route->pattern.starts_with("/v1/inquiry/") &&
           !stamp_in(exchange.request.path()) &&
           !exchange.request.headers.contains(wire::branch_header);
}

/// Operators also decide branches that no group knows.
bool decides_unknown_xids(const Exchange& exchange) {
    const std::string_view route = exchange.route->pattern;
    if (!route.ends_with("/abort")) {
        return route.ends_with("/resolve") || is_about_unvoted_work(exchange);
    }
    const auto body = decode_abort(exchange.request.body);
    return body && body->by_operator;
}

void search_all_groups(Api& api, const ExchangePtr& exchange) {
    const GroupList& list = *exchange->groups;
    Spelling xid = spelling_of(list, exchange->parameter);
    // An xid without a name is the first group's, unless this one may have run it without a list.
    const bool is_of_first =
        is_about_unvoted_work(*exchange) && list.groups[list.own].remembers_from != 0;
    const std::size_t owner = group_named_by(list, xid).value_or(is_of_first ? 0 : list.own);
    Wanted wanted = wanted_anywhere(list, std::move(xid));
    // A lost BEGIN leaves a branch, whose request may have committed elsewhere under another xid.
    wanted.is_exact = is_about_unvoted_work(*exchange);
    search(api, exchange, std::move(wanted),
           [self = api.shared_from_this(), exchange, owner](const Found& found) {
               if (found.as > core::Known::claim) {
                   self->courier.relay(*self, exchange, found.group,
                                       with_xid(*exchange, found.xid));
               } else if (decides_unknown_xids(*exchange)) {
                   self->courier.relay(*self, exchange, owner, exchange->request);
               } else {
                   self->refuse(*exchange, {.code = ProblemCode::transaction_not_found,
                                            .detail = "no group has such a transaction"});
               }
           });
}

/// Most requests come to the right group with the right xid, so this node looks first.
bool find_transaction(Api& api, const ExchangePtr& exchange) {
    const auto xid = core::parse_xid(exchange->parameter);
    if (!xid) {
        return false;
    }
    const auto go_on = [self = api.shared_from_this(), exchange](const core::Reply& reply) {
        const auto* lookup = std::get_if<core::LookupReply>(&reply);
        const bool is_here = lookup != nullptr && lookup->found == core::Known::transaction;
        self->threads().post(exchange->io_thread, [self, exchange, is_here] {
            (is_here ? exchange->route->handler : search_all_groups)(*self, exchange);
        });
    };
    if (!api.gateway.submit(core::LookupRequest{.xids = {*xid}, .is_quick = true}, go_on)) {
        api.refuse(*exchange, {.code = ProblemCode::overloaded,
                               .detail = "too many requests are waiting for the core"});
    }
    return true;
}

struct Spread {
    std::string_view method;
    std::string_view pattern;
    bool (*to_all)(Api&, const ExchangePtr&);
};

constexpr std::array spread_routes{
    Spread{"GET", "/v1/transactions", search_lists},
    Spread{"POST", "/v1/hooks/{xid}", pass_hook},
    Spread{"PUT", "/v1/hooks/{xid}", pass_hook},
    Spread{"PUT", "/v1/participants/{name}", change_all},
    Spread{"DELETE", "/v1/participants/{name}", change_all},
    Spread{"POST", "/v1/participants/{name}/pause", change_all},
    Spread{"POST", "/v1/participants/{name}/resume", change_all},
    Spread{"POST", "/v1/participants/{name}/recheck", recheck_all},
    Spread{"GET", "/v1/participants/{name}/recheck", recheck_all},
    Spread{"DELETE", "/v1/participants/{name}/recheck", recheck_all},
    Spread{"POST", "/v1/participants/{name}/repairs", repair_all},
    Spread{"POST", "/v1/cuts", open_cuts},
    Spread{"DELETE", "/v1/cuts/{cut}", close_cuts},
    Spread{"PUT", "/v1/restore-point", change_all},
    Spread{"GET", "/v1/check", check_all},
};

bool is_about_locks(const Route& route) {
    return std::ranges::any_of(lock_routes(),
                               [&route](const Route& one) { return one.handler == route.handler; });
}

/// G2: another group has chosen this one, perhaps by another list.
bool refuses_other_list(Api& api, const ExchangePtr& exchange, const Address& address) {
    const GroupList* list = exchange->groups.get();
    const bool has_same_list = list != nullptr && address.list == fingerprint_of(*list);
    if (has_same_list && address.group == list->groups[list->own].name) {
        return false;
    }
    if (!api.gateway.cluster().leader_is_serving) { // this node may be behind
        api.forward(exchange);
    } else {
        api.refuse(
            *exchange,
            {.code = ProblemCode::not_ready,
             .detail = has_same_list
                           ? "the URL of group " + std::string(address.group) + " leads to group " +
                                 list->groups[list->own].name
                           : "the groups have different lists. If this lasts, repeat the "
                             "last `concordat group add NAME URL`. If a group has lost its disks, "
                             "restore it first"});
    }
    return true;
}

/// For a request that a client has addressed to one group.
bool goes_to_named_group(Api& api, const ExchangePtr& exchange, std::string_view name) {
    const GroupList* list = exchange->groups.get();
    const auto group = list == nullptr ? std::nullopt : find_group(*list, name);
    if (!group && !api.gateway.cluster().leader_is_serving) { // this node may be behind
        api.forward(exchange);
    } else if (!group) {
        api.refuse(*exchange, {{Complaint::Place::header, group_header,
                                "names no group of the list: see concordat group list"}});
    } else if (*group != list->own) {
        api.courier.relay(api, exchange, *group, exchange->request);
    }
    return !group || *group != list->own;
}

} // namespace

bool route(Api& api, const ExchangePtr& exchange) {
    exchange->groups = api.gateway.groups();
    const auto field = exchange->request.headers.find(group_header);
    const Route& route = *exchange->route;
    if ((!exchange->groups && !field) || (route.takes_stamp && !is_about_unvoted_work(*exchange))) {
        return false;
    }
    const Address address = parse_address(field.value_or(""));
    if (!address.list.empty() && refuses_other_list(api, exchange, address)) {
        return true;
    }
    exchange->stays_here = !address.list.empty() && !address.is_routed;
    if (exchange->stays_here || route.begins) {
        return false;
    }
    if (is_about_locks(route)) {
        return exchange->groups &&
               goes_to_named_group(api, exchange, exchange->groups->groups.front().name);
    }
    // A cut of one group would show half transactions, so its header is ignored.
    const bool is_whole = route.pattern.starts_with("/v1/cuts") && route.method != "GET";
    if (field && !(exchange->groups && is_whole)) {
        return goes_to_named_group(api, exchange, address.group);
    }
    if (route.pattern.starts_with("/v1/transactions/") || route.takes_stamp) {
        return find_transaction(api, exchange);
    }
    return std::ranges::any_of(spread_routes, [&](const Spread& spread) {
        return spread.pattern == route.pattern && spread.method == route.method &&
               spread.to_all(api, exchange);
    });
}

} // namespace concordat::http::groups
