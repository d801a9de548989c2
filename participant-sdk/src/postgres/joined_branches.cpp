#include "participant-sdk/src/postgres/joined_branches.hpp"

#include "participant-sdk/base/wire/json_value.hpp"
#include "participant-sdk/src/postgres/libpq/branch_work.hpp"
#include "participant-sdk/src/postgres/libpq/libpq_connection.hpp"
#include "participant-sdk/src/postgres/protocol/first_phase.hpp"
#include "participant-sdk/src/store/uses.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

namespace concordat::postgres {
namespace {

using store::JoinAccess;
using store::part_failure;
using store::PartFailure;
using store::PartResult;

// The guard's cursor proves that this is still the transaction in which the work began.
constexpr const char* sql_is_guarded = "MOVE 0 IN concordat_guard; ";
// Deferred triggers run under the role of the work. The SDK's statements need the session's own.
constexpr const char* sql_after_work =
    "SET CONSTRAINTS ALL IMMEDIATE; RESET SESSION AUTHORIZATION; RESET ROLE; RESET search_path; ";
// True if no independent request can hold the lock next to `key`.
constexpr const char* sql_probe_neighbour =
    "CASE WHEN pg_try_advisory_lock(key # 1) THEN pg_advisory_unlock(key # 1) END";
// The SQL that gives each constraint its initial mode. No row: none is deferrable.
constexpr const char* sql_find_deferred =
    "SELECT 'SET CONSTRAINTS ALL DEFERRED' || coalesce('; SET CONSTRAINTS ' || string_agg("
    "DISTINCT format('%s.%I', connamespace::regnamespace, conname), ', ') FILTER (WHERE NOT "
    "condeferred AND has_schema_privilege(connamespace, 'USAGE')) || ' IMMEDIATE', '') "
    "FROM pg_constraint WHERE condeferrable AND NOT starts_with(conname, 'concordat_') AND NOT "
    "pg_is_other_temp_schema(connamespace) HAVING count(*) > 0";

std::string sql_limit_idle_time(std::chrono::milliseconds limit) {
    return fmt::format("SET LOCAL idle_in_transaction_session_timeout = {}; ",
                       std::clamp<std::int64_t>(limit.count(), 1, INT32_MAX));
}

/// What the parts of one service share.
struct PartSetting {
    const PostgresOptions& options;
    const BranchStore& branches;
    store::BranchHooks& hooks;
    std::string participant;

    [[nodiscard]] std::unexpected<PartFailure> failure(const Xid& xid,
                                                       const SqlError& error) const {
        tell(options.on_error, {xid, 0}, error.message);
        if (error.connection_lost) { // the message names hosts and users
            return part_failure(PartFailure::Kind::unavailable, "the database cannot be reached");
        }
        const bool may_pass = error.sqlstate.empty() || sqlstate::is_unavailable(error.sqlstate);
        return part_failure(may_pass ? PartFailure::Kind::unavailable
                                     : PartFailure::Kind::part_failed,
                            reason_of(error.sqlstate, error.message));
    }
};

class PostgresPart final : public store::PartSession {
public:
    PostgresPart(const PartSetting& setting, ConnectionPool::Lease lease, const Xid& xid,
                 JoinAccess access)
        : PartSession(xid, setting.hooks),
          setting_(setting),
          lease_(std::move(lease)),
          connection_(static_cast<LibpqConnection&>(*lease_)),
          access_(access) {}

    PartResult begin() {
        // This turns prepared statements off. Work that meets an outdated one must run again, which
        // a handler cannot do after its calls.
        connection_.lend();
        Rows locked;
        const SqlDone begun = connection_.begin_and_read(
            {setting_.branches.begin(), into(locked, try_lock(access_))});
        if (!begun) {
            return failure(begun.error());
        }
        if (!locked.is_true(0, 0)) {
            return store::already_joined(setting_.participant);
        }
        return locked.is_true(0, 1) ? PartResult() : check_unseen_write();
    }
    [[nodiscard]] bool is_lost() const { return !connection_.is_usable(); }

    std::expected<Need, PartFailure> finish() override {
        const auto written = has_written();
        if (!written) {
            return std::unexpected(written.error());
        }
        if (!*written && !has_hooks()) {
            return Need::nothing;
        }
        if (*written || access_ != JoinAccess::read) {
            return Need::step;
        }
        connection_.reset(); // without its lock, others may still write
        const auto begun = connection_.begin_and_read({setting_.branches.begin()});
        if (!begun) {
            return failure(begun.error());
        }
        return Need::step_for_hooks;
    }

    PartResult limit_idle_time(Time limit) override { return send(sql_limit_idle_time(limit)); }

    PartResult resume(Time limit) override {
        Rows rows;
        const SqlDone asked = connection_.pass_on({{sql_limit_idle_time(limit)},
                                                   {"SAVEPOINT concordat_request"},
                                                   into(rows, {sql_find_deferred})});
        if (!asked) {
            return failure(asked.error());
        }
        return rows.size() == 0 ? PartResult() : send(std::string(rows.text(0, 0)));
    }

    PartResult prepare(std::uint16_t branch) override {
        const BranchKey key{xid(), branch};
        const std::string gid = setting_.branches.gid(key);
        const SqlDone prepared =
            connection_.end({.records = {claim(key, gid)}, .last = prepare_transaction(gid)});
        if (prepared || prepared.error().connection_lost) { // the hooks' poll finds out
            keep_hooks(branch);
        }
        if (prepared) {
            return {};
        }
        // The work's own constraints are checked by now, so this is a tombstone or its lock.
        constexpr std::string_view integrity_violation = "23";
        return prepared.error().sqlstate.starts_with(integrity_violation)
                   ? store::claim_is_refused()
                   : failure(prepared.error());
    }

    PartResult commit() override {
        const auto committed = connection_.end({});
        if (!committed && committed.error().connection_lost) {
            drop_hooks();
            return store::commit_is_unknown();
        }
        if (!committed) {
            return failure(committed.error());
        }
        run_commit_hooks();
        on_libpq(setting_.options.after_commit)(connection_);
        return {};
    }

private:
    PartResult perform(const Voter& vote) override {
        const BranchKey key{xid(), 0};
        Worked worked =
            run_work([&vote](PostgresBranch& branch) { return vote(&branch); },
                     setting_.options.on_error, connection_, {.key = key, .payload = {}});
        add_hooks(std::move(worked.hooks));
        if (worked.later) {
            return part_failure(PartFailure::Kind::unavailable, worked.later->reason);
        }
        return worked.vote.vote == Vote::no
                   ? part_failure(PartFailure::Kind::part_failed, worked.vote.reason)
                   : PartResult();
    }

    [[nodiscard]] bool is_refusal(const std::exception& error) const override {
        return dynamic_cast<const store::Refusal*>(&error) != nullptr;
    }

    // A savepoint that has written holds the lock of its own transaction id.
    std::expected<bool, PartFailure> request_has_written() override {
        const auto asked = connection_.run("SELECT count(*) > 1 FROM pg_locks WHERE pid = "
                                           "pg_backend_pid() AND locktype = 'transactionid'");
        if (!asked) {
            return failure(asked.error());
        }
        return asked->back().is_true(0, 0);
    }

    PartResult end_request(Time limit, bool undoes) override {
        return send(fmt::format("{}{}RELEASE concordat_request; {}{}", sql_is_guarded,
                                undoes ? "ROLLBACK TO concordat_request; " : "", sql_after_work,
                                sql_limit_idle_time(limit)));
    }

    std::expected<bool, PartFailure> has_written() {
        const auto asked = connection_.run(std::string(sql_is_guarded) + sql_after_work +
                                           "SELECT pg_current_xact_id_if_assigned() IS NOT NULL");
        if (!asked) {
            return failure(asked.error());
        }
        if (!asked->back().is_true(0, 0)) {
            // A write to a foreign table takes no transaction id. The prepare will refuse it.
            const auto foreign = connection_.run(
                "SELECT CASE WHEN EXISTS (SELECT FROM pg_foreign_table) THEN EXISTS (SELECT FROM "
                "pg_locks JOIN pg_foreign_table ON ftrelid = relation WHERE pid = pg_backend_pid() "
                "AND mode = 'RowExclusiveLock') END");
            if (!foreign) {
                return failure(foreign.error());
            }
            return foreign->back().is_true(0, 0);
        }
        if (access_ != JoinAccess::read) {
            return true;
        }
        // Later readers would see old values.
        Rows locked;
        if (const SqlDone tried = connection_.execute({into(locked, try_lock(JoinAccess::write))});
            !tried) {
            return failure(tried.error());
        }
        if (!locked.is_true(0, 0)) {
            return store::reader_cannot_write();
        }
        return true;
    }

    /// Raises the doubt if an independent request holds the lock that the probe has missed.
    PartResult check_unseen_write() {
        Rows is_held;
        const SqlDone holders = connection_.execute(
            {{"SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND mode = "
              "'ShareLock' AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = "
              "hashtextextended($1::text, 0) # 1)",
              {lock_name()},
              &is_held}});
        if (!holders) {
            return failure(holders.error());
        }
        return is_held.is_true(0, 0) ? store::doubt_unseen_write(setting_.participant)
                                     : PartResult();
    }

    [[nodiscard]] std::string lock_name() const {
        return setting_.options.gid_prefix + " joined " + setting_.participant + ' ' +
               xid().value();
    }

    /// The second column is sql_probe_neighbour.
    [[nodiscard]] Command try_lock(JoinAccess access) const {
        const std::string columns =
            access == JoinAccess::independent
                ? "true, true, pg_advisory_xact_lock_shared(key # 1)"
                : fmt::format("pg_try_advisory_xact_lock{}(key), {}",
                              access == JoinAccess::read ? "_shared" : "", sql_probe_neighbour);
        return {"SELECT " + columns + " FROM hashtextextended($1::text, 0) AS key", {lock_name()}};
    }

    PartResult send(const std::string& statements) {
        const auto done = connection_.run(statements);
        return done ? PartResult() : failure(done.error());
    }

    [[nodiscard]] std::unexpected<PartFailure> failure(const SqlError& error) const {
        return setting_.failure(xid(), error);
    }

    const PartSetting& setting_;
    const ConnectionPool::Lease lease_; ///< its end rolls back
    LibpqConnection& connection_;
    const JoinAccess access_;
};

class PostgresParts final : public store::JoinedDatabase {
public:
    PostgresParts(PartSetting setting, std::size_t connections)
        : setting_(std::move(setting)),
          joined_(libpq_sessions(setting_.options), connections, setting_.options.acquire_timeout),
          local_(libpq_sessions(setting_.options), connections, setting_.options.acquire_timeout) {}

    [[nodiscard]] store::AnyBranch kind() const override {
        return static_cast<PostgresBranch*>(nullptr);
    }
    [[nodiscard]] std::chrono::milliseconds patience() const override {
        return setting_.options.acquire_timeout;
    }
    Begun begin(const Xid& xid, JoinAccess access) override {
        return begin_on(joined_, xid, access);
    }
    Begun begin_local() override {
        return begin_on(local_, Xid::random(), JoinAccess::independent);
    }

private:
    Begun begin_on(ConnectionPool& pool, const Xid& xid, JoinAccess access) const {
        for (bool may_be_stale = true;; may_be_stale = false) {
            auto lease = pool.acquire();
            if (!lease) {
                return setting_.failure(xid, lease.error());
            }
            auto part = std::make_unique<PostgresPart>(setting_, std::move(*lease), xid, access);
            const PartResult begun = part->begin();
            if (begun) {
                return part;
            }
            if (!part->is_lost() || !may_be_stale) {
                return std::unexpected(begun.error());
            }
        }
    }

    const PartSetting setting_;
    ConnectionPool joined_;
    ConnectionPool local_;
};

} // namespace

std::expected<VoteCast, NotDone> JoinableBranches::vote_joined(const PrepareOrder& order) {
    return store_vote(order);
}

// The branch may be prepared, so an error of the database must never become a refusal.
std::expected<VoteCast, NotDone> JoinableBranches::store_vote(const PrepareOrder& order) {
    auto lease = store_.connect();
    if (!lease) {
        return std::unexpected(not_done(lease.error(), NotDone::Kind::unknown));
    }
    Looked looked;
    if (const SqlDone read = (*lease)->execute(store_.look(order.key, looked)); !read) {
        return std::unexpected(not_done(read.error(), NotDone::Kind::unknown));
    }
    BranchFacts facts = looked.facts();
    if (!facts.prepared && !facts.outcome) {
        return std::unexpected(later("the branch is being worked on"));
    }
    // This commit also waits until a synchronous standby has what the look has seen.
    const std::string work = wire::digest_of_value("null");
    StoredCall stored;
    if (const SqlDone done = (*lease)->execute(BranchStore::upsert(order, work, stored)); !done) {
        return std::unexpected(not_done(done.error(), NotDone::Kind::unknown));
    }
    facts.use = stored.first_use();
    if (stored.epoch() > order.epoch) {
        return std::unexpected(
            refused("a later epoch has been seen", std::nullopt, facts.first_use()));
    }
    if (facts.outcome == Outcome::aborted) {
        return vote_no(facts.reason);
    }
    if (stored.work() != work || store::digests_differ(facts.use, order.context.use)) {
        return std::unexpected(refused(other_work, facts.outcome, facts.first_use()));
    }
    return VoteCast{.vote = Vote::yes, .first_use = facts.first_use()};
}

std::unique_ptr<store::JoinedDatabase> JoinableBranches::open_for_joining(std::string participant,
                                                                          std::size_t connections) {
    return std::make_unique<PostgresParts>(
        PartSetting{options_, store_, hooks_, std::move(participant)}, connections);
}

} // namespace concordat::postgres
