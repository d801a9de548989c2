#include "coordinator/core/transactions/rechecks/last_commits.hpp"

#include "coordinator/core/transactions/rechecks/probes.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>

namespace concordat::core {
namespace {

/// Names of removed participants count too.
constexpr std::size_t most_last_commits = 4'096;

/// Rises with the time of the record's commits. A saga may have done a step long before its
/// decision, so its begin counts.
auto rank_of_commits(const TransactionRecord& record) {
    const Begin& begin = record.begin;
    const WallTime at = record.steps.empty() ? decision_of(record).at : begin.created_at;
    return std::tuple{at, record.begun_index, std::string_view{begin.xid.value()}};
}

bool has_old_texts(const TransactionRecord& record, WallTime before) {
    const Begin& begin = record.begin;
    return record.finished_at < before &&
           (!begin.metadata.empty() || !begin.idempotency_key.empty() ||
            !begin.tracestate.empty() || !decision_of(record).detail.empty() ||
            !record.results.empty() ||
            std::ranges::any_of(
                record.steps, [](const StepRecord& step) { return step.result != nullptr; }));
}

LastCommits::Record without_texts(TransactionRecord record) {
    record.begin.metadata.clear();
    record.begin.idempotency_key.clear();
    record.begin.tracestate.clear();
    record.results.clear();
    if (record.decision) {
        record.decision->detail.clear();
    }
    for (StepRecord& step : record.steps) {
        step.result = nullptr;
    }
    return std::make_shared<const TransactionRecord>(std::move(record));
}

} // namespace

void LastCommits::remember(const Record& record) {
    const std::vector<BranchSpec>& branches = record->begin.branches;
    if (record->begin.run == RunId{} && !branches.empty()) {
        has_gap_ = true; // a snapshot below level 6 would lack it, and nodes would differ
        return;
    }
    for (std::size_t i = 0; i < branches.size(); ++i) {
        const bool is_undone = was_undone(*record, i);
        if (is_undone ? !branches[i].step->is_plain() : has_committed(*record, i)) {
            remember(branches[i].participant, record);
        }
        if (is_undone && !branches[i].step->has_plain_undo()) {
            remember(who_undoes(branches[i]), record);
        }
    }
}

void LastCommits::remember(const ParticipantName& participant, const Record& record) {
    if (records_.size() > most_last_commits) {
        records_.clear();
        has_gap_ = true;
    }
    Record& known = records_[participant];
    if (!known || rank_of_commits(*known) < rank_of_commits(*record)) {
        known = record;
    }
    latest_end_ = std::max(latest_end_, record->finished_at.value_or(WallTime{}));
}

void LastCommits::drop_texts(WallTime before) {
    std::map<Record, Record> copies; // participants go on sharing a record
    for (auto& [participant, record] : records_) {
        if (has_old_texts(*record, before)) {
            Record& copy = copies[record];
            copy = copy ? copy : without_texts(*record);
            record = copy;
        }
    }
}

bool LastCommits::has_texts(WallTime before) const {
    return std::ranges::any_of(
        records_, [before](const auto& item) { return has_old_texts(*item.second, before); });
}

const TransactionRecord* LastCommits::of(const ParticipantName& participant) const {
    const auto found = records_.find(participant);
    return found == records_.end() ? nullptr : found->second.get();
}

std::vector<LastCommits::Record> LastCommits::capture() const {
    std::vector<Record> all;
    all.reserve(records_.size());
    for (const auto& [participant, record] : records_) {
        all.push_back(record);
    }
    std::ranges::sort(all, {}, [](const Record& record) {
        return std::tie(record->changed_index, record->begin.xid);
    });
    all.erase(std::ranges::unique(all).begin(), all.end());
    return all;
}

} // namespace concordat::core
