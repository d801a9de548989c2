#include "participant-sdk/src/postgres/schema/schema_upgrade.hpp"

#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/schema/migrations.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <map>
#include <mutex>
#include <set>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace concordat::postgres {

namespace {

// With these, a service can start. It leaves the later migrations to a thread, because they may
// wait for days, and stays unready until BranchStore finds the schema new enough.
constexpr int always_there = 6;

// Whoever wants a table waits behind a migration that waits for it.
constexpr std::chrono::seconds table_patience{2};
constexpr const char* sql_hardly_wait = "SET lock_timeout = '500ms'";
constexpr std::chrono::seconds first_pause{1};
constexpr std::chrono::seconds longest_pause{60};

// Of one replica for another that migrates: nobody waits behind it.
constexpr const char* sql_take_turn =
    "SET client_min_messages = warning; BEGIN; SET LOCAL lock_timeout = '25s'; "
    "SELECT pg_advisory_lock(hashtextextended('concordat schema', 0)); COMMIT";
constexpr const char* sql_try_turn =
    "SET client_min_messages = warning; "
    "SELECT pg_try_advisory_lock(hashtextextended('concordat schema', 0))";
constexpr const char* other_is_at_it = "another process is still making the tables; try again";

constexpr const char* end_branches =
    ". Let the service that has prepared a transaction finish it. If that service no longer runs, "
    "take the xid from the name PREFIX:XID:BRANCH, and run `concordat txn get XID`. Then run "
    "COMMIT PREPARED 'NAME' if it is committed, or ROLLBACK PREPARED 'NAME' if it is aborted";

constexpr const char* sql_create_record =
    "CREATE TABLE IF NOT EXISTS concordat_schema_version (version integer PRIMARY KEY, "
    "name text NOT NULL, applied_at timestamptz NOT NULL DEFAULT now())";

// Who has locked tables of ours, the oldest transactions first. Prepared ones have no process.
constexpr const char* sql_lock_holders =
    "SELECT current_setting('lock_timeout'), string_agg(holder, ', ') FROM ("
    "SELECT format('%s is locked by %s', string_agg(DISTINCT l.relation::regclass::text, ' and '), "
    "CASE WHEN l.pid IS NULL THEN format('the prepared transaction %s', p.gid) "
    "ELSE format('process %s (%s, %s)', l.pid, a.usename, a.application_name) END) AS holder "
    "FROM pg_locks l JOIN pg_class c ON c.oid = l.relation AND c.relkind IN ('r', 'p') "
    "LEFT JOIN pg_stat_activity a ON a.pid = l.pid "
    "LEFT JOIN pg_locks x ON l.pid IS NULL AND x.pid IS NULL AND x.locktype = 'transactionid' "
    "AND x.virtualtransaction = l.virtualtransaction "
    "LEFT JOIN pg_prepared_xacts p ON p.transaction = x.transactionid "
    "WHERE l.locktype = 'relation' AND l.granted AND l.pid IS DISTINCT FROM pg_backend_pid() "
    "AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database()) "
    "AND c.relname LIKE 'concordat\\_%' "
    "AND c.relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = current_schema()) "
    "GROUP BY l.pid, p.gid, a.usename, a.application_name, coalesce(a.xact_start, p.prepared) "
    "ORDER BY coalesce(a.xact_start, p.prepared) LIMIT 3) h";

using Missing = std::vector<const Migration*>;

PostgresError error_of(const SqlError& error) {
    return {error.sqlstate, error.message};
}

// Others held a lock for too long, a time limit ended the attempt, or the owner must make it.
bool may_pass(std::string_view state) {
    return state == sqlstate::lock_not_available || state == sqlstate::deadlock_detected ||
           state == sqlstate::query_canceled || state == sqlstate::insufficient_privilege;
}

std::expected<Missing, SqlError> look_for_missing(Connection& connection, Urgency urgency) {
    std::set<int> there;
    const auto add = [&there](const Rows& rows) {
        for (std::size_t row = 0; row < rows.size(); ++row) {
            there.insert(static_cast<int>(rows.number(row, 0)));
        }
    };
    const auto recognised = connection.run(std::string(installed_sql()));
    if (!recognised) {
        return std::unexpected(recognised.error());
    }
    add(recognised->front());
    if (there.contains(0)) {
        const auto recorded = connection.run("SELECT version FROM concordat_schema_version");
        // A service's role need not read this table: the catalog has shown what is installed.
        if (recorded) {
            add(recorded->front());
        } else if (urgency != Urgency::beside_service ||
                   recorded.error().sqlstate != sqlstate::insufficient_privilege) {
            return std::unexpected(recorded.error());
        }
    }
    Missing missing;
    for (const Migration& migration : migrations()) {
        if (!there.contains(migration.version)) {
            missing.push_back(&migration);
        }
    }
    return missing;
}

// After a migration that has not had its lock.
std::string describe_wait(Connection& connection) {
    const auto answer = connection.run(fmt::format("ROLLBACK; {}", sql_lock_holders));
    if (!answer) {
        return "a table was locked by others";
    }
    const Rows& rows = answer->back();
    const std::string_view holders = rows.is_null(0, 1) ? "a table was in use" : rows.text(0, 1);
    return fmt::format("no lock within {}: {}; nothing was changed, try again{}", rows.text(0, 0),
                       holders, holders.contains("the prepared transaction") ? end_branches : "");
}

// One replica migrates at a time. The session keeps the turn until it ends.
std::expected<void, PostgresError> take_turn(Connection& connection, bool waits) {
    const auto turn = connection.run(waits ? sql_take_turn : sql_try_turn);
    if (turn && (waits || turn->back().is_true(0, 0))) {
        return {};
    }
    if (turn || turn.error().sqlstate == sqlstate::lock_not_available) {
        return std::unexpected(
            PostgresError{std::string(sqlstate::lock_not_available), other_is_at_it});
    }
    return std::unexpected(error_of(turn.error()));
}

std::expected<void, PostgresError> run_migrations(Connection& connection, const Missing& missing) {
    const auto recorded = connection.run(sql_create_record);
    if (!recorded) {
        return std::unexpected(error_of(recorded.error()));
    }
    for (const Migration* const migration : missing) {
        const auto applied = connection.run(fmt::format(
            "BEGIN; {}\n; INSERT INTO concordat_schema_version (version, name) VALUES ({}, {}); "
            "COMMIT",
            migration->sql, migration->version, quoted_literal(migration->name)));
        if (!applied) {
            const SqlError& error = applied.error();
            const bool has_waited = error.sqlstate == sqlstate::lock_not_available;
            return std::unexpected(
                PostgresError{error.sqlstate,
                              fmt::format("migration {}: {}", migration->name,
                                          has_waited ? describe_wait(connection) : error.message)});
        }
    }
    return {};
}

// Until the pause is over; at once when the process ends.
void pause(std::chrono::seconds length, const std::stop_token& stop) {
    std::mutex mutex;
    std::condition_variable_any never;
    std::unique_lock lock(mutex);
    never.wait_for(lock, stop, length, [] { return false; });
}

} // namespace

std::expected<std::unique_ptr<Connection>, PostgresError>
connect_for_schema(const SchemaPlace& place, const std::stop_token& stop,
                   std::optional<std::chrono::milliseconds> statement_timeout) {
    auto connection = LibpqConnection::open({.url = place.url,
                                             .password_file = place.password_file,
                                             .lock_timeout = table_patience,
                                             .statement_timeout = statement_timeout,
                                             .stop = stop});
    if (!connection) {
        return std::unexpected(error_of(connection.error()));
    }
    return std::move(*connection);
}

std::expected<void, UpgradeFailure> upgrade_schema(const SchemaPlace& place, Urgency urgency,
                                                   const std::stop_token& stop) {
    auto connected = connect_for_schema(place, stop);
    if (!connected) {
        return std::unexpected(UpgradeFailure{std::move(connected.error())});
    }
    Connection& connection = **connected;
    auto missing = look_for_missing(connection, urgency);
    if (!missing) {
        return std::unexpected(UpgradeFailure{error_of(missing.error())});
    }
    if (missing->empty()) {
        return {};
    }
    const bool can_start = missing->front()->version > always_there;
    const bool waits = urgency == Urgency::at_once || !can_start;
    const auto fail = [can_start](PostgresError error) {
        const bool may_wait = can_start && may_pass(error.sqlstate);
        return std::unexpected(UpgradeFailure{std::move(error), may_wait});
    };
    if (connection.is_shared()) { // the turn is a lock of the session
        return std::unexpected(UpgradeFailure{
            {std::string(sqlstate::feature_not_supported),
             "a transaction pool cannot create or upgrade Concordat's tables: run "
             "`concordat schema apply --database URL` on a direct connection, or give the service "
             "one as --decision-database"},
            can_start});
    }
    if (auto turn = take_turn(connection, waits); !turn) {
        return fail(std::move(turn.error()));
    }
    if (!waits && !connection.run(sql_hardly_wait)) {
        return fail({{}, "the connection to the database broke"});
    }
    missing = look_for_missing(connection, urgency); // others had their turn before
    if (!missing) {
        return fail(error_of(missing.error()));
    }
    if (missing->empty()) {
        return {};
    }
    if (auto made = run_migrations(connection, *missing); !made) {
        return fail(std::move(made.error()));
    }
    return {};
}

// The thread has no owner but the process: who calls for the tables has nothing yet that could be
// one. It ends with static objects, and takes no signal that the program waits for.
void upgrade_schema_later(const SchemaPlace& place) {
    static std::mutex mutex;
    static std::map<std::string, std::jthread> upgrades;
    const std::lock_guard lock(mutex);
    if (upgrades.contains(place.url)) {
        return;
    }
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    upgrades.emplace(place.url, [place](const std::stop_token& stop) {
        for (auto length = first_pause; !stop.stop_requested();
             length = std::min(2 * length, longest_pause)) {
            pause(length, stop);
            if (upgrade_schema(place, Urgency::beside_service, stop)) {
                return;
            }
        }
    });
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

} // namespace concordat::postgres
