#include "coordinator/api/api.hpp"
#include "coordinator/api/locks/lock_replies.hpp"
#include "coordinator/api/locks/lock_requests.hpp"
#include "coordinator/api/query_reading.hpp"
#include "coordinator/api/request_headers.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

namespace concordat::api {
namespace {

transport::Response render_opened(const core::SessionReply& reply) {
    transport::Response response = render_session(reply);
    response.status = 201;
    return response;
}

transport::Response render_ended(const core::Acknowledged&) {
    transport::Response response;
    response.status = 204;
    return response;
}

transport::Response render_session_page(const Exchange& exchange, const core::SessionPage& page) {
    return render_sessions(page, holds(exchange.caller.roles, Role::operations));
}

/// How long the core may hold the answer: as long as the client prefers, within the limit.
core::Duration wait_of(const Api& api, Exchange& exchange, std::vector<Complaint>& complaints) {
    const Preferences preferences = parse_prefer(exchange.request.headers, complaints);
    const core::Duration limit = api.options.max_wait;
    exchange.wait = std::min(preferences.wait.value_or(limit), limit);
    return exchange.wait;
}

/// Nothing after a refusal.
std::optional<std::string> path_lock(Api& api, Exchange& exchange) {
    if (!is_lock_name(exchange.parameter)) {
        api.refuse(exchange, {.code = ProblemCode::invalid_request,
                              .detail = "the name of a lock matches [A-Za-z0-9._:/-]{1,128}"});
        return std::nullopt;
    }
    return exchange.parameter;
}

/// The same for those who change something about it.
std::optional<std::string> path_lock_to_take(Api& api, Exchange& exchange) {
    auto lock = path_lock(api, exchange);
    auto problem = lock ? objection_to_locks(exchange.caller, {{*lock}}) : std::nullopt;
    if (problem) {
        api.refuse(exchange, std::move(*problem));
        lock.reset();
    }
    return lock;
}

void handle_open(Api& api, const ExchangePtr& exchange) {
    auto session = decode_session(exchange->request.body);
    if (!session) {
        api.refuse(*exchange, std::move(session.error()));
        return;
    }
    api.ask<render_opened>(exchange, std::move(*session));
}

void handle_renew(Api& api, const ExchangePtr& exchange) {
    api.ask<render_session>(exchange,
                            core::RenewSessionRequest{core::SessionId{exchange->parameter}});
}

/// Clients close their own sessions all the time, and give no reason. That is no operator's action.
void handle_close(Api& api, const ExchangePtr& exchange) {
    std::vector<Complaint> complaints;
    core::CloseSessionRequest request{
        .session = core::SessionId{exchange->parameter},
        .why = parse_reason_query(exchange->request.query(), complaints)};
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    const Identity& caller = exchange->caller;
    const bool is_no_client = caller.proof != Proof::none && !holds(caller.roles, Role::client);
    if (holds(caller.roles, Role::operations) &&
        (is_no_client || !exchange->request.query().empty())) {
        request.who = caller.name;
    }
    api.ask<render_ended>(exchange, std::move(request));
}

void handle_description(Api& api, const ExchangePtr& exchange) {
    auto metadata = decode_description(exchange->request.body);
    if (!metadata) {
        api.refuse(*exchange, std::move(metadata.error()));
        return;
    }
    api.ask<render_session>(
        exchange,
        core::DescribeSessionRequest{core::SessionId{exchange->parameter}, std::move(*metadata)});
}

void handle_sessions(Api& api, const ExchangePtr& exchange) {
    core::ListSessionsRequest request;
    std::vector<Complaint> complaints;
    parse_sessions_query(exchange->request.query(), request, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    api.ask<render_session_page>(exchange, std::move(request));
}

void handle_claim(Api& api, const ExchangePtr& exchange) {
    auto claim = decode_claim(exchange->request.body);
    std::vector<Complaint> complaints;
    if (!claim) {
        complaints = std::move(claim.error());
    }
    const core::Duration wait = wait_of(api, *exchange, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    if (auto problem = objection_to_locks(exchange->caller, claim->locks)) {
        api.refuse(*exchange, std::move(*problem));
        return;
    }
    claim->wait_limit = wait;
    api.ask<render_claim>(exchange, std::move(*claim));
}

void handle_release(Api& api, const ExchangePtr& exchange) {
    std::vector<Complaint> complaints;
    core::SessionId session = parse_claim_query(exchange->request.query(), complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    api.ask<render_ended>(exchange, core::ReleaseRequest{std::move(session), exchange->parameter});
}

void handle_locks(Api& api, const ExchangePtr& exchange) {
    core::ListLocksRequest request;
    std::vector<Complaint> complaints;
    parse_locks_query(exchange->request.query(), request, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    api.ask<render_locks>(exchange, std::move(request));
}

void handle_lock(Api& api, const ExchangePtr& exchange) {
    auto lock = path_lock(api, *exchange);
    if (!lock) {
        return;
    }
    core::GetLockRequest request{std::move(*lock), {}, {}, {}};
    std::vector<Complaint> complaints;
    parse_lock_query(exchange->request.query(), request, complaints);
    request.wait_limit = wait_of(api, *exchange, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    api.ask<render_lock>(exchange, std::move(request));
}

void handle_note(Api& api, const ExchangePtr& exchange) {
    auto lock = path_lock_to_take(api, *exchange);
    if (!lock) {
        return;
    }
    auto name = decode_done(exchange->request.body);
    if (!name) {
        api.refuse(*exchange, std::move(name.error()));
        return;
    }
    api.ask<render_done>(exchange, core::NoteDoneRequest{std::move(*lock), std::move(*name)});
}

void handle_done(Api& api, const ExchangePtr& exchange) {
    auto lock = path_lock(api, *exchange);
    if (!lock) {
        return;
    }
    std::vector<Complaint> complaints;
    std::string name = parse_done_query(exchange->request.query(), complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    api.ask<render_done>(exchange, core::WasDoneRequest{std::move(*lock), std::move(name)});
}

void handle_free(Api& api, const ExchangePtr& exchange) {
    auto lock = path_lock_to_take(api, *exchange);
    if (!lock) {
        return;
    }
    core::FreeLockRequest request{std::move(*lock), 0, exchange->caller.name, {}};
    std::vector<Complaint> complaints;
    parse_free_query(exchange->request.query(), request, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    api.ask<render_ended>(exchange, std::move(request));
}

constexpr std::array lock_table{
    Route{"POST", "/v1/sessions", writers, handle_open, Repeat::safe, Waits::no,
          Reach::first_group},
    Route{"GET", "/v1/sessions", observers, handle_sessions, Repeat::safe, Waits::no,
          Reach::first_group, true},
    Route{"POST", "/v1/sessions/{session}/renew", writers, handle_renew, Repeat::safe, Waits::no,
          Reach::first_group},
    Route{"POST", "/v1/sessions/{session}/metadata", writers, handle_description, Repeat::safe,
          Waits::no, Reach::first_group},
    Route{"DELETE", "/v1/sessions/{session}", writers, handle_close, Repeat::safe, Waits::no,
          Reach::first_group, true},
    Route{"POST", "/v1/locks", writers, handle_claim, Repeat::safe, Waits::for_lock,
          Reach::first_group},
    Route{"GET", "/v1/locks", readers, handle_locks, Repeat::safe, Waits::no, Reach::first_group,
          true},
    Route{"GET", "/v1/locks/{lock}", readers, handle_lock, Repeat::safe, Waits::for_change,
          Reach::first_group, true},
    Route{"GET", "/v1/locks/{lock}/done", readers, handle_done, Repeat::safe, Waits::no,
          Reach::first_group, true},
    Route{"POST", "/v1/locks/{lock}/done", writers, handle_note, Repeat::safe, Waits::no,
          Reach::first_group},
    Route{"DELETE", "/v1/locks/{lock}", operators, handle_free, Repeat::safe, Waits::no,
          Reach::first_group, true},
    Route{"DELETE", "/v1/claims/{claim}", writers, handle_release, Repeat::safe, Waits::no,
          Reach::first_group, true},
};

} // namespace

std::span<const Route> lock_routes() noexcept {
    return lock_table;
}

} // namespace concordat::api
