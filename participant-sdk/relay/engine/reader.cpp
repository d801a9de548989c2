#include "participant-sdk/relay/engine/reader.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace concordat::relay {
namespace {

// Limits one poll, whatever the window, because a MySQL result may have at most 64 MiB.
constexpr std::size_t most_large_bytes = 16U << 20U;

// Clocks that are kept right differ by less.
constexpr std::chrono::seconds clock_tolerance{60};

} // namespace

Reader::Reader(const Options& options, RowTable& rows, Telemetry& telemetry)
    : options_(options), rows_(rows), telemetry_(telemetry), pause_(options.pipeline.poll_min) {}

void Reader::begin() {
    deleted_meanwhile_.clear();
    discard_ = false;
    is_busy_ = true;
    started_ = Clock::now();
    asked_at_ = std::chrono::system_clock::now();
}

bool Reader::end() {
    is_busy_ = false;
    return !std::exchange(discard_, false);
}

OrError<> Reader::start(const std::vector<std::int16_t>& buckets, Holds& holds) {
    if (restart_pending_) {
        // Ids that are known may belong to other rows by now: they are deleted, or dropped, first.
        if (!rows_.known().empty()) {
            return {};
        }
        restart();
        restart_pending_ = false;
    }
    if (rows_.known().size() >= options_.pipeline.window_rows ||
        rows_.bytes() >= options_.pipeline.window_bytes) {
        return {};
    }
    blocked_ = false;
    if (Clock::now() < next_) {
        return {};
    }
    holds_ = &holds;
    return poll(buckets, holds, std::exchange(large_, {}));
}

void Reader::note_poll(std::size_t rows, bool more, bool awaits_late_rows) {
    const auto elapsed =
        std::chrono::duration_cast<std::chrono::microseconds>(Clock::now() - started_);
    telemetry_.polls.fetch_add(1, std::memory_order_relaxed);
    telemetry_.poll_microseconds.fetch_add(static_cast<std::uint64_t>(elapsed.count()),
                                           std::memory_order_relaxed);
    telemetry_.last_poll_microseconds = static_cast<std::uint64_t>(elapsed.count());
    pace(rows, more);
    has_read_all_ = rows == 0 && !more && !awaits_late_rows && rows_.has_only_trials() &&
                    rows_.lowest_dropped() == 0;
}

// Rows bear the database's time. Ages are reckoned by it, and so is the time stamp of old ones.
void Reader::compare_clocks(std::int64_t database_us) {
    using namespace std::chrono;
    // It was read between the question and now, whatever has delayed the answer.
    const sys_time<microseconds> there{microseconds(database_us)};
    const auto at_least = duration_cast<seconds>(asked_at_ - there);
    const auto at_most = duration_cast<seconds>(system_clock::now() - there);
    const seconds ahead = at_least >= clock_tolerance   ? at_least
                          : at_most <= -clock_tolerance ? at_most
                                                        : seconds(0);
    if (ahead != seconds(0) && clock_ahead_ == seconds(0)) {
        daemon::log_event(daemon::Severity::warning, "clocks_differ",
                          {{"seconds_ahead_of_database", ahead.count()},
                           {"message", "the database's time counts; correct this machine's, or "
                                       "the database's"}});
    }
    clock_ahead_ = ahead;
}

void Reader::pace(std::size_t rows, bool more) {
    const auto now = Clock::now();
    if (more) {
        pause_ = options_.pipeline.poll_min;
        next_ = now;
        return;
    }
    pause_ =
        rows > 0 ? options_.pipeline.poll_min : std::min(pause_ * 2, options_.pipeline.poll_max);
    next_ = now + pause_;
}

Reader::Taken Reader::make_batch(std::vector<StoredRow> stored, Memory memory) {
    Taken taken{.batch = std::make_unique<Batch>(std::move(stored), std::move(memory)), .rest = {}};
    Batch& batch = *taken.batch;
    batch.rows.reserve(batch.stored.size());
    for (std::uint32_t index = 0; index < batch.stored.size(); ++index) {
        const StoredRow& found = batch.stored[index];
        batch.bytes += found.bytes(); // the result stays in memory as a whole
        if (rows_.known().contains(found.id) || deleted_meanwhile_.contains(found.id)) {
            continue;
        }
        // The publisher would drop it, so its payload is not worth fetching.
        if (found.lacks_payload() && holds_->holds(found.view.topic, found.view.key, found.id)) {
            continue;
        }
        batch.rows.push_back({.batch = &batch,
                              .id = found.id,
                              .created_at_us = found.view.created_at_us,
                              .index = index,
                              .bucket = found.bucket,
                              .state = Row::State::waiting});
    }
    std::ranges::sort(batch.rows, {}, &Row::id);
    end_before_missing_payloads(taken);
    return taken;
}

void Reader::end_before_missing_payloads(Taken& taken) {
    Batch& batch = *taken.batch;
    const auto must_fetch = [&](const Row& row) {
        return batch.stored[row.index].lacks_payload() &&
               !batch.exceeds(row, options_.kafka.max_message_bytes);
    };
    const auto rest = std::ranges::find_if(batch.rows, must_fetch);
    if (rest == batch.rows.end()) {
        return;
    }
    taken.rest = rest->id;
    large_.clear();
    const std::size_t most_bytes = std::min(options_.pipeline.batch_bytes(), most_large_bytes);
    for (const Row& row : std::span(rest, batch.rows.end())) {
        // A payload that has come is asked for again, because its row is not taken.
        const auto size = static_cast<std::size_t>(batch.payload_bytes(row));
        if (size <= options_.pipeline.inline_payload_bytes ||
            batch.exceeds(row, options_.kafka.max_message_bytes)) {
            continue;
        }
        taken.missing_bytes += size;
        if (large_.empty() || taken.missing_bytes <= most_bytes) {
            large_.push_back(row.id);
        }
    }
    batch.rows.erase(rest, batch.rows.end());
}

void Reader::enqueue(std::unique_ptr<Batch> batch) {
    if (batch != nullptr) {
        telemetry_.rows_read.fetch_add(batch->rows.size(), std::memory_order_relaxed);
    }
    rows_.add(std::move(batch));
}

void Reader::rewind(std::int64_t id) {
    // What was read meanwhile and waits to be sent lies behind the rows that come again: it has to
    // come again as well, or it would be sent before them.
    rows_.drop_all_waiting();
    std::int64_t lowest = id;
    if (const std::int64_t dropped = rows_.take_lowest_dropped(); dropped != 0) {
        lowest = std::min(lowest, dropped);
    }
    discard();
    go_back(lowest);
    next_ = Clock::now();
}

void Reader::hurry() {
    pause_ = options_.pipeline.poll_min;
    next_ = Clock::now();
}

void Reader::lose_connection() {
    // Perhaps it crashed, or another server takes its place: what was seen counts no more.
    rewind(1);
    restart_pending_ = true;
    is_busy_ = false;
    discard_ = false;
    large_.clear();
    deleted_meanwhile_.clear();
}

} // namespace concordat::relay
