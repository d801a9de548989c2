#include "participant-sdk/relay/mysql/reader.hpp"

#include "participant-sdk/relay/mysql/fragments.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace concordat::relay {
namespace {

constexpr std::chrono::seconds rise_interval{1};
constexpr std::size_t batches_per_list = 10;

} // namespace

OrError<> MysqlReader::poll(const std::vector<std::int16_t>& buckets, const Holds& holds,
                            std::vector<std::int64_t> large) {
    Poll poll{.floor = floor_,
              .rise = std::nullopt,
              .condition = sql::of_buckets(buckets, holds.held_topics()),
              .known = {rows_.known().begin(), rows_.known().end()},
              .listed = std::exchange(listed_, {}),
              .large = std::move(large),
              .wanted = options_.pipeline.batch_rows * batches_per_list,
              .is_slow = is_slow_};
    if (const auto now = Clock::now(); now >= next_rise_) {
        next_rise_ = now + rise_interval;
        poll.rise = {.settled = settled_.advance(highest_drawn_, now), .condition = poll.condition};
    }
    if (holds.parked_keys() > 0) {
        poll.condition += sql::and_not_parked();
        poll.listed.clear(); // it may have rows of a key that was parked since
        poll.wanted = options_.pipeline.batch_rows;
        // The floor passes only keys that this relay knows as parked: only their release lowers it.
        if (poll.rise) {
            poll.rise->condition += sql::and_not_parked(
                fmt::format("p.row_id IN ({})", fmt::join(holds.parked_rows(), ",")));
        }
    }
    if (std::exchange(listed_condition_, poll.condition) != poll.condition) {
        poll.listed.clear();
    }
    begin();
    worker_.start([this, poll = std::move(poll), own_bucket = buckets.front()]() mutable {
        MysqlConnection& connection = *worker_.connection();
        connection.end_patience(options_.database);
        auto polled = run_poll(connection, options_.pipeline, std::move(poll));
        if (!polled) {
            return without_value(polled);
        }
        auto durable =
            polled->rows.empty() ? OrError<>() : durability_.await(connection, own_bucket);
        if (durable) {
            result_ = std::move(*polled);
        }
        return durable;
    });
    return {};
}

void MysqlReader::finish() {
    const auto result = std::make_shared<Polled>(std::exchange(result_, {}));
    if (end()) {
        take_rows(result);
    }
}

void MysqlReader::take_rows(const std::shared_ptr<Polled>& polled) {
    std::vector<StoredRow> stored;
    stored.reserve(polled->rows.size());
    std::ranges::transform(polled->rows, std::back_inserter(stored), stored_row);
    Taken taken = make_batch(std::move(stored), polled);
    listed_.clear();
    for (const StoredRow& row : taken.batch->stored) {
        if (taken.rest && row.id >= *taken.rest) {
            listed_.push_back(row.id);
            continue;
        }
        if (row.id < highest_read_) {
            telemetry_.rows_late.fetch_add(1, std::memory_order_relaxed);
        }
        highest_read_ = std::max(highest_read_, row.id);
    }
    listed_.insert(listed_.end(), polled->listed.begin(), polled->listed.end());
    polled->listed = std::vector<std::int64_t>(); // the batch keeps `polled` in memory
    floor_ = polled->floor;
    is_slow_ = polled->was_slow;
    uncommitted_ = polled->uncommitted.value_or(uncommitted_);
    highest_drawn_ = std::max({highest_drawn_, highest_read_, polled->highest_id});
    compare_clocks(polled->database_us);
    note_poll(polled->rows.size(), polled->has_more || taken.rest, false);
    enqueue(std::move(taken.batch));
}

// All the way: polls leave out held rows, so the caller does not know the lowest of them.
void MysqlReader::go_back(std::int64_t /*id*/) {
    floor_ = 0;
    is_slow_ = true;
    listed_.clear();
    highest_read_ = 0;
    next_rise_ = {};
}

void MysqlReader::restart() {
    durability_.forget_server();
    forget_ids();
}

void MysqlReader::forget_ids() {
    settled_ = SettledIds(options_.pipeline.longest_insert);
    highest_drawn_ = 0;
}

// The ids may have begun anew, as after a TRUNCATE.
void MysqlReader::read_missed(std::int64_t id) {
    forget_ids();
    rewind(id);
}

} // namespace concordat::relay
