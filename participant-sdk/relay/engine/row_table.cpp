#include "participant-sdk/relay/engine/row_table.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <algorithm>
#include <cstdlib>

namespace concordat::relay {
namespace {

// A relay that went on could delete an event that Kafka lacks, or reorder a key. Stopping is safe,
// because the rows stay in the outbox. A waiting row may change only when it is next in its batch.
void assert_state(const Row& row, Row::State expected) {
    const bool is_next = &row == row.batch->rows.data() + row.batch->next;
    if (row.state != expected || (expected == Row::State::waiting && !is_next)) {
        daemon::log_event(
            daemon::Severity::error, "terminated",
            {{"reason", "a row of the outbox is in an impossible state"}, {"id", row.id}});
        std::abort();
    }
}

} // namespace

// Once the first of them was made anew, each is in a batch of its own.
std::vector<const Row*> RowTable::rows_on_trial() const {
    std::vector<const Row*> out;
    if (on_trial_ == 0) {
        return out;
    }
    for (const auto& batch : batches_) {
        const Row& row = batch->rows.front();
        if (row.state == Row::State::sent && row.topic->stalled) {
            out.push_back(&row);
        }
    }
    return out;
}

void RowTable::add(std::unique_ptr<Batch> batch) {
    if (batch == nullptr || batch->rows.empty()) {
        return;
    }
    batch->unfinished = batch->rows.size();
    for (const Row& row : batch->rows) {
        known_.insert(row.id);
        ++in_bucket_[row.bucket];
    }
    bytes_ += batch->bytes;
    waiting_.push_back(batch.get());
    batches_.push_back(std::move(batch));
}

void RowTable::set_aside(Row& row, Topic& topic) {
    assert_state(row, Row::State::waiting);
    ++row.batch->next;
    row.state = Row::State::set_aside;
    row.topic = &topic;
    ++topic.set_aside;
    topic.partitions.waits(row.partition);
    set_aside_.push_back(&row);
}

void RowTable::put_alone(Batch& batch, Row& row) {
    assert_state(row, Row::State::waiting);
    std::unique_ptr<Batch> alone = batch.row_alone(row);
    bytes_ += alone->bytes;
    waiting_.push_front(alone.get());
    batches_.push_back(std::move(alone));
    ++batch.next;
    finish(row);
}

void RowTable::mark_sent(Row& row, Topic& topic) {
    take_from_queue(row);
    row.state = Row::State::sent;
    row.topic = &topic;
    if (row.partition >= 0) {
        topic.partitions.sent(row.partition, std::chrono::steady_clock::now());
    }
    if (topic.stalled) {
        ++on_trial_;
    }
    ++topic.at_kafka;
}

void RowTable::set_stalled(Topic& topic, bool stalled) noexcept {
    if (topic.stalled == stalled) {
        return;
    }
    topic.stalled = stalled;
    on_trial_ = stalled ? on_trial_ + topic.at_kafka : on_trial_ - topic.at_kafka;
}

void RowTable::acknowledge(Row& row) {
    assert_state(row, Row::State::sent);
    acknowledged_.push_back(row.batch->identity(row));
    finish(row);
}

void RowTable::drop(Row& row) {
    take_from_queue(row);
    forget(row.id, row.bucket);
    finish(row);
}

void RowTable::give_up(Row& row) {
    assert_state(row, Row::State::sent);
    note_dropped(row.id);
    forget(row.id, row.bucket);
    finish(row);
}

void RowTable::drop_all_waiting() {
    for (Row* row : std::exchange(set_aside_, {})) {
        note_dropped(row->id);
        drop(*row); // the last one may take the batch with it
    }
    while (!waiting_.empty()) {
        Batch& batch = *waiting_.front();
        if (batch.next < batch.rows.size()) {
            note_dropped(batch.rows[batch.next].id);
        }
        waiting_.pop_front();
        for (std::size_t left = batch.rows.size() - batch.next; left > 0; --left) {
            drop(batch.rows[batch.next]); // as above
        }
    }
}

void RowTable::give_up_all_sent() {
    std::vector<Row*> sent;
    for (const auto& batch : batches_) {
        for (Row& row : batch->rows) {
            if (row.state == Row::State::sent) {
                sent.push_back(&row);
            }
        }
    }
    for (Row* row : sent) {
        give_up(*row);
    }
}

const std::vector<RowIdentity>& RowTable::begin_delete(std::size_t count) {
    const auto end =
        acknowledged_.begin() + static_cast<std::ptrdiff_t>(std::min(acknowledged_.size(), count));
    deleting_.assign(acknowledged_.begin(), end);
    acknowledged_.erase(acknowledged_.begin(), end);
    // In the order of the index and of the table.
    std::ranges::sort(deleting_, {}, &RowIdentity::id);
    return deleting_;
}

void RowTable::end_delete() {
    for (const RowIdentity& row : deleting_) {
        forget(row.id, static_cast<std::size_t>(row.bucket));
    }
    deleting_.clear();
}

void RowTable::undo_delete() {
    acknowledged_.insert(acknowledged_.end(), deleting_.begin(), deleting_.end());
    deleting_.clear();
}

// Its turn has come. Who feeds the rows that were set aside takes it from their list.
void RowTable::take_from_queue(Row& row) {
    if (row.state == Row::State::set_aside) {
        --row.topic->set_aside;
        row.topic->partitions.waits_no_more(row.partition);
    } else {
        assert_state(row, Row::State::waiting);
        ++row.batch->next;
    }
}

void RowTable::forget(std::int64_t id, std::size_t bucket) {
    known_.erase(id);
    --in_bucket_[bucket];
}

// Takes the row out of its batch, and the batch out of memory with its last row.
void RowTable::finish(Row& row) {
    Batch* batch = row.batch;
    if (row.state == Row::State::sent) {
        --row.topic->at_kafka;
        if (row.partition >= 0) {
            row.topic->partitions.reported(row.partition);
        }
        if (row.topic->stalled) {
            --on_trial_;
        }
    }
    row.state = Row::State::finished;
    if (--batch->unfinished > 0) {
        return;
    }
    bytes_ -= batch->bytes;
    std::erase(waiting_, batch);
    std::erase_if(batches_, [batch](const auto& owned) { return owned.get() == batch; });
}

} // namespace concordat::relay
