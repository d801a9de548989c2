#include "coordinator/cli/age_indexes.hpp"

#include <fmt/format.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <future>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace concordat::cli {
namespace {

struct AgeColumn {
    std::string_view table;
    std::string_view name;
};

constexpr auto age_columns = std::to_array<AgeColumn>({{"concordat_branch", "created_at"},
                                                       {"concordat_outcome", "decided_at"},
                                                       {"concordat_use", "stored_at"}});

// Older servers lack some of these settings.
constexpr const char* sql_no_time_limits =
    "SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN "
    "('lock_timeout', 'statement_timeout', 'transaction_timeout', 'idle_session_timeout')";

// A session that waited for this lock would hold a snapshot, for which the other's build waits.
constexpr const char* sql_try_index_turn =
    "SELECT pg_try_advisory_lock(hashtextextended('concordat indexes', 0))";

constexpr const char* sql_awaited =
    "SELECT 'the prepared transaction ' || gid FROM pg_locks JOIN pg_prepared_xacts "
    "ON transactionid = transaction WHERE pid = {0} AND NOT granted UNION ALL "
    "SELECT format('process %s (%s)', pid, concat_ws(', ', usename, nullif(application_name, ''))) "
    "FROM pg_stat_activity WHERE pid = ANY (pg_blocking_pids({0}))";

/// One session builds, and the other finds out what it waits for.
class IndexBuilder {
public:
    IndexBuilder(postgres::Connection& worker, postgres::Connection& watcher)
        : worker_(worker), watcher_(watcher) {}

    postgres::SqlResult replace_all() {
        auto done = take_turn();
        for (const AgeColumn& column : age_columns) {
            done = done ? build(column) : std::move(done);
        }
        // BRIN goes last, so that clean-up always has an index.
        for (const AgeColumn& column : age_columns) {
            done = done ? drop(column.table, column.name) : std::move(done);
        }
        return done;
    }

private:
    /// The server goes on with a build after its command was interrupted.
    postgres::SqlResult take_turn() {
        auto turn = worker_.run(fmt::format("{}; {}", sql_no_time_limits, sql_try_index_turn));
        while (turn && !turn->back().is_true(0, 0)) {
            say("waiting for an earlier run of this command, which the server still carries out");
            say_what_is_awaited(
                "(SELECT min(pid) FROM pg_stat_activity WHERE datname = "
                "current_database() AND query ~ '^(CREATE|DROP) INDEX .* concordat_')");
            turn = worker_.run(fmt::format("SELECT pg_sleep(0.5); {}", sql_try_index_turn));
        }
        return turn;
    }

    postgres::SqlResult build(const AgeColumn& column) {
        auto done = worker_.run(fmt::format(
            "SELECT 1 FROM pg_index WHERE indexrelid = to_regclass('{}_by_age') AND indisvalid",
            column.table));
        if (!done || done->front().size() == 1) {
            return done;
        }
        say(fmt::format("building {}_by_age", column.table));
        done = drop(column.table, "by_age"); // A build that fails leaves an invalid index.
        return done ? run_watched(fmt::format("CREATE INDEX CONCURRENTLY {0}_by_age ON {0} ({1})",
                                              column.table, column.name))
                    : std::move(done);
    }

    postgres::SqlResult drop(std::string_view table, std::string_view suffix) {
        return run_watched(fmt::format("DROP INDEX CONCURRENTLY IF EXISTS {}_{}", table, suffix));
    }

    postgres::SqlResult run_watched(const std::string& statement) {
        const std::string process = std::to_string(worker_.backend().process);
        std::packaged_task<postgres::SqlResult()> task([&] { return worker_.run(statement); });
        auto done = task.get_future();
        const std::jthread thread(std::move(task));
        while (done.wait_for(std::chrono::seconds(1)) != std::future_status::ready) {
            say_what_is_awaited(process);
        }
        return done.get();
    }

    void say_what_is_awaited(std::string_view process) {
        const auto awaited = watcher_.run(fmt::format(sql_awaited, process));
        if (awaited && awaited->front().size() > 0) {
            say(fmt::format("waiting for {}", awaited->front().text(0, 0)));
        }
    }

    void say(const std::string& line) {
        if (said_.insert(line).second) {
            fmt::print(stderr, "{}\n", line);
        }
    }

    postgres::Connection& worker_;
    postgres::Connection& watcher_;
    std::set<std::string> said_;
};

} // namespace

std::expected<void, PostgresError> build_age_indexes(const postgres::SchemaPlace& place) {
    const auto worker = postgres::connect_for_schema(place, {}, std::chrono::milliseconds::zero());
    if (!worker) {
        return std::unexpected(worker.error());
    }
    if ((*worker)->may_be_shared()) { // CREATE INDEX CONCURRENTLY needs settings of the session
        return std::unexpected(
            PostgresError{{}, "the URL leads to a transaction pool: use a direct connection"});
    }
    const auto watcher = postgres::connect_for_schema(place);
    if (!watcher) {
        return std::unexpected(watcher.error());
    }
    const auto done = IndexBuilder(**worker, **watcher).replace_all();
    if (done) {
        return {};
    }
    constexpr std::string_view undefined_table = "42P01";
    const std::string& text = done.error().message;
    PostgresError error{done.error().sqlstate, text.substr(0, text.find('\n'))};
    if (error.sqlstate == undefined_table) {
        error.detail += ". Run `concordat schema apply --database URL` first";
    }
    return std::unexpected(std::move(error));
}

} // namespace concordat::cli
