#include "coordinator/core/transactions/live_transactions.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/transactions/saga/memory.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

namespace concordat::core {
namespace {

constexpr std::size_t stories_kept = 1024;
constexpr std::size_t most_story_bytes = 16UL << 20;
constexpr std::size_t events_reserved = 8;
/// Each of them may get 64 results of 16 KiB.
constexpr std::size_t most_overdrawing = 16;

bool is_in_hands_of_client(const VolatileTransaction& transaction, Instant now) {
    return transaction.begin.mode == Mode::interactive && !transaction.decision &&
           (transaction.stage == Stage::open || transaction.stage == Stage::stepping) &&
           now < transaction.deadline;
}

/// Calls that fail in the same way share one text.
bool is_last_detail(const VolatileTransaction& transaction, const std::string& detail) {
    return !transaction.details.empty() && transaction.details.back() == detail;
}

bool may_repeat(EventKind kind) {
    using enum EventKind;
    return kind == call_failed || kind == step_refused || kind == step_sealed || kind == alarm ||
           kind == superseded || kind == step_accepted;
}

/// The equal line since the last milestone of this branch or of the whole transaction, or null.
CompactEvent* find_repeated(VolatileTransaction& transaction, const CompactEvent& fresh,
                            std::string_view detail) {
    for (CompactEvent& event : std::views::reverse(transaction.events)) {
        const bool is_own = event.branch == fresh.branch;
        if (!may_repeat(event.kind) && (is_own || event.branch == CompactEvent::no_branch)) {
            break;
        }
        if (is_own && event.kind == fresh.kind && event.repeats < CompactEvent::most_repeats &&
            (event.detail == 0 ? detail.empty()
                               : transaction.details[event.detail - 1] == detail)) {
            return &event;
        }
    }
    return nullptr;
}

/// Each kind has a limit of its own, so failures never take the room of the decision or an undo.
bool has_room_for(const VolatileTransaction& transaction, EventKind kind, std::size_t limit) {
    const auto is_of_kind = [kind](const CompactEvent& event) { return event.kind == kind; };
    return transaction.events.size() < limit ||
           std::cmp_less(std::ranges::count_if(transaction.events, is_of_kind), limit);
}

} // namespace

VolatileTransaction& LiveTransactions::insert(Xid xid, Duration age) {
    auto created = std::make_unique<VolatileTransaction>();
    created->xid = std::move(xid);
    VolatileTransaction& transaction = *created;
    const auto [place, is_new] = transactions_.try_emplace(transaction.xid, std::move(created));
    CONCORDAT_ASSERT(is_new);
    transaction.events.reserve(events_reserved);
    transaction.accepted_at = turn_.now();
    transaction.walk = walk_;
    link_by_age(transaction, age);
    ++live_;
    ++undecided_;
    return transaction;
}

VolatileTransaction* LiveTransactions::find_known(const Xid& xid) const {
    const auto place = transactions_.find(xid);
    return place == transactions_.end() ? nullptr : place->second.get();
}

VolatileTransaction* LiveTransactions::find(const Xid& xid) const {
    VolatileTransaction* transaction = find_known(xid);
    return transaction != nullptr && transaction->is_live() ? transaction : nullptr;
}

void LiveTransactions::begin_walk() noexcept {
    ++walk_;
    next_of_walk_ = oldest_;
}

const VolatileTransaction* LiveTransactions::walk_on() noexcept {
    while (next_of_walk_ != nullptr) {
        VolatileTransaction* next = std::exchange(next_of_walk_, next_of_walk_->younger);
        if (std::exchange(next->walk, walk_) != walk_) { // mark_old_ones() moves some to the end
            return next;
        }
    }
    return nullptr;
}

void LiveTransactions::note(VolatileTransaction& transaction, EventKind kind,
                            const VolatileBranch* branch, std::string detail) {
    detail.resize(vocabulary::without_details(detail).size());
    const CompactEvent fresh{.at = turn_.wall(),
                             .last_at = {},
                             .branch =
                                 branch != nullptr ? branch->shown_as : CompactEvent::no_branch,
                             .kind = kind};
    if (CompactEvent* same =
            may_repeat(kind) ? find_repeated(transaction, fresh, detail) : nullptr) {
        ++same->repeats;
        same->last_at = fresh.at;
        return;
    }
    if (!has_room_for(transaction, kind, options_.max_timeline_events) ||
        ((transaction.events.size() >= events_reserved || !detail.empty()) &&
         !keep_event(transaction, is_last_detail(transaction, detail) ? 0 : detail.size()))) {
        ++transaction.events_dropped;
        return;
    }
    CompactEvent& event = transaction.events.emplace_back(fresh);
    if (!detail.empty()) {
        if (!is_last_detail(transaction, detail)) {
            transaction.details.push_back(std::move(detail));
        }
        event.detail = static_cast<std::uint16_t>(transaction.details.size());
    }
}

bool LiveTransactions::keep_event(VolatileTransaction& transaction, std::size_t detail_bytes) {
    // Vectors grow to twice their size.
    const std::size_t bytes =
        (transaction.events.size() < events_reserved ? 0 : 2 * sizeof(CompactEvent)) +
        (detail_bytes == 0 ? 0 : 2 * sizeof(std::string) + detail_bytes);
    if (bytes == 0 || !transaction.is_live()) {
        return true;
    }
    if (!budget_.has_room(bytes + budget_.reserve())) {
        return false;
    }
    keep(transaction, bytes);
    return true;
}

void LiveTransactions::keep_branch(VolatileTransaction& transaction, std::size_t payload_bytes) {
    transaction.kept_bytes += weight::branch;
    (transaction.keeps_payloads ? transaction.kept_bytes : transaction.payload_bytes) +=
        payload_bytes;
    add_bytes(transaction, weight::branch + payload_bytes);
}

void LiveTransactions::keep_results(VolatileTransaction& transaction) {
    const std::size_t bytes = bytes_of_results(transaction);
    if (bytes > transaction.result_bytes) {
        const std::size_t more = bytes - transaction.result_bytes;
        transaction.result_bytes = bytes;
        result_bytes_ += more;
        keep(transaction, more);
    }
}

bool LiveTransactions::may_get_result(VolatileTransaction& transaction) {
    const std::size_t overdraft = options_.max_pending_bytes / 4;
    if (transaction.may_overdraw || result_bytes_ <= overdraft ||
        budget_.used() <= options_.max_pending_bytes + overdraft) {
        return true;
    }
    if (overdrawing_ < most_overdrawing) {
        ++overdrawing_;
        transaction.may_overdraw = true;
    }
    return transaction.may_overdraw;
}

void LiveTransactions::decided(VolatileTransaction& transaction) {
    --undecided_;
    for (VolatileBranch& branch : transaction.branches) {
        if (transaction.keeps_payloads) {
            branch.lane->held_bytes += branch.spec.payload->size();
        } else {
            branch.spec.payload.reset();
        }
    }
    budget_.remove(transaction.payload_bytes);
    transaction.flow->remove_bytes(transaction.payload_bytes);
    transaction.payload_bytes = 0;
}

void LiveTransactions::finished(VolatileTransaction& transaction) {
    budget_.remove(transaction.kept_bytes);
    story_bytes_ += transaction.kept_bytes;
    result_bytes_ -= transaction.result_bytes;
    overdrawing_ -= transaction.may_overdraw ? 1U : 0U;
    for (VolatileBranch& branch : transaction.branches) {
        if (transaction.keeps_payloads) {
            branch.lane->held_bytes -= branch.spec.payload->size();
            branch.spec.payload.reset();
        }
    }
    transaction.move_to(Stage::finished);
    --live_;
    unlink_by_age(transaction);
    recent_.push_back(&transaction);
}

void LiveTransactions::drop_old_stories(WallTime expired_before) {
    const std::size_t too_many = std::max(recent_.size(), stories_kept) - stories_kept;
    const std::size_t all = recent_.size();
    const auto is_due = [&] {
        const std::vector<CompactEvent>& events = recent_.front()->events;
        return story_bytes_ > most_story_bytes ||
               (!events.empty() && events.back().at < expired_before);
    };
    for (std::size_t dropped = 0; dropped < too_many || (dropped < all && is_due()); ++dropped) {
        VolatileTransaction* oldest = recent_.front();
        recent_.pop_front();
        const bool is_called = std::ranges::any_of(
            oldest->branches, [](const VolatileBranch& branch) { return branch.outstanding > 0; });
        if (is_called || (oldest->saga && !oldest->saga->not_logged.empty())) {
            recent_.push_back(oldest);
        } else {
            story_bytes_ -= oldest->kept_bytes;
            transactions_.erase(oldest->xid);
        }
    }
}

void LiveTransactions::clear() {
    recent_.clear();
    oldest_ = nullptr;
    youngest_ = nullptr;
    oldest_unmarked_ = nullptr;
    next_of_walk_ = nullptr;
    transactions_.clear();
    live_ = 0;
    undecided_ = 0;
    result_bytes_ = 0;
    overdrawing_ = 0;
    story_bytes_ = 0;
    attention_ = 0;
}

void LiveTransactions::link_by_age(VolatileTransaction& transaction, Duration age) {
    transaction.unfinished_since = turn_.now() - age;
    if (youngest_ != nullptr) { // clocks may have been set meanwhile
        transaction.unfinished_since =
            std::max(transaction.unfinished_since, youngest_->unfinished_since);
    }
    transaction.older = youngest_;
    (youngest_ == nullptr ? oldest_ : youngest_->younger) = &transaction;
    youngest_ = &transaction;
    if (next_of_walk_ == nullptr && transaction.walk != walk_) {
        next_of_walk_ = &transaction;
    }
    if (oldest_unmarked_ == nullptr) {
        oldest_unmarked_ = &transaction;
    }
}

void LiveTransactions::unlink_by_age(VolatileTransaction& transaction) {
    if (next_of_walk_ == &transaction) {
        next_of_walk_ = transaction.younger;
    }
    if (oldest_unmarked_ == &transaction) {
        oldest_unmarked_ = transaction.younger;
    }
    if (transaction.attention) {
        --attention_;
    }
    (transaction.older == nullptr ? oldest_ : transaction.older->younger) = transaction.younger;
    (transaction.younger == nullptr ? youngest_ : transaction.younger->older) = transaction.older;
    transaction.older = nullptr;
    transaction.younger = nullptr;
}

void LiveTransactions::mark_old_ones() {
    while (oldest_unmarked_ != nullptr &&
           turn_.now() - oldest_unmarked_->unfinished_since >= options_.attention_after) {
        VolatileTransaction& transaction = *oldest_unmarked_;
        if (is_in_hands_of_client(transaction, turn_.now()) ||
            waits_as_planned(transaction, turn_.now())) {
            unlink_by_age(transaction);
            link_by_age(transaction, {});
            continue;
        }
        oldest_unmarked_ = transaction.younger;
        transaction.attention = true;
        ++attention_;
    }
}

std::optional<Instant> LiveTransactions::next_mark() const {
    return oldest_unmarked_ == nullptr
               ? std::nullopt
               : std::optional{oldest_unmarked_->unfinished_since + options_.attention_after};
}

} // namespace concordat::core
