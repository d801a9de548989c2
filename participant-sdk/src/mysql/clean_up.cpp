// migrations/functions/mysql/recovery.sql has the same statements, and explains them.

#include "participant-sdk/src/mysql/clean_up.hpp"

#include "participant-sdk/src/mysql/branch_rows.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"

#include <fmt/format.h>

#include <chrono>
#include <span>
#include <string>
#include <string_view>

namespace concordat::mysql {
namespace {

using Forgotten = std::expected<std::size_t, NotDone>;

std::string sql_ago(std::chrono::minutes age) {
    return fmt::format("UTC_TIMESTAMP(6) - INTERVAL {} MINUTE", age.count());
}

Query select_expired(std::string_view key, std::string_view source, std::string_view ended_at,
                     std::chrono::minutes retention) {
    return {fmt::format(
        "SELECT * FROM (SELECT {0}, {2} FROM {1} ORDER BY {2} LIMIT 1000) oldest WHERE {2} < {3}",
        key, source, ended_at, sql_ago(retention))};
}

/// Runs both lists in one transaction, and returns the rows that the first has deleted.
Forgotten delete_together(Session& session, const Queries& counted, const Queries& others = {}) {
    if (counted.empty()) {
        return 0;
    }
    Queries all{{"START TRANSACTION"}};
    all.insert(all.end(), counted.begin(), counted.end());
    all.insert(all.end(), others.begin(), others.end());
    all.push_back({"COMMIT"});
    const auto done = session.ask(all);
    if (!done) {
        return std::unexpected(effect_unknown(done.error()));
    }
    std::size_t deleted = 0;
    for (const MysqlResult& result : std::span(*done).subspan(1, counted.size())) {
        deleted += result.affected_rows;
    }
    return deleted;
}

Forgotten forget_branches(Session& session, Style style, std::chrono::minutes retention) {
    const bool is_xa = style == Style::xa;
    const std::string_view table = is_xa ? "concordat_outcome" : "concordat_reservation";
    const std::string_view ended_at = is_xa ? "decided_at" : "changed_at";
    const std::string_view has_ended = is_xa ? "TRUE" : "is_open = FALSE";
    const std::string source = fmt::format("{} FORCE INDEX (by_age) WHERE {}", table, has_ended);
    const auto found =
        session.ask({{fmt::format("SELECT MIN({0}) <= {1} FROM {2} AND {0} >= {3}", ended_at,
                                  sql_ago(retention / 4), source, sql_ago(retention / 2))},
                     select_expired("xid, branch", source, ended_at, retention)});
    if (!found) {
        return std::unexpected(nothing_done(found.error()));
    }
    if (found->front().rows.at(0).at(0) != "1") { // the clock may have leapt
        return 0;
    }
    Queries branches;
    Queries ballots;
    for (const auto& row : found->back().rows) {
        const std::string key = fmt::format("xid = {} AND branch = {}",
                                            mysql::quoted(row[0].value_or("")), number_in(row[1]));
        branches.push_back({fmt::format("DELETE FROM {} WHERE {} AND {} AND {} < {}", table, key,
                                        has_ended, ended_at, sql_ago(retention))});
        if (is_xa) {
            ballots.push_back({"DELETE FROM concordat_branch WHERE " + key});
        }
    }
    return delete_together(session, branches, ballots);
}

// A row is needed only until its transaction is decided, so a leap of the clock does no harm.
Forgotten forget_parts(Session& session, std::chrono::minutes retention) {
    const auto old = session.ask({select_expired(
        "HEX(digest)", "concordat_part FORCE INDEX (by_age)", "joined_at", retention)});
    if (!old) { // a service that never joins lacks the table
        return lacks_table(old.error()) ? Forgotten{0} : std::unexpected(nothing_done(old.error()));
    }
    Queries parts;
    for (const auto& row : old->front().rows) {
        parts.push_back(
            {fmt::format("DELETE FROM concordat_part WHERE digest = X'{}'", row[0].value_or(""))});
    }
    return delete_together(session, parts);
}

} // namespace

std::expected<std::size_t, NotDone> forget_batch(const MysqlOptions& options, Style style) {
    if (options.outcome_retention.count() <= 0) {
        return 0;
    }
    const auto session = Session::open(options);
    if (!session) {
        return std::unexpected(nothing_done(session.error()));
    }
    Forgotten branches = forget_branches(**session, style, options.outcome_retention);
    if (!branches || style != Style::xa) {
        return branches;
    }
    const Forgotten parts = forget_parts(**session, options.outcome_retention);
    return parts ? Forgotten{*branches + *parts} : parts;
}

} // namespace concordat::mysql
