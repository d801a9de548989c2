#include "coordinator/cli/inbox/inbox_on_mysql.hpp"

#include <nlohmann/json.hpp>

#include <string>

namespace concordat::cli {
namespace {

// The server skips from one key to the next. CONVERT replaces bytes that are not UTF-8.
constexpr const char* mysql_days = R"(
SELECT CONVERT(consumer USING utf8mb4), consumer, day, day = UTC_DATE()
  FROM (SELECT day, consumer FROM concordat_inbox GROUP BY day, consumer
        UNION SELECT day, consumer FROM concordat_inbox_id GROUP BY day, consumer) d ORDER BY consumer, day)";

// Versions up to 0.9.0 have stored an id in both tables.
constexpr const char* mysql_count = R"(
SELECT GREATEST((SELECT COUNT(*) FROM (SELECT 1 FROM concordat_inbox WHERE day = ? AND consumer = ? LIMIT ?) o),
                (SELECT COUNT(*) FROM (SELECT 1 FROM concordat_inbox_id WHERE day = ? AND consumer = ? LIMIT ?) i)))";

constexpr const char* mysql_topics = R"(
SELECT CONVERT(consumer USING utf8mb4), CONVERT(topic USING utf8mb4), COUNT(*), SUM(skipped),
       DATE_FORMAT(MAX(updated_at), '%Y-%m-%dT%T.%f+00:00')
  FROM concordat_inbox_position GROUP BY consumer, topic ORDER BY consumer, topic)";

constexpr const char* mysql_size =
    "SELECT SUM(data_length + index_length) FROM information_schema.tables WHERE "
    "table_schema = DATABASE() AND table_name LIKE 'concordat_inbox%'";

std::int64_t count_in(const std::optional<std::string>& cell) {
    return std::stoll(cell.value_or("0"));
}

// Days come in ascending order.
void add_day(Json& consumer, const std::string& day, std::int64_t ids) {
    consumer["ids"] = consumer["ids"].get<std::int64_t>() + ids;
    if (day == "1970-01-01" || day.starts_with("9999-")) {
        consumer["ids_without_time"] = consumer["ids_without_time"].get<std::int64_t>() + ids;
        return;
    }
    if (consumer["first_day"].is_null()) {
        consumer["first_day"] = day;
    }
    consumer["last_day"] = day;
}

std::expected<Json, MysqlError> read_consumers(MysqlDatabase& database, std::int64_t limit) {
    const auto days = database.run({mysql_days});
    if (!days) {
        return std::unexpected(days.error());
    }
    Json consumers = Json::array();
    for (const auto& row : days->rows) {
        const MysqlBytes consumer{row[1].value_or("")};
        const auto counted =
            database.run({mysql_count, {row[2], consumer, limit, row[2], consumer, limit}});
        if (!counted) {
            return std::unexpected(counted.error());
        }
        const std::string name = row[0].value_or("?");
        if (consumers.empty() || consumers.back()["consumer"] != name) {
            consumers.push_back({{"consumer", name},
                                 {"ids", 0},
                                 {"first_day", nullptr},
                                 {"last_day", nullptr},
                                 {"ids_today", 0},
                                 {"ids_without_time", 0},
                                 {"more", false}});
        }
        const std::int64_t ids = count_in(counted->rows.at(0)[0]);
        add_day(consumers.back(), row[2].value_or(""), ids);
        if (row[3] == "1") {
            consumers.back()["ids_today"] = ids;
        }
        if (ids >= limit) {
            consumers.back()["more"] = true;
        }
    }
    return consumers;
}

} // namespace

std::expected<Json, MysqlError> read_mysql_inbox(MysqlDatabase& database, std::int64_t limit) {
    const auto consumers = read_consumers(database, limit);
    const auto topics =
        consumers ? database.run({mysql_topics}) : std::unexpected(consumers.error());
    const auto size = topics ? database.run({mysql_size}) : topics;
    if (!size) {
        return std::unexpected(size.error());
    }
    Json status{{"consumers", *consumers},
                {"bytes", count_in(size->rows.at(0)[0])},
                {"topics", Json::array()}};
    for (const auto& row : topics->rows) {
        status["topics"].push_back({{"consumer", row[0].value_or("?")},
                                    {"topic", row[1].value_or("?")},
                                    {"partitions", count_in(row[2])},
                                    {"skipped", count_in(row[3])},
                                    {"last_record", row[4].value_or("")}});
    }
    return status;
}

} // namespace concordat::cli
