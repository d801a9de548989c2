// The inbox on PostgreSQL.

#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/src/inbox/postgres/array.hpp"
#include "participant-sdk/src/inbox/postgres/database.hpp"
#include "participant-sdk/src/inbox/postgres/partitions.hpp"
#include "participant-sdk/src/inbox/postgres/skipped.hpp"
#include "participant-sdk/src/store/outdated_schema.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <stdexcept>

namespace concordat::inbox {
namespace {

// The functions run in the order of the rows. The arrays hold no NULL, whose spelling depends on
// the setting array_nulls.
constexpr const char* sql_receive = R"(
SELECT concordat_inbox_advance($1::text, topic, part, low, high, known)
  FROM unnest($3::text[], $4::integer[], $5::bigint[], $6::bigint[], $7::text[])
       AS s (topic, part, low, high, known)
UNION ALL
SELECT concordat_receive($1::text, topic, part, place, ms, decode(nullif(id, ''), 'hex'),
           decode(source, 'hex'), created, $2::integer, nullif(o_topic, ''), nullif(o_part, -1),
           nullif(o_place, -1), nullif(o_ms, -1), decode(nullif(old_id, ''), 'hex'), NULL, moves)::text
  FROM unnest($8::text[], $9::integer[], $10::bigint[], $11::bigint[], $12::text[], $13::text[],
              $14::bigint[], $15::text[], $16::integer[], $17::bigint[], $18::bigint[], $19::text[],
              $20::boolean[])
       AS r (topic, part, place, ms, id, source, created, o_topic, o_part, o_place, o_ms, old_id, moves))";

constexpr const char* sql_may_check = R"(
SELECT (has_function_privilege(to_regproc('concordat_revision'), 'EXECUTE')
        AND has_function_privilege(to_regproc('concordat_may_receive'), 'EXECUTE')) IS TRUE)";

constexpr const char* sql_is_current = R"(
SELECT concordat_revision() >= 35 AND concordat_may_receive()
       AND bool_and(has_table_privilege(to_regclass(name)::oid, privilege) IS TRUE)
  FROM (VALUES ('concordat_inbox_position', 'UPDATE'),
               ('concordat_inbox_state', 'INSERT'), ('concordat_inbox_state', 'UPDATE'),
               ('concordat_inbox_retry', 'UPDATE'), ('concordat_inbox_retry', 'DELETE'),
               ('concordat_inbox_retention', 'SELECT')) AS needed (name, privilege))";

constexpr const char* sql_position = "SELECT newest_ms, next_offset FROM concordat_inbox_position "
                                     "WHERE consumer = $1 AND topic = $2 AND partition = $3";

template <class Rows, class Cell>
std::string column_of(const Rows& rows, const Cell& cell) {
    Array column;
    for (const auto& row : rows) {
        column.add(std::invoke(cell, row));
    }
    return column.text();
}

// Only the first, the newest and the last record of a partition need to move its position.
std::vector<bool> find_movers(const Stretches& stretches, std::span<const Arrival> arrivals) {
    std::vector<bool> moves(arrivals.size());
    std::map<Partition, std::size_t> newest;
    for (std::size_t i = 0; i < arrivals.size(); ++i) {
        const Arrival& arrival = arrivals[i];
        const auto stretch = stretches.find(arrival.partition); // a retry from a row has none
        moves[i] = stretch == stretches.end() || arrival.offset == stretch->second.first ||
                   arrival.offset == stretch->second.last;
        std::size_t& best = newest.try_emplace(arrival.partition, i).first->second;
        if (arrival.time_ms >= arrivals[best].time_ms) {
            best = i;
        }
    }
    for (const auto& [partition, i] : newest) {
        moves[i] = true;
    }
    return moves;
}

class PostgresStore final : public Store {
public:
    PostgresStore(const Options& options, Handler handler)
        : options_(options), handler_(std::move(handler)), database_(options) {}

    void open() override {
        if (const auto opened = database_.open(); !opened) {
            throw std::runtime_error(opened.error());
        }
    }
    [[nodiscard]] bool is_open() const override { return database_.is_open(); }
    void close() noexcept override { database_.close(); }

    void examine() override {
        if (!holds(sql_may_check) || !holds(sql_is_current)) {
            throw std::runtime_error(store::outdated_schema(database_.connection().username()));
        }
    }

    Maintenance maintain(std::optional<std::chrono::days> retention) override {
        const std::chrono::hours stored = retention.value_or(std::chrono::days(0));
        return look_after_partitions(database_.connection(), std::max(options_.keep, stored),
                                     retention.has_value());
    }

    std::optional<Progress> position(const Partition& partition) override {
        pqxx::nontransaction work(database_.connection());
        const auto rows =
            work.exec_params(sql_position, options_.consumer, partition.first, partition.second);
        if (rows.empty()) {
            return std::nullopt;
        }
        return Progress{.newest_ms = rows[0][0].as<std::int64_t>(),
                        .next_offset = rows[0][1].as<std::int64_t>()};
    }

    // Text and bytes travel in one array, because libpqxx 6 and 7 have no common way to pass a
    // varying number of parameters.
    std::string call(const std::string& function, const std::vector<Argument>& arguments) override {
        Array texts;
        int count = 0;
        std::string list;
        for (const Argument& argument : arguments) {
            list += list.empty() ? "" : ", ";
            if (const auto* const text = std::get_if<std::string_view>(&argument)) {
                texts.add(*text);
                list += fmt::format("texts[{}]", ++count);
            } else if (const auto* const bytes = std::get_if<Bytes>(&argument)) {
                texts.add(wire::to_hex(bytes->value));
                list += fmt::format("decode(texts[{}], 'hex')", ++count);
            } else {
                const auto* const number = std::get_if<std::int64_t>(&argument);
                list += number != nullptr ? std::to_string(*number) : "NULL";
            }
        }
        const std::string sql = fmt::format(
            "SELECT coalesce({}({})::text, '') FROM (SELECT $1::text[] AS texts OFFSET 0) given",
            function, list);
        const pqxx::result rows =
            database_.is_in_transaction()
                ? database_.transaction().exec_params(sql, texts.text())
                : pqxx::nontransaction(database_.connection()).exec_params(sql, texts.text());
        return rows.at(0).at(0).as<std::string>();
    }

    [[nodiscard]] std::size_t largest_call() const override {
        return 200'000'000; // a statement has at most 1 GB
    }

    void transact(const std::function<void()>& work) override {
        database_.forget_errors();
        database_.transact(work);
    }

    std::vector<Verdict> receive(Stretches& stretches, std::span<const Arrival> arrivals) override {
        const std::vector<bool> moves = find_movers(stretches, arrivals);
        const pqxx::result rows = call_receive(stretches, arrivals, moves);
        pqxx::result::size_type row = 0;
        for (auto& [partition, stretch] : stretches) {
            stretch.checkpoint = rows.at(row++).at(0).as<std::string>();
        }
        std::vector<Verdict> verdicts;
        std::map<Partition, std::int64_t> uncounted;
        for (std::size_t i = 0; i < arrivals.size(); ++i) {
            verdicts.push_back(static_cast<Verdict>(rows.at(row++).at(0).as<int>()));
            if (verdicts.back() == Verdict::repeat && !moves[i]) {
                ++uncounted[arrivals[i].partition];
            }
        }
        add_skipped(database_.transaction(), options_.consumer, uncounted);
        return verdicts;
    }

    std::expected<void, HandlerError> handle(const Record& record) override {
        database_.forget_errors();
        auto done = handler_(database_.transaction(), record);
        if (done) {
            database_.require_no_failure();
        }
        return done;
    }

    [[nodiscard]] bool is_to_blame() const noexcept override { return database_.is_to_blame(); }

private:
    bool holds(const char* sql) {
        return pqxx::nontransaction(database_.connection()).exec(sql).at(0).at(0).as<bool>();
    }

    pqxx::result call_receive(const Stretches& stretches, std::span<const Arrival> arrivals,
                              const std::vector<bool>& moves) {
        const auto hex = [&](auto bytes) {
            return column_of(arrivals,
                             [&](const Arrival& one) { return wire::to_hex(one.*bytes); });
        };
        const auto origin = [&](std::optional<std::int64_t> Origin::* number) {
            return column_of(arrivals,
                             [&](const Arrival& one) { return (one.origin.*number).value_or(-1); });
        };
        return database_.transaction().exec_params(
            sql_receive, options_.consumer,
            std::chrono::floor<std::chrono::days>(options_.keep).count(),
            column_of(stretches, [](const auto& one) { return one.first.first; }),
            column_of(stretches, [](const auto& one) { return one.first.second; }),
            column_of(stretches, [](const auto& one) { return one.second.first; }),
            column_of(stretches, [](const auto& one) { return one.second.last; }),
            column_of(stretches, [](const auto& one) { return one.second.checkpoint; }),
            column_of(arrivals, [](const Arrival& one) { return one.partition.first; }),
            column_of(arrivals, [](const Arrival& one) { return one.partition.second; }),
            column_of(arrivals, &Arrival::offset), column_of(arrivals, &Arrival::time_ms),
            hex(&Arrival::id), hex(&Arrival::source), column_of(arrivals, &Arrival::created_ms),
            column_of(arrivals, [](const Arrival& one) { return one.origin.topic; }),
            origin(&Origin::partition), origin(&Origin::offset), origin(&Origin::time_ms),
            hex(&Arrival::legacy_id), column_of(moves, [](bool one) { return one ? "t" : "f"; }));
    }

    const Options& options_;
    const Handler handler_;
    Database database_;
};

} // namespace

std::expected<std::unique_ptr<Consumer>, Error> Consumer::create(Options options, Handler handler) {
    if (!handler) {
        return std::unexpected(Error{.detail = "a handler is needed"});
    }
    return ConsumerFactory::create(std::move(options), [&](const Options& kept) {
        return std::make_unique<PostgresStore>(kept, std::move(handler));
    });
}

} // namespace concordat::inbox
