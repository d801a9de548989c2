#include "participant-sdk/src/participant/places.hpp"

#include <algorithm>
#include <utility>

namespace concordat::participant {
namespace {

constexpr std::chrono::milliseconds first_pause{10};
constexpr std::chrono::milliseconds longest_pause{80};

std::size_t hash_of(std::string_view xid) {
    return std::hash<std::string_view>{}(xid);
}

} // namespace

Places::Places(std::size_t count, bool holds_locks)
    : count_(count), most_running_(holds_locks && count > 1 ? count + 1 + count / 2 : count) {}

Places::Rank Places::rank_of(std::size_t xid) const {
    const Rank named = std::ranges::binary_search(named_, xid) ? rank_of_named_ : Rank::ordinary;
    const bool is_prepared = std::ranges::find(prepared_, xid) != prepared_.end();
    return std::max(named, is_prepared ? Rank::holder : Rank::ordinary);
}

void Places::add(std::string_view xid, Task task) {
    const std::size_t hash = hash_of(xid);
    calls_.push_back({hash, rank_of(hash), std::move(task)});
}

Places::Calls::const_iterator Places::find_next() const {
    if (running_ < count_) {
        return calls_.begin();
    }
    if (running_ >= most_running_) {
        return calls_.end();
    }
    const Rank needed = running_ == count_ ? Rank::holder : Rank::blocker;
    return std::ranges::find_if(calls_, [needed](const Call& call) { return call.rank >= needed; });
}

Places::Task Places::next(Time now) {
    const auto call = calls_.begin() + (find_next() - calls_.cbegin());
    Task task = std::move(call->task);
    calls_.erase(call);
    ++running_;
    note_progress(now);
    return task;
}

void Places::leave(Time now) {
    --running_;
    note_progress(now);
}

void Places::note_progress(Time now) {
    pause_ = first_pause;
    question_due_ = now + pause_;
}

void Places::note_prepared(std::string_view xid) {
    const std::size_t hash = hash_of(xid);
    prepared_.at(++last_prepared_ % prepared_.size()) = hash;
    for (Call& call : calls_) {
        if (call.xid == hash) {
            call.rank = std::max(call.rank, Rank::holder);
        }
    }
}

std::optional<Places::Time> Places::question_due() const {
    const bool can_pass = running_ >= count_ && running_ < most_running_;
    return can_pass && !calls_.empty() ? std::optional(question_due_) : std::nullopt;
}

void Places::hear(const Blockers& blockers, Time now) {
    named_.clear();
    for (const Xid& xid : blockers.xids) {
        named_.push_back(hash_of(xid.value()));
    }
    std::ranges::sort(named_);
    rank_of_named_ = blockers.are_certain ? Rank::blocker : Rank::holder;
    for (Call& call : calls_) {
        call.rank = rank_of(call.xid);
    }
    pause_ = std::min(2 * pause_, longest_pause); // the work may only be slow
    question_due_ = now + pause_;
}

} // namespace concordat::participant
