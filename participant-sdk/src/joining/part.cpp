#include "participant-sdk/src/joining/part.hpp"

#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/src/client/exchange.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace concordat {
namespace {

thread_local TransactionContext context_of_this_thread;

} // namespace

namespace service {

using store::AnyBranch;
using store::part_failure;
using store::PartFailure;
using store::PartResult;

Part::Part(Xid xid, std::string participant, PartOrder order)
    : xid_(std::move(xid)), participant_(std::move(participant)), order_(std::move(order)) {
    merge_tickets(receipts_.tickets, order_.tickets);
}

std::shared_ptr<Part> Part::current() {
    return context_of_this_thread.part_;
}

PartResult Part::run(const store::PartWork& work, AnyBranch branch) {
    TransactionContext context;
    context.part_ = shared_from_this();
    const TransactionScope scope(std::move(context));
    branch_ = branch;
    try {
        const PartResult worked = work(branch);
        const PartResult ended = end();
        return worked ? ended : worked;
    } catch (...) {
        std::ignore = end();
        throw;
    }
}

bool Part::has_ended() const {
    const std::lock_guard lock(mutex_);
    return has_ended_;
}

PartResult Part::end() {
    branch_ = {};
    {
        const std::lock_guard lock(mutex_);
        has_ended_ = true; // so nothing changes the complaints and doubts any more
    }
    if (!complaints_.empty()) {
        return part_failure(PartFailure::Kind::part_failed, complaints_.begin()->second);
    }
    if (!doubts_.empty()) {
        const std::string cause = doubts_.begin()->second +
                                  ": make an optional read in a "
                                  "TransactionScope with TransactionContext::outside()";
        return part_failure(PartFailure::Kind::part_failed,
                            wire::raise_doubt(wire::Doubt::no_receipt, order_.endpoint, cause));
    }
    return {};
}

std::optional<AnyBranch> Part::branch_at(const std::string& participant) const {
    for (const Part* part = this; part != nullptr; part = part->order_.outer.get()) {
        if (part->participant_ == participant &&
            !std::holds_alternative<std::monostate>(part->order_.kind)) {
            return std::this_thread::get_id() == part->thread_ ? part->branch_ : AnyBranch();
        }
    }
    return std::nullopt;
}

PartOrder Part::order_for(std::string_view endpoint, AnyBranch kind) {
    const bool reads = order_.access == store::JoinAccess::read;
    return {.endpoint = std::string(endpoint),
            .kind = kind,
            .access = reads ? store::JoinAccess::read : store::JoinAccess::write,
            .callers = read_callers(write_names(chain())),
            .takes_tickets = order_.takes_tickets,
            .tickets = receipts().tickets,
            .continues = order_.continues,
            .entrance = order_.entrance,
            .outer = shared_from_this()};
}

NameList Part::chain() const {
    NameList names = order_.callers;
    names.push_back(participant_);
    return names;
}

Receipts Part::receipts() const {
    const std::lock_guard lock(mutex_);
    return receipts_;
}

HeaderList Part::headers() const {
    HeaderList headers;
    headers.emplace_back(transaction_header, xid_.value());
    headers.emplace_back(callers_header, write_names(chain()));
    const TraceContext trace = current_trace();
    client::add_trace(headers, trace.traceparent.empty() ? trace_ : trace);
    return headers;
}

std::string Part::tickets_header() const {
    const std::lock_guard lock(mutex_);
    return order_.takes_tickets ? write_tickets(receipts_.tickets) : std::string();
}

std::optional<std::uint64_t> Part::expect(std::string complaint, bool reads) {
    const std::lock_guard lock(mutex_);
    if (has_ended_) {
        return std::nullopt;
    }
    (reads ? doubts_ : complaints_).emplace(++last_number_, std::move(complaint));
    return last_number_;
}

void Part::settle(std::uint64_t number, const Receipts& receipts) {
    const std::lock_guard lock(mutex_);
    if (has_ended_) {
        return;
    }
    complaints_.erase(number);
    doubts_.erase(number);
    NameList& steps = receipts_.steps;
    for (const std::string& step : receipts.steps) {
        if (std::ranges::find(steps, step) == steps.end()) {
            steps.push_back(step);
        }
    }
    if (order_.takes_tickets) {
        merge_tickets(receipts_.tickets, receipts.tickets);
    }
}

void Part::note_unavailable_callee() {
    for (Part* part = this; part != nullptr; part = part->order_.outer.get()) {
        part->has_unavailable_callee_ = true;
    }
}

} // namespace service

TransactionContext TransactionContext::current() {
    return context_of_this_thread;
}

TransactionContext TransactionContext::outside() {
    TransactionContext context;
    context.is_outside_ = true;
    return context;
}

std::optional<Xid> TransactionContext::xid() const {
    return part_ ? std::optional(part_->xid()) : std::nullopt;
}

TransactionScope::TransactionScope(TransactionContext context)
    : before_(std::exchange(context_of_this_thread, std::move(context))),
      work_before_(client::joined_work_of_this_thread) {
    if (context_of_this_thread.part_ || context_of_this_thread.is_outside_) {
        client::joined_work_of_this_thread = context_of_this_thread.part_.get();
    }
}

TransactionScope::~TransactionScope() {
    context_of_this_thread = std::move(before_);
    client::joined_work_of_this_thread = work_before_;
}

ClientResult<JoinedCall> JoinedCall::begin(std::string_view method, std::string_view url) {
    const TransactionContext& context = context_of_this_thread;
    const bool reads = service::only_reads(method);
    const std::string name = service::name_of_call(method, url);
    const std::string complaint =
        name +
        " has no receipt: it has failed or is still under way, or its endpoint does not join";
    JoinedCall call;
    if (const auto number =
            context.part_ ? context.part_->expect(complaint, reads) : std::nullopt) {
        call.part_ = context.part_;
        call.number_ = *number;
        call.headers_ = context.part_->headers();
    } else if (!context.is_outside_ && !(reads && client::works_for_a_branch())) {
        const std::string detail =
            name + " is called without a running transaction: give this thread a TransactionScope "
                   "with the transaction's context, or with TransactionContext::outside()";
        return std::unexpected(ClientError{"invalid-request", detail, Effect::none, false, 0, {}});
    }
    return call;
}

JoinedCall::Headers JoinedCall::headers_with(Headers own) const {
    service::remove_header(own, tickets_header);
    service::remove_header(own, service::forwarded_header);
    for (const auto& [name, value] : headers_) {
        service::remove_header(own, name);
        own.emplace_back(name, value);
    }
    if (std::string tickets = part_ ? part_->tickets_header() : ""; !tickets.empty()) {
        own.emplace_back(tickets_header, std::move(tickets));
    }
    return own;
}

void JoinedCall::finish(std::string_view receipts, std::string_view tickets) const {
    const auto steps = service::read_receipts(receipts);
    const auto open = service::read_tickets(tickets.empty() ? "-" : tickets);
    if (steps && open && part_) {
        part_->settle(number_, {*steps, *open});
    }
}

} // namespace concordat
