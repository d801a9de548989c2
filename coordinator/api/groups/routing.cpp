#include "coordinator/api/groups/routing.hpp"

#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/search.hpp"
#include "coordinator/api/transactions/transaction_requests.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <utility>

namespace concordat::api::groups {
namespace {

/// It has neither stamp nor branch, so it is about joined work that has not voted (H2). Its service
/// may not know the group.
bool is_about_unvoted_work(const Exchange& exchange) {
    return exchange.route->reach == Reach::branch_or_holder && !stamp_in(exchange.request.path()) &&
           !exchange.request.headers.contains(wire::branch_header);
}

/// Operators also decide branches that no group knows.
bool needs_no_holder(const Exchange& exchange) {
    if (exchange.route->reach != Reach::holder_or_named_by_operator) {
        return exchange.route->reach != Reach::holder;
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
                   relay(*self, exchange, found.group, with_xid(*exchange, found.xid));
               } else if (needs_no_holder(*exchange)) {
                   relay(*self, exchange, owner, exchange->request);
               } else {
                   self->refuse(*exchange, {.code = ProblemCode::transaction_not_found,
                                            .detail = "no shard has such a transaction"});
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
             .detail =
                 has_same_list
                     ? "the URL of group " + std::string(address.group) + " leads to group " +
                           list->groups[list->own].name
                     : "the shards have different lists. If this lasts, repeat the last `concordat "
                       "group add NAME URL`. If a shard has lost its disks, restore it first"});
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
                                "names no shard of the list: see concordat group list"}});
    } else if (*group != list->own && exchange->route->reach == Reach::own_group) {
        api.refuse(
            *exchange,
            {{Complaint::Place::header, group_header,
              "names another shard, but a stream is not relayed: ask a node of that shard"}});
    } else if (*group != list->own) {
        relay(api, exchange, *group, exchange->request);
    }
    return !group || *group != list->own;
}

} // namespace

bool route(Api& api, const ExchangePtr& exchange) {
    exchange->groups = api.gateway.groups();
    const auto field = exchange->request.headers.find(group_header);
    const Route& route = *exchange->route;
    if ((!exchange->groups && !field) || route.reach == Reach::branch ||
        (route.reach == Reach::branch_or_holder && !is_about_unvoted_work(*exchange))) {
        return false;
    }
    const Address address = parse_address(field.value_or(""));
    if (!address.list.empty() && refuses_other_list(api, exchange, address)) {
        return true;
    }
    exchange->stays_here = !address.list.empty() && !address.is_routed;
    if (exchange->stays_here || route.begins()) {
        return false;
    }
    if (route.reach == Reach::first_group) {
        return exchange->groups &&
               goes_to_named_group(api, exchange, exchange->groups->groups.front().name);
    }
    if (field && !(exchange->groups && route.reach == Reach::always_all)) {
        return goes_to_named_group(api, exchange, address.group);
    }
    if (route.reach == Reach::one_group || route.reach == Reach::own_group) {
        return false;
    }
    return route.to_all != nullptr ? route.to_all(api, exchange) : find_transaction(api, exchange);
}

} // namespace concordat::api::groups
