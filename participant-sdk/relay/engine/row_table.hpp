// The rows in memory, from the moment they are read until they are known to be deleted.
//
// What: a batch is one result of the database, and its rows wait in order for their turn. Some are
// set aside until their partition is open; the others are at Kafka, or acknowledged and to be
// deleted. A row that is dropped is forgotten, to be read again: the lowest of them is remembered.
//
// Threading: one owner. Ownership: batches belong to the table, each until its last row is
// finished; topics belong to others and outlive their rows.
#pragma once

#include "participant-sdk/relay/engine/batch.hpp"
#include "participant-sdk/relay/engine/grant.hpp"

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <unordered_set>
#include <utility>
#include <vector>

namespace concordat::relay {

class RowTable {
public:
    // ---- What is there.
    [[nodiscard]] const std::unordered_set<std::int64_t>& known() const noexcept { return known_; }
    [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }
    [[nodiscard]] std::size_t in_bucket(std::size_t bucket) const { return in_bucket_[bucket]; }
    // Rows at Kafka that try a stalled topic: they may stay there for hours.
    [[nodiscard]] std::size_t on_trial() const noexcept { return on_trial_; }
    [[nodiscard]] std::vector<const Row*> rows_on_trial() const;
    [[nodiscard]] bool has_only_trials() const noexcept { return known_.size() == on_trial_; }

    // ---- Reading.
    void add(std::unique_ptr<Batch> batch); // or nothing

    // ---- Sending.
    // The batch whose rows are next; null: none waits.
    [[nodiscard]] Batch* next_batch() const {
        return waiting_.empty() ? nullptr : waiting_.front();
    }
    void pop_batch() { waiting_.pop_front(); }
    void set_aside(Row& row, Topic& topic);
    // They go before all others. Who sends one takes it from the list.
    [[nodiscard]] std::list<Row*>& rows_set_aside() noexcept { return set_aside_; }
    // It becomes the next batch, all alone, and does not keep its neighbours in memory.
    void put_alone(Batch& batch, Row& row);
    void mark_sent(Row& row, Topic& topic);
    void set_stalled(Topic& topic, bool stalled) noexcept;

    // ---- The end of a row.
    void acknowledge(Row& row);
    void drop(Row& row);    // before it was sent
    void give_up(Row& row); // after that, not acknowledged; remembered as dropped
    void drop_all_waiting();
    void give_up_all_sent();

    void note_dropped(std::int64_t id) noexcept {
        lowest_dropped_ = lowest_dropped_ == 0 ? id : std::min(lowest_dropped_, id);
    }
    [[nodiscard]] std::int64_t lowest_dropped() const noexcept { return lowest_dropped_; }
    [[nodiscard]] std::int64_t take_lowest_dropped() noexcept {
        return std::exchange(lowest_dropped_, 0); // 0: none
    }

    // ---- Deleting. One statement at a time.
    [[nodiscard]] std::size_t acknowledged() const noexcept { return acknowledged_.size(); }
    [[nodiscard]] const std::vector<RowIdentity>& deleting() const noexcept { return deleting_; }
    // Up to `count` of those that were acknowledged, by id.
    const std::vector<RowIdentity>& begin_delete(std::size_t count);
    void end_delete();
    // It is not known whether it was carried out: deleting again does no harm.
    void undo_delete();

private:
    void take_from_queue(Row& row);
    void forget(std::int64_t id, std::size_t bucket);
    void finish(Row& row);

    std::list<std::unique_ptr<Batch>> batches_;
    std::deque<Batch*> waiting_; // with rows that wait to be sent, in order
    std::list<Row*> set_aside_;
    std::unordered_set<std::int64_t> known_; // read, and not known to be deleted
    std::array<std::size_t, bucket_count> in_bucket_{};
    std::size_t bytes_ = 0;
    std::size_t on_trial_ = 0;
    std::int64_t lowest_dropped_ = 0;
    std::vector<RowIdentity> acknowledged_;
    std::vector<RowIdentity> deleting_;
};

} // namespace concordat::relay
