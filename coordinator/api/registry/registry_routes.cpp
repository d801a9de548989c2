#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "coordinator/api/query_reading.hpp"
#include "coordinator/api/registry/registry_replies.hpp"
#include "coordinator/api/registry/registry_requests.hpp"
#include "coordinator/api/request_headers.hpp"
#include "coordinator/calls/call_answers.hpp"
#include "coordinator/calls/plain/defaults.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "coordinator/calls/plain/warnings.hpp"
#include "coordinator/core/transactions/views.hpp"
#include "participant-sdk/base/transport/addresses.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

namespace concordat::api {
namespace {

transport::Response render_one_participant(const Exchange& exchange,
                                           const core::ParticipantsReply& reply) {
    for (const auto& [name, definition] : reply.items) {
        if (name.value() == exchange.parameter) {
            const auto health = reply.health.find(name);
            return render_participant(name, definition,
                                      health == reply.health.end() ? nullptr : &health->second);
        }
    }
    return render({.code = ProblemCode::participant_not_found,
                   .detail = "participant '" + exchange.parameter + "' is not registered"});
}

transport::Response render_removed(const core::Acknowledged&) {
    transport::Response response;
    response.status = 204;
    return response;
}

transport::Response render_stored_participant(const Exchange& exchange, const core::Reply& reply) {
    if (const auto* stored = std::get_if<core::ParticipantsReply>(&reply)) {
        transport::Response response{.status = 204, .headers = {}, .body = {}}; // for a renewal
        core::PauseCause cause = stored->pause_cause;
        if (!stored->items.empty()) {
            const auto& [name, definition] = stored->items.front();
            response = exchange.definition.secret.empty() ? render_participant(name, definition)
                                                          : render_with_secret(name, definition);
            cause = definition.pause_cause;
        }
        if (cause != core::PauseCause::none) {
            response.headers.add(groups::pause_header, concordat::name_of(cause));
        }
        return response;
    }
    return std::holds_alternative<core::Acknowledged>(reply)
               ? render_participant(core::ParticipantName{exchange.parameter}, exchange.definition)
               : wrong_reply();
}

/// The participant name of the path, or nothing after a refusal.
std::optional<core::ParticipantName> path_name(Api& api, Exchange& exchange) {
    auto name = core::parse_participant_name(exchange.parameter);
    if (!name) {
        Problem problem;
        problem.code = ProblemCode::invalid_request;
        problem.detail = "a participant name matches [a-z0-9-]{1,63}";
        api.refuse(exchange, std::move(problem));
    }
    return name;
}

/// A call to 0.0.0.0 or [::] reaches the caller's own machine. So such a URL works only if the
/// service and all nodes share one. A node that forwards the request has made this check before.
bool is_uncallable(const std::string& base_url, const transport::Request& request,
                   const Gateway& gateway) {
    if (!transport::has_unspecified_host(base_url)) {
        return false;
    }
    const auto is_here = [](const NodeView& node) {
        const auto url = transport::parse_base_url(node.api_url);
        return node.is_self || transport::is_own_address(node.address) ||
               (url && transport::is_own_address(url->origin.host));
    };
    return !transport::is_own_address(request.remote_address) ||
           !std::ranges::all_of(gateway.cluster().nodes, is_here);
}

std::vector<core::DatabaseId> databases_of(const transport::Request& request,
                                           std::vector<Complaint>& complaints) {
    auto ids = calls::parse_databases(request.headers.find(wire::database_header).value_or(""));
    if (!ids) {
        complaints.push_back(
            {Complaint::Place::header, std::string(wire::database_header),
             "must be up to 16 ids of 16 hexadecimal digits, separated by commas"});
        return {};
    }
    return std::move(*ids);
}

template <auto render>
void list_participants(Api& api, const ExchangePtr& exchange) {
    core::ListParticipantsRequest request;
    std::vector<Complaint> complaints;
    parse_participants_query(exchange->request.query(), request, complaints);
    if (complaints.empty()) {
        api.ask<render>(exchange, request);
    } else {
        api.refuse(*exchange, std::move(complaints));
    }
}

void handle_list_participants(Api& api, const ExchangePtr& exchange) {
    list_participants<render_participants>(api, exchange);
}

void handle_get_participant(Api& api, const ExchangePtr& exchange) {
    if (path_name(api, *exchange)) {
        list_participants<render_one_participant>(api, exchange);
    }
}

bool keeps_description(const core::ParticipantsReply& stored,
                       const core::PutParticipantRequest& request) {
    return std::ranges::any_of(stored.items, [&request](const auto& item) {
        const core::PlainService* before = item.second.plain.get();
        if (item.first != request.name || before == nullptr) {
            return false;
        }
        const core::PlainService wanted =
            calls::plain::with_defaults(*request.definition.plain, before);
        return core::make_same_requests(before, &wanted);
    });
}

/// A description with mistakes passes only if it is stored already: running sagas forbid its
/// correction, and must not keep an operator from changing the address.
void put_unless_mistaken(Api& api, const ExchangePtr& exchange,
                         core::PutParticipantRequest request) {
    std::vector<Complaint> mistakes;
    if (request.definition.plain && !request.is_copy) {
        mistakes = calls::plain::mistakes_in(*request.definition.plain);
    }
    if (mistakes.empty()) {
        api.ask<render_stored_participant>(exchange, std::move(request));
        return;
    }
    const auto go_on = [self = api.shared_from_this(), exchange, request,
                        mistakes](const core::Reply& reply) {
        self->threads().post(exchange->io_thread, [self, exchange, request, mistakes, reply] {
            const auto* stored = std::get_if<core::ParticipantsReply>(&reply);
            if (stored == nullptr) { // only the leader answers with health
                self->forward(exchange);
            } else if (keeps_description(*stored, request)) {
                self->ask<render_stored_participant>(exchange, request);
            } else {
                self->refuse(*exchange, mistakes);
            }
        });
    };
    if (!api.gateway.submit(core::ListParticipantsRequest{.with_health = true}, go_on)) {
        api.refuse(*exchange, {.code = ProblemCode::overloaded,
                               .detail = "too many requests are waiting for the core"});
    }
}

void handle_put_participant(Api& api, const ExchangePtr& exchange) {
    auto name = path_name(api, *exchange);
    if (!name) {
        return;
    }
    if (!holds(exchange->caller.roles, Role::operations) &&
        exchange->caller.name != name->value()) {
        api.refuse(*exchange, {.code = ProblemCode::forbidden,
                               .detail = "a participant registers itself alone, and the access "
                                         "file names this caller " +
                                         exchange->caller.name});
        return;
    }
    std::vector<Complaint> complaints;
    const bool is_renewal = parse_renew_query(exchange->request.query(), complaints);
    auto databases = databases_of(exchange->request, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    auto definition = decode_participant(exchange->request.body);
    if (!definition) {
        api.refuse(*exchange, std::move(definition.error()));
        return;
    }
    if (is_uncallable(definition->base_url, exchange->request, api.gateway)) {
        api.refuse(*exchange,
                   {Complaint{Complaint::Place::body, "/base_url",
                              "names an address for listening (0.0.0.0 or [::]), which other "
                              "machines cannot call: name the service's host or load balancer"}});
        return;
    }
    const auto lacks = [&](const char* field) {
        return calls::plain::find_value(exchange->request.body, field).value_or("null") == "null";
    };
    const bool sets_pin = !lacks("/database");
    if (sets_pin && (is_renewal || !holds(exchange->caller.roles, Role::operations))) {
        api.refuse(*exchange, {.code = ProblemCode::forbidden,
                               .detail = "only an operator pins a database, and not by a renewal"});
        return;
    }
    exchange->definition = *definition;
    put_unless_mistaken(
        api, exchange,
        core::PutParticipantRequest{std::move(*name),
                                    std::move(*definition),
                                    exchange->caller.name,
                                    wants_only_new(exchange->request.headers),
                                    holds(exchange->caller.roles, Role::operations),
                                    {lacks("/metadata"), lacks("/tls_name"), lacks("/call_timeout"),
                                     lacks("/max_concurrent_calls"), lacks("/metadata_keys")},
                                    is_renewal,
                                    std::move(databases),
                                    sets_pin,
                                    exchange->request.headers.contains(groups::pause_header),
                                    exchange->request.headers.find("Concordat-Copy") == "true"});
}

void handle_delete_participant(Api& api, const ExchangePtr& exchange) {
    auto name = path_name(api, *exchange);
    if (!name) {
        return;
    }
    std::vector<Complaint> complaints;
    std::string reason = parse_reason_query(exchange->request.query(), complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    api.ask<render_removed>(
        exchange,
        core::RemoveParticipantRequest{std::move(*name), exchange->caller.name, std::move(reason)});
}

template <bool paused>
void handle_pause(Api& api, const ExchangePtr& exchange) {
    auto name = path_name(api, *exchange);
    if (!name) {
        return;
    }
    auto reason = decode_reason(exchange->request.body);
    if (!reason) {
        api.refuse(*exchange, std::move(reason.error()));
        return;
    }
    api.ask<render_one_participant>(
        exchange,
        core::PauseRequest{std::move(*name), paused, exchange->caller.name, std::move(*reason)});
}

transport::Response render_started_recheck(const core::RecheckReply& reply) {
    transport::Response response = render_recheck(reply);
    response.status = 202;
    return response;
}

template <core::RecheckRequest::Action action, auto render>
void handle_recheck(Api& api, const ExchangePtr& exchange) {
    auto name = path_name(api, *exchange);
    if (!name) {
        return;
    }
    std::vector<Complaint> complaints;
    Decoded<std::string> reason = action == core::RecheckRequest::Action::start
                                      ? decode_reason(exchange->request.body)
                                      : parse_reason_query(exchange->request.query(), complaints);
    if (!reason || !complaints.empty()) {
        api.refuse(*exchange, reason ? complaints : reason.error());
        return;
    }
    api.ask<render>(exchange, core::RecheckRequest{std::move(*name), action, exchange->caller.name,
                                                   std::move(*reason)});
}

void handle_repair(Api& api, const ExchangePtr& exchange) {
    auto name = path_name(api, *exchange);
    if (!name) {
        return;
    }
    auto request = decode_repair(exchange->request.body);
    if (!request) {
        api.refuse(*exchange, std::move(request.error()));
        return;
    }
    request->participant = std::move(*name);
    request->who = exchange->caller.name;
    api.ask<render_recheck>(exchange, std::move(*request));
}

template <bool is_stale>
transport::Response render_own_audit(const core::AuditPage& page) {
    return render_audit(page, is_stale);
}

void handle_audit(Api& api, const ExchangePtr& exchange) {
    core::ListAuditRequest request;
    std::vector<Complaint> complaints;
    parse_audit_query(exchange->request.query(), request, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    if (const ClusterView view = api.gateway.cluster(); view.leader && view.replayed) {
        api.ask<render_own_audit<false>>(exchange, std::move(request));
    } else {
        api.ask<render_own_audit<true>>(exchange, std::move(request));
    }
}

constexpr std::array registry_table{
    Route{"GET", "/v1/participants", readers, handle_list_participants, Repeat::safe, Waits::no,
          Reach::one_group, true},
    Route{"GET", "/v1/participants/{name}", readers, handle_get_participant, Repeat::safe,
          Waits::no, Reach::one_group, true},
    Route{"PUT", "/v1/participants/{name}", registrars, handle_put_participant, Repeat::safe,
          Waits::no, Reach::all_groups, true, groups::change_all},
    Route{"DELETE", "/v1/participants/{name}", operators, handle_delete_participant, Repeat::never,
          Waits::no, Reach::all_groups, true, groups::change_all},
    Route{"POST", "/v1/participants/{name}/pause", operators, handle_pause<true>, Repeat::safe,
          Waits::no, Reach::all_groups, false, groups::change_all},
    Route{"POST", "/v1/participants/{name}/resume", operators, handle_pause<false>, Repeat::safe,
          Waits::no, Reach::all_groups, false, groups::change_all},
    Route{"POST", "/v1/participants/{name}/recheck", operators,
          handle_recheck<core::RecheckRequest::Action::start, render_started_recheck>, Repeat::safe,
          Waits::no, Reach::all_groups, false, groups::recheck_all},
    Route{"GET", "/v1/participants/{name}/recheck", observers,
          handle_recheck<core::RecheckRequest::Action::read, render_recheck>, Repeat::safe,
          Waits::no, Reach::all_groups, false, groups::recheck_all},
    Route{"DELETE", "/v1/participants/{name}/recheck", operators,
          handle_recheck<core::RecheckRequest::Action::clear, render_recheck>, Repeat::safe,
          Waits::no, Reach::all_groups, true, groups::recheck_all},
    Route{"POST", "/v1/participants/{name}/repairs", operators, handle_repair, Repeat::safe,
          Waits::no, Reach::all_groups, false, groups::repair_all},
    Route{"GET", "/v1/audit", observers, handle_audit, Repeat::safe, Waits::no, Reach::one_group,
          true},
};

} // namespace

std::span<const Route> registry_routes() noexcept {
    return registry_table;
}

} // namespace concordat::api
