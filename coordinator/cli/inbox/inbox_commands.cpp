// `concordat inbox`: the status, the retention, and what an operator decides about records.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/inbox/inbox_status.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/wire/hex.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <set>

namespace concordat::cli {
namespace {

constexpr std::int32_t longest_retention_days = 36'500;
// The records at which partitions are blocked, with the columns of a parked record.
constexpr const char* sql_blocking =
    "(SELECT consumer, topic, {part}, error_offset AS record_offset, error_ms AS time_ms, error, "
    "error_at, FALSE AS is_discarded FROM concordat_inbox_state WHERE failing_since IS NOT NULL "
    "AND error_ms IS NOT NULL) b";
// The library for Java begins the reason like this if a listener has parked the record.
constexpr const char* sql_of_listeners =
    "(SELECT * FROM concordat_inbox_parked WHERE reason LIKE 'in a listener: %') l";

struct InboxArguments {
    InboxAddress address;
    std::string consumer;
    std::string topic;
    std::int32_t partition = -1;
    std::int64_t offset = -1;
    std::optional<std::int64_t> time_ms;
    std::int64_t processed_from = 0;
    std::size_t limit = 100;
    std::int32_t days = 0;
};

// Runs statements on the rows that the arguments select.
struct InboxSelection {
    const InboxDatabase& database;
    const InboxArguments& arguments;
    const Settings& settings;

    [[nodiscard]] const char* choose(const char* postgres, const char* mysql) const {
        return database.mysql == nullptr ? postgres : mysql;
    }

    // The statement has {where} once, and {part} for the column of the partition.
    [[nodiscard]] std::vector<Row> run(const std::string& sql) const {
        const char* const part = choose("partition", "part");
        std::string where = sql.contains("_parked") ? "WHERE NOT is_discarded" : "WHERE TRUE";
        Row values;
        for (const auto& [column, text] :
             {std::pair{"consumer", arguments.consumer}, std::pair{"topic", arguments.topic}}) {
            if (!text.empty()) {
                where += fmt::format(" AND {} = ?", column);
                values.push_back(text);
            }
        }
        if (arguments.partition >= 0) {
            where += fmt::format(" AND {} = {}", part, arguments.partition);
        }
        if (arguments.offset >= 0) {
            where += fmt::format(" AND record_offset = {}", arguments.offset);
        }
        if (arguments.time_ms) {
            where += fmt::format(" AND time_ms = {}", *arguments.time_ms);
        }
        return database.run(
            fmt::format(fmt::runtime(sql), fmt::arg("where", where), fmt::arg("part", part)),
            values);
    }

    [[nodiscard]] std::size_t count(const std::string& table) const {
        return std::stoull(run("SELECT count(*) FROM " + table + " {where}").at(0).at(0));
    }

    // Runs the statements if the arguments select rows of the table.
    [[nodiscard]] ExitCode change(const std::string& table,
                                  const std::vector<std::string>& statements,
                                  std::string_view result) const {
        const std::size_t rows = count(table);
        if (rows == 0) {
            fmt::print(stderr,
                       "concordat: nothing matches; see `concordat inbox status --database URL`\n");
            return ExitCode::not_found;
        }
        for (const std::string& sql : statements) {
            std::ignore = run(sql);
        }
        fmt::print("{}\n", settings.json ? Json{{"count", rows}}.dump()
                                         : fmt::format("{}: {}", result, rows));
        return ExitCode::ok;
    }
};

ExitCode list_parked(const InboxSelection& selection) {
    std::string columns;
    for (const char* name : {"reason", "id", selection.choose("key", "record_key"),
                             selection.settings.json ? "payload" : "id"}) {
        columns += fmt::format(
            fmt::runtime(selection.choose(", encode({}, 'hex')", ", LOWER(HEX({}))")), name);
    }
    columns += ", CASE WHEN payload IS NULL THEN 0 ELSE 1 END";
    Json records = Json::array();
    std::vector<Row> rows{{"CONSUMER", "TOPIC", "PARTITION", "OFFSET", "ID", "REASON"}};
    for (const Row& row : selection.run(
             fmt::format("SELECT consumer, topic, {{part}}, record_offset, time_ms{} FROM "
                         "concordat_inbox_parked {{where}} ORDER BY 1, 2, 3, 4 LIMIT {}",
                         columns, selection.arguments.limit))) {
        const std::string reason = wire::from_hex(row[5]).value_or("");
        rows.push_back({escaped_bytes(row[0]), escaped_bytes(row[1]), row[2], row[3],
                        escaped_bytes(wire::from_hex(row[6]).value_or("")), escaped_bytes(reason)});
        records.push_back({{"consumer", row[0]},
                           {"topic", row[1]},
                           {"partition", std::stoll(row[2])},
                           {"offset", std::stoll(row[3])},
                           {"time_ms", std::stoll(row[4])},
                           {"reason", reason},
                           {"id_hex", row[6]},
                           {"key_hex", row[7]},
                           {"payload_hex", row[9] == "1" ? Json(row[8]) : Json()}});
    }
    const std::size_t total = selection.count("concordat_inbox_parked");
    if (selection.settings.json) {
        const Json document{{"records", records}, {"total", total}};
        fmt::print("{}\n", document.dump(-1, ' ', false, Json::error_handler_t::replace));
        return ExitCode::ok;
    }
    fmt::print("{}", format_table(rows));
    if (total > records.size()) {
        fmt::print(stderr, "concordat: {} of {} records; raise --limit for more\n", records.size(),
                   total);
    }
    return ExitCode::ok;
}

// A record that was parked without its headers makes the consumer go back to it in Kafka.
ExitCode retry_parked(const InboxSelection& selection) {
    const std::string incomplete =
        "(SELECT consumer, topic, {part}, record_offset, is_discarded FROM "
        "concordat_inbox_parked LEFT JOIN concordat_inbox_retry USING (consumer, topic, "
        "{part}, record_offset, time_ms) WHERE is_requested IS NULL) p";
    const std::size_t replayed = selection.count(incomplete);
    const std::string go_back =
        "UPDATE concordat_inbox_cursor c SET retry_from = coalesce((SELECT "
        "least(min(record_offset), coalesce(c.retry_from, c.parked_below)) FROM " +
        incomplete +
        " {where} AND (p.consumer, p.topic, p.{part}) = (c.consumer, "
        "c.topic, c.{part}) HAVING count(*) > 0), retry_from) WHERE parked_below > 0";
    std::vector<std::string> statements;
    if (replayed > 0) {
        statements.push_back(go_back);
    }
    const std::size_t of_listeners = selection.count(sql_of_listeners);
    if (replayed > of_listeners) {
        fmt::print(stderr,
                   "concordat: records that are stored only in part: {}. The consumer reads their "
                   "partitions again, and they stay parked if Kafka has deleted them\n",
                   replayed - of_listeners);
    }
    if (selection.count("concordat_inbox_parked") > replayed) {
        statements.emplace_back("UPDATE concordat_inbox_retry SET is_requested = TRUE {where}");
    }
    if (of_listeners > 0) {
        for (const std::string& sql : statements) { // an InboxConsumer may have taken over
            std::ignore = selection.run(sql);
        }
        fmt::print(stderr,
                   "concordat: a listener has parked {} of {} records, and only an InboxConsumer "
                   "follows this request. For a listener, stop the service and run:\n",
                   of_listeners, selection.count("concordat_inbox_parked"));
        for (const Row& row :
             selection.run(std::string("SELECT topic, {part}, min(record_offset) FROM ") +
                           sql_of_listeners + " {where} GROUP BY 1, 2 ORDER BY 1, 2")) {
            fmt::print(stderr,
                       "  kafka-consumer-groups.sh --bootstrap-server BROKER --group GROUP "
                       "--topic {}:{} --reset-offsets --to-offset {} --execute\n",
                       escaped_bytes(row[0]), row[1], row[2]);
        }
        return ExitCode::refused;
    }
    return selection.change("concordat_inbox_parked", statements,
                            "Parked records that the consumer will retry");
}

ExitCode discard_record(const InboxSelection& selection) {
    std::vector<std::string> statements{
        "UPDATE concordat_inbox_parked SET is_discarded = TRUE, payload = NULL {where}"};
    std::string table = "concordat_inbox_parked";
    std::set<Row> times;
    const auto find_in = [&](const std::string& source) {
        std::ranges::move(selection.run("SELECT time_ms FROM " + source + " {where}"),
                          std::inserter(times, times.end()));
    };
    find_in(table);
    find_in(sql_blocking);
    statements.emplace_back("DELETE FROM concordat_inbox_retry {where}");
    if (selection.count(table) == 0) {
        table = sql_blocking;
        statements = {
            "INSERT INTO concordat_inbox_parked (consumer, topic, {part}, "
            "record_offset, time_ms, reason, "
            "parked_at, is_discarded) SELECT consumer, topic, {part}, record_offset, "
            "time_ms, error, "
            "error_at, TRUE FROM " +
            table + " {where} " +
            selection.choose("ON CONFLICT DO NOTHING", "ON DUPLICATE KEY UPDATE payload = NULL")};
    }
    if (times.size() > 1) {
        fmt::print(stderr, "concordat: several records have had this offset, as in a recreated "
                           "topic. Choose one by its time stamp:\n");
        for (const Row& time : times) {
            fmt::print(stderr, "  --time-ms {}\n", time.front());
        }
        return ExitCode::usage;
    }
    return selection.change(table, statements, "Discarded records");
}

ExitCode acknowledge_problems(const InboxSelection& selection) {
    return selection.change(
        "(SELECT * FROM concordat_inbox_state WHERE lost_offsets > 0 OR error IS NOT NULL) s",
        {"UPDATE concordat_inbox_state SET lost_offsets = 0, lost_from = NULL, lost_to = NULL, "
         "error = NULL, failing_since = NULL {where}"},
        "Acknowledged partitions");
}

ExitCode store_retention(const InboxSelection& selection) {
    const std::int32_t days = selection.arguments.days;
    std::ignore = selection.run(fmt::format(
        "INSERT INTO concordat_inbox_retention (id, days) VALUES (1, nullif({0}, 0)) {1} days = "
        "nullif({0}, 0)",
        days, selection.choose("ON CONFLICT (id) DO UPDATE SET", "ON DUPLICATE KEY UPDATE")));
    if (selection.settings.json) {
        fmt::print("{}\n", Json{{"retention_days", days}}.dump());
    } else if (days == 0) {
        fmt::print("The inbox has no retention.\n");
    } else {
        fmt::print("Consumers expire ids after {} day{}.\n", days, days == 1 ? "" : "s");
    }
    return ExitCode::ok;
}

ExitCode settle_unknown(const InboxSelection& selection) {
    // A partition whose first record is unknown has only a cursor.
    const std::string partitions =
        "(SELECT consumer, topic, {part}, max(newest_ms) AS newest_ms FROM (SELECT consumer, "
        "topic, {part}, newest_ms FROM concordat_inbox_position UNION SELECT consumer, topic, "
        "{part}, 0 FROM concordat_inbox_cursor) u GROUP BY 1, 2, 3) p";
    return selection.change(
        partitions,
        {fmt::format(
            "INSERT INTO concordat_inbox_legacy (consumer, topic, {{part}}, processed_from, "
            "settled_ms) SELECT consumer, topic, {{part}}, {0}, greatest({1}, newest_ms) FROM {2} "
            "{{where}} {3}, processed_from = {0}",
            selection.arguments.processed_from,
            selection.choose("date_part('epoch', now()) * 1000",
                             "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)) DIV 1000"),
            partitions,
            selection.choose("ON CONFLICT (consumer, topic, partition) DO UPDATE SET settled_ms = "
                             "excluded.settled_ms",
                             "ON DUPLICATE KEY UPDATE settled_ms = VALUES(settled_ms)"))},
        "Settled partitions");
}

} // namespace

void add_inbox_commands(CommandLine& line) {
    CLI::App& group = *line.parser.add_subcommand("inbox", "Manage the inbox of one database");
    group.require_subcommand(1);
    const auto arguments = std::make_shared<InboxArguments>();
    const auto add = [&](const char* name, const char* help,
                         ExitCode (*work)(const InboxSelection&)) {
        CLI::App* const command = group.add_subcommand(name, help);
        command
            ->add_option("--database", arguments->address.database,
                         "libpq connection string (put passwords in PGPASSFILE), or a mysql:// or "
                         "mariadb:// URL")
            ->envname("CONCORDAT_DATABASE")
            ->required();
        command->add_option("--password-file", arguments->address.password_file,
                            "MySQL and MariaDB: file whose first line is the password");
        line.on(*command, [arguments, work](Session& session) {
            return with_inbox(arguments->address, session.settings(),
                              [&](const InboxDatabase& database) {
                                  return work({.database = database,
                                               .arguments = *arguments,
                                               .settings = session.settings()});
                              });
        });
        return command;
    };
    add("status", "Show what each consumer has stored, its errors, and lost offsets",
        [](const InboxSelection& all) { return show_inbox(all.database, all.settings); });
    auto* const parked = add("parked", "List the records whose handler kept failing", list_parked);
    auto* const retry = add("retry", "Let a consumer apply its parked records", retry_parked);
    auto* const discard = add(
        "discard", "Discard one record that is parked, or blocks its partition", discard_record);
    auto* const acknowledge =
        add("acknowledge", "Clear a consumer's errors and lost offsets", acknowledge_problems);
    add("retention", "Let consumers expire old ids. Run it as the owner of the tables",
        store_retention)
        ->add_option("--days", arguments->days, "How long ids are kept. 0 removes the retention")
        ->check(CLI::Range(0, longest_retention_days))
        ->required();
    auto* const settle = add("settle", "Say which unknown records were processed", settle_unknown);
    const auto has_text = [](const std::string& text) { return text.empty() ? "is empty" : ""; };
    for (CLI::App* command : {parked, retry, discard, acknowledge, settle}) {
        command->add_option("--consumer", arguments->consumer, "The consumer's name")
            ->check(has_text)
            ->required(command != parked);
        command->add_option("--topic", arguments->topic, "Only this topic")
            ->check(has_text)
            ->required(command == discard || command == settle);
        command->add_option("--partition", arguments->partition, "Only this partition")
            ->check(CLI::NonNegativeNumber)
            ->required(command == discard);
    }
    parked->add_option("--limit", arguments->limit, "Maximum number of records to show")
        ->check(CLI::Range(1, 100'000))
        ->capture_default_str();
    discard->add_option("--time-ms", arguments->time_ms,
                        "Its time stamp, if several records have had the offset");
    discard->add_option("--offset", arguments->offset, "The record's offset")
        ->check(CLI::NonNegativeNumber)
        ->required();
    settle
        ->add_option(
            "--processed-from", arguments->processed_from,
            "Skip unknown records from this offset on, and apply earlier ones. 0 skips all")
        ->check(CLI::NonNegativeNumber)
        ->required();
}

} // namespace concordat::cli
