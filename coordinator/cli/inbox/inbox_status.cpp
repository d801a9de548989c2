#include "coordinator/cli/inbox/inbox_status.hpp"

#include "coordinator/cli/inbox/inbox_on_mysql.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/wire/hex.hpp"

#include <fmt/format.h>

namespace concordat::cli {
namespace {

constexpr std::int64_t counting_limit = 100'000;
constexpr std::uint64_t default_keep_days = 8;

// One document. Days are found by skipping from one key to the next, and counting stops at a limit
// for each day: an inbox may hold hundreds of millions of ids. Versions up to 0.9.0 have stored an
// id in both tables, so the larger count of a day is taken.
constexpr const char* sql_status = R"(
WITH RECURSIVE seen AS (
    (SELECT day, consumer FROM concordat_inbox ORDER BY day, consumer LIMIT 1)
    UNION ALL
    SELECT n.day, n.consumer FROM seen s CROSS JOIN LATERAL (
        SELECT i.day, i.consumer FROM concordat_inbox i
         WHERE (i.day, i.consumer) > (s.day, s.consumer) ORDER BY i.day, i.consumer LIMIT 1) n),
id_days AS (
    SELECT min(day) AS day FROM concordat_inbox_id
    UNION ALL
    SELECT (SELECT min(day) FROM concordat_inbox_id WHERE day > d.day) FROM id_days d WHERE d.day IS NOT NULL),
counted AS (
    SELECT consumer, day, max(ids) AS ids, bool_or(total >= 100000) AS more FROM (
        SELECT s.consumer, s.day, ids, ids AS total FROM seen s, LATERAL (SELECT count(*) AS ids FROM (
            SELECT FROM concordat_inbox i WHERE i.day = s.day AND i.consumer = s.consumer LIMIT 100000) l) n
        UNION ALL
        SELECT consumer, CASE WHEN d.day < '9999-01-01' THEN d.day ELSE '1970-01-01' END, ids, total
          FROM id_days d, LATERAL (SELECT consumer, count(*) AS ids, sum(count(*)) OVER () AS total FROM (
            SELECT consumer FROM concordat_inbox_id i WHERE i.day = d.day LIMIT 100000) l GROUP BY consumer) n) tables
     GROUP BY consumer, day),
consumers AS (
    SELECT consumer, sum(ids) AS ids,
           min(day) FILTER (WHERE day > '1970-01-01') AS first_day,
           max(day) FILTER (WHERE day > '1970-01-01') AS last_day,
           coalesce(sum(ids) FILTER (WHERE day = (now() AT TIME ZONE 'UTC')::date), 0) AS ids_today,
           coalesce(sum(ids) FILTER (WHERE day = '1970-01-01'), 0) AS ids_without_time,
           bool_or(more) AS more
      FROM counted GROUP BY consumer),
days AS (
    SELECT to_date(right(c.relname, 8), 'YYYYMMDD') AS day
      FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
     WHERE i.inhparent = 'concordat_inbox'::regclass AND c.relname ~ '^concordat_inbox_[0-9]{8}$')
SELECT json_build_object(
    'consumers', coalesce((SELECT json_agg(row_to_json(c) ORDER BY c.consumer) FROM consumers c), '[]'),
    'partitions', (SELECT count(*) FROM days),
    'oldest_partition', (SELECT min(day) FROM days),
    'newest_partition', (SELECT max(day) FROM days),
    'has_partition_of_tomorrow', EXISTS (SELECT FROM days WHERE day = (now() AT TIME ZONE 'UTC')::date + 1),
    'ids_in_default_partition', (SELECT count(*) FROM (
        SELECT FROM concordat_inbox WHERE day IN (SELECT day FROM seen EXCEPT SELECT day FROM days) LIMIT 100000) d),
    'bytes', (SELECT sum(pg_total_relation_size(oid)) FROM pg_class
               WHERE relkind = 'r' AND starts_with(relname, 'concordat_inbox') AND pg_table_is_visible(oid)))::text)";

constexpr const char* sql_topics = R"(
SELECT coalesce(json_agg(row_to_json(t)), '[]')::text FROM (
    SELECT consumer, topic, count(*) AS partitions, sum(skipped) AS skipped, max(updated_at) AS last_record
      FROM concordat_inbox_position GROUP BY consumer, topic ORDER BY consumer, topic) t)";

void print_topics(const Json& topics) {
    std::vector<Row> rows{{"CONSUMER", "TOPIC", "PARTITIONS", "SKIPPED", "LAST RECORD"}};
    for (const Json& item : topics) {
        rows.push_back({cell(item, "consumer"), cell(item, "topic"), cell(item, "partitions"),
                        cell(item, "skipped"), cell(item, "last_record")});
    }
    if (!topics.empty()) {
        fmt::print("{}\n", format_table(rows));
    }
}

// Each partition that has had an error, or has lost offsets.
Json read_problems(const InboxDatabase& database) {
    const bool is_mysql = database.mysql != nullptr;
    const auto age = [is_mysql](const std::string& column) {
        return is_mysql ? "TIMESTAMPDIFF(SECOND, " + column + ", UTC_TIMESTAMP(6))"
                        : "extract(epoch FROM now() - " + column + ")::bigint";
    };
    const std::string sql = fmt::format(
        "SELECT consumer, topic, {}, error_offset, {}, {}, lost_offsets, lost_from, lost_to, {} "
        "FROM "
        "concordat_inbox_state WHERE error IS NOT NULL OR lost_offsets > 0 ORDER BY 1, 2, 3",
        is_mysql ? "part" : "partition", age("error_at"), age("failing_since"),
        is_mysql ? "LOWER(HEX(error))" : "encode(error, 'hex')");
    Json problems = Json::array();
    for (const Row& row : database.run(sql, {})) {
        Json problem{{"consumer", row[0]},
                     {"topic", row[1]},
                     {"error", wire::from_hex(row.back()).value_or("")}};
        std::size_t column = 2;
        for (const char* name : {"partition", "error_offset", "error_age_seconds",
                                 "blocked_seconds", "lost_offsets", "lost_from", "lost_to"}) {
            const std::string& number = row.at(column++);
            problem[name] = number.empty() ? Json() : Json::parse(number);
        }
        problems.push_back(problem);
    }
    return problems;
}

void print_problem(const Json& problem) {
    const auto text = [&problem](const char* name) {
        return escaped_bytes(problem.at(name).get<std::string>());
    };
    const std::string partition =
        fmt::format("{} on {}[{}]", text("consumer"), text("topic"), cell(problem, "partition"));
    if (!problem.at("blocked_seconds").is_null()) {
        fmt::print("\n{} has been blocked at offset {} for {} s: {}\n"
                   "Remove the cause, or give the record up with the command inbox discard.\n",
                   partition, cell(problem, "error_offset"), cell(problem, "blocked_seconds"),
                   text("error"));
    } else if (!text("error").empty()) {
        fmt::print("\n{} last failed {} s ago at offset {}, and has gone on: {}\n", partition,
                   cell(problem, "error_age_seconds"), cell(problem, "error_offset"),
                   text("error"));
    }
    if (number_in(problem, "lost_offsets") > 0) {
        fmt::print("\n{} has lost {} of the offsets {} to {}, because Kafka deleted them unread.\n"
                   "Publish those events again or reconcile your data. Then use the command inbox "
                   "acknowledge.\n",
                   partition, cell(problem, "lost_offsets"), cell(problem, "lost_from"),
                   cell(problem, "lost_to"));
    }
}

void print_retention(const Json& status) {
    const std::uint64_t days = number_in(status, "retention_days");
    fmt::print("{:<20} {}\n", "retention in days", days > 0 ? std::to_string(days) : "none");
    const char* const remedy =
        days > 0
            ? "Ids expire only while a consumer runs. Without one, call concordat_inbox_maintain."
            : "Run `concordat inbox retention --days 8 --database URL`, unless you keep ids on "
              "purpose.";
    if (number_in(status, "oldest_id_days") > (days > 0 ? days : default_keep_days) + 2) {
        fmt::print("\nThe oldest id is {} days old.\n{}\n", cell(status, "oldest_id_days"), remedy);
    } else if (days == 0 && !status.value("has_partition_of_tomorrow", true)) {
        fmt::print("\nThere is no partition for tomorrow: nobody maintains the inbox.\n{}\n",
                   remedy);
    }
}

void print_status(const Json& status) {
    std::vector<Row> rows{{"CONSUMER", "IDS", "OF TODAY", "FIRST DAY", "LAST DAY", "WITHOUT TIME"}};
    for (const Json& item : status.at("consumers")) {
        rows.push_back({cell(item, "consumer"),
                        cell(item, "ids") + (item.at("more").get<bool>() ? " or more" : ""),
                        cell(item, "ids_today"), cell(item, "first_day"), cell(item, "last_day"),
                        cell(item, "ids_without_time")});
    }
    fmt::print("{}\n", format_table(rows));
    print_topics(status.at("topics"));
    if (status.contains("partitions")) {
        fmt::print("{:<20} {} days, {} to {}\n", "partitions", cell(status, "partitions"),
                   cell(status, "oldest_partition"), cell(status, "newest_partition"));
        const auto apart = status.at("ids_in_default_partition").get<std::int64_t>();
        fmt::print("{:<20} {}{}\n", "in the default one", apart,
                   apart >= counting_limit ? " or more" : "");
    }
    fmt::print("{:<20} {:.1f} MiB\n", "size",
               static_cast<double>(status.at("bytes").get<std::int64_t>()) / (1 << 20));
    print_retention(status);
    if (number_in(status, "parked") > 0) {
        fmt::print("\nParked records: {}. `concordat inbox parked --database URL` lists them.\n",
                   cell(status, "parked"));
    }
    for (const Json& problem : status.value("problems", Json::array())) {
        print_problem(problem);
    }
}

} // namespace

ExitCode show_inbox(const InboxDatabase& database, const Settings& settings) {
    const auto read = [&](const char* sql) {
        return Json::parse(database.run(sql, {}).at(0).at(0));
    };
    Json status;
    if (database.mysql != nullptr) {
        const auto found = read_mysql_inbox(*database.mysql, counting_limit);
        if (!found) {
            return report_mysql_error(found.error());
        }
        status = *found;
    } else {
        status = read(sql_status);
        status["topics"] = read(sql_topics);
    }
    status["parked"] = read("SELECT count(*) FROM concordat_inbox_parked WHERE NOT is_discarded");
    status["oldest_id_days"] =
        read(database.mysql != nullptr ? "SELECT GREATEST(COALESCE(DATEDIFF(UTC_DATE(), "
                                         "MIN(day)), 0), 0) FROM concordat_inbox_id"
                                       : "SELECT greatest((now() AT TIME ZONE 'UTC')::date - "
                                         "min(day), 0) FROM concordat_inbox_id");
    status["problems"] = read_problems(database);
    status["retention_days"] = read("SELECT coalesce(max(days), 0) FROM concordat_inbox_retention");
    if (settings.json) {
        fmt::print("{}\n", status.dump(-1, ' ', false, Json::error_handler_t::replace));
    } else {
        print_status(status);
    }
    return ExitCode::ok;
}

} // namespace concordat::cli
