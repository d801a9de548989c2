// BranchStore: which database its routes lead to, that database's facts, and the first uses of its
// branches. The rows are those of migrations/functions/postgresql/identity.sql.

#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/store/outdated_schema.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <fmt/format.h>

#include <ranges>
#include <utility>

namespace concordat::postgres {
namespace {

// It calls none of our functions, so it leaves no error in the log of a server that lacks them.
// A database without any tables passes, because problem() has a better text for it.
constexpr const char* sql_check_schema =
    "SELECT to_regclass('concordat_branch') IS NULL OR ("
    "(SELECT substring(prosrc FROM '[0-9]+')::integer >= 35 FROM pg_proc "
    "WHERE oid = to_regprocedure('concordat_revision()')) "
    "AND (SELECT bool_and(has_function_privilege(to_regproc('concordat_' || name), 'EXECUTE')) "
    "FROM unnest('{revision,has_identity,identify}'::text[]) name) "
    "AND (SELECT bool_and(has_table_privilege(to_regclass('concordat_' || name), wanted) IS TRUE) "
    "FROM unnest('{identity,identity,use,use,use,use}'::text[], "
    "'{SELECT,INSERT,SELECT,INSERT,UPDATE,DELETE}'::text[]) w (name, wanted))), current_user";

// A copy of the database has the same ids, but not the same server.
constexpr const char* sql_place =
    "SELECT extract(epoch FROM pg_postmaster_start_time()) AS server, current_database() AS "
    "database, current_user AS role, current_schemas(false) AS search_path";

} // namespace

SqlDone compare_routes(ConnectionPool& work, ConnectionPool& decisions) {
    const SqlResult wanted = ask_on([&] { return work.acquire(); }, sql_place);
    if (!wanted) {
        return std::unexpected(wanted.error());
    }
    SqlResult found = ask_on([&] { return decisions.acquire(); }, sql_place);
    for (int column = 0; found && column < found->front().columns(); ++column) {
        if (found->front().text(0, column) != wanted->front().text(0, column)) {
            work.close_idle(); // after a failover, new sessions may agree
            decisions.close_idle();
            found =
                std::unexpected(SqlError{{},
                                         fmt::format("it must have the same {} as the other URL",
                                                     found->front().name(column)),
                                         false,
                                         SqlError::Source::refusal});
        }
    }
    if (found) {
        return {};
    }
    found.error().message.insert(0, "--decision-database or postgres.decision_url: ");
    return std::unexpected(std::move(found.error()));
}

SqlDone BranchStore::check_routes() {
    SqlDone compared = decisions_ ? compare_routes(pool_, *decisions_) : SqlDone();
    has_reconnected_ = !compared;
    if (!compared && compared.error().source == SqlError::Source::refusal) {
        is_checked_ = false;
    }
    return compared;
}

std::string BranchStore::problem_of_routes() {
    // Not each time, because readiness and recovery would queue behind work that waits for a row.
    if (const SqlDone compared = has_reconnected_ ? check_routes() : SqlDone(); !compared) {
        return compared.error().message;
    }
    const auto lease = connect();
    if (!lease) {
        return lease.error().message;
    }
    decides_in_shared_sessions_ = (*lease)->may_be_shared();
    const bool prepares = style_ == Style::prepared_transaction && least_prepared_ > 0;
    if (prepares && !decisions_ && (*lease)->is_shared()) {
        return store::needs_route_for_decisions;
    }
    return {};
}

std::expected<ConnectionPool::Lease, SqlError> BranchStore::acquire(ConnectionPool::Use use) {
    if (SqlDone compared = is_checked_ ? SqlDone() : check_routes(); !compared) {
        return std::unexpected(std::move(compared.error()));
    }
    auto lease =
        (decisions_ && use != ConnectionPool::Use::work ? *decisions_ : pool_).acquire(use);
    if (!lease || is_checked_) {
        return lease;
    }
    const SqlResult answer = (*lease)->run(sql_check_schema);
    if (!answer) {
        return std::unexpected(answer.error());
    }
    if (!answer->front().is_true(0, 0)) {
        SqlError refusal;
        refusal.message = store::outdated_schema(answer->front().text(0, 1));
        return std::unexpected(std::move(refusal));
    }
    is_checked_ = true;
    return lease;
}

Values row_of_use(const PrepareOrder& order) {
    return name_of_branch(order.key, {order.context.use});
}

std::expected<DatabaseIds, NotDone> BranchStore::database_ids(const std::string& earlier) {
    const std::string query =
        fmt::format("SELECT CASE WHEN concordat_has_identity() AND concordat_revision() >= 35 "
                    "THEN concordat_identify({}) END",
                    quoted_literal(earlier));
    SqlResult answer = ask(query);
    if (answer ? answer->front().is_null(0, 0)
               : not_voted(answer.error()).kind == NotDone::Kind::refused) {
        is_checked_ = false; // a restore can bring an old schema back
        answer = ask(query);
    }
    if (!answer) {
        NotDone failure = nothing_done(answer.error());
        if (failure.reason.starts_with(store::outdated_schema(""))) {
            failure.kind = NotDone::Kind::refused;
        }
        return std::unexpected(std::move(failure));
    }
    std::vector<std::string> ids;
    for (const auto id : std::views::split(answer->front().text(0, 0), ',')) {
        ids.emplace_back(id.begin(), id.end());
    }
    if (ids.empty()) {
        return std::unexpected(later("the database has no id yet, and takes no writes"));
    }
    return ids;
}

std::expected<std::string, NotDone> BranchStore::database_facts() {
    constexpr std::string_view undefined_function = "42883";
    const auto answer = ask("SELECT concordat_facts()");
    if (answer) {
        return std::string(answer->front().text(0, 0));
    }
    const std::string& state = answer.error().sqlstate;
    if (state == undefined_function || state == sqlstate::insufficient_privilege) {
        return std::unexpected(later("concordat_facts() is missing or not granted: run `concordat "
                                     "schema apply --database URL --grant service=ROLE`"));
    }
    return std::unexpected(nothing_done(answer.error()));
}

FirstUse BranchFacts::first_use() const {
    if (outcome == Outcome::committed) {
        return {use, BranchState::committed};
    }
    return prepared ? FirstUse{use, BranchState::prepared} : FirstUse{};
}

// The subquery hides the number of rows. PostgreSQL would otherwise plan each small batch anew.
Command insert_uses(Values arrays) {
    return {"INSERT INTO concordat_use (xid, branch, first_use) SELECT xid, branch, CASE WHEN "
            "(SELECT true FROM concordat_outcome o WHERE (o.xid, o.branch) = (k.xid, k.branch)) "
            "IS NULL THEN first_use END FROM (SELECT unnest((SELECT $1::text[])), "
            "unnest($2::integer[]), unnest($3::text[])) k (xid, branch, first_use)",
            std::move(arrays)};
}

// Under the lock of the branch's row, the use is stored with the first context. A call with another
// digest leaves only its epoch.
Commands upsert_with_use(const PrepareOrder& order, Values row) {
    row.emplace_back(order.context.use);
    return {
        touch(order.key),
        {"SELECT concordat_keep_use($1::text, $2::integer, $3::text) FROM concordat_branch "
         "WHERE (xid, branch) = ($1::text, $2::integer) AND context IS NULL",
         row_of_use(order)},
        {"UPDATE concordat_branch b SET epoch = greatest(b.epoch, c.epoch), "
         "context = CASE WHEN right(first_use, 16) <> right(its_use, 16) OR b.context IS NOT NULL "
         "AND (c.epoch <= b.epoch OR b.payload <> c.payload) THEN b.context "
         "WHEN first_use = its_use THEN c.context "
         "ELSE concordat_next_context(coalesce(b.context, c.context), c.context, first_use) END, "
         "payload = CASE WHEN right(first_use, 16) <> right(its_use, 16) THEN b.payload "
         "ELSE coalesce(b.payload, c.payload) END "
         "FROM (VALUES ($1::text, $2::integer, $3::bigint, $4::text, $5::text, $6::text)) "
         "c (xid, branch, epoch, context, payload, its_use) "
         "LEFT JOIN concordat_use USING (xid, branch) "
         "WHERE (b.xid, b.branch) = (c.xid, c.branch) RETURNING b.epoch, b.payload, first_use",
         std::move(row)}};
}

Command read_use(const BranchKey& key) {
    return {"SELECT first_use FROM concordat_use WHERE (xid, branch) = ($1::text, $2::integer)",
            name_of_branch(key)};
}

std::expected<BranchFacts, NotDone> BranchStore::check_abort(const BranchKey& key,
                                                             const std::string& use) {
    auto lease = connect();
    if (!lease) {
        return std::unexpected(nothing_done(lease.error()));
    }
    const auto is_unknown = [](const BranchFacts& known) {
        return !known.prepared && !known.outcome && !known.is_read_only;
    };
    for (int attempt = 0; attempt < tombstone_attempts; ++attempt) {
        auto known = facts(**lease, key);
        if (known && is_unknown(*known)) {
            known = write_tombstone(**lease, key, vocabulary::aborted_mark, tombstone_wait);
        }
        if (!known) {
            return std::unexpected(not_done(known.error(), NotDone::Kind::unknown));
        }
        if (auto refusal = store::refusal_of_abort(known->first_use(), use)) {
            return std::unexpected(std::move(*refusal));
        }
        if (!is_unknown(*known)) {
            return std::move(*known);
        }
    }
    return std::unexpected(later("the branch is still being worked on"));
}

std::optional<Command> BranchStore::look_for_step(const PrepareOrder& order) const {
    const auto step = store::step_to_find(order, outcome_retention_);
    return step ? std::optional(read_outcome(*step)) : std::nullopt;
}

bool lacks_step(const Rows& outcome) {
    const BranchFacts step = facts_of(outcome);
    return step.outcome != Outcome::committed && !step.is_read_only;
}

} // namespace concordat::postgres
