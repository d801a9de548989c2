#include "participant-sdk/src/postgres/libpq/examinations.hpp"

#include <fmt/format.h>

#include <utility>

namespace concordat::postgres {

namespace {

constexpr std::size_t most_verdicts = 200;
constexpr std::chrono::seconds life_of_obstacle{2};

// `tables` are those of the statement. `parts` is all SQL that runs with it: its text ($1), and the
// constraints, indexes and defaults of the tables. The relay does not mind equal xids in the
// outbox.
constexpr const char* sql_subject = R"sql(
WITH tables AS MATERIALIZED (
    SELECT oid, relname, relkind, relpersistence, relrowsecurity, relispartition FROM pg_class
    WHERE oid >= 16384 AND relkind NOT IN ('i', 'I', 'S')
      AND oid IN (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid())),
parts (sql, may_compare, default_of) AS MATERIALIZED (
    SELECT $1::text, true, NULL::name
    UNION ALL SELECT pg_get_constraintdef(c.oid), false, NULL
        FROM tables t JOIN pg_constraint c ON conrelid = t.oid
    UNION ALL SELECT pg_get_indexdef(indexrelid), indisunique OR indisexclusion, NULL
        FROM tables t JOIN pg_index ON indrelid = t.oid
    UNION ALL SELECT pg_get_expr(adbin, adrelid), attgenerated <> '', attname
        FROM tables t JOIN pg_attrdef ON adrelid = t.oid
        JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
        WHERE (relname, attname) <> ('concordat_outbox', 'xid')),
whole AS MATERIALIZED (SELECT string_agg(sql, ' ') AS sql FROM parts))sql";

// Each row is an obstacle. {} stands for the functions with effects that `whole` names.
constexpr const char* sql_obstacles = R"sql(
-- A view, a foreign or temporary table, a policy, a rule, a partition.
SELECT FROM tables WHERE relkind <> 'r' OR relpersistence = 't' OR relrowsecurity OR relispartition
    OR oid IN (SELECT ev_class FROM pg_rewrite) OR oid IN (SELECT inhparent FROM pg_inherits)
-- A deferrable constraint, and any trigger but the checks of a foreign key.
UNION ALL SELECT FROM tables t JOIN pg_trigger ON tgrelid = t.oid
    WHERE tgdeferrable OR tgfoid::regproc::text !~ '^"RI_FKey_(check|noaction|restrict)_'
-- A domain, or a column whose type may hide one.
UNION ALL SELECT FROM whole, pg_type y WHERE y.oid >= 16384 AND (
    typtype = 'd' AND strpos(lower(sql COLLATE "C"), lower(typname)) > 0
    OR (typtype NOT IN ('b', 'e') OR typelem <> 0)
        AND y.oid IN (SELECT atttypid FROM tables t JOIN pg_attribute ON attrelid = t.oid))
-- A function that is volatile or the service's, unless it only draws a value.
UNION ALL SELECT FROM ({}) named WHERE lanname NOT IN ('c', 'internal') OR proname NOT IN (
    'nextval', 'random', 'clock_timestamp', 'gen_random_uuid', 'uuid_generate_v4', 'uuidv4', 'uuidv7')
-- An operator or a cast of the service, which needs no name.
UNION ALL SELECT FROM pg_proc p JOIN pg_language g ON g.oid = prolang
    WHERE p.oid >= 16384 AND lanname NOT IN ('c', 'internal')
      AND p.oid IN (SELECT oprcode::oid FROM pg_operator UNION ALL SELECT castfunc FROM pg_cast)
-- The state of the session or the transaction, and names that escapes could hide.
UNION ALL SELECT FROM whole WHERE sql COLLATE "C" ~*
    '\m((pg|txid)_|information_schema|u&|(current_setting|[xc]m(in|ax)|temp|temporary|skip)\M)'
-- The time of the transaction, except in a default that no key, query or expression reads.
UNION ALL SELECT FROM parts p WHERE sql COLLATE "C" ~*
    '\m(now|(current_|local)time(stamp)?|current_date|(transaction|statement)_timestamp)\M'
    AND (default_of IS NULL OR $1::text COLLATE "C" ~* '\m(select|table|merge|returning)\M'
        OR EXISTS (SELECT FROM parts k WHERE k.may_compare
            AND CASE WHEN p.default_of !~ '^\w+$' THEN true
                ELSE k.sql COLLATE "C" ~* ('\m' || p.default_of || '\M') END))
)sql";

// It has a row, which names the tables, if there is no obstacle.
const std::string& sql_examination() {
    static const std::string sql = fmt::format(
        "{} SELECT (SELECT string_agg(format(' OR ''%s''::regclass IS NULL', oid), '' ORDER BY oid)"
        " FROM tables) WHERE NOT EXISTS ({})",
        sql_subject,
        fmt::format(sql_obstacles, sql_functions_with_effects("(SELECT sql FROM whole)")));
    return sql;
}

// An error, such as a migration's lock, counts as an obstacle.
std::optional<Command> examine(Pipeline& pipeline, const Command& statement) {
    const Request search{{sql_examination(), {statement.sql}}};
    const auto is_clean = [](const Answers& answers) {
        return !answers.error && answers.results.back().size() == 1;
    };
    const Answers found = pipeline.exchange(Requests{
        {{"BEGIN"}},
        {{"SELECT set_config('lock_timeout', '20', true), set_config('jit', 'off', true)"}},
        {{"EXPLAIN (COSTS OFF) " + statement.sql, Values(statement.values.size())},
         Request::Kind::uncached_work},
        search});
    std::optional<Command> check;
    if (is_clean(found)) {
        Command query{fmt::format("SELECT 'now'::timestamptz::text = $1::text, "
                                  "'now'::timestamptz::text WHERE true{}",
                                  found.results.back().text(0, 0)),
                      {""}};
        // Some migrations pass the locks of EXPLAIN, and one may have come before the check.
        if (const Answers again = pipeline.exchange(Requests{{query}, search}); is_clean(again)) {
            query.values = {std::string(again.results.front().text(0, 1))};
            check = std::move(query);
        }
    }
    if (pipeline.exchange("ROLLBACK").error) {
        pipeline.give_up();
    }
    return check;
}

} // namespace

// A service may write its values into the text. So a text is examined only when it comes again.
std::optional<Command> Examinations::check_of(Pipeline& pipeline, const Command& statement) {
    if (verdicts_.size() > most_verdicts) {
        verdicts_.clear();
    }
    const auto [known, is_new] = verdicts_.try_emplace(statement.sql);
    Verdict& verdict = known->second;
    if (!is_new && !verdict.check && std::chrono::steady_clock::now() >= verdict.due) {
        verdict.check = examine(pipeline, statement);
        verdict.due = std::chrono::steady_clock::now() + life_of_obstacle;
    }
    return verdict.check;
}

void Examinations::forget() {
    for (auto& [sql, verdict] : verdicts_) {
        verdict = {};
    }
}

} // namespace concordat::postgres
