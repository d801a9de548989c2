#include "tests/simulation/modelled_statements.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace concordat::simulation {
namespace {

// In a form, ? stands for a literal: a quoted text, a number or NULL, with or without its type.
constexpr std::pair<Shape, std::string_view> forms[] = {
    {Shape::begin, "BEGIN"},
    {Shape::begin_repeatable_read, "BEGIN ISOLATION LEVEL REPEATABLE READ"},
    {Shape::begin, "BEGIN READ WRITE"},
    {Shape::begin_repeatable_read, "BEGIN ISOLATION LEVEL REPEATABLE READ READ WRITE"},
    {Shape::begin_serializable, "BEGIN ISOLATION LEVEL SERIALIZABLE"},
    {Shape::commit, "COMMIT"},
    {Shape::commit_and_chain, "COMMIT AND CHAIN"},
    {Shape::rollback, "ROLLBACK"},
    {Shape::savepoint, "SAVEPOINT concordat_work"},
    {Shape::rollback_to_savepoint, "ROLLBACK TO SAVEPOINT concordat_work"},
    {Shape::prepare_transaction, "PREPARE TRANSACTION ?"},
    {Shape::commit_prepared, "COMMIT PREPARED ?"},
    {Shape::rollback_prepared, "ROLLBACK PREPARED ?"},
    {Shape::set_up, "RESET ALL"},
    {Shape::set_up, "SET LOCAL enable_seqscan = off"},
    {Shape::set_up, "SET LOCAL statement_timeout = ?"},
    {Shape::set_up, "SET LOCAL idle_in_transaction_session_timeout = ?"},
    {Shape::set_local_asynchronous, "SET LOCAL synchronous_commit = off"},
    {Shape::set_asynchronous, "SET synchronous_commit = off"},
    {Shape::set_local_lock_timeout, "SET LOCAL lock_timeout = ?"},
    {Shape::lock_branch, "SELECT pg_advisory_xact_lock(hashtextextended(?, 0))"},
    {Shape::lock_branch, "SELECT pg_advisory_xact_lock(hashtextextended(?, 0)), "
                         "set_config('enable_seqscan', 'off', true)"},
    {Shape::try_lock_branch, "SELECT pg_try_advisory_xact_lock(hashtextextended(?, 0))"},
    {Shape::upsert_branch,
     "INSERT INTO concordat_branch AS b (xid, branch, epoch, context, payload) "
     "VALUES (?, ?, ?, ?, ?) ON CONFLICT (xid, branch) DO UPDATE "
     "SET epoch = greatest(b.epoch, excluded.epoch), "
     "context = CASE WHEN excluded.epoch > b.epoch "
     "AND coalesce(b.payload = excluded.payload, true) THEN excluded.context "
     "ELSE coalesce(b.context, excluded.context) END, "
     "payload = coalesce(b.payload, excluded.payload) RETURNING epoch, payload"},
    {Shape::insert_new_branch,
     "INSERT INTO concordat_branch (xid, branch, epoch, context, payload) VALUES (?, ?, ?, ?, ?) "
     "RETURNING set_config('synchronous_commit', 'off', true)"},
    {Shape::insert_new_branches,
     "INSERT INTO concordat_branch (xid, branch, epoch, context, payload) SELECT "
     "unnest(?), unnest(?), unnest(?), unnest(?), unnest(?)"},
    {Shape::insert_asynchronously,
     "INSERT INTO concordat_branch (xid, branch, epoch, context, payload) VALUES (?, ?, ?, ?, ?) "
     "RETURNING set_config('synchronous_commit', 'off', false)"},
    {Shape::insert_branch,
     "INSERT INTO concordat_branch (xid, branch) VALUES (?, ?) ON CONFLICT DO NOTHING"},
    {Shape::touch_branch, "INSERT INTO concordat_branch AS b (xid, branch) VALUES (?, ?) "
                          "ON CONFLICT (xid, branch) DO UPDATE SET epoch = b.epoch"},
    {Shape::read_acceptor,
     "SELECT context, promised_round, promised_proposer, accepted_round, accepted_proposer, "
     "accepted_value FROM concordat_branch WHERE (xid, branch) = (?, ?) FOR UPDATE"},
    {Shape::update_acceptor_unset,
     "UPDATE concordat_branch SET (promised_round, promised_proposer) = (?, ?), "
     "(accepted_round, accepted_proposer, accepted_value) = "
     "(NULL::bigint, NULL::integer, NULL::text) "
     "WHERE (xid, branch) = (?, ?)"},
    {Shape::update_acceptor,
     "UPDATE concordat_branch SET (promised_round, promised_proposer) = (?, ?), "
     "(accepted_round, accepted_proposer, accepted_value) = (?, ?, ?) "
     "WHERE (xid, branch) = (?, ?)"},
    {Shape::accept_first,
     "UPDATE concordat_branch SET (accepted_round, accepted_proposer, accepted_value) = "
     "(0, 0, 'committed') WHERE ctid = ANY (ARRAY(SELECT (SELECT b.ctid FROM concordat_branch b "
     "WHERE (b.xid, b.branch) = (k.xid, k.branch)) "
     "FROM unnest(?, ?, ?) k (xid, branch, gid) WHERE k.gid IN "
     "(SELECT gid FROM pg_prepared_xacts WHERE database = current_database()))) "
     "AND accepted_round IS NULL AND (promised_round, promised_proposer) = (0, 0) "
     "RETURNING xid, branch"},
    {Shape::claim,
     "INSERT INTO concordat_outcome (xid, branch, outcome) SELECT ?, ?, 'committed' "
     "WHERE pg_try_advisory_xact_lock(hashtextextended(?, 0)) ON CONFLICT DO NOTHING"},
    {Shape::claim_new,
     "INSERT INTO concordat_outcome (xid, branch, outcome) VALUES (?, ?, "
     "CASE WHEN pg_try_advisory_xact_lock(hashtextextended(?, 0)) THEN 'committed' END)"},
    {Shape::claim_remembered,
     "WITH missing AS (INSERT INTO concordat_branch (xid, branch) "
     "VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING xid) "
     "INSERT INTO concordat_outcome (xid, branch, outcome) VALUES (?, ?, "
     "CASE WHEN NOT EXISTS (SELECT FROM missing) "
     "AND pg_try_advisory_xact_lock(hashtextextended(?, 0)) THEN 'committed' END)"},
    {Shape::claim_all,
     "WITH step (xid, branch, gid, result, first_use) AS (SELECT unnest((SELECT ?)), "
     "unnest((SELECT ?)), unnest((SELECT ?)), unnest((SELECT ?)), "
     "unnest((SELECT ?))), used AS (INSERT INTO concordat_use (xid, branch, first_use) "
     "SELECT xid, branch, first_use FROM step WHERE first_use <> '') "
     "INSERT INTO concordat_outcome (xid, branch, outcome, reason) SELECT xid, branch, CASE WHEN "
     "pg_try_advisory_xact_lock(hashtextextended(gid, 0)) THEN 'committed' END, result FROM step"},
    {Shape::claim_unlocked,
     "INSERT INTO concordat_outcome (xid, branch, outcome) SELECT ?, ?, 'committed' "
     "ON CONFLICT DO NOTHING"},
    {Shape::insert_tombstone, "INSERT INTO concordat_outcome (xid, branch, outcome, reason) "
                              "VALUES (?, ?, 'aborted', ?) ON CONFLICT DO NOTHING"},
    {Shape::insert_refusal,
     "INSERT INTO concordat_outcome (xid, branch, outcome, reason) VALUES (?, ?, 'aborted', ?)"},
    {Shape::read_outcome,
     "SELECT outcome, reason FROM concordat_outcome WHERE (xid, branch) = (?, ?)"},
    {Shape::delete_outcome, "DELETE FROM concordat_outcome WHERE (xid, branch) = (?, ?)"},
    {Shape::keep_read_only,
     "UPDATE concordat_outcome SET outcome = 'read_only' WHERE (xid, branch) = (?, ?)"},
    {Shape::keep_undone, "UPDATE concordat_outcome SET outcome = 'aborted', reason = 'undone' "
                         "WHERE (xid, branch) = (?, ?) AND outcome = 'committed'"},
    {Shape::keep_result, "UPDATE concordat_outcome SET reason = ? WHERE (xid, branch) = (?, ?)"},
    {Shape::is_prepared, "SELECT EXISTS (SELECT FROM pg_prepared_xacts WHERE gid = ? "
                         "AND database = current_database())"},
    {Shape::list_prepared,
     "SELECT p.gid, (extract(epoch FROM clock_timestamp() - p.prepared) * 1000)::bigint, "
     "(SELECT b.context FROM concordat_branch b "
     "WHERE b.xid = split_part(substr(p.gid, ?), ':', 1) "
     "AND b.branch = split_part(substr(p.gid, ?), ':', 2)::integer) "
     "FROM pg_prepared_xacts p WHERE p.database = current_database() "
     "AND p.gid ~ '^[^:]+:[A-Za-z0-9._-]{1,64}:[0-9]{1,5}$' AND starts_with(p.gid, ?) "
     "AND p.prepared <= clock_timestamp() - ? * interval '1 ms' ORDER BY p.prepared LIMIT ?"},
    {Shape::check_schema,
     "SELECT to_regclass('concordat_branch') IS NULL OR ("
     "(SELECT substring(prosrc FROM '[0-9]+')::integer >= 35 FROM pg_proc "
     "WHERE oid = to_regprocedure('concordat_revision()')) "
     "AND (SELECT bool_and(has_function_privilege(to_regproc('concordat_' || name), 'EXECUTE')) "
     "FROM unnest('{revision,has_identity,identify}'::text[]) name) "
     "AND (SELECT bool_and(has_table_privilege(to_regclass('concordat_' || name), wanted) IS TRUE) "
     "FROM unnest('{identity,identity,use,use,use,use}'::text[], "
     "'{SELECT,INSERT,SELECT,INSERT,UPDATE,DELETE}'::text[]) w (name, wanted))), current_user"},
    {Shape::clean_up, "SELECT concordat_clean_up(?, ?)"},
    {Shape::read_problem,
     "SELECT current_setting('max_prepared_transactions'), owner_name, "
     "to_regclass('concordat_branch') IS NOT NULL, quote_ident(session_user), "
     "current_setting('transaction_read_only'), (SELECT split_part(prosrc, chr(39), 2) "
     "FROM pg_proc WHERE oid = to_regprocedure('concordat_gid_prefix()')), is_member "
     "FROM (SELECT) one LEFT JOIN (SELECT coalesce(quote_ident(owner), '(dropped)'), "
     "pg_has_role(owner, session_user, 'MEMBER') FROM pg_prepared_xacts "
     "WHERE database = current_database() AND starts_with(gid, ?) "
     "AND prepared < clock_timestamp() - interval '30 s' "
     "AND current_setting('is_superuser') = 'off' AND owner IS DISTINCT FROM current_user "
     "AND (false OR pg_has_role(session_user, owner, "
     "CASE WHEN current_setting('server_version_num')::integer < 160000 THEN 'MEMBER' "
     "ELSE 'SET' END) IS NOT TRUE) ORDER BY prepared LIMIT 1) old (owner_name, is_member) ON true"},
    {Shape::record_alarm,
     "INSERT INTO concordat_alarm AS a (xid, branch, kind, detail) VALUES (?, ?, ?, ?) "
     "ON CONFLICT (xid, branch, kind) DO UPDATE SET seen = a.seen + 1, last_seen = now()"},
    {Shape::book_nothing, "UPDATE account SET amount = amount + ? WHERE id = ? AND false"},
    {Shape::check_examination, "SELECT 'no table has changed'"},
    {Shape::book, "UPDATE account SET amount = amount + ? WHERE id = ?"},
    {Shape::insert_outcome,
     "INSERT INTO concordat_outcome (xid, branch, outcome, reason) VALUES (?, ?, ?, ?)"},
    {Shape::insert_outcome,
     "INSERT INTO concordat_outcome (xid, branch, outcome) VALUES (?, ?, ?)"},
    {Shape::read_context, "SELECT context FROM concordat_branch WHERE (xid, branch) = (?, ?)"},
    {Shape::read_reservation, "SELECT reserved, coalesce(payload, ''), epoch FROM concordat_branch "
                              "WHERE (xid, branch) = (?, ?)"},
    {Shape::is_reserved, "SELECT EXISTS (SELECT FROM concordat_branch WHERE (xid, branch) = (?, ?) "
                         "AND reserved AND NOT starts_with(coalesce(payload, ''), ?))"},
    {Shape::list_reserved,
     "SELECT ? || xid || ':' || branch, "
     "(extract(epoch FROM clock_timestamp() - created_at) * 1000)::bigint, context "
     "FROM concordat_branch WHERE reserved "
     "AND created_at <= clock_timestamp() - ? * interval '1 ms' ORDER BY created_at LIMIT ?"},
    {Shape::begin_reservation,
     "UPDATE concordat_branch SET reserved = true, payload = ? || coalesce(payload, ''), "
     "created_at = clock_timestamp() WHERE (xid, branch) = (?, ?)"},
    {Shape::renew_reservation, "UPDATE concordat_branch SET payload = ?, context = ?, reserved = "
                               "false WHERE (xid, branch) = (?, ?)"},
    {Shape::reserve, "UPDATE concordat_branch SET reserved = true, created_at = clock_timestamp() "
                     "WHERE (xid, branch) = (?, ?)"},
    {Shape::settle_reservation,
     "UPDATE concordat_branch SET reserved = false, payload = NULL WHERE (xid, branch) = (?, ?)"},
    {Shape::identify, "SELECT CASE WHEN concordat_has_identity() AND concordat_revision() >= 35 "
                      "THEN concordat_identify(?) END"},
    {Shape::insert_use,
     "INSERT INTO concordat_use (xid, branch, first_use) VALUES (?, ?, "
     "(SELECT ? WHERE NOT EXISTS (SELECT FROM concordat_outcome WHERE (xid, branch) = (?, ?))))"},
    {Shape::insert_uses,
     "INSERT INTO concordat_use (xid, branch, first_use) SELECT xid, branch, CASE WHEN "
     "(SELECT true FROM concordat_outcome o WHERE (o.xid, o.branch) = (k.xid, k.branch)) "
     "IS NULL THEN first_use END FROM (SELECT unnest((SELECT ?)), "
     "unnest(?), unnest(?)) k (xid, branch, first_use)"},
    {Shape::keep_use, "SELECT concordat_keep_use(?, ?, ?) FROM concordat_branch "
                      "WHERE (xid, branch) = (?, ?) AND context IS NULL"},
    {Shape::replace_use, "INSERT INTO concordat_use (xid, branch, first_use) VALUES (?, ?, ?) "
                         "ON CONFLICT (xid, branch) DO UPDATE SET first_use = excluded.first_use"},
    {Shape::read_use, "SELECT first_use FROM concordat_use WHERE (xid, branch) = (?, ?)"},
    {Shape::update_branch_by_use,
     "UPDATE concordat_branch b SET epoch = greatest(b.epoch, c.epoch), "
     "context = CASE WHEN right(first_use, 16) <> right(its_use, 16) OR b.context IS NOT NULL "
     "AND (c.epoch <= b.epoch OR b.payload <> c.payload) THEN b.context "
     "WHEN first_use = its_use THEN c.context "
     "ELSE concordat_next_context(coalesce(b.context, c.context), c.context, first_use) END, "
     "payload = CASE WHEN right(first_use, 16) <> right(its_use, 16) THEN b.payload "
     "ELSE coalesce(b.payload, c.payload) END "
     "FROM (VALUES (?, ?, ?, ?, ?, ?)) "
     "c (xid, branch, epoch, context, payload, its_use) "
     "LEFT JOIN concordat_use USING (xid, branch) "
     "WHERE (b.xid, b.branch) = (c.xid, c.branch) RETURNING b.epoch, b.payload, first_use"},
    {Shape::read_attempt, "SELECT pg_catalog.pg_current_xact_id()"},
    {Shape::copy_result, "SELECT concordat_keep_result(?, ?, ?, ?)"},
    {Shape::upsert_result,
     "INSERT INTO concordat_outcome (xid, branch, outcome, reason) VALUES (?, ?, 'committed', ?) "
     "ON CONFLICT (xid, branch) DO UPDATE SET reason = excluded.reason"},
    {Shape::read_prepared_result,
     "SELECT result FROM concordat_result WHERE (xid, branch) = (?, ?) AND attempt::xid IN "
     "(SELECT transaction FROM pg_prepared_xacts WHERE gid = ? AND database = current_database())"},
    {Shape::read_stored_result, "SELECT concordat_stored_result(?, ?)"},
    {Shape::write_receipt, "INSERT INTO receipt VALUES (?, ?) RETURNING number"},
    {Shape::list_blockers,
     "WITH locks AS MATERIALIZED (SELECT granted, virtualtransaction AS holder, "
     "transactionid, (locktype, database, relation, page, tuple, transactionid, classid, "
     "objid, objsubid)::text AS target FROM pg_locks WHERE pid IS NULL OR NOT granted) "
     "SELECT p.gid FROM pg_prepared_xacts p "
     "JOIN locks own ON own.granted AND own.transactionid = p.transaction "
     "WHERE p.database = current_database() AND own.holder IN (SELECT holder FROM locks "
     "WHERE granted AND target IN (SELECT target FROM locks WHERE NOT granted))"},
};

// Reads a literal at the start of `text` and cuts it off.
bool take_literal(std::string_view& text, std::optional<std::string>& value) {
    if (text.starts_with("NULL")) {
        text.remove_prefix(4);
        value.reset();
        return true;
    }
    value.emplace();
    if (!text.starts_with('\'')) {
        const std::size_t length = text.find_first_not_of("-0123456789");
        value->assign(text.substr(0, length));
        text.remove_prefix(value->size());
        return !value->empty();
    }
    for (std::size_t at = 1; at < text.size(); ++at) {
        const std::size_t quote = text.find('\'', at);
        if (quote == std::string_view::npos) {
            return false;
        }
        value->append(text.substr(at, quote - at));
        at = quote + 1;
        if (at == text.size() || text[at] != '\'') {
            text.remove_prefix(at);
            return true;
        }
        *value += '\''; // two of them are one
    }
    return false;
}

// "::bigint", "::text[]"
void skip_type(std::string_view& text) {
    if (text.starts_with("::")) {
        text.remove_prefix(
            std::min(text.find_first_not_of("abcdefghijklmnopqrstuvwxyz[]", 2), text.size()));
    }
}

bool matches(std::string_view text, std::string_view form,
             std::vector<std::optional<std::string>>& values) {
    values.clear();
    for (;;) {
        const std::size_t literal = form.find('?');
        const std::string_view fixed = form.substr(0, literal);
        if (!text.starts_with(fixed)) {
            return false;
        }
        text.remove_prefix(fixed.size());
        if (literal == std::string_view::npos) {
            return text.empty();
        }
        form.remove_prefix(literal + 1);
        if (!take_literal(text, values.emplace_back())) {
            return false;
        }
        skip_type(text);
    }
}

} // namespace

std::int64_t Statement::number(std::size_t index) const {
    std::int64_t value = 0;
    const std::string& digits = text(index);
    std::from_chars(digits.data(), digits.data() + digits.size(), value);
    return value;
}

std::vector<std::string> elements_of(std::string_view array) {
    std::vector<std::string> elements;
    bool is_quoted = false;
    for (std::size_t at = 0; at < array.size(); ++at) {
        if (array[at] == '"') {
            is_quoted = !is_quoted;
            if (is_quoted) {
                elements.emplace_back();
            }
        } else if (is_quoted) {
            if (array[at] == '\\') {
                ++at;
            }
            elements.back() += array[at];
        }
    }
    return elements;
}

std::vector<std::string_view> split_statements(std::string_view text) {
    std::vector<std::string_view> statements;
    bool is_quoted = false;
    std::size_t from = 0;
    for (std::size_t at = 0; at <= text.size(); ++at) {
        if (at < text.size() && text[at] == '\'') {
            is_quoted = !is_quoted;
        }
        if (at < text.size() && (is_quoted || text[at] != ';')) {
            continue;
        }
        std::string_view one = text.substr(from, at - from);
        while (one.starts_with(' ')) {
            one.remove_prefix(1);
        }
        while (one.ends_with(' ')) {
            one.remove_suffix(1);
        }
        if (!one.empty()) {
            statements.push_back(one);
        }
        from = at + 1;
    }
    return statements;
}

std::optional<Statement> parse_statement(std::string_view text) {
    Statement statement;
    for (const auto& [shape, form] : forms) {
        if (matches(text, form, statement.values)) {
            statement.shape = shape;
            return statement;
        }
    }
    return std::nullopt;
}

} // namespace concordat::simulation
