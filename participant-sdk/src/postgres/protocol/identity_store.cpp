// BranchStore: the database's ids and facts, and the first uses of its branches. The rows are those
// of migrations/functions/postgresql/identity.sql.

#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <fmt/format.h>

#include <ranges>
#include <utility>

namespace concordat::postgres {

Values row_of_use(const PrepareOrder& order) {
    return name_of_branch(order.key, {order.context.use});
}

// The first question spares the log of a server without the migration an error each second.
std::expected<DatabaseIds, NotDone> BranchStore::database_ids(const std::string& earlier) {
    SqlResult answer;
    const bool was_present = identity_ == Identity::present;
    if (!was_present) {
        answer = ask("SELECT to_regprocedure('concordat_identify(text)')");
    }
    if (was_present || (answer && !answer->front().is_null(0, 0))) {
        answer = ask(
            fmt::format("SELECT CASE WHEN concordat_has_identity() THEN concordat_identify({}) END",
                        quoted_literal(earlier)));
    }
    if (!answer && not_voted(answer.error()).kind != NotDone::Kind::refused) {
        return std::unexpected(nothing_done(answer.error()));
    }
    std::vector<std::string> ids;
    if (!answer || answer->front().is_null(0, 0)) {
        identity_ = Identity::missing;
        return ids;
    }
    identity_ = Identity::present;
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

std::expected<bool, NotDone> BranchStore::keeps_uses() {
    if (identity_ == Identity::unknown) {
        if (auto ids = database_ids({}); !ids) {
            return std::unexpected(std::move(ids.error()));
        }
    }
    return identity_ == Identity::present;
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
    if (const auto keeps = keeps_uses(); !keeps) {
        return std::unexpected(keeps.error());
    }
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
