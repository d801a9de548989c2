#include "participant-sdk/src/joining/part_runner.hpp"

#include <concordat/error.hpp>
#include <concordat/status.hpp>

#include <algorithm>
#include <utility>

namespace concordat::service {
namespace {

using client::InteractiveSaga;
using store::part_failure;
using store::PartFailure;
using store::PartResult;
using Need = store::PartSession::Need;

std::unique_ptr<store::JoinedDatabase> database_of(Resource* resource, const std::string& name,
                                                   std::size_t connections) {
    auto* const joinable = dynamic_cast<store::Joinable*>(resource);
    return joinable != nullptr ? joinable->open_for_joining(name, connections) : nullptr;
}

/// A callee answers with the kind. For other parts, it only decides whether a record waits.
std::unexpected<PartFailure> failure_of_step(const ClientError& error, const PartOrder& order) {
    const bool is_callee = !order.is_caller && !order.outer;
    const bool is_closed = error.http_status == 404 ||
                           (error.http_status == 409 && error.code != "participant-paused");
    const bool is_unavailable = is_callee ? !is_closed : inbox::must_wait(error);
    return part_failure(is_unavailable ? PartFailure::Kind::unavailable
                                       : PartFailure::Kind::transaction_closed,
                        error.code + ": " + error.detail);
}

PartResult await_vote(const InteractiveSaga& saga, const std::string& step,
                      const std::string& participant, const PartOrder& order) {
    const auto voted = saga.await_step(step);
    if (!voted) {
        return failure_of_step(voted.error(), order);
    }
    if (phase_of(*voted) == BranchPhase::prepared) {
        return {};
    }
    return part_failure(PartFailure::Kind::transaction_closed,
                        "the step of " + participant + " is " + voted->state +
                            (voted->last_error.empty() ? "" : ": " + voted->last_error));
}

PartResult run_in(store::PartSession& session, Part& part, const store::PartWork& work) {
    return session.run([&](store::AnyBranch branch) { return part.run(work, branch); });
}

PartResult check_redirect(store::PartSession& session) {
    const auto has_effect = session.request_has_effect();
    if (!has_effect) {
        return std::unexpected(has_effect.error());
    }
    return *has_effect ? PartResult()
                       : part_failure(PartFailure::Kind::part_failed,
                                      "the handler has redirected without doing any work");
}

} // namespace

PartRunner::PartRunner(const std::string& name, std::shared_ptr<Resource> resource,
                       const JoiningOptions& options)
    : name_(name),
      resource_(std::move(resource)),
      database_(database_of(resource_.get(), name, PartPlaces::with_spare(options.max_prepares))),
      issuer_(TicketIssuer::create(name, options.instance_url, options.secret_file)),
      places_(options.max_prepares),
      open_parts_(database_ && !options.instance_url.empty() ? options.max_prepares : 0) {}

std::expected<Admissions::Admission, PartFailure> PartRunner::admit(bool has_begun) {
    if (auto admission = admissions_.enter(has_begun)) {
        return admission;
    }
    return part_failure(PartFailure::Kind::unavailable, "the service is stopping");
}

void PartRunner::drain(std::chrono::milliseconds patience) {
    admissions_.close(patience);
    open_parts_.fail_all();
}

PartRunner::Result PartRunner::run(const InteractiveSaga& saga, PartOrder order, const Work& work) {
    if (std::holds_alternative<std::monostate>(order.kind)) {
        const auto admission = admit(order.is_caller || order.continues);
        if (!admission) {
            return std::unexpected(admission.error());
        }
        const auto part = std::make_shared<Part>(saga.xid(), name_, std::move(order));
        const PartResult worked = part->run(work.run, {});
        return worked ? Result(part->receipts()) : std::unexpected(worked.error());
    }
    const auto own = issuer_->find_own(saga.xid(), order.tickets);
    if (!own) {
        return std::unexpected(own.error());
    }
    if (*own == nullptr) {
        return run_first(saga, order, work);
    }
    order.continues = true;
    return run_further(saga.xid(), **own, order, work);
}

PartRunner::Result PartRunner::run_first(const InteractiveSaga& saga, const PartOrder& order,
                                         const Work& work) {
    auto admission = admit(order.is_caller);
    if (!admission) {
        return std::unexpected(admission.error());
    }
    auto place = places_.take(database_->patience(), order.is_caller);
    if (!place) {
        return std::unexpected(place.error());
    }
    auto session = database_->begin(saga.xid(), order.access);
    if (!session) {
        return std::unexpected(session.error());
    }
    auto holdings = std::make_unique<PartHoldings>(
        PartHoldings{std::move(*admission), std::move(*place), std::move(*session)});
    const auto part = std::make_shared<Part>(saga.xid(), name_, order);
    if (const PartResult worked = run_in(*holdings->session, *part, work.run); !worked) {
        return std::unexpected(worked.error());
    }
    const auto need = holdings->session->finish();
    if (!need) {
        return std::unexpected(need.error());
    }
    if (*need == Need::nothing) {
        return part->receipts();
    }
    if (work.finds_nothing()) {
        return part_failure(PartFailure::Kind::part_failed, {});
    }
    const bool may_stay_open = *need == Need::step && order.takes_tickets && !order.is_caller &&
                               !issuer_->own().instance_url.empty();
    return add_step(saga, order, may_stay_open, std::move(holdings), part->receipts());
}

PartRunner::Result PartRunner::add_step(const InteractiveSaga& saga, const PartOrder& order,
                                        bool may_stay_open, std::unique_ptr<PartHoldings> holdings,
                                        Receipts receipts) {
    Ticket ticket = issuer_->draft(order.entrance);
    std::string step = write_joined_step(ticket.id, name_, order.callers, order.endpoint);
    if (order.is_caller) { // the open parts then prepare beside this one
        step = client::with_counts(std::move(step), counts_of(receipts.tickets));
    }
    const auto added = saga.send_step(step, {.stays_open = may_stay_open});
    if (!added) {
        return failure_of_step(added.error(), order);
    }
    if (may_stay_open && added->is_open) {
        places_.mark_as_open(holdings->place);
        const auto part = std::make_shared<OpenPart>(OpenPart{
            saga, ticket.id, step, added->branch, OpenPart::Clock::now() + added->remaining});
        if (const PartResult kept = open_parts_.add(part, std::move(holdings)); !kept) {
            return std::unexpected(kept.error());
        }
        return with_ticket(saga.xid(), std::move(receipts), std::move(ticket));
    }
    const PartResult prepared = holdings->session->prepare(added->branch);
    holdings->session.reset();
    holdings->place.reset();
    if (const auto voted = prepared ? await_vote(saga, step, name_, order) : prepared; !voted) {
        return std::unexpected(voted.error());
    }
    receipts.steps.push_back(std::move(ticket.id));
    return receipts;
}

PartRunner::Result PartRunner::run_further(const Xid& xid, Ticket ticket, const PartOrder& order,
                                           const Work& work) {
    auto turn = open_parts_.take_turn(xid, ticket);
    if (!turn) {
        return std::unexpected(turn.error());
    }
    store::PartSession& session = *turn->holdings->session;
    const OpenPart& open = *turn->part;
    const auto part = std::make_shared<Part>(xid, name_, order);
    PartResult worked;
    try {
        worked = session.resume(open.remaining());
        worked = worked ? run_in(session, *part, work.run) : worked;
        if (worked && work.redirects() && part->receipts().steps.empty()) {
            worked = check_redirect(session);
        }
        worked = worked ? session.suspend(open.remaining(), work.finds_nothing()) : worked;
    } catch (...) {
        open_parts_.fail(std::move(*turn));
        throw;
    }
    if (!worked) {
        open_parts_.fail(std::move(*turn));
        return std::unexpected(worked.error());
    }
    if (const PartResult left = open_parts_.leave(std::move(*turn)); !left) {
        return std::unexpected(left.error());
    }
    ++ticket.count;
    return with_ticket(xid, part->receipts(), std::move(ticket));
}

Receipts PartRunner::with_ticket(const Xid& xid, Receipts receipts, Ticket ticket) const {
    if (std::ranges::find(receipts.steps, ticket.id) == receipts.steps.end()) {
        receipts.steps.push_back(ticket.id);
    }
    merge_tickets(receipts.tickets, {issuer_->sign(xid, std::move(ticket))});
    return receipts;
}

} // namespace concordat::service
