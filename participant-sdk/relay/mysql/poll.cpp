#include "participant-sdk/relay/mysql/poll.hpp"

#include "participant-sdk/relay/mysql/fragments.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <limits>
#include <span>
#include <utility>

namespace concordat::relay {
namespace {

// Millions of held rows may lie above the floor, and each statement has a time limit.
constexpr std::int64_t ids_per_scan = 100'000;
// The server reads a whole payload to tell its length, and a result may have 64 MiB.
constexpr std::size_t rows_per_fetch = 250;
constexpr std::size_t fewest_rows_per_fetch = 32;
constexpr std::size_t most_uncommitted = 1000;
constexpr std::chrono::milliseconds slow_scans{250};

namespace column {
enum : std::uint8_t { id, bucket, event_id, created_at, topic, key, type, headers, payload, size };
} // namespace column

struct Scan {
    std::string_view isolation;
    std::string_view condition;
    std::int64_t after;
    std::int64_t upto;
    std::size_t limit;
    bool is_slow;
};

std::vector<std::string> begin_reading(const MysqlConnection& connection,
                                       std::string_view isolation) {
    return {mysql::fails_if_read_only, // after a switch-over the new rows are on another server
            connection.limit_idle_time(),
            fmt::format("SET TRANSACTION ISOLATION LEVEL {}", isolation),
            "START TRANSACTION READ ONLY"};
}

std::string lowest_id_above(std::int64_t id) {
    return fmt::format("SELECT MIN(id) FROM concordat_outbox WHERE id > {}", id);
}

// Begins a transaction, which it leaves open, and returns the lowest ids that meet the condition.
OrError<std::vector<std::int64_t>> scan_ids(MysqlConnection& connection, const Scan& scan) {
    std::vector<std::string> statements = begin_reading(connection, scan.isolation);
    std::vector<std::int64_t> ids;
    std::int64_t after = scan.after;
    // Both statements of a slice would pass over the deleted rows, whatever its range.
    if (scan.is_slow) {
        statements.push_back(lowest_id_above(after));
        const auto results = connection.run(std::exchange(statements, {}));
        if (!results) {
            return std::unexpected(results.error());
        }
        const std::int64_t lowest = integer(results->back().rows.at(0)[0]);
        if (lowest == 0 || lowest > scan.upto) {
            return ids;
        }
        after = lowest - 1;
    }
    while (true) {
        const std::int64_t upto = after + std::min(ids_per_scan, scan.upto - after);
        statements.push_back(lowest_id_above(upto));
        statements.push_back(
            fmt::format("SELECT id FROM {} WHERE id > {} AND id <= {} AND {} ORDER BY id LIMIT {}",
                        sql::outbox, after, upto, scan.condition, scan.limit - ids.size()));
        const auto results = connection.run(std::exchange(statements, {}));
        if (!results) {
            return std::unexpected(results.error());
        }
        for (const Cells& row : results->back().rows) {
            ids.push_back(integer(row[0]));
        }
        const std::int64_t next = integer(results->at(results->size() - 2).rows.at(0)[0]);
        if (ids.size() == scan.limit || next == 0 || next > scan.upto) {
            return ids;
        }
        after = next - 1;
    }
}

// The counter also covers deleted rows, and reading it passes over none.
OrError<std::int64_t> highest_drawn_id(MysqlConnection& connection) {
    auto counter = connection.select(
        "SELECT MAX(auto_increment), @@auto_increment_increment FROM information_schema.tables "
        "WHERE table_schema = DATABASE() AND table_name = 'concordat_outbox'");
    return std::move(counter).transform(
        [](const auto& rows) { return integer(rows.at(0)[0]) - integer(rows.at(0)[1]); });
}

// READ UNCOMMITTED sees the rows of open and of prepared transactions.
OrError<> raise_floor(MysqlConnection& connection, const Poll::Rise& rise, bool is_slow,
                      Polled& polled) {
    const auto drawn = highest_drawn_id(connection);
    polled.highest_id = drawn.value_or(0);
    if (!drawn || rise.settled <= polled.floor) {
        return without_value(drawn);
    }
    const auto lowest = scan_ids(connection, {.isolation = "READ UNCOMMITTED",
                                              .condition = rise.condition,
                                              .after = polled.floor,
                                              .upto = rise.settled,
                                              .limit = 1,
                                              .is_slow = is_slow});
    if (!lowest) {
        return std::unexpected(lowest.error());
    }
    polled.floor = lowest->empty() ? rise.settled : lowest->front() - 1;
    return without_value(connection.run({"COMMIT"}));
}

// The lowest ids, committed or not.
OrError<std::vector<std::int64_t>> written_ids(MysqlConnection& connection, const Poll& poll,
                                               std::int64_t floor) {
    auto ids = scan_ids(connection, {.isolation = "READ UNCOMMITTED",
                                     .condition = poll.condition,
                                     .after = floor,
                                     .upto = std::numeric_limits<std::int64_t>::max(),
                                     .limit = std::min(most_uncommitted, poll.wanted),
                                     .is_slow = poll.is_slow});
    if (!ids) {
        return ids;
    }
    return connection.run({"COMMIT"}).transform([&](const Results&) { return std::move(*ids); });
}

std::string select_rows(std::span<const std::int64_t> ids, std::span<const std::int64_t> large,
                        std::size_t inline_bytes) {
    std::vector<std::int64_t> named;
    std::ranges::set_intersection(ids, large, std::back_inserter(named));
    return fmt::format(
        "SELECT id, {}, {}, {}, topic, event_key, type, headers, IF({}LENGTH(payload) <= {}, "
        "payload, NULL), LENGTH(payload) FROM {} WHERE id IN ({}) ORDER BY id",
        sql::bucket, sql::event_bytes, sql::microseconds("created_at"),
        named.empty() ? "" : fmt::format("id IN ({}) OR ", fmt::join(named, ",")), inline_bytes,
        sql::outbox, fmt::join(ids, ","));
}

// Reads the first of these rows, as many as a batch may hold. Among large rows it reads about twice
// as many, so that the next poll knows their sizes.
OrError<> fetch_rows(MysqlConnection& connection, const Options::Pipeline& limits,
                     std::span<const std::int64_t> ids, std::span<const std::int64_t> large,
                     Polled& polled) {
    std::size_t per_fetch = rows_per_fetch;
    std::size_t most_bytes = limits.batch_bytes();
    if (!large.empty()) {
        const auto due = std::ranges::upper_bound(ids, large.back()) - ids.begin();
        per_fetch = std::clamp(2 * static_cast<std::size_t>(due), fewest_rows_per_fetch, per_fetch);
        most_bytes += most_bytes / 2;
    }
    std::size_t bytes = 0;
    while (!ids.empty() && polled.rows.size() < limits.batch_rows && bytes < most_bytes) {
        const std::size_t count =
            std::min({ids.size(), per_fetch, limits.batch_rows - polled.rows.size()});
        auto rows =
            connection.select(select_rows(ids.first(count), large, limits.inline_payload_bytes));
        if (!rows) {
            return std::unexpected(rows.error());
        }
        for (Cells& cells : *rows) {
            const StoredRow row = stored_row(cells);
            if (row.view.event_id.size() != sizeof(Uuid)) {
                return std::unexpected(DatabaseError{
                    .detail = fmt::format(
                        "the event_id of row {} in concordat_outbox is not a UUID: correct it",
                        row.id)});
            }
            bytes += static_cast<std::size_t>(row.payload_bytes) +
                     row.view.key.value_or("").size() + row.view.headers_json.value_or("").size();
            polled.rows.push_back(std::move(cells));
        }
        ids = ids.subspan(count);
    }
    polled.has_more = !ids.empty() || polled.rows.size() == limits.batch_rows;
    polled.listed.assign(ids.begin(), ids.end());
    return {};
}

// Begins a transaction, whose statements share one snapshot and lock nothing.
OrError<std::vector<std::int64_t>> ids_to_read(MysqlConnection& connection, Poll& poll,
                                               std::int64_t floor) {
    if (!poll.listed.empty()) {
        return connection.run(begin_reading(connection, "REPEATABLE READ"))
            .transform([&](const Results&) { return std::move(poll.listed); });
    }
    const auto ids = scan_ids(connection, {.isolation = "REPEATABLE READ",
                                           .condition = poll.condition,
                                           .after = floor,
                                           .upto = std::numeric_limits<std::int64_t>::max(),
                                           .limit = poll.known.size() + poll.wanted,
                                           .is_slow = poll.is_slow});
    if (!ids) {
        return std::unexpected(ids.error());
    }
    std::ranges::sort(poll.known);
    std::vector<std::int64_t> unknown;
    std::ranges::set_difference(*ids, poll.known, std::back_inserter(unknown));
    return unknown;
}

} // namespace

OrError<Polled> run_poll(MysqlConnection& connection, const Options::Pipeline& limits, Poll poll) {
    const auto began = std::chrono::steady_clock::now();
    Polled polled;
    polled.floor = poll.floor;
    if (poll.rise) {
        if (const auto raised = raise_floor(connection, *poll.rise, poll.is_slow, polled);
            !raised) {
            return std::unexpected(raised.error());
        }
    }
    const bool continues = !poll.listed.empty();
    const bool counts = poll.rise && !continues && !poll.is_slow;
    const auto written =
        counts ? written_ids(connection, poll, polled.floor) : std::vector<std::int64_t>();
    if (!written) {
        return std::unexpected(written.error());
    }
    const auto ids = ids_to_read(connection, poll, polled.floor);
    if (!ids) {
        return std::unexpected(ids.error());
    }
    polled.was_slow = std::chrono::steady_clock::now() - began >= slow_scans;
    if (counts) {
        polled.uncommitted =
            static_cast<std::size_t>(std::ranges::count_if(*written, [&](std::int64_t id) {
                return !std::ranges::binary_search(*ids, id) &&
                       !std::ranges::binary_search(poll.known, id);
            }));
    }
    if (const auto fetched = fetch_rows(connection, limits, *ids, poll.large, polled); !fetched) {
        return std::unexpected(fetched.error());
    }
    polled.has_more = polled.has_more || continues; // only a new list shows the end
    std::vector<std::string> last{"SELECT " + sql::microseconds("UTC_TIMESTAMP(6)"), "COMMIT",
                                  MysqlConnection::allow_idle_time};
    return connection.run(std::move(last)).transform([&](const Results& results) {
        polled.database_us = integer(results.front().rows.at(0)[0]);
        return std::move(polled);
    });
}

StoredRow stored_row(const Cells& cells) {
    const auto text = [&](std::size_t at) { return std::optional<std::string_view>(cells[at]); };
    return {.id = integer(cells[column::id]),
            .bucket = static_cast<std::uint16_t>(integer(cells[column::bucket])),
            .view = {.event_id = text(column::event_id).value_or(""),
                     .created_at_us = integer(cells[column::created_at]),
                     .topic = text(column::topic).value_or(""),
                     .key = text(column::key),
                     .type = text(column::type).value_or(""),
                     .headers_json = text(column::headers)},
            .payload = text(column::payload),
            .payload_bytes = static_cast<std::int32_t>(integer(cells[column::size]))};
}

} // namespace concordat::relay
