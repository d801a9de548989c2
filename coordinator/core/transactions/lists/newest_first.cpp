#include "coordinator/core/transactions/lists/newest_first.hpp"

#include "coordinator/core/transactions/lists/list_filter.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

/// A finished record needs no lookup by its xid, so several cost as much as one look.
constexpr std::size_t finished_per_look = 8;

std::size_t page_limit_of(const ListRequest& request) {
    return std::clamp<std::size_t>(request.limit, 1, max_page);
}

WallTime end_of(const TransactionRecord& record) {
    return record.finished_at.value_or(record.begin.created_at);
}

/// The number of records from the newest up to and including `wanted`. If that is not among them,
/// the number of those that ended after `at`.
std::size_t records_through(const FinishedRecords& records, const TransactionRecord* wanted,
                            WallTime at) {
    std::size_t passed = 0;
    const bool is_missing = records.for_each_newest(0, [&](const auto& record) {
        ++passed;
        return record.get() != wanted;
    });
    if (is_missing) {
        passed = 0;
        records.for_each_newest(0, [&](const auto& record) {
            passed += end_of(*record) > at ? 1U : 0U;
            return end_of(*record) > at;
        });
    }
    return passed;
}

} // namespace

bool NewestFirst::look(const ListRequest& request, TransactionPage& page, std::size_t& looks) {
    if (!has_scans_) {
        if (!request.behind || !request.behind->is_finished) {
            if (!look_at_unfinished(request, page, looks)) {
                return false;
            }
            list_unfinished(request, page);
        }
        // Only now: a transaction that has finished meanwhile is among the finished ones.
        begin_scans(request, page);
    }
    return scan(finished_, request, page, looks) && scan(forgotten_, request, page, looks);
}

bool NewestFirst::look_at_unfinished(const ListRequest& request, TransactionPage& page,
                                     std::size_t& looks) {
    const std::set<std::string_view>& xids = state_.transactions().unfinished();
    page.unfinished = page.unfinished.value_or(0);
    for (auto next = xids.upper_bound(after_xid_); next != xids.end(); ++next) {
        if (looks == 0) {
            return false;
        }
        --looks;
        after_xid_ = *next;
        const Xid xid{after_xid_};
        const TransactionRecord& record = *state_.find(xid);
        if (!passes_filters(request, record, live_.find_known(xid), turn_)) {
            continue;
        }
        page.unfinished = page.unfinished.value_or(0) + 1;
        std::pair position{record.begin.created_at, after_xid_};
        if (!request.behind || position < std::pair{request.behind->at, request.behind->xid}) {
            newest_.insert(std::move(position));
        }
        if (newest_.size() > page_limit_of(request) + 1) { // one more shows that a page follows
            newest_.erase(newest_.begin());
        }
    }
    return true;
}

void NewestFirst::list_unfinished(const ListRequest& request, TransactionPage& page) {
    for (auto next = newest_.rbegin(); next != newest_.rend(); ++next) {
        const TransactionRecord* record = state_.find(Xid{next->second});
        if (record != nullptr && !is_finished(record->state)) {
            add(*record, {false, next->first, next->second}, request, page);
        }
    }
    if (!page.next && newest_.size() > page_limit_of(request)) { // some have finished meanwhile
        page.next = ListPosition{false, newest_.begin()->first, newest_.begin()->second};
    }
}

void NewestFirst::begin_scans(const ListRequest& request, TransactionPage& page) {
    const TransactionTable& table = state_.transactions();
    const FinishedRecords& finished = table.finished_in_order();
    const FinishedRecords& forgotten = table.forgotten_aborts().capture();
    has_scans_ = true;
    page.remembered = table.unfinished().size() + finished.size() + forgotten.size();
    if (!finished.empty()) {
        page.complete_since = end_of(*finished.front());
    } else if (table.expired_before() != WallTime{}) {
        page.complete_since = table.expired_before();
    }
    const bool with_aborts = may_list_finished(request, Outcome::aborted);
    if (page.next || (!with_aborts && !may_list_finished(request, Outcome::committed))) {
        return;
    }
    finished_.records = finished;
    if (with_aborts) {
        forgotten_.records = forgotten;
    }
    if (!request.behind || !request.behind->is_finished) {
        return;
    }
    const Xid xid{request.behind->xid};
    const WallTime at = request.behind->at;
    const TransactionRecord* record = table.find(xid);
    if (record != nullptr && record->finished_at == at) {
        finished_.passed = records_through(finished, record, at);
    } else { // forgotten, like all that ended before it
        finished_.passed = finished.size();
        forgotten_.passed = records_through(forgotten, table.forgotten_aborts().find(xid), at);
    }
}

bool NewestFirst::scan(Scan& scan, const ListRequest& request, TransactionPage& page,
                       std::size_t& looks) {
    std::size_t left = looks * finished_per_look;
    const bool is_through = scan.records.for_each_newest(scan.passed, [&](const auto& record) {
        if (left == 0 || page.next) {
            return false;
        }
        --left;
        ++scan.passed;
        if (passes_filters(request, *record, nullptr, turn_)) {
            add(*record, {true, end_of(*record), record->begin.xid.value()}, request, page);
        }
        return true;
    });
    looks = left / finished_per_look;
    return is_through || page.next.has_value();
}

void NewestFirst::add(const TransactionRecord& record, ListPosition position,
                      const ListRequest& request, TransactionPage& page) {
    if (page.items.size() == page_limit_of(request)) {
        page.next = last_;
        return;
    }
    const Xid& xid = record.begin.xid;
    page.items.push_back(make_view(record, live_.find_known(xid), state_.locks().find(xid), false));
    last_ = std::move(position);
}

} // namespace concordat::core
