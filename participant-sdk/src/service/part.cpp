#include "participant-sdk/src/service/part.hpp"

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

using postgres::PartFailure;
using postgres::PartResult;

std::shared_ptr<Part> Part::current() {
    return context_of_this_thread.part_;
}

PartResult Part::run(const Work& work, PostgresBranch* branch) {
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

PartResult Part::end() {
    branch_ = nullptr;
    {
        const std::lock_guard lock(mutex_);
        has_ended_ = true; // so nothing changes the complaints and doubts any more
    }
    if (!complaints_.empty()) {
        return part_failure(PartFailure::Kind::part_failed, complaints_.begin()->second);
    }
    for (const auto& [number, doubt] : doubts_) {
        if (auto passed =
                wire::raise_doubt(wire::Doubt::no_receipt, place_,
                                  doubt + ": make an optional read outside the transaction");
            !passed) {
            return part_failure(PartFailure::Kind::part_failed, std::move(passed.error()));
        }
    }
    return {};
}

PartResult Part::run_inner(const Work& work, bool uses_database, const std::string& participant) {
    const auto number = expect("a transaction inside this one has failed, or is still running");
    if (!number) {
        return part_failure(PartFailure::Kind::transaction_closed,
                            "the work of the outer transaction has ended");
    }
    const bool is_own = std::this_thread::get_id() == thread_ && participant == callers_.back();
    PostgresBranch* const branch = is_own ? branch_ : nullptr;
    if (uses_database && branch == nullptr) {
        return part_failure(PartFailure::Kind::part_failed,
                            "an inner transaction gets the branch of the outer one: let the outer "
                            "function take a PostgresBranch, and use its thread and its service");
    }
    PartResult worked = work(branch);
    if (worked) {
        settle(*number, {});
    }
    return worked;
}

NameList Part::receipts() const {
    const std::lock_guard lock(mutex_);
    return receipts_;
}

HeaderList Part::headers() const {
    HeaderList headers;
    headers.emplace_back(transaction_header, xid_.value());
    headers.emplace_back(callers_header, write_names(callers_));
    const TraceContext trace = current_trace();
    client::add_trace(headers, trace.traceparent.empty() ? trace_ : trace);
    return headers;
}

std::optional<std::uint64_t> Part::expect(std::string complaint, bool reads) {
    const std::lock_guard lock(mutex_);
    if (has_ended_) {
        return std::nullopt;
    }
    (reads ? doubts_ : complaints_).emplace(++last_number_, std::move(complaint));
    return last_number_;
}

void Part::settle(std::uint64_t number, const NameList& receipts) {
    const std::lock_guard lock(mutex_);
    if (has_ended_) {
        return;
    }
    complaints_.erase(number);
    doubts_.erase(number);
    for (const std::string& receipt : receipts) {
        if (std::ranges::find(receipts_, receipt) == receipts_.end()) {
            receipts_.push_back(receipt);
        }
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
    : before_(std::exchange(context_of_this_thread, std::move(context))) {}

TransactionScope::~TransactionScope() {
    context_of_this_thread = std::move(before_);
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
    } else if ((!reads || is_strict()) && !context.is_outside_) {
        const std::string detail =
            name + " is called without a running transaction: give this thread a TransactionScope "
                   "with the transaction's context, or with TransactionContext::outside()";
        return std::unexpected(ClientError{"invalid-request", detail, Effect::none, false, 0, {}});
    }
    return call;
}

void JoinedCall::finish(std::string_view receipts) const {
    if (const auto names = service::read_receipts(receipts); names && part_) {
        part_->settle(number_, *names);
    }
}

} // namespace concordat
