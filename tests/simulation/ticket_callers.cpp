#include "tests/simulation/ticket_callers.hpp"

#include <algorithm>
#include <utility>

namespace concordat::simulation {
namespace {

constexpr Milliseconds call_patience = 1'500;
constexpr const char* callees[] = {"alpha", "beta", "gamma"};
constexpr const char* own_service = "delta";

bool may_pass(const core::Rejected& rejected) {
    return rejected.code == core::RejectCode::no_leader ||
           rejected.code == core::RejectCode::outcome_unknown ||
           rejected.code == core::RejectCode::overloaded;
}

} // namespace

Purchase& TicketCallers::purchase(core::Duration timeout) {
    Timeline& timeline = means_.timeline;
    Purchase& purchase = purchases_.emplace_back("j" + std::to_string(purchases_.size()));
    const auto amount = static_cast<std::int64_t>(timeline.between(1, 50));
    const std::size_t payer = timeline.pick(3);
    const std::size_t count = timeline.between(2, 7);
    for (std::size_t i = 0; i < count; ++i) {
        const bool pays = i < 2 ? i == 0 : timeline.chance(500);
        purchase.calls.push_back({purchase.xid, callees[pays ? payer : (payer + 1) % 3],
                                  static_cast<int>(i), pays ? -amount : amount,
                                  is_faulty_ && timeline.chance(50)});
    }
    core::BeginRequest begin;
    begin.xid = core::Xid{purchase.xid};
    begin.digest = purchase.xid;
    begin.protocol = core::Protocol::saga;
    begin.mode = core::Mode::interactive;
    begin.joined = true;
    begin.timeout = timeout;
    begin.wait_for = core::WaitFor::begun;
    means_.ask(std::move(begin), [this, &purchase](const core::Reply* reply) {
        if (std::get_if<core::TransactionReply>(reply) == nullptr) {
            purchase.is_over = true;
        } else {
            call_next(purchase);
        }
    });
    return purchase;
}

void TicketCallers::call_next(Purchase& purchase) {
    if (purchase.next == purchase.calls.size()) {
        finish(purchase);
        return;
    }
    JoinedCall call = purchase.calls[purchase.next++];
    if (const auto known = purchase.tickets.find(call.service); known != purchase.tickets.end()) {
        call.ticket = known->second;
        forge(call);
    }
    const auto hear = [this, &purchase, call,
                       is_open = std::make_shared<bool>(true)](std::optional<JoinedAnswer> answer) {
        if (std::exchange(*is_open, false)) {
            answered(purchase, call, std::move(answer));
        }
    };
    means_.timeline.after(call_patience, [hear] { hear(std::nullopt); });
    balance(call, hear);
}

void TicketCallers::balance(const JoinedCall& call, const TicketServices::Respond& respond) {
    Timeline& timeline = means_.timeline;
    const auto send = [this, &timeline, call](Milliseconds delay, TicketServices::Respond to) {
        timeline.after(delay, [this, &timeline, call, to = std::move(to)] {
            services_.serve(timeline.pick(2), call, to);
        });
    };
    const auto nobody = [](const std::optional<JoinedAnswer>&) {};
    const std::uint64_t fault = is_faulty_ ? timeline.pick(40) : 40;
    if (fault == 0) {
        timeline.count(Fault::loss); // of the request
    } else if (fault == 1) {
        timeline.count(Fault::loss); // of the answer
        send(1, nobody);
    } else if (fault == 2) { // the balancer repeats a request whose answer it has lost
        timeline.count(Fault::duplication);
        send(1, [send, respond](const std::optional<JoinedAnswer>&) { send(1, respond); });
    } else if (fault <= 5) { // a copy, at once or late
        timeline.count(Fault::duplication);
        send(timeline.pick(fault == 3 ? 10 : 300), nobody);
        send(timeline.between(1, 10), respond);
    } else {
        send(timeline.between(1, 10), respond);
    }
}

void TicketCallers::forge(JoinedCall call) {
    if (is_faulty_ && call.ticket && means_.timeline.chance(30)) {
        call.ticket->is_signed = false;
        call.ticket->owner = means_.timeline.pick(2);
        call.number = -1;
        services_.serve(means_.timeline.pick(2), call, [](const std::optional<JoinedAnswer>&) {});
    }
}

/// Without `strict`, a caller goes on after a GET without a receipt.
void TicketCallers::answered(Purchase& purchase, const JoinedCall& call,
                             std::optional<JoinedAnswer> answer) {
    if (answer) {
        std::vector<int>& seen = purchase.seen[call.service];
        seen.push_back(call.number);
        if (!std::ranges::all_of(
                seen, [&](int row) { return std::ranges::count(answer->rows, row) > 0; })) {
            throw Violation("T2: a request of " + purchase.xid + " misses an earlier write");
        }
        purchase.tickets[call.service] = answer->ticket;
    } else if (!call.ticket || means_.timeline.chance(300)) {
        core::DecideRequest abort;
        abort.xid = core::Xid{purchase.xid};
        abort.wanted = core::Outcome::aborted;
        decide(purchase, abort);
        return;
    }
    call_next(purchase);
}

/// Half of the callers have a step of their own, which closes the parts.
void TicketCallers::finish(Purchase& purchase) {
    if (purchase.before_commit) {
        purchase.before_commit();
    }
    core::DecideRequest commit;
    commit.xid = core::Xid{purchase.xid};
    commit.wait_limit = std::chrono::seconds{2};
    std::vector<std::string> steps;
    for (const auto& [service, ticket] : purchase.tickets) {
        steps.push_back(ticket.id);
        if (ticket.count > 1 || means_.timeline.chance(700)) { // an old library drops the ticket
            commit.counts[ticket.id] = ticket.count;
        }
    }
    const bool has_step = means_.timeline.chance(500);
    steps.insert(steps.end(), has_step ? 1 : 0, "own");
    commit.steps = std::move(steps);
    if (!has_step) {
        decide(purchase, commit);
        return;
    }
    core::StepRequest own = joined_step(purchase.xid, own_service, "own", 0);
    own.counts = commit.counts;
    means_.ask(std::move(own),
               [this, &purchase, commit](const core::Reply*) { decide(purchase, commit); });
}

void TicketCallers::decide(Purchase& purchase, const core::DecideRequest& request) {
    means_.ask(request, [this, &purchase, request](const core::Reply* reply) {
        const auto* no = std::get_if<core::Rejected>(reply);
        const auto* told = std::get_if<core::TransactionReply>(reply);
        if (told != nullptr && told->view.outcome) {
            purchase.outcome = told->view.outcome;
            audit(purchase);
        } else if (no != nullptr && no->code == core::RejectCode::already_decided &&
                   request.wanted == core::Outcome::committed) {
            purchase.outcome = core::Outcome::aborted;
        } else if (no == nullptr || may_pass(*no)) {
            means_.timeline.after(50, [this, &purchase, request] { decide(purchase, request); });
            return;
        }
        purchase.is_over = true;
    });
}

void TicketCallers::audit(const Purchase& purchase) const {
    for (const auto& [service, ticket] : purchase.tickets) {
        if (purchase.outcome == core::Outcome::committed &&
            services_.rows_of(ticket.id) != purchase.seen.at(service)) {
            throw Violation("T3: " + purchase.xid + " commits other requests at " + service +
                            " than its caller has seen");
        }
    }
}

bool TicketCallers::is_quiet() const {
    return !services_.has_open_part() && std::ranges::all_of(purchases_, &Purchase::is_over);
}

} // namespace concordat::simulation
