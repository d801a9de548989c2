#include "coordinator/api/api.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "coordinator/api/groups/submissions.hpp"
#include "coordinator/api/locks/lock_requests.hpp"
#include "coordinator/api/query_reading.hpp"
#include "coordinator/api/request_headers.hpp"
#include "coordinator/api/transactions/list_query.hpp"
#include "coordinator/api/transactions/path_parameters.hpp"
#include "coordinator/api/transactions/saga_requests.hpp"
#include "coordinator/api/transactions/transaction_replies.hpp"
#include "coordinator/api/transactions/transaction_requests.hpp"
#include "coordinator/calls/plain/bodies.hpp"
#include "coordinator/calls/plain/requests.hpp"
#include "participant-sdk/base/tracing/trace_headers.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

namespace concordat::api {
namespace {

Awaited awaited_by(const Exchange& exchange) {
    if (exchange.opens) {
        return Awaited::opening;
    }
    return exchange.to_completion ? Awaited::completion : Awaited::decision;
}

transport::Response render_begun(const Exchange& exchange, const core::TransactionReply& reply) {
    const bool is_first_try = !exchange.unsettled; // a later one may find what this request began
    if (!reply.created && is_first_try && wants_only_new(exchange.request.headers)) {
        return render({.code = ProblemCode::already_exists,
                       .detail = "the transaction exists, perhaps by an earlier copy of this "
                                 "request; GET tells its outcome",
                       .xid = reply.view.xid.value()});
    }
    transport::Response response = render_progress(reply, awaited_by(exchange));
    if (!reply.created) {
        response.headers.add("Idempotency-Replayed", "true");
    }
    return response;
}

transport::Response render_decided(const Exchange& exchange, const core::TransactionReply& reply) {
    return render_progress(reply, awaited_by(exchange));
}

transport::Response render_added_step(const Exchange& exchange,
                                      const core::TransactionReply& reply) {
    return render_step(reply, exchange.coordinators.get());
}

/// Of an unfinished transaction, phases, attempts and errors change without a new log index.
bool may_have_news(const core::TransactionView& view) {
    return !core::is_finished(view.state) &&
           (view.needs_attention || std::ranges::any_of(view.branches, [](const auto& branch) {
                return branch.phase != core::BranchPhase::enlisted;
            }));
}

transport::Response render_read(const Exchange& exchange, const core::TransactionReply& reply) {
    if (!may_have_news(reply.view) &&
        matches_entity_tag(exchange.request.headers, reply.view.changed_index)) {
        transport::Response unchanged;
        unchanged.status = 304;
        unchanged.headers.add("ETag", entity_tag(reply.view.changed_index));
        return unchanged;
    }
    return render_transaction(reply);
}

/// A transaction that the group does not know is aborted: its answer is that of an inquiry.
transport::Response render_acceptor(const Exchange&, const core::Reply& reply) {
    if (const auto* ballot = std::get_if<core::BallotReply>(&reply)) {
        return render_ballot(*ballot);
    }
    if (const auto* inquiry = std::get_if<core::InquiryReply>(&reply)) {
        core::BallotReply settled;
        settled.xid = inquiry->xid;
        settled.outcome = inquiry->outcome;
        return render_ballot(settled);
    }
    return wrong_reply();
}

transport::Response render_hooked(const core::Acknowledged&) {
    transport::Response response;
    response.body = "{}"; // some services take no other status than 200 for a success
    return response;
}

/// How long the core holds the answer: what the client prefers, within the limit.
core::Duration wait_of(const Api& api, const Preferences& preferences) {
    const core::Duration limit = api.options.max_wait;
    return std::min(preferences.wait.value_or(limit), limit);
}

/// See core::EnlistRequest.
std::string owner_of(const Identity& caller) {
    return holds(caller.roles, Role::operations) ? std::string() : caller.name;
}

/// Each name counts once, because carts with any number of branches there are one flow.
std::size_t hash_of_participants(const core::BeginRequest& request) {
    const auto& branches = request.branches;
    std::size_t hash = 0;
    for (const core::BranchSpec& branch : branches) {
        const auto& name = branch.participant;
        if (&*std::ranges::find(branches, name, &core::BranchSpec::participant) == &branch) {
            hash += std::hash<std::string>()(name.value());
        }
    }
    return hash;
}

void begin(Api& api, const ExchangePtr& exchange, std::optional<core::Xid> xid) {
    bool has_wait_for = false;
    auto decoded = decode_begin(exchange->request.body, &has_wait_for);
    std::vector<Complaint> complaints;
    if (!decoded) {
        complaints = std::move(decoded.error());
    }
    const Preferences preferences = parse_prefer(exchange->request.headers, complaints);
    std::string key = idempotency_key(exchange->request.headers, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    core::BeginRequest& request = *decoded;
    if (auto problem = objection_to_locks(exchange->caller, request.locks)) {
        api.refuse(*exchange, std::move(*problem));
        return;
    }
    request.xid = std::move(xid);
    request.digest = digest_of(request);
    if (exchange->caller.proof != Proof::none) {
        request.caller = exchange->caller.name;
    }
    if (!key.empty()) {
        request.key_xid = xid_of_key(key, request.digest, request.caller);
    }
    request.idempotency_key = std::move(key);
    auto trace = tracing::read_headers(exchange->request.headers);
    request.traceparent = std::move(trace.traceparent);
    request.tracestate = std::move(trace.tracestate);
    exchange->is_joined = request.joined;
    exchange->participants_hash = hash_of_participants(request);
    exchange->opens = request.mode == core::Mode::interactive;
    exchange->to_completion = request.wait_for == core::WaitFor::completion;
    exchange->awaits_commits = !has_wait_for && !exchange->request.headers.contains("Prefer");
    if (preferences.respond_async || exchange->opens) {
        request.wait_for = core::WaitFor::begun;
    }
    exchange->awaits_outcome = request.wait_for != core::WaitFor::begun;
    exchange->wait = wait_of(api, preferences);
    request.wait_limit = exchange->wait;
    if (exchange->groups && !groups::admits(api, exchange, request)) {
        return;
    }
    request.groups = exchange->group_count();
    api.ask<render_begun>(exchange, std::move(request));
}

void decide(Api& api, const ExchangePtr& exchange, core::Outcome wanted) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    const std::string& body = exchange->request.body;
    auto decoded = wanted == core::Outcome::committed ? decode_commit(body) : decode_abort(body);
    std::vector<Complaint> complaints;
    if (!decoded) {
        complaints = std::move(decoded.error());
    }
    const Preferences preferences = parse_prefer(exchange->request.headers, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    if (decoded->by_operator && !holds(exchange->caller.roles, Role::operations)) {
        api.refuse(*exchange, {.code = ProblemCode::forbidden,
                               .detail = "by_operator needs the role operator"});
        return;
    }
    core::DecideRequest request;
    request.xid = std::move(*xid);
    request.wanted = wanted;
    request.by_operator = decoded->by_operator;
    request.who = exchange->caller.name;
    request.owner = owner_of(exchange->caller);
    request.why = std::move(decoded->reason);
    request.steps = std::move(decoded->steps);
    request.counts = std::move(decoded->counts);
    request.wait_for = preferences.respond_async
                           ? core::WaitFor::begun
                           : decoded->wait_for.value_or(core::WaitFor::decision);
    exchange->awaits_commits = !decoded->wait_for && !exchange->request.headers.contains("Prefer");
    exchange->to_completion = decoded->wait_for == core::WaitFor::completion;
    exchange->wait = wait_of(api, preferences);
    request.wait_limit = exchange->wait;
    api.ask<render_decided>(exchange, std::move(request));
}

void handle_submit(Api& api, const ExchangePtr& exchange) {
    begin(api, exchange, std::nullopt);
}

void handle_put(Api& api, const ExchangePtr& exchange) {
    if (auto xid = path_xid(api, *exchange)) {
        begin(api, exchange, std::move(xid));
    }
}

void handle_get(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    core::GetRequest request;
    request.xid = std::move(*xid);
    std::vector<Complaint> complaints;
    parse_get_query(exchange->request.query(), request, complaints);
    const Preferences preferences = parse_prefer(exchange->request.headers, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    if (request.wait_index) {
        if (!request.wait_limit) {
            request.wait_limit = preferences.wait.value_or(api.options.default_poll);
        }
        request.wait_limit = std::min<core::Duration>(*request.wait_limit, api.options.max_wait);
        exchange->wait = *request.wait_limit;
    } else {
        request.wait_limit.reset();
    }
    api.ask<render_read>(exchange, std::move(request));
}

void handle_list(Api& api, const ExchangePtr& exchange) {
    core::ListRequest request;
    std::vector<Complaint> complaints;
    parse_list_query(exchange->request.query(), request, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    if (request.stale_allowed || !api.forward_if_possible(exchange)) {
        api.ask<render_page>(exchange, std::move(request));
    }
}

void handle_summary(Api& api, const ExchangePtr& exchange) {
    core::SummaryRequest request;
    bool stale_allowed = false;
    std::vector<Complaint> complaints;
    for_each_parameter(
        exchange->request.query(), complaints,
        [&](const std::string& name, const std::string& value) -> std::string {
            if (name == "traffic") {
                request.with_traffic = value == "true";
                return request.with_traffic || value == "false" ? "" : "must be true or false";
            }
            return name == "consistency" ? consistency_parameter(stale_allowed, value)
                                         : unknown_parameter;
        });
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
    } else if (stale_allowed || !api.forward_if_possible(exchange)) {
        api.ask<render_summary>(exchange, request);
    }
}

void handle_enlist(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    auto branch = decode_branch(exchange->request.body);
    if (!branch) {
        api.refuse(*exchange, std::move(branch.error()));
        return;
    }
    std::vector<Complaint> complaints;
    const std::string key = idempotency_key(exchange->request.headers, complaints);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    branch->enlist_key = enlist_key_of(key, *branch);
    api.ask<render_enlisted>(exchange, core::EnlistRequest{std::move(*xid), std::move(*branch),
                                                           owner_of(exchange->caller)});
}

void handle_commit(Api& api, const ExchangePtr& exchange) {
    decide(api, exchange, core::Outcome::committed);
}

void handle_abort(Api& api, const ExchangePtr& exchange) {
    decide(api, exchange, core::Outcome::aborted);
}

void handle_retry(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    auto reason = decode_reason(exchange->request.body);
    if (!reason) {
        api.refuse(*exchange, std::move(reason.error()));
        return;
    }
    api.ask<render_transaction>(
        exchange, core::RetryRequest{std::move(*xid), exchange->caller.name, std::move(*reason)});
}

void handle_step(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    auto step = decode_step(exchange->request.body);
    std::vector<Complaint> complaints;
    if (!step) {
        complaints = std::move(step.error());
    }
    const Preferences preferences = parse_prefer(exchange->request.headers, complaints);
    // Even without a wait, the core answers only when the step is durable.
    exchange->wait = preferences.respond_async ? core::Duration::zero() : wait_of(api, preferences);
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    const Identity& caller = exchange->caller;
    core::StepRequest request = std::move(*step);
    const bool is_own =
        request.branch.step->joined && caller.name == request.branch.participant.value();
    if ((caller.roles & writers) == 0 && !request.counts.empty()) {
        api.refuse(*exchange, {.code = ProblemCode::forbidden,
                               .detail = "only the caller closes parts, with the role client"});
        return;
    }
    if ((caller.roles & writers) == 0 && !is_own) {
        api.refuse(*exchange, {.code = ProblemCode::forbidden,
                               .detail = "a participant adds only its own steps to joined "
                                         "transactions, and the access file names this caller " +
                                         caller.name});
        return;
    }
    request.xid = std::move(*xid);
    request.wait_limit = exchange->wait;
    request.stays_open = preferences.stays_open;
    request.owner = owner_of(caller);
    if ((is_own || caller.proof == Proof::none) && api.options.coordinators) { // nobody else votes
        request.carries_vote = preferences.carries_vote;
        request.vote = preferences.vote;
        exchange->coordinators = request.carries_vote ? api.options.coordinators() : nullptr;
    }
    api.ask<render_added_step>(exchange, std::move(request));
}

void handle_settle(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    auto body = decode_settle(exchange->request.body);
    std::vector<Complaint> complaints;
    if (!body) {
        complaints = std::move(body.error());
    }
    exchange->wait = wait_of(api, parse_prefer(exchange->request.headers, complaints));
    if (!complaints.empty()) {
        api.refuse(*exchange, std::move(complaints));
        return;
    }
    api.ask<render_transaction>(exchange,
                                core::SettleRequest{std::move(*xid), std::move(body->step),
                                                    body->force, exchange->caller.name,
                                                    std::move(body->reason), exchange->wait});
}

void handle_answer(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    auto request = decode_answer(exchange->request.body);
    if (!request) {
        api.refuse(*exchange, std::move(request.error()));
        return;
    }
    request->xid = std::move(*xid);
    request->who = exchange->caller.name;
    api.ask<render_transaction>(exchange, std::move(*request));
}

/// The token in its address is all that a service shows. Other parameters are its own.
void handle_hook(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    std::optional<calls::plain::HookToken> token;
    std::vector<Complaint> complaints;
    for_each_parameter(exchange->request.query(), complaints,
                       [&token](const std::string& name, const std::string& value) {
                           token = name == "token" ? calls::plain::parse_hook_token(value) : token;
                           return std::string();
                       });
    if (!token) {
        api.refuse(*exchange, {{Complaint::Place::query, "token",
                                "must be that of the address which came with the call"}});
        return;
    }
    // The request itself changes, because a follower passes its body on as JSON.
    transport::Request& request = exchange->request;
    if (auto json = calls::plain::json_of_hook(request.body,
                                               request.headers.find("Content-Type").value_or(""))) {
        request.body = std::move(*json);
    }
    api.ask<render_hooked>(exchange, core::HookRequest{std::move(*xid), token->branch,
                                                       std::move(token->secret), request.body});
}

/// An age that cannot be read counts as none, so that the branch still gets its answer.
core::Duration branch_age(const Exchange& exchange) {
    const std::string text{exchange.request.headers.find(wire::branch_age_header).value_or("")};
    return std::chrono::seconds{parse_number<std::uint32_t>(text).value_or(0)};
}

void handle_inquiry(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    const auto stamp = xid ? path_stamp(api, *exchange) : std::nullopt;
    if (!xid || !stamp) {
        return;
    }
    core::InquiryRequest request{std::move(*xid)};
    if (const auto header = exchange->request.headers.find(wire::branch_header)) {
        auto name = wire::decode_branch_name(*header);
        if (!name) {
            api.refuse(*exchange, {{Complaint::Place::header, std::string{wire::branch_header},
                                    "must be the number of a branch and its participant's name"}});
            return;
        }
        request.branch = core::BranchNumber{name->branch};
        request.participant = core::ParticipantName{std::move(name->participant)};
    }
    request.stamp = *stamp;
    request.age = branch_age(*exchange);
    request.peers_are_undecided =
        exchange->request.headers.find(wire::peers_header) == wire::peers_are_undecided;
    api.ask<render_inquiry>(exchange, std::move(request));
}

void handle_promise(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    const auto stamp = xid ? path_stamp(api, *exchange) : std::nullopt;
    if (!xid || !stamp) {
        return;
    }
    auto body = decode_promise(exchange->request.body);
    if (!body) {
        api.refuse(*exchange, std::move(body.error()));
        return;
    }
    api.ask<render_acceptor>(exchange, core::PromiseRequest{std::move(*xid), body->ballot,
                                                            std::move(body->capability),
                                                            branch_age(*exchange), *stamp});
}

void handle_accept(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    const auto stamp = xid ? path_stamp(api, *exchange) : std::nullopt;
    if (!xid || !stamp) {
        return;
    }
    auto body = decode_accept(exchange->request.body);
    if (!body) {
        api.refuse(*exchange, std::move(body.error()));
        return;
    }
    api.ask<render_acceptor>(exchange, core::AcceptRequest{std::move(*xid), body->ballot,
                                                           body->value, std::move(body->capability),
                                                           branch_age(*exchange), *stamp});
}

constexpr Route with_stamp(Route route) {
    route.takes_stamp = true;
    return route;
}

constexpr std::array transaction_table{
    Route{"POST", "/v1/transactions", writers, handle_submit, Repeat::with_key, Waits::for_outcome,
          Reach::home},
    Route{"GET", "/v1/transactions", observers, handle_list, Repeat::safe, Waits::no,
          Reach::all_groups, true, groups::search_lists},
    Route{"GET", "/v1/summary", observers, handle_summary, Repeat::safe, Waits::no,
          Reach::one_group, true},
    Route{"PUT", "/v1/transactions/{xid}", writers, handle_put, Repeat::safe, Waits::for_outcome,
          Reach::home},
    Route{"GET", "/v1/transactions/{xid}", readers, handle_get, Repeat::safe, Waits::for_change,
          Reach::holder, true},
    Route{"POST", "/v1/transactions/{xid}/branches", writers, handle_enlist, Repeat::never,
          Waits::no, Reach::holder},
    Route{"POST", "/v1/transactions/{xid}/commit", writers, handle_commit, Repeat::safe,
          Waits::for_decision, Reach::holder},
    Route{"POST", "/v1/transactions/{xid}/abort", writers, handle_abort, Repeat::safe,
          Waits::for_decision, Reach::holder_or_named_by_operator},
    Route{"POST", "/v1/transactions/{xid}/retry", operators, handle_retry, Repeat::safe, Waits::no,
          Reach::holder},
    Route{"POST", "/v1/transactions/{xid}/steps", writers | Role::participant, handle_step,
          Repeat::safe, Waits::for_step, Reach::holder},
    Route{"POST", "/v1/transactions/{xid}/settle", operators, handle_settle, Repeat::safe,
          Waits::for_decision, Reach::holder},
    Route{"POST", "/v1/transactions/{xid}/answer", operators, handle_answer, Repeat::never,
          Waits::no, Reach::holder},
    Route{"POST", "/v1/hooks/{xid}", anyone, handle_hook, Repeat::safe, Waits::no,
          Reach::all_groups, true, groups::pass_hook},
    Route{"PUT", "/v1/hooks/{xid}", anyone, handle_hook, Repeat::safe, Waits::no, Reach::all_groups,
          true, groups::pass_hook},
    with_stamp(Route{"GET", "/v1/inquiry/{xid}", inquirers, handle_inquiry, Repeat::safe, Waits::no,
                     Reach::branch_or_holder}),
    with_stamp(Route{"POST", "/v1/transactions/{xid}/ballots/promise", inquirers, handle_promise,
                     Repeat::never, Waits::no, Reach::branch}),
    with_stamp(Route{"POST", "/v1/transactions/{xid}/ballots/accept", inquirers, handle_accept,
                     Repeat::never, Waits::no, Reach::branch}),
};

} // namespace

std::span<const Route> transaction_routes() noexcept {
    return transaction_table;
}

} // namespace concordat::api
