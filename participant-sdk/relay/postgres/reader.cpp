#include "participant-sdk/relay/postgres/reader.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace concordat::relay {
namespace {

// The columns that every reading statement selects, in this order.
namespace row_column {
constexpr int bucket = 0;
constexpr int id = 1;
constexpr int event_id = 2;
constexpr int created_at = 3;
constexpr int topic = 4;
constexpr int key = 5;
constexpr int type = 6;
constexpr int headers = 7;
constexpr int payload = 8; // NULL above the limit, unless the window names the row
constexpr int payload_bytes = 9;
} // namespace row_column

// Microseconds since 1970 from the server's binary timestamp, which counts from 2000.
[[nodiscard]] constexpr std::int64_t from_server_time(std::int64_t microseconds) noexcept {
    return microseconds + 946'684'800'000'000;
}

// The first row carries, under bucket -1, the snapshot (as topic), the database's clock (as
// created_at), the last id drawn (as id) and the distance from the snapshot's xmax to the next
// transaction number (as payload_bytes): age() counts from there. The latter two are looked up
// after the snapshot was taken, which the cursor allows for.
//
// The last id is asked of the function, which waits for the sequence's page. The sequence's row may
// not be read: nextval() writes the number of its log record into it, up to 32 ids ahead, and then
// the right one, and a SELECT looks at the row after it has given the page free. Ids taken for
// drawn that were not are passed by, and their rows wait for the sweep. NULL: the sequence was
// never used, or (PostgreSQL 18) may not be read.
constexpr const char* sql_window =
    "SELECT -1::smallint AS bucket, "
    "coalesce(pg_sequence_last_value('concordat_outbox_id_seq'::regclass), "
    " CASE WHEN has_sequence_privilege('concordat_outbox_id_seq', 'USAGE, SELECT') THEN 0 END) "
    "AS id, "
    "NULL::uuid AS event_id, clock_timestamp() AS created_at, pg_current_snapshot()::text AS topic,"
    " NULL::bytea AS key, NULL::text AS type, NULL::jsonb AS headers, NULL::bytea AS payload, "
    "age(pg_snapshot_xmax(pg_current_snapshot())::xid) AS payload_bytes "
    "UNION ALL "
    "SELECT bucket, id, event_id, created_at, topic, key, type, headers, "
    "CASE WHEN octet_length(payload) <= $4 OR id IN (SELECT unnest($5::bigint[])) THEN payload "
    "END, octet_length(payload) "
    "FROM concordat_outbox WHERE bucket = ANY($1) AND id > $2 AND id <= $3";

constexpr const char* sql_late =
    "SELECT bucket, id, event_id, created_at, topic, key, type, headers, "
    "CASE WHEN octet_length(payload) <= $4 THEN payload END, octet_length(payload) "
    "FROM concordat_outbox WHERE bucket = ANY($1) AND id > $2 AND id <= $3 AND xid = ANY($5) LIMIT "
    "$6";

constexpr const char* sql_seek =
    "SELECT min(o.id) FROM unnest($1::smallint[]) AS b (bucket) CROSS JOIN LATERAL "
    "(SELECT id FROM concordat_outbox WHERE bucket = b.bucket AND id > $2 ORDER BY id LIMIT 1) o";

constexpr std::int64_t never = std::numeric_limits<std::int64_t>::max();

StoredRow stored_row(const Result& result, int row) {
    const auto nullable = [&](int column) {
        return result.is_null(row, column) ? std::nullopt
                                           : std::optional(result.bytes(row, column));
    };
    auto headers = nullable(row_column::headers);
    if (headers) {
        headers->remove_prefix(1); // the binary form of jsonb is a version byte and the text
    }
    return {.id = result.int64(row, row_column::id),
            .bucket = static_cast<std::uint16_t>(result.int16(row, row_column::bucket)),
            .view = {.event_id = result.bytes(row, row_column::event_id),
                     .created_at_us = from_server_time(result.int64(row, row_column::created_at)),
                     .topic = result.bytes(row, row_column::topic),
                     .key = nullable(row_column::key),
                     .type = result.bytes(row, row_column::type),
                     .headers_json = headers},
            .payload = nullable(row_column::payload),
            .payload_bytes = result.is_null(row, row_column::payload_bytes)
                                 ? 0
                                 : result.int32(row, row_column::payload_bytes)};
}

} // namespace

PostgresReader::PostgresReader(const Options& options, RowTable& rows, Telemetry& telemetry,
                               const std::unique_ptr<Connection>& connection)
    : Reader(options, rows, telemetry),
      connection_(connection),
      cursor_(static_cast<std::int64_t>(options.pipeline.batch_rows),
              options.pipeline.batch_bytes()) {}

OrError<> PostgresReader::send(Step step, const char* sql, const Parameters& parameters) {
    step_ = step;
    begin();
    return connection_->send(sql, parameters);
}

OrError<> PostgresReader::poll(const std::vector<std::int16_t>& buckets, const Holds& /*holds*/,
                               std::vector<std::int64_t> large) {
    if (cursor_.wants_seek()) {
        return send(Step::seek, sql_seek,
                    Parameters().int16_array(buckets).int64(cursor_.position()));
    }
    const ReadCursor::Window window = cursor_.window();
    buckets_ = buckets;
    return send(Step::window, sql_window,
                Parameters()
                    .int16_array(buckets_)
                    .int64(window.after)
                    .int64(window.upto)
                    .int32(static_cast<std::int32_t>(options_.pipeline.inline_payload_bytes))
                    .int64_array(large));
}

OrError<> PostgresReader::finish(Result result) {
    if (!end()) {
        return {};
    }
    switch (step_) {
    case Step::window:
        return take_window(std::move(result));
    case Step::late:
        take_late(std::move(result));
        break;
    case Step::seek:
        cursor_.skip_to(result.rows() == 1 && !result.is_null(0, 0) ? result.int64(0, 0) : never);
        break;
    }
    return {};
}

OrError<> PostgresReader::take_window(Result result) {
    ReadCursor::Observation seen;
    for (int row = 0; row < result.rows(); ++row) {
        if (result.int16(row, row_column::bucket) >= 0) {
            continue;
        }
        if (result.is_null(row, row_column::id)) {
            return std::unexpected(
                DatabaseError{.detail = "concordat_outbox_id_seq may not be read"});
        }
        const auto snapshot = Snapshot::parse(result.bytes(row, row_column::topic));
        if (!snapshot) {
            daemon::log_event(daemon::Severity::error, "unreadable_snapshot");
            return {};
        }
        seen.snapshot = *snapshot;
        const auto running = std::max(0, result.int32(row, row_column::payload_bytes));
        seen.snapshot.next = snapshot->xmax + static_cast<std::uint64_t>(running);
        seen.last_drawn = result.int64(row, row_column::id);
        compare_clocks(from_server_time(result.int64(row, row_column::created_at)));
    }
    if (seen.last_drawn < cursor_.last_drawn()) {
        // TRUNCATE does so. A new connection begins with the first id.
        return std::unexpected(
            DatabaseError{.detail = "concordat_outbox gives out its ids anew: reading from the "
                                    "first one"});
    }

    auto [batch, rest, missing_bytes] = decode(std::move(result));
    seen.rows = batch->rows.size();
    seen.bytes = batch->bytes + missing_bytes;
    seen.highest_id = batch->rows.empty() ? 0 : batch->rows.back().id;
    const bool more = seen.last_drawn > cursor_.window().upto;
    late_ = cursor_.advance(seen);
    if (rest) {
        cursor_.rewind_to(*rest);
    }
    note_poll(seen.rows, more || rest, late_.has_value());
    if (!late_) {
        enqueue(std::move(batch));
        return {};
    }
    behind_late_ = std::move(batch);
    // Of the window's buckets, whatever became of the leases since: the cursor asks only once, and
    // rows that may not be published are dropped in their turn, to be read again.
    return send(Step::late, sql_late,
                Parameters()
                    .int16_array(buckets_)
                    .int64(late_->after)
                    .int64(late_->upto)
                    .int32(static_cast<std::int32_t>(options_.pipeline.inline_payload_bytes))
                    .xid8_array(late_->transactions)
                    .int64(static_cast<std::int64_t>(options_.pipeline.batch_rows)));
}

void PostgresReader::take_late(Result result) {
    if (!late_) {
        return; // only asked for with them
    }
    if (static_cast<std::size_t>(result.rows()) >= options_.pipeline.batch_rows) {
        // A large transaction: its rows are read window by window, with everything behind them.
        const std::int64_t first = late_->after + 1;
        late_.reset();
        rewind(first);
        return;
    }
    auto [batch, rest, missing_bytes] = decode(std::move(result));
    telemetry_.rows_late.fetch_add(batch->rows.size(), std::memory_order_relaxed);
    if (!batch->rows.empty()) {
        pace(batch->rows.size(), false);
    }
    enqueue(std::move(batch));
    late_.reset();
    if (rest) {
        go_back(*rest); // the window's rows must not pass that row, so they come again
        hurry();
    }
    enqueue(std::move(behind_late_));
}

Reader::Taken PostgresReader::decode(Result result) {
    std::vector<StoredRow> stored;
    stored.reserve(static_cast<std::size_t>(result.rows()));
    for (int row = 0; row < result.rows(); ++row) {
        if (result.int16(row, row_column::bucket) >= 0) {
            stored.push_back(stored_row(result, row));
        }
    }
    return make_batch(std::move(stored), std::make_shared<Result>(std::move(result)));
}

void PostgresReader::go_back(std::int64_t id) {
    std::int64_t lowest = id;
    if (is_busy() && step_ == Step::late && late_) {
        // The cursor believes that these were read.
        lowest = std::min(lowest, late_->after + 1);
    }
    if (behind_late_ != nullptr && !behind_late_->rows.empty()) {
        lowest = std::min(lowest, behind_late_->rows.front().id);
    }
    behind_late_.reset();
    late_.reset();
    cursor_.rewind_to(lowest);
}

} // namespace concordat::relay
