#include "coordinator/core/transactions/records/transaction_table.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/transactions/saga/records.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

constexpr Applied no_effect() noexcept {
    return {Applied::Effect::no_effect, nullptr};
}

/// Each neighbour in a bucket is a cache miss, because most records are old.
constexpr float entries_per_bucket = 0.25F;

/// Asks the processor for memory that is needed soon and was last used long ago.
void prefetch(const TransactionRecord& record) noexcept {
    constexpr std::size_t cache_line = 64;
    for (std::size_t at = 0; at < sizeof record; at += cache_line) {
        __builtin_prefetch(reinterpret_cast<const char*>(&record) + at);
    }
}

/// So many times fewer names are kept of sagas with plain steps alone.
constexpr std::size_t share_of_plain_names = 8;

/// Records for each Expire, so that a full history does not hold the node up.
constexpr std::size_t most_expired = 4'000;

bool has_ended_before(const FinishedRecords& records, WallTime before) {
    return !records.empty() && records.front()->finished_at < before;
}

bool may_repeat_plain_calls(const TransactionRecord& record) {
    return record.begin.nonce != 0 && !record.steps.empty() &&
           std::ranges::any_of(record.begin.branches, [](const BranchSpec& branch) {
               return branch.step->is_plain() || branch.step->has_plain_undo();
           });
}

} // namespace

TransactionTable::TransactionTable(RetentionLimits limits)
    : names_(0), plain_names_(0), aborts_(0, 0) {
    set_limits(limits);
    transactions_.max_load_factor(entries_per_bucket);
    by_key_.max_load_factor(entries_per_bucket);
}

void TransactionTable::set_limits(const RetentionLimits& limits) {
    limits_ = limits;
    names_.set_limit(limits.remembered_names);
    plain_names_.set_limit(limits.remembered_names / share_of_plain_names);
    aborts_.set_limits(limits.finished_transactions, limits.finished_bytes / 4);
}

std::pair<const std::shared_ptr<TransactionRecord>&, bool>
TransactionTable::find_or_make(const Xid& xid) {
    const auto [place, is_new] = transactions_.try_emplace(xid);
    if (is_new) {
        place->second = std::make_shared<TransactionRecord>();
        aborts_.drop(xid);
        unfinished_.insert(place->first.value());
    }
    return {place->second, is_new};
}

Applied TransactionTable::take(LogIndex index, Begin&& begin) {
    note_server_xid(begin.xid);
    const auto [place, is_new] = find_or_make(begin.xid);
    TransactionRecord& record = *place;
    if (!is_new) {
        return {Applied::Effect::no_effect, &record};
    }
    record.begin = std::move(begin);
    if (const std::string& key = record.begin.idempotency_key; !key.empty()) {
        record.has_key = by_key_.try_emplace(key, &record).second;
    }
    record.begun_index = index;
    record.changed_index = index;
    record.arrival = ++arrivals_;
    note_new_steps(record);
    return {Applied::Effect::changed, &record};
}

Applied TransactionTable::take(LogIndex index, Enlist&& enlist) {
    TransactionRecord* record = find_to_change(enlist.xid);
    if (record == nullptr || record->state != TransactionState::active) {
        return {Applied::Effect::no_effect, record};
    }
    record->begin.branches.push_back(std::move(enlist.branch));
    note_new_steps(*record);
    record->changed_index = index;
    return {Applied::Effect::changed, record};
}

Applied TransactionTable::take(LogIndex index, const Precommit& precommit) {
    TransactionRecord* record = find_to_change(precommit.xid);
    if (record == nullptr || record->state != TransactionState::active) {
        return {Applied::Effect::no_effect, record};
    }
    move_to(*record, TransactionState::precommitted);
    record->precommitted_at = precommit.at;
    record->changed_index = index;
    if (coordinator_accepts(record->begin.branches.size())) {
        record->acceptor.emplace();
    }
    return {Applied::Effect::changed, record};
}

Applied TransactionTable::take(LogIndex, const Promise& promise) {
    TransactionRecord* record = find_to_change(promise.xid);
    if (record == nullptr || record->state != TransactionState::precommitted || !record->acceptor ||
        promise.ballot <= record->acceptor->promised) {
        return {Applied::Effect::no_effect, record};
    }
    record->acceptor->promised = promise.ballot;
    return {Applied::Effect::changed, record};
}

Applied TransactionTable::take(LogIndex, const Accept& accept) {
    TransactionRecord* record = find_to_change(accept.xid);
    if (record == nullptr || record->state != TransactionState::precommitted || !record->acceptor ||
        accept.ballot < record->acceptor->promised) {
        return {Applied::Effect::no_effect, record};
    }
    record->acceptor = AcceptorRecord{accept.ballot, accept.ballot, accept.value};
    return {Applied::Effect::changed, record};
}

Applied TransactionTable::take(LogIndex index, Decide&& decide) {
    TransactionRecord* record = find_to_change(decide.xid);
    if (record == nullptr) {
        // A commit of something that is unknown was decided otherwise and forgotten meanwhile.
        return decide.outcome == Outcome::aborted || decide.resolves
                   ? make_tombstone(index, std::move(decide))
                   : no_effect();
    }
    const bool too_late_to_abort = record->state == TransactionState::precommitted &&
                                   decide.outcome == Outcome::aborted &&
                                   decide.reason != DecisionReason::participants_terminated;
    if (is_decided(record->state) || too_late_to_abort) {
        return {Applied::Effect::no_effect, record};
    }
    move_to(*record, decide.outcome == Outcome::committed ? TransactionState::committing
                                                          : TransactionState::aborting);
    decide.xid = record->begin.xid; // a decoded command has a text of its own
    record->evidence = std::max(record->evidence, decide.evidence);
    record->decision = std::move(decide);
    record->changed_index = index;
    note_decision_on_steps(*record);
    if (!keeps_payloads(record->begin)) {
        drop_payloads(*record);
    }
    return {Applied::Effect::changed, record};
}

Applied TransactionTable::take(LogIndex index, const StepBegun& begun) {
    TransactionRecord* record = find_to_change(begun.xid);
    if (record == nullptr || is_finished(record->state) || begun.step >= record->steps.size()) {
        return {Applied::Effect::no_effect, record};
    }
    note_begin_of_step(*record, begun);
    record->changed_index = index;
    return {Applied::Effect::changed, record};
}

Applied TransactionTable::take(LogIndex index, StepEnded&& ended) {
    TransactionRecord* record = find_to_change(ended.xid);
    if (record == nullptr || is_finished(record->state) || ended.step >= record->steps.size()) {
        return {Applied::Effect::no_effect, record};
    }
    record->evidence = std::max(record->evidence, ended.evidence);
    note_end_of_step(*record, std::move(ended));
    record->changed_index = index;
    return {Applied::Effect::changed, record};
}

Applied TransactionTable::take(LogIndex, BranchResult&& returned) {
    TransactionRecord* record = find_to_change(returned.xid);
    if (record == nullptr || is_decided(record->state) ||
        returned.branch >= record->begin.branches.size()) {
        return {Applied::Effect::no_effect, record};
    }
    if (record->steps.empty()) {
        record->results.resize(record->begin.branches.size());
        record->results[returned.branch] = std::move(returned.result);
    } else {
        record->steps[returned.branch].result = std::move(returned.result);
    }
    return {Applied::Effect::changed, record};
}

Applied TransactionTable::take(LogIndex, const Expire& expire) {
    std::size_t left = most_expired;
    for (; left > 0 && has_ended_before(finished_, expire.before); --left) {
        forget_oldest();
    }
    for (left += most_expired; left > 0 && has_ended_before(aborts_.capture(), expire.before);
         --left) {
        aborts_.forget_oldest();
    }
    last_commits_.drop_texts(expire.before);
    expired_before_ = std::max(expired_before_, expire.before);
    return {};
}

bool TransactionTable::has_texts_before(WallTime before) const {
    return has_ended_before(finished_, before) || has_ended_before(aborts_.capture(), before) ||
           last_commits_.has_texts(before);
}

Applied TransactionTable::take(LogIndex index, const LeaderEpoch& epoch) {
    epoch_ = Epoch{index.value()};
    leader_ = epoch.leader;
    closed_below_ = LogIndex{1};
    return {};
}

Applied TransactionTable::make_tombstone(LogIndex index, Decide&& decide) {
    const auto [place, is_new] = find_or_make(decide.xid);
    CONCORDAT_ASSERT(is_new);
    TransactionRecord& record = *place;
    record.begin.xid = decide.xid;
    record.begin.created_at = decide.at;
    record.begun_index = index;
    record.changed_index = index;
    const WallTime at = decide.at;
    record.begin.run = decide.run;
    move_to(record, decide.outcome == Outcome::aborted ? TransactionState::aborting
                                                       : TransactionState::committing);
    record.decision = std::move(decide);
    finish(place, at);
    return {Applied::Effect::changed, &record};
}

Applied TransactionTable::take(LogIndex index, const End& end) {
    const auto place = transactions_.find(end.xid);
    if (place == transactions_.end()) {
        return no_effect();
    }
    TransactionRecord& record = *place->second;
    if (!is_decided(record.state) || is_finished(record.state)) {
        return {Applied::Effect::no_effect, &record};
    }
    record.changed_index = index;
    // The newest finished record is never the one that is forgotten: the pointer stays valid.
    finish(place->second, end.at);
    return {Applied::Effect::changed, &record};
}

void TransactionTable::note_server_xid(const Xid& xid) {
    const auto parts = parse_server_xid(xid);
    if (parts && parts->epoch == epoch_ && parts->sequence >= closed_below_.value()) {
        closed_below_ = LogIndex{parts->sequence + 1};
    }
}

void TransactionTable::move_to(TransactionRecord& record, TransactionState state) {
    CONCORDAT_ASSERT(may_follow(record.state, state));
    record.state = state;
}

void TransactionTable::finish(const std::shared_ptr<TransactionRecord>& ended, WallTime at) {
    TransactionRecord& record = *ended;
    move_to(record, record.state == TransactionState::committing ? TransactionState::committed
                                                                 : TransactionState::aborted);
    record.finished_at = at;
    record.begin.capability = {}; // readers need names and outcome
    note_end_of_steps(record);
    if (keeps_payloads(record.begin)) {
        drop_payloads(record);
    }
    auto node = unfinished_.extract(record.begin.xid.value());
    CONCORDAT_ASSERT(!node.empty());
    finished_like(record).insert(std::move(node));
    finished_.push_back(ended);
    finished_bytes_ += text_bytes(record);
    while (finished_.size() > std::max<std::size_t>(1, limits_.finished_transactions) ||
           (finished_.size() > 1 && finished_bytes_ > limits_.finished_bytes)) {
        forget_oldest();
    }
}

const Decide& decision_of(const TransactionRecord& record) {
    CONCORDAT_ASSERT(record.decision.has_value());
    return *record.decision;
}

SharedBytes visible_result(const TransactionRecord& record, std::size_t branch) {
    const auto is = [&record](Outcome outcome) {
        return record.decision && record.decision->outcome == outcome;
    };
    if (record.steps.empty()) {
        return is(Outcome::committed) && branch < record.results.size() ? record.results[branch]
                                                                        : nullptr;
    }
    const StepRecord& step = record.steps[branch];
    const bool is_released = record.begin.branches[branch].step->hold && is(Outcome::aborted);
    return step.how == StepEnd::refused || is_released ? nullptr : step.result;
}

std::size_t text_bytes(const TransactionRecord& record) noexcept {
    // These weights decide which records all nodes forget, so they must not follow sizeof.
    constexpr std::size_t of_branch = 128;
    constexpr std::size_t of_step = 384;
    constexpr std::size_t of_metadata_entry = 112;
    constexpr std::size_t allowance = 512; // the number of records limits this part
    const Begin& begin = record.begin;
    const std::size_t parts = of_branch * begin.branches.size() + of_step * record.steps.size() +
                              of_metadata_entry * begin.metadata.size() +
                              begin.idempotency_key.size() + begin.tracestate.size();
    std::size_t bytes = std::max(parts, allowance) - allowance + bytes_of(begin.metadata) +
                        decision_of(record).detail.size();
    for (const StepRecord& step : record.steps) {
        bytes += step.result ? step.result->size() : 0;
    }
    for (const SharedBytes& result : record.results) {
        bytes += result ? result->size() : 0;
    }
    if (begin.joined) {
        for (const BranchSpec& branch : begin.branches) {
            bytes += branch.step->joined ? weight::of(*branch.step->joined) : 0;
        }
    }
    return bytes;
}

void TransactionTable::forget_oldest() {
    const auto place = transactions_.find(finished_.front()->begin.xid);
    finished_.pop_front();
    if (!finished_.empty()) {
        prefetch(*finished_.front()); // the next one to be forgotten
    }
    CONCORDAT_ASSERT(place != transactions_.end() && is_finished(place->second->state));
    const TransactionRecord& record = *place->second;
    const Decide& decision = decision_of(record);
    const Ending ending{record.begin.protocol, record.begin.mode, decision.outcome, decision.reason,
                        record.finished_at.value_or(decision.at)};
    const std::string& key = record.begin.idempotency_key;
    const auto remember_in = [&](FinishedNames& names) {
        names.remember(FinishedNames::Kind::xid, place->first.value(), record.begin.digest, ending);
        if (!key.empty()) {
            names.remember(FinishedNames::Kind::idempotency_key, key, record.begin.digest, ending);
        }
    };
    remember_in(names_);
    if (may_repeat_plain_calls(record)) {
        remember_in(plain_names_);
    }
    if (record.has_key) {
        by_key_.erase(key);
    }
    finished_bytes_ -= text_bytes(record);
    finished_like(record).erase(place->first.value());
    if (record.state == TransactionState::aborted) {
        aborts_.remember(place->second);
    }
    last_commits_.remember(place->second);
    transactions_.erase(place);
}

const TransactionRecord* TransactionTable::find(const Xid& xid) const {
    const auto place = transactions_.find(xid);
    return place == transactions_.end() ? nullptr : place->second.get();
}

std::optional<FinishedNames::Found> TransactionTable::find_name(FinishedNames::Kind kind,
                                                                std::string_view name,
                                                                const Digest& digest) const {
    const auto found = names_.find(kind, name, digest);
    return found || plain_names_.size() == 0 ? found : plain_names_.find(kind, name, digest);
}

/// Once decided, nobody is asked to prepare any more. What undoes a step of a saga goes as well.
void TransactionTable::drop_payloads(TransactionRecord& record) {
    static const SharedBytes empty = std::make_shared<const std::string>();
    for (BranchSpec& branch : record.begin.branches) {
        branch.payload = empty;
        if (branch.step && branch.step->undo) {
            Undo undo = *branch.step->undo;
            undo.payload.reset();
            Step step = *branch.step;
            step.undo = std::move(undo);
            branch.step = std::make_shared<const Step>(std::move(step));
        }
    }
}

TransactionRecord* TransactionTable::find_to_change(const Xid& xid) {
    const auto place = transactions_.find(xid);
    return place == transactions_.end() ? nullptr : place->second.get();
}

const TransactionRecord* TransactionTable::find_by_key(std::string_view idempotency_key) const {
    const auto place = by_key_.find(idempotency_key);
    return place == by_key_.end() ? nullptr : place->second;
}

WallTime TransactionTable::complete_since() const {
    if (finished_.empty()) {
        return expired_before_;
    }
    const bool has_forgotten = names_.size() > 0 || names_.is_full();
    return has_forgotten ? finished_.front()->finished_at.value_or(WallTime{}) : WallTime{};
}

bool TransactionTable::is_closed(const Xid& xid) const {
    const auto parts = parse_server_xid(xid);
    if (!parts || transactions_.contains(xid)) {
        return false;
    }
    return parts->epoch < epoch_ ||
           (parts->epoch == epoch_ && parts->sequence < closed_below_.value());
}

// ------------------------------------------------------------------------------------ snapshots

void TransactionTable::capture(SnapshotContent& content) const {
    content.epoch = epoch_;
    content.leader = leader_;
    content.closed_below = closed_below_;
    content.unfinished.reserve(unfinished_.size());
    for (const std::string_view xid : unfinished_) {
        content.unfinished.push_back(
            std::make_shared<const TransactionRecord>(*transactions_.at(Xid{std::string(xid)})));
    }
    content.finished = finished_;
    content.expired_before = expired_before_;
    content.names = names_.capture();
    content.plain_names = plain_names_.capture();
    content.aborts = aborts_.capture();
    if (!content.stamp.empty()) {
        content.last_commits = last_commits_.capture();
        content.has_all_last_commits = !last_commits_.has_gap();
    }
}

void TransactionTable::restore(SnapshotContent& content) {
    set_limits(content.limits.value_or(limits_));
    unfinished_.clear();
    committed_.clear();
    aborted_.clear();
    finished_ = {};
    finished_bytes_ = 0;
    expired_before_ = content.expired_before;
    by_key_.clear();
    transactions_.clear();
    epoch_ = content.epoch;
    leader_ = content.leader;
    closed_below_ = std::max(content.closed_below, LogIndex{1});
    // What is restored takes the place of what was captured in memory.
    for (; !content.unfinished.empty(); content.unfinished.pop_back()) {
        restore(*content.unfinished.back());
    }
    for (; !content.finished.empty(); content.finished.pop_front()) {
        restore(*content.finished.front());
    }
    names_.restore(std::move(content.names));
    plain_names_.restore(std::move(content.plain_names));
    aborts_.restore(content.aborts);
    last_commits_ = {};
    for (const LastCommits::Record& record : content.last_commits) {
        last_commits_.remember(record);
    }
    if (!content.has_all_last_commits && complete_since() != WallTime{}) {
        last_commits_.note_gap();
    }
}

void TransactionTable::restore(const TransactionRecord& captured) {
    const auto [place, is_new] = transactions_.try_emplace(captured.begin.xid);
    CONCORDAT_ASSERT(is_new);
    place->second = std::make_shared<TransactionRecord>(captured);
    TransactionRecord& record = *place->second;
    if (record.decision) {
        record.decision->xid = record.begin.xid; // one text for both
    }
    if (is_decided(record.state) && !keeps_payloads(record.begin)) {
        drop_payloads(record); // version 0.1.0 kept them until the end
    }
    if (record.has_key) {
        by_key_.emplace(record.begin.idempotency_key, &record);
    }
    if (is_finished(record.state)) {
        finished_like(record).insert(place->first.value());
        finished_.push_back(place->second);
        finished_bytes_ += text_bytes(record);
    } else {
        unfinished_.insert(place->first.value());
    }
}

} // namespace concordat::core
