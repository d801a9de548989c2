#include "participant-sdk/src/postgres/libpq/statement_cache.hpp"

#include "participant-sdk/src/postgres/libpq/statement_text.hpp"

#include <fmt/format.h>

#include <functional>

namespace concordat::postgres {

namespace {

// Each statement costs the server memory, and a service may write its values into the text. The
// SDK's own statements get twice the limit, so that they still find room then.
constexpr std::size_t most_names = 200;
// A longer condition costs more than it saves.
constexpr std::size_t longest_condition = 1 << 17;
// Tables hardly ever change more often while a session lasts. Then something else is wrong with the
// condition, and the service's statements are sent as text.
constexpr unsigned most_times_outdated = 5;

// One row for each table that the transaction has locked, views included, and for each function
// whose name is in the text ($1), with its condition. Names are whole, for the condition is
// read under another search_path. Tables without the right USAGE on their schema are those of
// triggers and views, which the session cannot name. Partitions have the types of their table.
constexpr const char* sql_types_of_tables =
    "SELECT format('%L::regclass IS NULL AND ', s.name) || "
    "string_agg(format('ARRAY[(NULL::%s).%I] OPERATOR(pg_catalog.=) ARRAY[NULL::%I.%I]', "
    "s.name, a.attname, tn.nspname, t.typname), ' AND ' ORDER BY a.attnum) "
    "FROM (SELECT DISTINCT c.oid, format('%I.%I', n.nspname, c.relname) AS name FROM pg_locks l "
    "JOIN pg_class c ON c.oid = l.relation AND c.relkind IN ('r', 'p', 'v', 'm', 'f') "
    "JOIN pg_namespace n ON n.oid = c.relnamespace "
    "WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation' AND l.relation >= 16384 "
    "AND has_schema_privilege(n.oid, 'USAGE') AND NOT EXISTS (SELECT FROM pg_inherits i "
    "JOIN pg_locks p ON p.relation = i.inhparent AND p.pid = pg_backend_pid() "
    "WHERE i.inhrelid = c.oid AND c.relispartition)) AS s "
    "JOIN pg_attribute a ON a.attrelid = s.oid AND a.attnum > 0 AND NOT a.attisdropped "
    "JOIN pg_type t ON t.oid = a.atttypid JOIN pg_namespace tn ON tn.oid = t.typnamespace "
    "GROUP BY s.name "
    "UNION ALL SELECT "
    "format('%L::regprocedure IS NULL AND ' || CASE WHEN f.proretset "
    "THEN 'EXISTS (SELECT %s(%s))' ELSE '%s(%s) IS NULL' END, f.name, f.call, f.nulls) "
    "FROM (SELECT p.proretset, format('%I.%I', n.nspname, p.proname) AS call, "
    "format('%I.%I(%s)', n.nspname, p.proname, "
    "string_agg(format('%I.%I', tn.nspname, t.typname), ',' ORDER BY a.at)) AS name, "
    "string_agg(format('NULL::%I.%I', tn.nspname, t.typname), ',' ORDER BY a.at) AS nulls "
    "FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace "
    "CROSS JOIN LATERAL unnest(p.proargtypes) WITH ORDINALITY AS a (type, at) "
    "JOIN pg_type t ON t.oid = a.type JOIN pg_namespace tn ON tn.oid = t.typnamespace "
    "WHERE p.oid >= 16384 AND p.prokind = 'f' AND p.provariadic = 0 "
    "AND strpos(lower($1::text COLLATE \"C\") || lower($1::text), lower(p.proname)) > 0 "
    "AND has_schema_privilege(n.oid, 'USAGE') "
    "AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass "
    "AND d.objid = p.oid AND d.deptype = 'e') "
    "GROUP BY p.oid, p.proretset, n.nspname, p.proname HAVING bool_and(t.typtype <> 'p')) AS f";

// This query has a row for each reason why the text ($1) may do more than read. Every write takes a
// stronger lock than a read. Views, foreign tables and policies can call any function.
constexpr const char* sql_more_than_reading =
    "SELECT FROM pg_locks l LEFT JOIN pg_class c ON c.oid = l.relation "
    "WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation' AND (l.mode <> 'AccessShareLock' "
    "OR l.relation >= 16384 AND (c.relkind IN ('v', 'f') OR c.relrowsecurity))";

} // namespace

// A function that is not volatile can still call a volatile one, unless it is built in or written
// in C. A plain name counts as a whole word, cut to the length of names, and any other wherever it
// occurs. Whether the server folds capitals outside ASCII depends on its encoding, so both count.
std::string sql_functions_with_effects(std::string_view text) {
    return fmt::format(
        "SELECT p.proname, g.lanname FROM pg_proc p JOIN pg_language g ON g.oid = p.prolang "
        "WHERE (p.provolatile = 'v' OR p.oid >= 16384 AND g.lanname <> 'c') "
        "AND strpos(lower({0} COLLATE \"C\") || lower({0}), lower(p.proname)) > 0 "
        "AND (p.proname !~ '^[a-z0-9_]+$' OR p.proname = "
        "ANY (regexp_split_to_array(lower({0} COLLATE \"C\"), '[^a-z0-9_]+')::name[]))",
        text);
}

const std::string* StatementCache::find(const std::string& sql) const {
    const auto found = names_.find(sql);
    return found == names_.end() ? nullptr : &found->second;
}

// The name follows from the text. So if a pooler starts to share sessions, no client can run
// another's statement in place of its own.
const std::string* StatementCache::add(const std::string& sql, bool is_of_service) {
    const bool has_gid =
        sql.starts_with("PREPARE TRANSACTION") || sql.starts_with("COMMIT PREPARED");
    if (needs_deallocation_ || is_disabled_ || has_gid ||
        names_.size() >= (is_of_service ? most_names : 2 * most_names)) {
        return nullptr;
    }
    if (is_of_service &&
        (times_outdated_ >= most_times_outdated || condition_.size() > longest_condition ||
         !is_about_rows(sql) || reads_clock_early(sql))) {
        return nullptr;
    }
    return &(names_[sql] = fmt::format("concordat_{:016x}", std::hash<std::string>()(sql)));
}

Command StatementCache::types_query(const std::string& sql) {
    return {sql_types_of_tables, {sql}};
}

// A table that has changed keeps its earlier condition too, for the statements that rest on that.
void StatementCache::add_types(const Rows& answer) {
    for (std::size_t row = 0; row < answer.size(); ++row) {
        if (const std::string_view types = answer.text(row, 0); !condition_.contains(types)) {
            condition_ += condition_.empty() ? " WHERE true OR " : " AND ";
            condition_ += types;
        }
    }
}

bool StatementCache::may_only_read(const std::string& sql) const {
    // A rule can turn a write into something that takes only the locks of a read.
    return !has_word_of_write(sql) && names_.contains(sql) && !reads_.contains(sql);
}

Command StatementCache::reading_query(const std::string& sql) {
    return {fmt::format("SELECT (SELECT string_agg(one, ' AND ') FROM ({}) AS types (one)) "
                        "WHERE NOT EXISTS ({}) AND NOT EXISTS ({})",
                        sql_types_of_tables, sql_more_than_reading,
                        sql_functions_with_effects("$1::text")),
            {sql}};
}

void StatementCache::add_reading(const std::string& sql, const Rows& answer) {
    if (!names_.contains(sql)) {
        return;
    }
    std::optional<std::string>& check = reads_[sql];
    if (answer.size() == 1) {
        const bool has_types = placeholders_in(sql) > 0 && !answer.is_null(0, 0);
        check = has_types ? fmt::format("SELECT WHERE true OR {}", answer.text(0, 0)) : "";
    }
}

const std::string* StatementCache::check_of_read(const std::string& sql) const {
    const auto found = reads_.find(sql);
    return found != reads_.end() && found->second ? &*found->second : nullptr;
}

void StatementCache::clear() {
    names_.clear();
    reads_.clear();
    condition_.clear();
    needs_deallocation_ = true;
}

void StatementCache::outdate() {
    ++times_outdated_;
    clear();
}

void StatementCache::disable() {
    is_disabled_ = true;
    clear();
}

} // namespace concordat::postgres
