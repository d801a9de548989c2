#include "coordinator/api/api.hpp"

#include "coordinator/api/console/console_files.hpp"
#include "coordinator/api/file_download.hpp"
#include "coordinator/api/groups/routing.hpp"
#include "coordinator/api/query_reading.hpp"
#include "coordinator/api/request_headers.hpp"
#include "participant-sdk/base/tracing/trace_headers.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace concordat::api {
namespace {

/// Of what changes something: reads are many, and a trace has no use for them. Whoever is asked on
/// behalf of the request, another node included, finds the span in its headers.
tracing::Span begin_span(transport::Request& request, const Route& route) {
    if (!tracing::is_on() || request.method == "GET") {
        return {};
    }
    tracing::Span span(request.method + " " + std::string(route.pattern), tracing::Kind::server,
                       tracing::read_headers(request.headers));
    span.set("http.request.method", request.method);
    span.set("http.route", route.pattern);
    request.headers.set(tracing::parent_header, span.context().traceparent);
    request.headers.remove(tracing::state_header);
    if (!span.context().tracestate.empty()) {
        request.headers.add(tracing::state_header, span.context().tracestate);
    }
    return span;
}

void end_span(tracing::Span& span, const transport::Response& response) {
    constexpr int first_server_error = 500;
    span.set("http.response.status_code", response.status);
    if (response.status >= first_server_error) {
        span.fail("");
    }
    span = {};
}

/// The xid that a problem should name, when the route is about one.
std::string xid_of(const Exchange& exchange) {
    const bool about_transaction =
        exchange.route != nullptr &&
        (exchange.route->pattern.find("{xid}") != std::string_view::npos);
    return about_transaction ? exchange.parameter : std::string();
}

/// Whether the answer to a repetition also tells what earlier tries have done. A refusal without
/// effect speaks for the last try alone, unless it says how the transaction stands.
bool tells_of_earlier_tries(const transport::Response& response) {
    if (response.status < 400) {
        return true;
    }
    constexpr std::array known{ProblemCode::already_decided, ProblemCode::transaction_not_found,
                               ProblemCode::idempotency_key_reused, ProblemCode::xid_reused};
    const auto problem = read_problem(response);
    return problem && (problem->effect != Effect::none ||
                       std::ranges::any_of(known, [&problem](ProblemCode code) {
                           return problem->code == kind_of(code).name;
                       }));
}

/// Who waits for an outcome hears "not yet" when the time is over, or from a leader that is none
/// any more.
bool was_interrupted(const Exchange& exchange, const transport::Response& response) {
    constexpr std::chrono::milliseconds timers_differ{50};
    const auto spent = std::chrono::steady_clock::now() - exchange.started;
    return exchange.awaits_outcome && response.status == 202 &&
           spent + timers_differ < exchange.wait;
}

/// From now on the request says which transaction it is about, for it must not begin another one.
void name_transaction(Exchange& exchange, const transport::Response& begun) {
    const auto location = begun.headers.find("Location");
    if (exchange.request.method != "POST" || !location) {
        return;
    }
    exchange.request.method = "PUT";
    exchange.request.target = *location;
    RouteMatch match = match_route(exchange.request.method, exchange.request.path());
    exchange.route = match.route;
    exchange.parameter = std::move(match.parameter);
}

bool is_committing(const core::BranchView& branch) {
    return branch.phase == core::BranchPhase::committing;
}

/// Such as a step after the pivot, which may take days.
bool is_unfinished_step(const core::BranchView& branch) {
    return !branch.step.empty() && !is_committing(branch) &&
           branch.phase != core::BranchPhase::committed && branch.phase != core::BranchPhase::done;
}

/// Hides what belongs to other callers. Every reply of the core passes here, whatever its route.
void withhold_from(const Identity& reader, core::Reply& reply) {
    if (have_common(reader.roles, observers)) {
        return;
    }
    const auto is_another = [&reader](const std::string& caller) {
        return !caller.empty() && caller != reader.name;
    };
    if (auto* transaction = std::get_if<core::TransactionReply>(&reply)) {
        transaction->view.is_withheld = is_another(transaction->view.caller);
    } else if (auto* participants = std::get_if<core::ParticipantsReply>(&reply)) {
        for (auto& [name, health] : participants->health) {
            health.last_error.clear(); // it may quote the answer to another caller's branch
            std::erase_if(health.flows, [&](const auto& flow) { return is_another(flow.caller); });
        }
    }
}

} // namespace

Problem completed(const Exchange& exchange, Problem problem) {
    if (problem.xid.empty()) {
        problem.xid = xid_of(exchange);
    }
    problem.counts_once = exchange.route == nullptr || exchange.is_repeatable();
    return problem;
}

Api::Api(Gateway& core_gateway, ApiOptions api_options, transport::IoThreads& io_threads)
    : gateway(core_gateway),
      options(std::move(api_options)),
      events(core_gateway, io_threads, options.max_event_streams, options.event_keep_alive),
      inspector(std::make_shared<check::Inspector>(core_gateway, io_threads, options)),
      access_(std::make_shared<const AccessTable>(options.access)),
      threads_(io_threads),
      forwarder_(io_threads, options),
      leader_wait_(std::make_shared<LeaderWait>(core_gateway, io_threads, options.leader_wait,
                                                options.max_forwards_waiting)),
      leader_probe_(std::make_shared<LeaderProbe>(core_gateway, io_threads, options, forwarder_)),
      inboxes_(io_threads.size()) {
    for (std::size_t index = 0; index < io_threads.size(); ++index) {
        socket_probes_.emplace_back(io_threads, index);
    }
}

void Api::stop() {
    events.stop();
    inspector->stop();
    leader_probe_->stop();
    leader_wait_->stop();
    forwarder_.stop();
}

void Api::handle(transport::Request&& request, transport::Responder responder) {
    auto exchange = std::make_shared<Exchange>();
    exchange->request = std::move(request);
    exchange->has_hung_up = responder.hang_up_flag();
    exchange->responder = std::move(responder);
    exchange->io_thread = threads_.current().value_or(0);
    exchange->started = std::chrono::steady_clock::now();
    RouteMatch match = match_route(exchange->request.method, exchange->request.path());
    if (match.route == nullptr) {
        auto page = options.console ? console_answer(exchange->request) : std::nullopt;
        answer(*exchange, page ? std::move(*page) : render_missing(match));
        return;
    }
    exchange->route = match.route;
    exchange->parameter = std::move(match.parameter);
    exchange->span = begin_span(exchange->request, *match.route);
    if (auto problem = objection(*match.route, exchange->request, exchange->caller)) {
        refuse(*exchange, std::move(*problem));
        return;
    }
    if (match.route->begins() && !admit(*exchange)) {
        refuse(*exchange, {.code = ProblemCode::overloaded,
                           .detail = "more transactions come than this node can carry out",
                           .limit = core::Limit::processors});
        return;
    }
    if (auto refusal = refusal_of_body(*match.route, exchange->request)) {
        answer(*exchange, std::move(*refusal));
        return;
    }
    std::vector<Complaint> complaints;
    if (match.route->method != "GET") {
        refuse_conditions(exchange->request.headers, match.route->method == "PUT", complaints);
    }
    if (!exchange->route->takes_query) {
        refuse_query(exchange->request.query(), complaints);
    }
    if (!complaints.empty()) {
        refuse(*exchange, std::move(complaints));
        return;
    }
    dispatch(exchange);
}

void Api::dispatch(const ExchangePtr& exchange) {
    if (!groups::route(*this, exchange)) {
        exchange->route->handler(*this, exchange);
    }
}

void Api::replace_access(AccessTable callers) {
    inspector->note_access_file(!callers.is_open());
    auto next = std::make_shared<const AccessTable>(std::move(callers));
    {
        const std::lock_guard lock(access_mutex_);
        access_.swap(next);
    }
    if (*next != *access()) {
        access_replaced_ = std::chrono::steady_clock::now();
        events.end_all(); // who may still read them connects again
    }
}

std::shared_ptr<const AccessTable> Api::access() const {
    const std::lock_guard lock(access_mutex_);
    return access_;
}

bool Api::admit(Exchange& exchange) {
    // Requests that nobody has read yet wait in the sockets, where only connections tell of them.
    const std::size_t connections = options.connections ? options.connections() : 0;
    if (std::max(on_their_way_.load(), connections) >= options.max_busy_transactions) {
        const auto now = Overload::Clock::now();
        if (overload_.begin_probe(now)) {
            probe(exchange.io_thread);
        }
        if (overload_.is_on(now)) {
            return false;
        }
    }
    on_their_way_.fetch_add(1);
    exchange.is_counted = true;
    return true;
}

void Api::probe(std::size_t io_thread) {
    const auto back = [weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->overload_.end_probe(Overload::Clock::now());
        }
    };
    socket_probes_[io_thread].send([weak = weak_from_this(), io_thread, back] {
        const auto self = weak.lock();
        if (!self) {
            return;
        }
        core::ListAuditRequest question; // every core answers it at once
        question.limit = 1;
        const auto token = self->gateway.submit(
            std::move(question), [&threads = self->threads_, io_thread, back](const core::Reply&) {
                threads.post(io_thread, back);
            });
        if (!token) {
            back(); // the core's queue is full, and it refuses by itself
        }
    });
}

void Api::submit(const ExchangePtr& exchange, core::ClientRequest request, Renderer renderer) {
    const auto token = gateway.submit(
        std::move(request), [self = shared_from_this(), exchange, renderer](core::Reply reply) {
            self->hand_over({exchange, renderer, std::move(reply)});
        });
    if (!token) {
        Problem problem;
        problem.code = ProblemCode::overloaded;
        problem.detail = "too many requests are waiting for the core";
        refuse(*exchange, std::move(problem));
    }
}

void Api::hand_over(Arrived&& arrived) {
    const std::size_t index = arrived.exchange->io_thread;
    Inbox& inbox = inboxes_[index];
    bool first = false;
    {
        const std::lock_guard lock(inbox.mutex);
        first = inbox.arrived.empty();
        inbox.arrived.push_back(std::move(arrived));
    }
    if (first) {
        threads_.post(index, [weak = weak_from_this(), index] {
            if (const auto self = weak.lock()) {
                self->drain_inbox(index);
            }
        });
    }
}

void Api::drain_inbox(std::size_t index) {
    std::vector<Arrived> arrived;
    {
        const std::lock_guard lock(inboxes_[index].mutex);
        arrived.swap(inboxes_[index].arrived);
    }
    for (Arrived& one : arrived) {
        respond(one);
    }
}

bool Api::waits_for_commits(Arrived& arrived) {
    constexpr std::chrono::seconds longest_wait{3};
    constexpr std::chrono::milliseconds poll_interval{10};
    const Exchange& exchange = *arrived.exchange;
    const auto* decided = std::get_if<core::TransactionReply>(&arrived.reply);
    if (!exchange.awaits_commits || decided == nullptr ||
        decided->view.state != core::TransactionState::committing) {
        return false;
    }
    const auto now = std::chrono::steady_clock::now();
    if (!arrived.held_until) {
        arrived.held_until = std::min(now + longest_wait, exchange.started + exchange.wait);
    }
    const core::Duration left = *arrived.held_until - now;
    const bool steps_follow = std::ranges::any_of(decided->view.branches, is_unfinished_step);
    if (left <= core::Duration::zero() ||
        (steps_follow && std::ranges::none_of(decided->view.branches, is_committing))) {
        return false;
    }
    core::DecideRequest again; // it changes nothing after the decision
    again.xid = decided->view.xid;
    again.wait_for = core::WaitFor::completion;
    // The core announces only the end of the whole saga, and not the commit of a step on hold.
    again.wait_limit = steps_follow ? std::min<core::Duration>(left, poll_interval) : left;
    const auto held = std::make_shared<Arrived>(std::move(arrived));
    const auto token =
        gateway.submit(std::move(again), [self = shared_from_this(), held, now](core::Reply reply) {
            if (auto* later = std::get_if<core::TransactionReply>(&reply)) {
                std::get<core::TransactionReply>(held->reply).view = std::move(later->view);
            } else { // a failure must not hide the decision
                held->held_until = now;
            }
            self->hand_over(std::move(*held));
        });
    if (!token) {
        arrived = std::move(*held);
    }
    return token.has_value();
}

void Api::respond(Arrived& arrived) {
    if (waits_for_commits(arrived)) {
        return;
    }
    Exchange& exchange = *arrived.exchange;
    const auto* rejected = std::get_if<core::Rejected>(&arrived.reply);
    withhold_from(exchange.caller, arrived.reply);
    if (rejected == nullptr) {
        leader_wait_->answered();
        settle(arrived.exchange, arrived.renderer(exchange, arrived.reply));
    } else if (rejected->code == core::RejectCode::no_leader) {
        forward(arrived.exchange);
    } else if (rejected->code == core::RejectCode::outcome_unknown) {
        try_later(arrived.exchange, problem_of(*rejected));
    } else {
        refuse(exchange, problem_of(*rejected));
    }
}

void Api::settle(const ExchangePtr& exchange, transport::Response response) {
    if (!was_interrupted(*exchange, response)) {
        answer(*exchange, std::move(response));
        return;
    }
    name_transaction(*exchange, response);
    // From now on no refusal may say that nothing has happened.
    exchange->unsettled =
        render(completed(*exchange, {.code = ProblemCode::outcome_unknown,
                                     .detail = "the transaction has begun, and its leader lost "
                                               "office before there was an outcome"}));
    // A member that forwarded the request goes on with what it is told.
    const bool goes_back = sender_of(exchange->request) == Sender::member;
    try_later(exchange, Effect::none, goes_back ? std::move(response) : *exchange->unsettled);
}

void Api::try_later(const ExchangePtr& exchange, Effect effect, transport::Response refusal) {
    if (exchange->may_answer_here) {
        threads_.post(exchange->io_thread, [self = shared_from_this(), exchange] {
            exchange->route->handler(*self, exchange);
        });
        return;
    }
    if (effect == Effect::unknown) {
        exchange->unsettled = refusal;
    }
    // Others may be answered meanwhile: each request has an end of its own, too.
    const auto spent = std::chrono::steady_clock::now() - exchange->started;
    const bool has_time = spent <= exchange->wait + options.leader_wait;
    const transport::Request& request = exchange->request;
    // What another member has sent goes back to it, unless this node leads and will be ready soon.
    const auto waits_here = [this, &request] {
        const ClusterView view = gateway.cluster();
        return sender_of(request) != Sender::member || view.leader == view.self;
    };
    const bool may_try =
        has_time && (effect == Effect::none || exchange->is_repeatable()) && waits_here();
    const auto again = [self = shared_from_this(), exchange] {
        self->threads_.post(exchange->io_thread, [self, exchange] { self->dispatch(exchange); });
    };
    if (!may_try || !leader_wait_->keep(again, exchange->tries++)) {
        answer(*exchange, std::move(refusal));
    }
}

void Api::try_later(const ExchangePtr& exchange, Problem problem) {
    const Effect effect = kind_of(problem.code).effect;
    try_later(exchange, effect, render(completed(*exchange, std::move(problem))));
}

void Api::answer(Exchange& exchange, transport::Response response) {
    if (exchange.unsettled && !tells_of_earlier_tries(response)) {
        response = std::move(*exchange.unsettled);
    }
    if (exchange.groups && !response.headers.contains(groups::group_header)) {
        response.headers.add(groups::group_header,
                             exchange.groups->groups[exchange.groups->own].name);
    }
    if (exchange.on_answer) {
        exchange.on_answer(std::move(response));
        return;
    }
    // A change keeps its answer: a refusal would say that it had no effect.
    if (exchange.started <= access_replaced_.load() && exchange.route != nullptr &&
        exchange.request.method == "GET") {
        if (const auto problem = objection(*exchange.route, exchange.request, exchange.caller)) {
            response = render(*problem);
        }
    }
    if (std::exchange(exchange.is_counted, false)) {
        on_their_way_.fetch_sub(1);
    }
    metrics.count(exchange.route, response.status,
                  std::chrono::steady_clock::now() - exchange.started);
    end_span(exchange.span, response);
    exchange.responder(std::move(response));
}

void Api::download(Exchange& exchange, std::ifstream file) {
    metrics.count(exchange.route, 200, std::chrono::steady_clock::now() - exchange.started);
    send_file(threads_, exchange.io_thread, std::move(file), std::move(exchange.responder));
}

void Api::refuse(Exchange& exchange, Problem problem) {
    if (problem.code == ProblemCode::overloaded) {
        metrics.count_refusal(problem.limit);
    }
    if (exchange.route != nullptr && !exchange.on_answer) {
        note_refusal(problem.code, *exchange.route, exchange.request, exchange.caller);
    }
    answer(exchange, render(completed(exchange, std::move(problem))));
}

void Api::refuse(Exchange& exchange, std::vector<Complaint> complaints) {
    Problem problem;
    problem.code = ProblemCode::invalid_request;
    if (!complaints.empty()) {
        const Complaint& first = complaints.front();
        const bool is_whole_body = first.where.empty() && first.place == Complaint::Place::body;
        problem.detail = is_whole_body ? "the body " : first.where.empty() ? "" : first.where + " ";
        problem.detail += first.detail;
    }
    problem.errors = std::move(complaints);
    refuse(exchange, std::move(problem));
}

} // namespace concordat::api
