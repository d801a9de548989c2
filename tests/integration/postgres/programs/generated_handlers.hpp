#pragma once

// Random handlers, and the tables that they work on. See differential.cpp.

#include <concordat/typed_rows.hpp>

#include <fmt/format.h>

#include <array>
#include <functional>
#include <random>
#include <string>
#include <vector>

namespace generated {

using concordat::sql;
using concordat::Statement;
using concordat::StatementResult;

// take_tables() returns all rows as one text, and puts the first rows back.
inline constexpr const char* tables = R"(
    DROP TABLE IF EXISTS line, stock, coupon, fact;
    CREATE SEQUENCE IF NOT EXISTS number CACHE 100;
    CREATE TABLE stock (sku int PRIMARY KEY, quantity int CHECK (quantity >= 0));
    CREATE TABLE line (sku int REFERENCES stock DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE coupon (code int PRIMARY KEY);
    CREATE TABLE fact (amount numeric, whole bigint, at date, note text);
    CREATE OR REPLACE FUNCTION all_rows() RETURNS text LANGUAGE plpgsql AS $$ BEGIN
        RETURN (SELECT string_agg(one, ' ' ORDER BY one COLLATE "C") FROM (
            SELECT 'stock' || t FROM stock t UNION ALL SELECT 'line' || t FROM line t UNION ALL
            SELECT 'coupon' || t FROM coupon t UNION ALL SELECT 'fact' || t FROM fact t) r (one));
    END $$;
    CREATE OR REPLACE FUNCTION take_tables() RETURNS text LANGUAGE plpgsql AS $$
    DECLARE found text := all_rows(); BEGIN
        DELETE FROM line; DELETE FROM fact; DELETE FROM coupon WHERE code <> 1;
        INSERT INTO coupon VALUES (1) ON CONFLICT DO NOTHING;
        UPDATE stock SET quantity = 4 - sku WHERE quantity <> 4 - sku;
        RETURN found;
    END $$;
    INSERT INTO stock VALUES (1, 3), (2, 2), (3, 1);
    INSERT INTO coupon VALUES (1))";

inline constexpr std::array schema_changes{
    "ALTER TABLE fact ALTER at TYPE timestamp",
    "ALTER TABLE fact ALTER at TYPE date",
    "ALTER TABLE fact ALTER amount TYPE real",
    "ALTER TABLE fact ALTER amount TYPE numeric",
    "ALTER TABLE fact ALTER amount TYPE text; ALTER TABLE fact ALTER amount TYPE numeric(12, 1) "
    "USING 0",
    "ALTER TABLE coupon ALTER code TYPE numeric",
    "ALTER TABLE fact ADD IF NOT EXISTS added int DEFAULT 7",
    "ALTER TABLE fact DROP IF EXISTS added",
    "CREATE OR REPLACE RULE audit AS ON INSERT TO line DO ALSO INSERT INTO fact (whole) VALUES (1)",
    "DROP RULE IF EXISTS audit ON line",
    "ANALYZE stock, fact"};

/// A statement, and the write that the handler makes of its result.
struct Sql {
    Statement statement;
    std::function<Statement(const StatementResult&)> then{};
};

struct Step {
    enum class Kind : std::uint8_t {
        add,
        require,
        run,
        libpqxx,
        swallow,   ///< runs the statement, and ignores its error without a savepoint
        raise,     ///< throws an exception of the handler's own
        by_hand,   ///< the body between SAVEPOINT and, after an error, ROLLBACK TO
        savepoint, ///< the body in PostgresBranch::savepoint()
    };
    enum class Catches : std::uint8_t { duplicates, sql_errors, everything };
    enum class Release : std::uint8_t { never, in_the_body, afterwards };

    Kind kind = Kind::run;
    Sql sdk{};   ///< with C++ values
    Sql plain{}; ///< the same, with the literals that one would type into psql
    std::vector<Step> body{};
    Catches catches = Catches::duplicates;
    Release release = Release::never;
    std::string name{};              ///< of a savepoint by hand
    bool is_set_in_the_body = false; ///< with run() in the try block, instead of add() before it

    [[nodiscard]] bool is_queued() const { return kind == Kind::add || kind == Kind::require; }
};
using Steps = std::vector<Step>;

inline std::string describe(const Steps& steps, const std::string& indent = "  ") {
    constexpr std::array kinds{"add",     "require", "run",     "libpqxx",
                               "swallow", "raise",   "by hand", "savepoint"};
    std::string text;
    for (const Step& step : steps) {
        text += indent + kinds.at(std::to_underlying(step.kind)) + ' ' + step.sdk.statement.sql;
        for (const auto& value : step.sdk.statement.values) {
            text += " <" + value.value_or("NULL") + '>';
        }
        if (!step.body.empty()) {
            text += fmt::format("{}, in the body {}, catches {}, release {}", step.name,
                                step.is_set_in_the_body, std::to_underlying(step.catches),
                                std::to_underlying(step.release));
        }
        text += '\n' + describe(step.body, indent + "  ");
    }
    return text;
}

class Generator {
public:
    explicit Generator(std::uint64_t seed) : random_(seed) {}

    int below(std::size_t limit) { return static_cast<int>(random_() % limit); }

    Steps handler(int depth = 0) {
        Steps steps(static_cast<std::size_t>(1 + below(depth == 0 ? 6 : 3)));
        for (Step& step : steps) {
            const int choice = below(depth < 2 ? 14 : 10);
            step = choice < 7    ? write()
                   : choice < 9  ? value()
                   : choice < 10 ? odd(depth)
                                 : block(depth);
        }
        // An error in the queue before a savepoint is too rare by chance.
        if (!steps.back().body.empty() && below(4) == 0) {
            steps.insert(steps.end() - 1,
                         both(Step::Kind::add, {sql("INSERT INTO coupon VALUES ($1)", 1)}));
        }
        return steps;
    }

    /// A handler that only calls add() and require().
    Steps queueing_handler() {
        Steps steps(static_cast<std::size_t>(below(4)));
        for (Step& step : steps) {
            while (!step.is_queued()) {
                step = below(4) == 0 ? value() : write();
            }
        }
        return steps;
    }

private:
    static Step both(Step::Kind kind, const Sql& same) { return {kind, same, same}; }

    Step write() {
        const int key = 1 + below(3);
        const std::array writes{
            sql("UPDATE stock SET quantity = quantity - $2 WHERE sku = $1", key, 1 + below(2)),
            sql("UPDATE stock SET quantity = quantity - 1 WHERE sku = $1 AND quantity > 0", key),
            sql("INSERT INTO coupon VALUES ($1)", 1 + below(4)),
            sql("INSERT INTO line VALUES ($1)", below(8) == 0 ? 9 : key),
            sql("WITH gone AS (DELETE FROM coupon WHERE code <= $1 RETURNING code) "
                "INSERT INTO fact (whole) TABLE gone",
                key),
            sql("INSERT INTO fact (at) VALUES ($1)", "2026-01-05 14:30"),
            sql("INSERT INTO fact (note) SELECT pg_try_advisory_lock_shared($1)", key),
            sql("INSERT INTO fact (whole) SELECT sign(nextval('number'))"),
            sql("INSERT INTO fact (whole) SELECT sign(currval('number'))"),
            sql("INSERT INTO fact (note) VALUES (current_setting('transaction_isolation'))")};
        using enum Step::Kind;
        constexpr std::array ways{add, add, add, require, require, run, run, libpqxx};
        return both(pick(ways), {pick(writes)});
    }

    Step odd(int depth) {
        const int choice = below(depth == 0 ? 6 : 8);
        if (choice > 0 && choice < 6) {
            return both(Step::Kind::run,
                        {sql("SELECT sum(quantity) FROM stock WHERE sku >= $1", below(3)), noted});
        }
        return both(choice == 0 ? Step::Kind::swallow : Step::Kind::raise, write().sdk);
    }

    Step block(int depth) {
        Step step{.kind = below(2) == 0 ? Step::Kind::by_hand : Step::Kind::savepoint,
                  .body = handler(depth + 1),
                  .catches = static_cast<Step::Catches>(below(3)),
                  .release = static_cast<Step::Release>(below(3)),
                  .name = below(4) == 0 ? "other" : "line",
                  .is_set_in_the_body = below(4) == 0};
        // Otherwise the error of its last statement would come after the try block.
        if (step.kind == Step::Kind::by_hand && step.release != Step::Release::in_the_body) {
            step.body.push_back(both(Step::Kind::run, write().sdk));
        }
        return step;
    }

    static Statement noted(const StatementResult& result) {
        return {"INSERT INTO fact (note) VALUES ($1)", result.rows.at(0)};
    }

    Step value() {
        const auto as = [](const char* text, const auto& number, const std::string& literal) {
            return Step{Step::Kind::add, {sql(text, number)}, {sql(text, literal)}};
        };
        if (below(3) == 0) {
            return echo();
        }
        if (below(2) == 0) {
            const std::string price = fmt::format("{}.{}{}", below(100), below(10), 1 + below(9));
            return as("INSERT INTO fact (amount) VALUES ($1)", std::stod(price), price);
        }
        const std::string round = '1' + std::string(static_cast<std::size_t>(below(16)), '0');
        return as("INSERT INTO fact (whole) VALUES ($1)", std::stod(round), round);
    }

    /// The SDK writes the value, reads it and writes it again. Plain SQL builds it by functions.
    template <class Value>
    static Step echo(const std::string& type, const Value& value, const Statement& plain) {
        const auto again = [type](const StatementResult& result) {
            return sql("INSERT INTO fact (note) VALUES ($1::" + type + ")",
                       concordat::row_as<Value>(result));
        };
        const auto as_text = [type](const StatementResult& result) {
            return Statement{"INSERT INTO fact (note) VALUES ($1::" + type + ")",
                             result.rows.at(0)};
        };
        return {Step::Kind::run, {sql("SELECT $1::" + type, value), again}, {plain, as_text}};
    }

    Step echo() {
        using namespace std::chrono;
        using Text = std::optional<std::string>;
        const std::array<Text, 8> texts{std::nullopt, "",      "NULL",  "a b",
                                        "\"{,}\"",    "\\x\\", "Grüße", " it's\n"};
        const std::vector<Text> two{pick(texts), pick(texts)};
        const std::vector<std::byte> bytes{std::byte(below(256)), std::byte{0}, std::byte{'\\'}};
        const std::string hex = fmt::format("{:02x}005c", std::to_integer<int>(bytes[0]));
        const long micros = (below(2'000'000'000) - 1'000'000'000L) * (1 + below(4'000'000));
        const std::string length = "$1::bigint * interval '1 microsecond'";
        const sys_time<microseconds> time{microseconds(micros)};
        const int number = below(40'000) - 20'000;
        const std::array all{
            echo("text[]", two, sql("SELECT ARRAY[$1, $2]::text[]", two[0], two[1])),
            echo("float8[]", std::vector{0.1, 1e5}, sql("SELECT ARRAY[0.1, 100000]::float8[]")),
            echo("int[]", std::vector<int>(), sql("SELECT ARRAY[]::int[]")),
            echo("bytea", bytes, sql("SELECT decode($1, 'hex')", hex)),
            echo("bytea[]", std::vector(1, bytes), sql("SELECT ARRAY[decode($1, 'hex')]", hex)),
            echo("timestamptz", time, sql("SELECT 'epoch'::timestamptz + " + length, micros)),
            echo("timestamp[]", std::vector{time},
                 sql("SELECT ARRAY['epoch'::timestamp + " + length + "]", micros)),
            echo("timestamptz", sys_days(days(number)),
                 sql("SELECT to_timestamp($1::int * 86400.0)", number)),
            echo("interval", microseconds(micros), sql("SELECT " + length, micros)),
            echo("interval", months(number), sql("SELECT make_interval(months => $1)", number)),
            echo("interval", years(number / 12),
                 sql("SELECT make_interval(years => $1)", number / 12)),
            echo("timestamptz", system_clock::time_point::max(),
                 sql("SELECT 'infinity'::timestamptz")),
            echo("date", sys_days::min(), sql("SELECT '-infinity'::date")),
            echo("float8", 1798000000.123456, sql("SELECT 1798000000.123456::float8")),
            echo("date", year_month_day(sys_days(days(number))),
                 sql("SELECT 'epoch'::date + $1::int", number))};
        return pick(all);
    }

    template <class Choices>
    Choices::value_type pick(const Choices& choices) {
        return choices.at(static_cast<std::size_t>(below(choices.size())));
    }

    std::mt19937_64 random_;
};

} // namespace generated
