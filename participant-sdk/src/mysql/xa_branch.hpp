#pragma once

// The XA statements for one branch, and how its state is read.
//
// The XA id is the branch's lock: XA START fails at once while another session has the id, and
// while it is prepared, also after a restart. The server frees the id only after a commit is
// durable. So what a session reads while it has the id is durable, and stays true.
//
// The id of a joined part has a random second half, which its row keeps in the column `work`.

#include "participant-sdk/src/mysql/branch_rows.hpp"
#include "participant-sdk/src/mysql/server_check.hpp"
#include "participant-sdk/src/mysql/sql_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <thread>
#include <utility>

namespace concordat::mysql {

// It must be 1, the format of the ids that MySQL gives its own commits. Crash recovery keeps all
// ids in a map whose order is inconsistent for different formats, and rolls back what it cannot
// find.
inline constexpr std::string_view format_id = "1";
inline constexpr const char* read_uncommitted = "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED";
inline constexpr std::string_view is_of_a_prepare = "outcome = 'committed' AND work IS NOT NULL";
inline constexpr std::string_view both_tables =
    "concordat_outcome o LEFT JOIN concordat_branch b USING (xid, branch)";

// The server cannot wait for an XA id. The pauses between attempts double from 1 ms.
inline constexpr int xa_attempts = 8;
inline void pause_before(int attempt) {
    if (attempt > 0) {
        std::this_thread::sleep_for(std::chrono::milliseconds(1U << (attempt - 1)));
    }
}

inline constexpr std::size_t part_half_size = 16;
inline bool is_half_of_part(std::string_view half) {
    return half.size() == part_half_size && half.starts_with('j') &&
           half.find_first_not_of("0123456789abcdef", 1) == std::string_view::npos;
}

struct XaId {
    Xid xid;
    std::string half;
    bool operator==(const XaId&) const = default;
};

/// The rows of XA RECOVER that may belong to branches of this database. The id of a joined part
/// does not name its database.
inline std::vector<XaId> prepared_in(const MysqlResult& listed, const Session& session) {
    const std::string tag = session.database_tag() + ':';
    std::vector<XaId> ids;
    for (const auto& row : listed.rows) { // format id, lengths of the two halves, both halves
        const std::string data = row[3].value_or("");
        const std::size_t middle = std::min<std::size_t>(number_in(row[1]), data.size());
        auto xid = Xid::parse(data.substr(0, middle));
        std::string half = data.substr(middle);
        if (row[0] == format_id && xid && (half.starts_with(tag) || is_half_of_part(half))) {
            ids.push_back({std::move(*xid), std::move(half)});
        }
    }
    return ids;
}

/// The condition for the row of an id from prepared_in().
inline std::string sql_where(const XaId& id) {
    if (is_half_of_part(id.half)) {
        return fmt::format("xid = '{}' AND work = '{}'", id.xid.value(), id.half);
    }
    const std::array<std::optional<std::string>, 2> cells{id.xid.value(),
                                                          id.half.substr(id.half.find(':') + 1)};
    const auto key = key_in(cells);
    return key ? sql_where(*key) : "FALSE";
}

inline Query lock_ballots(const BranchKey& key) {
    return {
        fmt::format("INSERT INTO concordat_branch SET {} ON DUPLICATE KEY UPDATE calls = calls + 1",
                    sql_set_key(key))};
}

/// A dump locks the tables in the order of their names. It would hold this one, which an abort
/// writes, while it waits for the branch's concordat_outcome. So a branch takes this one first.
inline constexpr const char* keeps_dumps_waiting =
    "SELECT 1 FROM concordat_branch WHERE FALSE FOR UPDATE";

/// The statements for one branch on one session.
class XaBranch {
public:
    /// `part` is the half of a joined part, if the branch is known to be one.
    XaBranch(Session& session, const BranchKey& key, std::string part = {})
        : session_(session),
          key_(key),
          half_(part.empty() ? fmt::format("{}:{}", session.database_tag(), key.branch)
                             : std::move(part)) {}

    [[nodiscard]] Session& session() const { return session_; }
    [[nodiscard]] Query xa(std::string_view verb) const {
        return {fmt::format("XA {} {},{}", verb, id(), format_id)};
    }
    /// `queries`, and the end of the session's XA transaction.
    ///
    /// MySQL runs XA PREPARE on a read-only server, whose successor may never get it. The second
    /// check covers a statement that waited while the server became read-only.
    [[nodiscard]] Queries and_end(Queries queries, Phases phases) const {
        queries.push_back(xa("END"));
        if (phases == Phases::two) {
            queries.insert(queries.end(),
                           {{fails_if_read_only}, xa("PREPARE"), {fails_if_read_only}});
        } else {
            queries.push_back({xa("COMMIT").sql + " ONE PHASE"});
        }
        return queries;
    }
    /// `more` are further assignments, or empty.
    [[nodiscard]] Query insert(std::string_view outcome, std::string_view reason,
                               std::string_view more = {}) const {
        return {fmt::format("INSERT INTO concordat_outcome SET {}, outcome = '{}', reason = {}, "
                            "decided_at = UTC_TIMESTAMP(6){}{}",
                            sql_set_key(key_), outcome, mysql::quoted(reason),
                            more.empty() ? "" : ", ", more)};
    }

    /// Reads the branch. Unless it is prepared, the session has its XA id afterwards.
    /// code::duplicate_xid: another session kept the id.
    [[nodiscard]] std::expected<Facts, SqlError> read_facts() const {
        // Its lock makes the read fail on a server that has become a replica.
        const Query locked{select().sql + " FOR UPDATE"};
        for (int attempt = 0; attempt < xa_attempts; ++attempt) {
            pause_before(attempt);
            const auto held = session_.ask({xa("START"), locked});
            if (held) {
                return held->back().rows.empty() ? Facts{} : facts_in(held->back().rows[0]);
            }
            if (held.error().code != code::duplicate_xid) {
                return std::unexpected(held.error());
            }
            if (auto facts = look_at_prepared(); !facts || facts->state == State::prepared) {
                return facts;
            }
        }
        return std::unexpected(SqlError{code::duplicate_xid, "the branch is being worked on"});
    }

    /// read_facts() for a branch that may be a joined part, whose id this object then uses.
    /// Without any row, `needs_row` gives State::fresh at once, and the session has no XA id.
    [[nodiscard]] std::expected<Facts, SqlError> find_facts(bool needs_row = false) {
        const auto seen = session_.ask(
            {{read_uncommitted}, {"SELECT work FROM concordat_outcome WHERE " + sql_where(key_)}});
        if (!seen) {
            return std::unexpected(seen.error());
        }
        const auto& rows = seen->back().rows;
        if (rows.empty()) {
            return needs_row ? Facts{} : read_facts();
        }
        if (std::string work = rows[0][0].value_or(""); is_half_of_part(work)) {
            half_ = std::move(work);
            if (auto facts = look_at_prepared(); !facts || facts->state == State::prepared) {
                return facts;
            }
        }
        return read_facts();
    }

private:
    /// Without the format id.
    [[nodiscard]] std::string id() const {
        return fmt::format("'{}','{}'", key_.xid.value(), half_);
    }

    [[nodiscard]] Query select() const {
        return {fmt::format("SELECT outcome, reason, GREATEST(o.epoch, COALESCE(b.epoch, 0)), "
                            "work, COALESCE(b.context, o.context) FROM {} WHERE {}",
                            both_tables, sql_where(key_))};
    }

    /// Whether SHOW PROCESSLIST has the branch's XA PREPARE. The server lists the branch before
    /// that statement has released it. An XA COMMIT or XA ROLLBACK in between succeeds without
    /// effect, and the rows stay locked until the server restarts.
    [[nodiscard]] bool is_being_prepared(const MysqlResult& sessions) const {
        constexpr std::size_t statement_column = 7;
        return std::ranges::any_of(sessions.rows, [&](const auto& row) {
            return row.size() > statement_column &&
                   may_prepare(row[statement_column].value_or(""), id());
        });
    }

    /// State::fresh: it is not prepared. It fails on a read-only server, as the prepare did.
    ///
    /// XA RECOVER also lists a transaction during its XA COMMIT ONE PHASE: that of a step, of a
    /// tombstone or of a call that only reads. So the listed transaction must be the one that wrote
    /// a prepare's row: the same row is there before and after the list, and is not committed.
    [[nodiscard]] std::expected<Facts, SqlError> look_at_prepared() const {
        const Query attempt{"SELECT decided_at FROM concordat_outcome WHERE " + sql_where(key_) +
                            " AND " + std::string(is_of_a_prepare)};
        const auto seen = session_.ask({{read_uncommitted},
                                        attempt,
                                        {"XA RECOVER"},
                                        {"SHOW PROCESSLIST"},
                                        {read_uncommitted},
                                        select(),
                                        {read_uncommitted},
                                        attempt,
                                        attempt,
                                        {fails_if_read_only}});
        if (!seen) {
            return std::unexpected(error_of_xa_recover(seen.error()));
        }
        const auto& before = (*seen)[1].rows;
        const std::vector<XaId> listed = prepared_in((*seen)[2], session_);
        const auto& row = (*seen)[5].rows;
        const auto& after = (*seen)[7].rows;
        const auto& committed = (*seen)[8].rows;
        if (before.empty() || before != after || row.empty() || !committed.empty() ||
            std::ranges::find(listed, XaId{key_.xid, half_}) == listed.end() ||
            is_being_prepared((*seen)[3])) {
            return Facts{};
        }
        Facts facts = facts_in(row[0]);
        facts.state = State::prepared;
        return facts;
    }

    Session& session_;
    const BranchKey& key_;
    std::string half_; ///< the second half of the XA id
};

} // namespace concordat::mysql
