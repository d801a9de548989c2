#include "coordinator/core/turn.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/command_declarations.hpp"

#include <algorithm>
#include <iterator>

namespace concordat::core {
namespace {

/// In the place of a time: what the log refused is appended again. Until that is applied nothing
/// new is begun.
constexpr Instant tried_again = Instant::max();
constexpr Duration refused_append_waits = std::chrono::milliseconds{2};
/// The next entry gets room for as many commands as the last one had, up to this number.
constexpr std::size_t usual_entry_commands = 128;

std::size_t size_of(const std::vector<Command>& commands) {
    std::size_t bytes = 0;
    for (const Command& command : commands) {
        bytes += size_of(command);
    }
    return bytes;
}

} // namespace

// ----------------------------------------------------------------------------------------- time

void Turn::advance(Instant now, WallTime wall) {
    now_ = std::max(now_, now);
    wall_ = wall;
    if (held_until_ && *held_until_ <= now_) {
        held_until_ = tried_again;
    }
}

std::optional<Instant> Turn::next_timer() const {
    if (!may_append()) {
        return held_until_;
    }
    return proposed_.empty() ? std::nullopt : std::optional{now_};
}

// ----------------------------------------------------------------------------------- leadership

void Turn::become_leader(std::uint64_t nonce, GroupId group, bool keeps_run,
                         std::optional<Stamp> first_stamp) {
    standing_ = Standing::elected;
    known_leader_ = options_.node;
    epoch_nonce_ = nonce;
    if (first_stamp) { // The node serves from LeaderEpoch on, and needs the stamp by then.
        propose(RaiseLevel{*first_stamp, wall_, options_.retention});
    }
    propose(LeaderEpoch{options_.node, epoch_nonce_, group, keeps_run, options_.retention});
}

bool Turn::applied(const LeaderEpoch& epoch) {
    known_leader_ = epoch.leader;
    if (standing_ != Standing::elected || epoch.nonce != epoch_nonce_) {
        return false;
    }
    standing_ = Standing::serving;
    return true;
}

void Turn::follow(std::optional<NodeId> leader) {
    known_leader_ = leader;
    standing_ = Standing::follower;
}

void Turn::answer_all_who_wait() {
    for (const TakenEntry& entry : for_entries_) {
        answer_on_loss(entry.waiters, true);
    }
    answer_on_loss(for_next_entry_, false);
    for_entries_.clear();
    for_next_entry_.clear();
    waiting_ = 0;
    proposed_.clear();
    proposed_bytes_ = 0;
    may_wait_ = 0;
    entry_is_needed_ = false;
    held_until_.reset();
}

void Turn::answer_on_loss(const Waiters& waiters, bool was_appended) {
    for (const Waiter& waiter : waiters) {
        if (!waiter.is_client) {
            continue;
        }
        if ((was_appended || waiter.may_be_logged) && waiter.if_lost == IfLost::unknown) {
            reject(waiter.token, RejectCode::outcome_unknown, "leadership was lost", waiter.xid);
        } else {
            reject_without_leader(waiter.token);
        }
    }
}

// -------------------------------------------------------------------------------------- the log

Ticket Turn::propose(Command&& command) {
    CONCORDAT_ASSERT(leads());
    proposed_bytes_ += size_of(command);
    proposed_.push_back(std::move(command));
    return ++last_ticket_;
}

void Turn::let_wait(Ticket ticket) {
    CONCORDAT_ASSERT(ticket != 0 && !was_taken(ticket));
    ++may_wait_;
}

Urgency Turn::urgency() const noexcept {
    return may_wait_ == proposed_.size() && !entry_is_needed_ ? Urgency::may_wait
                                                              : Urgency::awaited;
}

bool Turn::was_taken(Ticket ticket) const {
    return ticket != 0 && ticket + proposed_.size() <= last_ticket_;
}

bool Turn::may_append() const {
    return held_until_.value_or(tried_again) == tried_again;
}

std::optional<AppendRefusal> Turn::refusal() const {
    return held_until_ ? std::optional{held_because_} : std::nullopt;
}

std::size_t Turn::count_for_entry() const {
    if (proposed_bytes_ <= entry_limit()) {
        return proposed_.size();
    }
    std::size_t bytes = 0;
    std::size_t count = 0;
    for (; count < proposed_.size(); ++count) {
        bytes += size_of(proposed_[count]);
        if (count > 0 && bytes > entry_limit()) {
            break;
        }
    }
    return count;
}

std::vector<Command> Turn::take_entry() {
    if (proposed_.empty() && entry_is_needed_) {
        propose(ReadBarrier{});
    }
    entry_is_needed_ = false;
    may_wait_ = 0;
    if (proposed_.empty()) {
        return {};
    }
    const auto split = proposed_.begin() + static_cast<std::ptrdiff_t>(count_for_entry());
    std::vector<Command> rest(std::make_move_iterator(split),
                              std::make_move_iterator(proposed_.end()));
    proposed_.erase(split, proposed_.end());
    std::vector<Command> entry = std::exchange(proposed_, std::move(rest));
    proposed_.reserve(std::min(entry.size(), usual_entry_commands));
    proposed_bytes_ = size_of(proposed_);
    for_entries_.push_back({now_, {}});
    if (proposed_.empty()) {
        for_entries_.back().waiters.swap(for_next_entry_);
    } else {
        // They stay: what they wait for is not later than the last part of the turn.
        for (Waiter& waiter : for_next_entry_) {
            waiter.may_be_logged = true;
        }
    }
    return entry;
}

std::size_t Turn::entry_limit() const {
    return std::min(options_.max_append_bytes, accepted_bytes_);
}

void Turn::give_back(AppendRefusal why, std::vector<Command>&& refused) {
    CONCORDAT_ASSERT(!for_entries_.empty());
    if (why == AppendRefusal::too_large) {
        accepted_bytes_ = size_of(refused) / 2;
    }
    std::ranges::move(proposed_, std::back_inserter(refused));
    proposed_ = std::move(refused);
    proposed_bytes_ = size_of(proposed_);
    Waiters waiters = std::move(for_entries_.back().waiters);
    for_entries_.pop_back();
    std::ranges::move(for_next_entry_, std::back_inserter(waiters));
    for_next_entry_ = std::move(waiters);
    if (why != AppendRefusal::too_large) { // smaller entries may leave at once
        held_because_ = why;
        held_until_ = now_ + refused_append_waits;
    }
}

void Turn::own_entry_applied() {
    CONCORDAT_ASSERT(!for_entries_.empty());
    Waiters waiters = std::move(for_entries_.front().waiters);
    confirmed_at_ = for_entries_.front().at;
    for_entries_.pop_front();
    count_gone(static_cast<std::size_t>(std::ranges::count_if(waiters, &Waiter::is_client)));
    for (Waiter& waiter : waiters) {
        waiter.then();
    }
}

// -------------------------------------------------------------------------------------- clients

void Turn::after_commit(RequestToken token, IfLost if_lost, const Xid& xid, Then then) {
    for_next_entry_.push_back({token, if_lost, xid, std::move(then)});
    entry_is_needed_ = true;
    count_waiting();
}

void Turn::after_commit(Then then) {
    for_next_entry_.push_back(
        {.token = {}, .xid = {}, .then = std::move(then), .is_client = false});
    entry_is_needed_ = true;
}

bool Turn::has_room(RequestToken token, bool may_have_begun) {
    if (waiting_ < options_.max_waiting_requests + reserve_above(options_.max_waiting_requests)) {
        return true;
    }
    reply(token, Rejected{RejectCode::overloaded, "too many requests are waiting", std::nullopt,
                          std::chrono::seconds{1}, std::nullopt, may_have_begun, Limit::requests});
    return false;
}

void Turn::forget(RequestToken token) {
    const auto drop = [&](Waiters& waiters) {
        count_gone(std::erase_if(waiters, [token](const Waiter& waiter) {
            return waiter.is_client && waiter.token == token;
        }));
    };
    drop(for_next_entry_);
    std::ranges::for_each(for_entries_, drop, &TakenEntry::waiters);
}

void Turn::reject(RequestToken token, RejectCode code, std::string detail, std::optional<Xid> xid) {
    reply(token, Rejected{code, std::move(detail), std::move(xid), std::nullopt, std::nullopt});
}

Rejected Turn::no_leader() const {
    Rejected rejected;
    rejected.code = RejectCode::no_leader;
    rejected.detail = "this node does not lead";
    rejected.retry_after = election_retry_after;
    if (known_leader_ && *known_leader_ != options_.node) {
        rejected.leader = known_leader_;
    }
    return rejected;
}

} // namespace concordat::core
