#include "participant-sdk/src/postgres/protocol/branch_store.hpp"

#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/store/branch_context.hpp"
#include "participant-sdk/src/store/service_work.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <map>
#include <utility>

namespace concordat::postgres {

namespace {

Command commit_unflushed() {
    return {"SET LOCAL synchronous_commit = off"};
}

} // namespace

void add_element(std::string& array, std::string_view text) {
    array += array.empty() ? "{\"" : ",\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') {
            array += '\\';
        }
        array += c;
    }
    array += '"';
}

Values arrays_of(std::span<const Values> rows) {
    Values columns;
    for (const Values& row : rows) {
        columns.resize(row.size(), std::string());
        for (std::size_t column = 0; column < columns.size(); ++column) {
            add_element(*columns[column], *row[column]);
        }
    }
    for (auto& column : columns) {
        *column += '}';
    }
    return columns;
}

Outcome outcome_of(std::string_view text) {
    return vocabulary::word_from<Outcome>(text).value_or(Outcome::aborted);
}

Values name_of_branch(const BranchKey& key, Values more) {
    more.insert(more.begin(), {key.xid.value(), std::to_string(key.branch)});
    return more;
}

Values row_of_branch(const PrepareOrder& order, const std::string& work,
                     wire::Operation operation) {
    return {std::string(order.key.xid.value()), std::to_string(order.key.branch),
            std::to_string(order.epoch), readable(store::encode_context(order.context, operation)),
            work.empty() ? std::nullopt : std::optional(readable(work))};
}

Command touch(const BranchKey& key) {
    return {"INSERT INTO concordat_branch AS b (xid, branch) VALUES ($1::text, $2::integer) "
            "ON CONFLICT (xid, branch) DO UPDATE SET epoch = b.epoch",
            name_of_branch(key)};
}

Commands mark_step_undone(const BranchKey& key, std::string_view payload) {
    const auto undo = store::undo_in(key, payload);
    if (!undo) {
        return {};
    }
    return {{"UPDATE concordat_outcome SET outcome = 'aborted', reason = 'undone' "
             "WHERE (xid, branch) = ($1::text, $2::integer) AND outcome = 'committed'",
             name_of_branch({key.xid, undo->branch})}};
}

BranchFacts facts_of(const Rows& outcome) {
    BranchFacts facts;
    if (outcome.size() == 1) {
        facts.is_read_only = outcome.text(0, 0) == name_of(Vote::read_only);
        if (!facts.is_read_only) {
            facts.outcome = outcome_of(outcome.text(0, 0));
        }
        (facts.outcome == Outcome::committed ? facts.result : facts.reason) = outcome.text(0, 1);
    }
    return facts;
}

NotDone not_done(const SqlError& error, NotDone::Kind kind) {
    std::string reason(primary_message(error.message));
    if (!error.sqlstate.empty()) {
        reason = fmt::format("SQLSTATE {}: {}", error.sqlstate, reason);
    }
    return {.kind = kind, .reason = std::move(reason), .outcome = {}, .retry_after = soon};
}

NotDone not_voted(const SqlError& error) {
    constexpr std::string_view syntax_or_access = "42";
    NotDone result = nothing_done(error);
    if (error.sqlstate.starts_with(syntax_or_access)) {
        result.kind = NotDone::Kind::refused;
    }
    return result;
}

BranchStore::BranchStore(const PostgresOptions& options, SessionFactory sessions, Style style,
                         SessionFactory decisions)
    : style_(style),
      prefix_(options.gid_prefix),
      least_prepared_(options.needs_prepared_transactions ? options.max_connections : 0),
      isolation_(options.isolation),
      outcome_retention_(options.outcome_retention),
      pool_(watched(std::move(sessions)), options.max_connections, options.acquire_timeout) {
    if (decisions) {
        constexpr std::size_t connections = 4;
        decisions_.emplace(watched(std::move(decisions)), connections, options.acquire_timeout);
    }
}

SessionFactory BranchStore::watched(SessionFactory open) {
    return [this, open = std::move(open)] {
        has_reconnected_ = true;
        return open();
    };
}

std::string BranchStore::gid(const BranchKey& key) const {
    return fmt::format("{}:{}:{}", prefix_, key.xid.value(), key.branch);
}

std::optional<BranchKey> BranchStore::key_of_gid(std::string_view gid) const {
    if (!gid.starts_with(prefix_ + ':')) {
        return std::nullopt;
    }
    gid.remove_prefix(prefix_.size() + 1);
    const std::size_t colon = gid.rfind(':');
    if (colon == std::string_view::npos) {
        return std::nullopt;
    }
    const auto xid = Xid::parse(gid.substr(0, colon));
    std::uint16_t branch = 0;
    const char* const end = gid.data() + gid.size();
    const auto parsed = std::from_chars(gid.data() + colon + 1, end, branch);
    if (!xid || parsed.ec != std::errc{} || parsed.ptr != end) {
        return std::nullopt;
    }
    return BranchKey{*xid, branch};
}

// Always in one order: of two that write the same rows one waits for the other, and not both.
Commands BranchStore::remember_new(std::span<const PrepareOrder> orders) {
    std::map<BranchKey, const PrepareOrder*> sorted;
    for (const PrepareOrder& order : orders) {
        sorted.emplace(order.key, &order);
    }
    std::vector<Values> branches;
    branches.reserve(sorted.size());
    for (const auto& [key, order] : sorted) {
        branches.push_back(row_of_branch(*order, wire::digest_of_value(order->payload)));
    }
    // Two prepares of one branch may have different uses, so they must violate the key.
    std::vector<Values> uses;
    for (const PrepareOrder& order : orders) {
        if (!order.context.use.empty()) {
            uses.push_back(row_of_use(order));
        }
    }
    // In FROM, unnest() would first copy each array into a temporary table.
    Commands commands{{"BEGIN"},
                      commit_unflushed(),
                      {"INSERT INTO concordat_branch (xid, branch, epoch, context, payload) SELECT "
                       "unnest($1::text[]), unnest($2::integer[]), unnest($3::bigint[]), "
                       "unnest($4::text[]), unnest($5::text[])",
                       arrays_of(branches)}};
    if (!uses.empty()) {
        commands.push_back(insert_uses(arrays_of(uses)));
    }
    commands.push_back({"COMMIT"});
    return commands;
}

Commands BranchStore::upsert(const PrepareOrder& order, const std::string& work, StoredCall& stored,
                             wire::Operation operation) {
    if (!order.context.use.empty()) {
        Commands commands = upsert_with_use(order, row_of_branch(order, work, operation));
        commands.back().result = &stored.row;
        return commands;
    }
    Command command{"INSERT INTO concordat_branch AS b (xid, branch, epoch, context, payload) "
                    "VALUES ($1::text, $2::integer, $3::bigint, $4::text, $5::text) ON CONFLICT "
                    "(xid, branch) DO UPDATE "
                    "SET epoch = greatest(b.epoch, excluded.epoch), "
                    "context = CASE WHEN excluded.epoch > b.epoch "
                    "AND coalesce(b.payload = excluded.payload, true) THEN excluded.context "
                    "ELSE coalesce(b.context, excluded.context) END, "
                    "payload = coalesce(b.payload, excluded.payload) RETURNING epoch, payload"};
    command.values = row_of_branch(order, work, operation);
    return {into(stored.row, std::move(command))};
}

Commands BranchStore::remember(const PrepareOrder& order, const std::string& work,
                               StoredCall& stored) {
    Commands commands{{"BEGIN"}, commit_unflushed()};
    append(commands, upsert(order, work, stored));
    commands.push_back({"COMMIT"});
    return commands;
}

Command begin_with(Isolation isolation) {
    switch (isolation) {
    case Isolation::read_committed:
        return {"BEGIN"};
    case Isolation::repeatable_read:
        return {"BEGIN ISOLATION LEVEL REPEATABLE READ"};
    case Isolation::serializable:
        return {"BEGIN ISOLATION LEVEL SERIALIZABLE"};
    }
    return {"BEGIN"};
}

Command BranchStore::lock(const BranchKey& key) const {
    return {"SELECT pg_advisory_xact_lock(hashtextextended($1::text, 0)), "
            "set_config('enable_seqscan', 'off', true)",
            {gid(key)}};
}

SqlResult BranchStore::end_prepared(Connection& connection, const BranchKey& key,
                                    std::string_view command) const {
    const std::string statement = fmt::format("{} PREPARED '{}'", command, gid(key));
    auto ended = connection.run(statement);
    if (ended || (ended.error().sqlstate != sqlstate::insufficient_privilege &&
                  ended.error().sqlstate != sqlstate::feature_not_supported)) {
        return ended;
    }
    const auto owner =
        connection.run(fmt::format("SELECT quote_ident(owner) FROM pg_prepared_xacts "
                                   "WHERE gid = '{}' AND database = current_database()",
                                   gid(key)));
    if (owner && owner->front().size() == 0) {
        ended.error().sqlstate = sqlstate::undefined_object; // names count for the whole server
        return ended;
    }
    if (!owner || owner->front().size() != 1 || connection.may_be_shared() ||
        !connection.run(fmt::format("SET ROLE {}", owner->front().text(0, 0)))) {
        return ended;
    }
    ended = connection.run(statement);
    (void)connection.run("RESET ROLE"); // fails only with the connection
    return ended;
}

Commands BranchStore::commit_prepared(std::span<const BranchKey> keys) const {
    Commands commands;
    for (const BranchKey& key : keys) {
        commands.push_back({fmt::format("COMMIT PREPARED '{}'", gid(key))});
    }
    return commands;
}

std::optional<std::string> BranchStore::other_database_of(Connection& connection,
                                                          const BranchKey& key) const {
    const auto found = connection.run(fmt::format("SELECT database FROM pg_prepared_xacts "
                                                  "WHERE gid = '{}' AND database <> "
                                                  "current_database()",
                                                  gid(key)));
    if (!found || found->front().size() == 0) {
        return std::nullopt;
    }
    return std::string(found->front().text(0, 0));
}

std::expected<BranchFacts, SqlError>
BranchStore::write_tombstone(Connection& connection, const BranchKey& key, std::string_view reason,
                             std::chrono::milliseconds lock_timeout) const {
    Rows inserted;
    Rows outcome;
    const SqlDone answer = connection.execute(
        {{"BEGIN"},
         {fmt::format("SET LOCAL lock_timeout = {}", lock_timeout.count())},
         lock(key),
         into(inserted,
              {"INSERT INTO concordat_outcome (xid, branch, outcome, reason) "
               "VALUES ($1::text, $2::integer, 'aborted', $3::text) ON CONFLICT DO NOTHING",
               name_of_branch(key, {readable(reason)})}),
         into(outcome, read_outcome(key)),
         {"COMMIT"}});
    if (!answer) {
        if (answer.error().sqlstate != sqlstate::lock_not_available || !connection.reset()) {
            return std::unexpected(answer.error());
        }
        return BranchFacts{};
    }
    if (inserted.affected() == 0) {
        return facts(connection, key); // another session's row, so this one had nothing to wait for
    }
    return facts_of(outcome);
}

std::string BranchStore::sql_in_doubt(std::chrono::milliseconds min_age, std::size_t limit) const {
    if (style_ == Style::reservation) {
        return fmt::format(
            "SELECT '{}:' || xid || ':' || branch, "
            "(extract(epoch FROM clock_timestamp() - created_at) * 1000)::bigint, context "
            "FROM concordat_branch WHERE reserved "
            "AND created_at <= clock_timestamp() - {} * interval '1 ms' "
            "ORDER BY created_at LIMIT {}",
            prefix_, min_age.count(), limit);
    }
    // Few rows on the left, each joined by key: the numbers after the last colon are the branch.
    return fmt::format(
        "SELECT p.gid, (extract(epoch FROM clock_timestamp() - p.prepared) * 1000)::bigint, "
        "(SELECT b.context FROM concordat_branch b "
        "WHERE b.xid = split_part(substr(p.gid, {0}), ':', 1) "
        "AND b.branch = split_part(substr(p.gid, {0}), ':', 2)::integer) "
        "FROM pg_prepared_xacts p WHERE p.database = current_database() "
        "AND p.gid ~ '^[^:]+:[A-Za-z0-9._-]{{1,64}}:[0-9]{{1,5}}$' AND starts_with(p.gid, {1}) "
        "AND p.prepared <= clock_timestamp() - {2} * interval '1 ms' "
        "ORDER BY p.prepared LIMIT {3}",
        prefix_.size() + 2, quoted_literal(prefix_ + ':'), min_age.count(), limit);
}

SqlResult ask_on(const std::function<std::expected<ConnectionPool::Lease, SqlError>()>& connect,
                 const std::string& query) {
    SqlResult answer;
    for (int attempt = 0; attempt < 2; ++attempt) {
        auto lease = connect();
        if (!lease) {
            return std::unexpected(lease.error());
        }
        answer = (*lease)->run(query);
        if (answer || !answer.error().connection_lost) {
            break;
        }
    }
    return answer;
}

std::expected<std::vector<InDoubtBranch>, NotDone>
BranchStore::in_doubt(std::chrono::milliseconds min_age, std::size_t limit) {
    const auto answer = ask(sql_in_doubt(min_age, limit));
    if (!answer) {
        return std::unexpected(nothing_done(answer.error()));
    }
    std::vector<InDoubtBranch> branches;
    const Rows& rows = answer->front();
    for (std::size_t row = 0; row < rows.size(); ++row) {
        const auto key = key_of_gid(rows.text(row, 0));
        if (!key) {
            continue; // not one of ours after all
        }
        InDoubtBranch branch{.key = *key,
                             .age = std::chrono::milliseconds(rows.number(row, 1)),
                             .context = store::decode_context(rows.text(row, 2)),
                             .has_not_voted =
                                 style_ == Style::prepared_transaction && rows.is_null(row, 2)};
        branches.push_back(std::move(branch));
    }
    return branches;
}

// As concordat_blockers() does it.
Blockers BranchStore::blockers() {
    const auto answer =
        ask("WITH locks AS MATERIALIZED (SELECT granted, virtualtransaction AS holder, "
            "transactionid, (locktype, database, relation, page, tuple, transactionid, classid, "
            "objid, objsubid)::text AS target FROM pg_locks WHERE pid IS NULL OR NOT granted) "
            "SELECT p.gid FROM pg_prepared_xacts p "
            "JOIN locks own ON own.granted AND own.transactionid = p.transaction "
            "WHERE p.database = current_database() AND own.holder IN (SELECT holder FROM locks "
            "WHERE granted AND target IN (SELECT target FROM locks WHERE NOT granted))");
    Blockers blockers;
    for (std::size_t row = 0; answer && row < answer->front().size(); ++row) {
        if (auto key = key_of_gid(answer->front().text(row, 0))) {
            blockers.xids.push_back(std::move(key->xid));
        }
    }
    return blockers;
}

// The prepared transactions are read first, so a branch that commits in between has its outcome.
std::map<BranchKey, Outcome> BranchStore::outcomes(std::span<const BranchKey> keys) {
    std::map<BranchKey, Outcome> ended;
    std::string names;
    for (const BranchKey& key : keys) {
        names +=
            fmt::format("{}('{}', {})", names.empty() ? "" : ", ", key.xid.value(), key.branch);
        if (style_ == Style::prepared_transaction) {
            ended.emplace(key, Outcome::aborted); // unless it is prepared or committed
        }
    }
    const auto answer =
        ask(fmt::format("SELECT gid FROM pg_prepared_xacts WHERE database = current_database(); "
                        "SELECT '{}:' || xid || ':' || branch, outcome FROM concordat_outcome "
                        "WHERE (xid, branch) IN (VALUES {})",
                        prefix_, names));
    if (!answer) {
        return {};
    }
    for (std::size_t row = 0; row < answer->front().size(); ++row) {
        if (const auto key = key_of_gid(answer->front().text(row, 0))) {
            ended.erase(*key);
        }
    }
    for (std::size_t row = 0; row < answer->back().size(); ++row) {
        if (const auto key = key_of_gid(answer->back().text(row, 0))) {
            ended.insert_or_assign(*key, outcome_of(answer->back().text(row, 1)));
        }
    }
    return ended;
}

std::expected<std::size_t, NotDone> BranchStore::forget_finished() {
    auto lease = connect_for_work();
    if (!lease) {
        return std::unexpected(nothing_done(lease.error()));
    }
    const std::string retention = outcome_retention_.count() > 0
                                      ? fmt::format("'{} hours'", outcome_retention_.count())
                                      : "NULL";
    const auto answer = (*lease)->run(
        fmt::format("SELECT concordat_clean_up({}, {})", retention, quoted_literal(prefix_)));
    if (!answer) {
        return std::unexpected(not_done(answer.error(), NotDone::Kind::unknown));
    }
    return answer->back().number(0, 0);
}

void BranchStore::record_alarm(Connection& connection, const BranchKey& key, std::string_view kind,
                               std::string_view detail) const {
    (void)connection.run(fmt::format(
        "INSERT INTO concordat_alarm AS a (xid, branch, kind, detail) VALUES ('{}', {}, {}, {}) "
        "ON CONFLICT (xid, branch, kind) DO UPDATE SET seen = a.seen + 1, last_seen = now()",
        key.xid.value(), key.branch, quoted_literal(kind), quoted_literal(detail)));
}

std::string BranchStore::problem() {
    if (std::string problem = problem_of_routes(); !problem.empty()) {
        return problem;
    }
    // The owner of the oldest branch that is out of reach, as in end_prepared(). While replicas
    // have different logins, each finishes its own. A dropped role has no name.
    const auto answer = ask(fmt::format(
        "SELECT current_setting('max_prepared_transactions'), owner_name, "
        "to_regclass('concordat_branch') IS NOT NULL, quote_ident(session_user), "
        "current_setting('transaction_read_only'), {}, is_member FROM (SELECT) one LEFT JOIN "
        "(SELECT coalesce(quote_ident(owner), '(dropped)'), "
        "pg_has_role(owner, session_user, 'MEMBER') FROM pg_prepared_xacts "
        "WHERE database = current_database() AND starts_with(gid, {}) "
        "AND prepared < clock_timestamp() - interval '30 s' "
        "AND current_setting('is_superuser') = 'off' AND owner IS DISTINCT FROM current_user "
        "AND ({} OR pg_has_role(session_user, owner, "
        "CASE WHEN current_setting('server_version_num')::integer < 160000 THEN 'MEMBER' "
        "ELSE 'SET' END) IS NOT TRUE) ORDER BY prepared LIMIT 1) "
        "old (owner_name, is_member) ON true",
        sql_stored_prefix, quoted_literal(prefix_ + ':'), decides_in_shared_sessions_.load()));
    if (!answer) {
        return answer.error().message;
    }
    const Rows& row = answer->front();
    if (row.text(0, 4) == "on") {
        // It took writes when the session began: the next one may find its successor.
        pool_.close_idle();
        if (decisions_) {
            decisions_->close_idle();
        }
        return takes_no_writes;
    }
    if (!row.is_true(0, 2)) {
        return "the branch tables are missing; apply the migrations of migrations/participant";
    }
    if (!row.is_null(0, 5) && row.text(0, 5) != prefix_ &&
        prefix_ == PostgresOptions().gid_prefix) {
        return fmt::format("the database has the gid prefix {}, and this process {}: "
                           "restart it when its prepared branches have ended",
                           row.text(0, 5), prefix_);
    }
    if (style_ == Style::reservation) {
        return {};
    }
    if (row.number(0, 0) < least_prepared_) {
        return fmt::format(
            "max_prepared_transactions is {0} and must be at least {1} for every "
            "replica of the service, its connections, and more where decisions take "
            "long: replicas * {1} + branches a second * seconds from vote to commit. "
            "For steps of sagas alone, set needs_prepared_transactions to false",
            row.number(0, 0), least_prepared_);
    }
    if (row.is_null(0, 1)) {
        return {};
    }
    const std::string cause =
        fmt::format("prepared branches belong to {}, and {} cannot finish them: ", row.text(0, 1),
                    row.text(0, 3));
    // If the owner is a member of this login, the GRANT would be circular.
    return cause + (row.is_true(0, 6)
                        ? fmt::format("finish them as {0} or as a superuser. For later ones, run "
                                      "ALTER ROLE {0} SET role = {1}, and restart its replicas",
                                      row.text(0, 1), row.text(0, 3))
                        : fmt::format("GRANT {0} TO {1}; ALTER ROLE {1} SET role = {0}, and "
                                      "restart this replica",
                                      row.text(0, 1), row.text(0, 3)));
}

} // namespace concordat::postgres
