#include "coordinator/cli/inbox/inbox_status.hpp"

#include "coordinator/cli/inbox/inbox_on_mysql.hpp"
#include "coordinator/cli/json_members.hpp"

#include <fmt/format.h>

namespace concordat::cli {
namespace {

constexpr std::int64_t counting_limit = 100'000;
constexpr std::uint64_t default_keep_days = 8;

// One document. Consumers are found by skipping from one key to the next, and counting stops at the
// limit per consumer and day: an inbox may hold hundreds of millions of ids.
constexpr const char* sql_status = R"(
WITH RECURSIVE seen AS (
    (SELECT day, consumer FROM concordat_inbox ORDER BY day, consumer LIMIT 1)
    UNION ALL
    SELECT n.day, n.consumer FROM seen s CROSS JOIN LATERAL (
        SELECT i.day, i.consumer FROM concordat_inbox i
         WHERE (i.day, i.consumer) > (s.day, s.consumer) ORDER BY i.day, i.consumer LIMIT 1) n),
counted AS (
    SELECT s.consumer, s.day, (SELECT count(*) FROM (
        SELECT FROM concordat_inbox i WHERE i.day = s.day AND i.consumer = s.consumer LIMIT 100000) l) AS ids
      FROM seen s),
consumers AS (
    SELECT consumer, sum(ids) AS ids,
           min(day) FILTER (WHERE day > '1970-01-01') AS first_day,
           max(day) FILTER (WHERE day > '1970-01-01') AS last_day,
           coalesce(sum(ids) FILTER (WHERE day = (now() AT TIME ZONE 'UTC')::date), 0) AS ids_today,
           coalesce(sum(ids) FILTER (WHERE day = '1970-01-01'), 0) AS ids_without_time,
           bool_or(ids >= 100000) AS more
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
    'ids_in_default_partition', (SELECT count(*) FROM (SELECT FROM concordat_inbox_default LIMIT 100000) d),
    'bytes', (SELECT coalesce(sum(pg_total_relation_size(i.inhrelid)), 0) FROM pg_inherits i
               WHERE i.inhparent = 'concordat_inbox'::regclass))::text)";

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
    if (!status.value("has_partition_of_tomorrow", true)) {
        fmt::print("\nThere is no partition for tomorrow: nobody maintains the inbox. Ids then go "
                   "to the default\npartition and stay. Run SELECT concordat_inbox_maintain() "
                   "daily.\n");
    }
    if (number_in(status, "parked") > 0) {
        fmt::print("\nParked records: {}. `concordat inbox parked --database URL` lists them.\n",
                   cell(status, "parked"));
    }
    if (number_in(status, "oldest_id_days") > default_keep_days + 2) {
        fmt::print("\nThe oldest id is {} days old. Unless you keep ids that long, run the newest\n"
                   "concordat_inbox_maintain daily.\n",
                   cell(status, "oldest_id_days"));
    }
}

// An older schema lacks some tables, and an older role the rights on them.
bool may_read(const InboxDatabase& database, const std::string& table) {
    return !database
                .run(database.mysql != nullptr
                         ? "SELECT 1 FROM information_schema.tables WHERE table_schema = "
                           "DATABASE() AND table_name = ?"
                         : "SELECT 1 WHERE has_table_privilege(to_regclass(?), 'SELECT')",
                     {table})
                .empty();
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
        status["topics"] =
            may_read(database, "concordat_inbox_position") ? read(sql_topics) : Json::array();
    }
    if (may_read(database, "concordat_inbox_parked") && may_read(database, "concordat_inbox_id")) {
        status["parked"] =
            read("SELECT count(*) FROM concordat_inbox_parked WHERE NOT is_discarded");
        status["oldest_id_days"] =
            read(database.mysql != nullptr ? "SELECT GREATEST(COALESCE(DATEDIFF(UTC_DATE(), "
                                             "MIN(day)), 0), 0) FROM concordat_inbox_id"
                                           : "SELECT greatest((now() AT TIME ZONE 'UTC')::date - "
                                             "min(day), 0) FROM concordat_inbox_id");
    }
    if (settings.json) {
        fmt::print("{}\n", status.dump());
    } else {
        print_status(status);
    }
    return ExitCode::ok;
}

} // namespace concordat::cli
