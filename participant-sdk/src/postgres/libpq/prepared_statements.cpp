#include "participant-sdk/src/postgres/libpq/prepared_statements.hpp"

#include "participant-sdk/src/postgres/libpq/statement_effects.hpp"

#include <fmt/format.h>

#include <iterator>
#include <utility>

namespace concordat::postgres {

namespace {

// Of a service that writes its values into the text. Each costs the server memory.
constexpr std::size_t most_names = 200;
// Of a session. Beyond it a condition costs more than it saves.
constexpr std::size_t longest_condition = 1 << 17;
// Tables hardly ever change more often while a session lasts. Then something else is wrong with the
// condition, and the service's statements are sent as text.
constexpr unsigned most_mistakes = 5;

// One row for each table that the transaction has locked, views included, and for each function
// whose name is in the text ($1): its name, and a condition. Names are whole, for the condition is
// read under another search_path. Tables without the right USAGE on their schema are those of
// triggers and views, which the session cannot name. Partitions have the types of their table.
constexpr const char* sql_types_of_tables =
    "SELECT s.name, format('%L::regclass IS NULL AND ', s.name) || "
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
    "UNION ALL SELECT f.name, "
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
    "AND strpos(lower($1::text), lower(p.proname)) > 0 AND has_schema_privilege(n.oid, 'USAGE') "
    "AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass "
    "AND d.objid = p.oid AND d.deptype = 'e') "
    "GROUP BY p.oid, p.proretset, n.nspname, p.proname HAVING bool_and(t.typtype <> 'p')) AS f";

// Errors in what a statement means: a name or a type is not there, or does not fit. Rights are
// checked when it runs.
bool is_about_meaning(std::string_view state) {
    return (state.starts_with("42") && state != sqlstate::insufficient_privilege) ||
           state == sqlstate::internal_error;
}

} // namespace

std::string PreparedStatements::next_name() {
    return fmt::format("concordat_{}", ++last_name_);
}

PreparedStatements::Choice PreparedStatements::choose(const Command& command, bool may_use_names) {
    const auto found = names_.find(command.sql);
    const bool is_new = found == names_.end();
    const bool takes_types = command.is_foreign && !command.values.empty();
    const bool has_other_meaning = has_other_meaning_ && takes_types;
    Prepared made{.name = {}, .branch = branch_};
    bool is_worth_it = command.is_usual;
    if (is_new && command.is_foreign) {
        const Effect effect = effect_of(command.sql);
        made.changes_meaning = effect != Effect::none;
        is_worth_it = is_worth_it && !reads_clock_early(command.sql) &&
                      (!takes_types || (effect == Effect::none && mistakes_ < most_mistakes));
    }
    has_other_meaning_ |= is_new ? made.changes_meaning : found->second.changes_meaning;
    if (!may_use_names || has_other_meaning ||
        (is_new && (!is_worth_it || names_.size() >= most_names))) {
        return {};
    }
    if (is_new) {
        made.name = next_name();
    }
    const auto& [sql, prepared] =
        is_new ? *names_.emplace(command.sql, std::move(made)).first : *found;
    if (takes_types) {
        note_use(sql, prepared, is_new);
    }
    return {.name = &prepared.name, .is_new = is_new};
}

void PreparedStatements::note_use(const std::string& sql, const Prepared& prepared, bool is_new) {
    has_earlier_ |= prepared.branch != branch_;
    if (is_new && !known_.contains(sql)) {
        unknown_.push_back(sql);
    }
}

void PreparedStatements::drop(const std::string& sql) {
    names_.erase(sql);
    std::erase(unknown_, sql);
}

PreparedStatements::Call PreparedStatements::call(const std::string& sql) {
    const auto known = names_.find(sql);
    if (known != names_.end()) {
        return {.text = "EXECUTE " + known->second.name, .statements = 1};
    }
    const std::string name = next_name();
    names_.emplace(sql, Prepared{.name = name, .branch = branch_});
    return {.text = fmt::format("PREPARE {0} AS {1}; EXECUTE {0}", name, sql), .statements = 2};
}

bool PreparedStatements::is_about_others(const std::string& sql) const {
    return !names_.contains(sql) && effect_of(sql) == Effect::changes_statements;
}

bool PreparedStatements::may_be_outdated(const Command& command, std::string_view state) const {
    const auto found = names_.find(command.sql);
    return command.is_foreign && found != names_.end() && found->second.branch != branch_ &&
           is_about_meaning(state);
}

Command PreparedStatements::question() const {
    std::string texts;
    for (const std::string& text : unknown_) {
        texts += text;
        texts += '\n';
    }
    return {sql_types_of_tables, {std::move(texts)}};
}

void PreparedStatements::take(const Rows& answer) {
    for (std::size_t row = 0; row < answer.size(); ++row) {
        const std::string_view now = answer.text(row, 1);
        const auto [table, is_new] = tables_.try_emplace(std::string(answer.text(row, 0)), now);
        if (!is_new && table->second != now) {
            forget(); // what was prepared for this table before
            return;
        }
    }
    condition_.clear();
    for (const auto& [name, condition] : tables_) {
        condition_ += condition_.empty() ? " WHERE true OR (" : " AND ";
        condition_ += condition;
    }
    condition_ += condition_.empty() ? "" : ")";
    if (condition_.size() > longest_condition) {
        mistakes_ = most_mistakes;
        forget();
        return;
    }
    known_.insert(std::move_iterator(unknown_.begin()), std::move_iterator(unknown_.end()));
    unknown_.clear();
}

void PreparedStatements::forget() {
    mistakes_ += tables_.empty() ? 0U : 1U;
    deallocated();
    known_.clear();
    tables_.clear();
    condition_.clear();
    has_leftovers_ = true;
}

void PreparedStatements::deallocated() {
    names_.clear();
    unknown_.clear();
    has_leftovers_ = false;
}

void PreparedStatements::end_branch() {
    ++branch_;
    has_earlier_ = has_other_meaning_ = false;
}

} // namespace concordat::postgres
