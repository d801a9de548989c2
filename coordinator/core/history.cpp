#include "coordinator/core/history.hpp"

#include "coordinator/core/transactions/lists/list_filter.hpp"
#include "coordinator/core/transactions/records/transaction_table.hpp"

#include <algorithm>
#include <string>

namespace concordat::core {
namespace {

constexpr std::size_t waiting_sample = 2'000; // bounds the turn
constexpr std::size_t latest_aborts_kept = 5;

std::uint64_t count_waiting(const TransactionTable& transactions, WallTime now) {
    std::uint64_t looked_at = 0;
    std::uint64_t waiting = 0;
    for (const std::string_view xid : transactions.unfinished()) {
        const TransactionRecord& record = *transactions.find(Xid{std::string{xid}});
        waiting +=
            now - record.begin.created_at >= History::waiting_after && waits_by_log(record, now)
                ? 1U
                : 0U;
        if (++looked_at == waiting_sample) {
            return waiting * transactions.unfinished().size() / waiting_sample;
        }
    }
    return waiting;
}

} // namespace

bool HistoryRecorder::advance(WallTime now, const TransactionTable& transactions) {
    now_ = now;
    if (!intervals_.empty() && now >= intervals_.back().start &&
        now < intervals_.back().start + HistoryInterval::length) {
        return false;
    }
    const WallTime start = now - now.time_since_epoch() % HistoryInterval::length;
    while (!intervals_.empty() && intervals_.back().start > start) { // the clock was set back
        intervals_.pop_back();
    }
    while (!intervals_.empty() && intervals_.front().start <= start - History::length) {
        intervals_.pop_front();
    }
    if (intervals_.empty() || intervals_.back().start != start) {
        intervals_.push_back({.start = start,
                              .waiting = count_waiting(transactions, now),
                              .is_estimate = transactions.unfinished().size() > waiting_sample});
    }
    closed_ = std::make_shared<const std::vector<HistoryInterval>>(intervals_.begin(),
                                                                   std::prev(intervals_.end()));
    return true;
}

void HistoryRecorder::counted(std::uint64_t waiting) {
    intervals_.back().waiting = waiting;
    intervals_.back().is_estimate = false;
}

void HistoryRecorder::decided(const TransactionRecord& record) {
    const Decide& decision = decision_of(record);
    if (decision.outcome == Outcome::aborted) {
        latest_aborts_.push_front(record.begin.xid);
        if (latest_aborts_.size() > latest_aborts_kept) {
            latest_aborts_.pop_back();
        }
    }
    if (intervals_.empty() || decision.at < intervals_.front().start) {
        return;
    }
    HistoryInterval& interval = decision.at >= intervals_.back().start
                                    ? intervals_.back()
                                    : *std::prev(std::ranges::upper_bound(
                                          intervals_, decision.at, {}, &HistoryInterval::start));
    ++(decision.outcome == Outcome::committed ? interval.committed : interval.aborted);
    interval.decision_times.add(decision.at - record.begin.created_at);
}

History HistoryRecorder::history() const {
    return {closed_, intervals_.empty() ? HistoryInterval{} : intervals_.back(), now_};
}

} // namespace concordat::core
