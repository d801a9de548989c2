#pragma once

// The SQL of the branch tables (migrations/participant/000001): what both styles of branch share.
//
// Every path that may prepare, commit in one phase or abort a branch first takes the branch's
// advisory transaction lock. A prepared transaction keeps it, so "is somebody preparing this
// branch, or has done so" is answered at once instead of by waiting for a row.
//
// Threading: stateless but for the pool; any thread. Errors: SqlError.

#include "participant-sdk/src/postgres/connection_pool.hpp"
#include "participant-sdk/src/store/answers.hpp"
#include "participant-sdk/src/store/branch_hooks.hpp"

#include <concordat/postgres.hpp>
#include <concordat/resource.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat::postgres {

using store::later;
using store::other_work;
using store::refused;
using store::soon;

/// In concordat_branch, before the payload of a reservation that may have begun and has not voted
/// yes. No JSON begins so: replicas of earlier versions take it for other work and refuse.
inline constexpr std::string_view begun_mark = "begun:";

/// An abort that meets a branch at work waits in slices, because the branch may become prepared
/// meanwhile, and then it must be rolled back instead of waited for.
inline constexpr std::chrono::milliseconds tombstone_wait{50};
inline constexpr int tombstone_attempts = 20;

/// What the database says about a branch at one moment.
struct BranchFacts {
    std::optional<Outcome> outcome;
    std::string reason;        ///< aborted
    std::string result;        ///< committed; stands where the reason of an abort does
    bool is_read_only = false; ///< voted so and left: it has no outcome, and never will
    bool prepared = false;     ///< or reserved, in the reservation style
    std::string use{};         ///< in concordat_use; it counts only as first_use() has it

    [[nodiscard]] FirstUse first_use() const;
};

/// The answers to BranchStore::look().
struct Looked {
    Rows prepared;
    Rows outcome;
    Rows use;

    [[nodiscard]] BranchFacts facts() const;
};

/// The answer to BranchStore::upsert(): what the branch's calls have stored so far.
struct StoredCall {
    Rows row;

    [[nodiscard]] std::uint64_t epoch() const { return row.number(0, 0); } ///< the highest
    [[nodiscard]] std::string_view work() const { return row.text(0, 1); } ///< of the first call
    /// Empty unless the order has a use.
    [[nodiscard]] std::string first_use() const {
        return std::string(row.size() == 1 && row.columns() > 2 ? row.text(0, 2) : "");
    }
};

enum class Style : std::uint8_t { prepared_transaction, reservation };

[[nodiscard]] Command begin_with(Isolation isolation);

/// One statement that changes nothing. It is sent again when the connection was a stale one.
[[nodiscard]] SqlResult
ask_on(const std::function<std::expected<ConnectionPool::Lease, SqlError>()>& connect,
       const std::string& query);

/// Fails with Source::refusal unless both lead to the same tables, under the same role.
[[nodiscard]] SqlDone compare_routes(ConnectionPool& work, ConnectionPool& decisions);

class BranchStore {
public:
    /// `decisions`, which may be empty, opens the sessions for all but the service's work.
    BranchStore(const PostgresOptions& options, SessionFactory sessions, Style style,
                SessionFactory decisions = {});

    /// Both fail while the tables or the role's privileges are outdated, or the two routes differ.
    [[nodiscard]] std::expected<ConnectionPool::Lease, SqlError> connect() {
        return acquire(ConnectionPool::Use::other);
    }

    /// For the service's work, which may wait for a row.
    [[nodiscard]] std::expected<ConnectionPool::Lease, SqlError> connect_for_work() {
        return acquire(ConnectionPool::Use::work);
    }

    /// `<prefix>:<xid>:<branch>`.
    [[nodiscard]] std::string gid(const BranchKey& key) const;
    [[nodiscard]] std::optional<BranchKey> key_of_gid(std::string_view gid) const;

    /// Inserts the rows of several new branches in one commit. If one is known, none is written.
    [[nodiscard]] static Commands remember_new(std::span<const PrepareOrder> orders);
    /// Remembers context, epoch and `work` in a committed row. The context is the one of the
    /// highest epoch: a BEGIN that was lost had another capability. But a call with other work is
    /// refused, and its peers must not take this branch for one of theirs. The commit is not
    /// flushed by itself: every answer that relies on it flushes the WAL behind it.
    [[nodiscard]] static Commands remember(const PrepareOrder& order, const std::string& work,
                                           StoredCall& stored);
    /// remember() in a transaction that is open already.
    [[nodiscard]] static Commands
    upsert(const PrepareOrder& order, const std::string& work, StoredCall& stored,
           vocabulary::Operation operation = vocabulary::Operation::prepare);
    /// BEGIN, with the isolation level of the service's work.
    [[nodiscard]] Command begin() const { return begin_with(isolation_); }
    /// Waits for the branch's lock. It also turns enable_seqscan off for the transaction, because a
    /// plan that is made for a small table may be kept.
    [[nodiscard]] Command lock(const BranchKey& key) const;

    /// Ends the prepared transaction with `command`, "COMMIT" or "ROLLBACK". Only its owner and
    /// superusers may: where the session's login is another one and a member of the owner's role,
    /// it acts as that, unless the session is shared. To the branches of other databases on the
    /// server it is blind.
    [[nodiscard]] SqlResult end_prepared(Connection& connection, const BranchKey& key,
                                         std::string_view command) const;
    /// The same for several branches that this session's own role has prepared.
    [[nodiscard]] Commands commit_prepared(std::span<const BranchKey> keys) const;
    /// The other database of this server that has prepared a transaction with the branch's name.
    [[nodiscard]] std::optional<std::string> other_database_of(Connection& connection,
                                                               const BranchKey& key) const;
    [[nodiscard]] Commands look(const BranchKey& key, Looked& looked) const;
    /// To be answered to others: what it says is durable. Outside a transaction.
    [[nodiscard]] std::expected<BranchFacts, SqlError> facts(Connection& connection,
                                                             const BranchKey& key) const;
    /// Writes a tombstone, waiting at most `lock_timeout` for whoever holds the branch. The facts
    /// that are true afterwards; without an outcome, the branch is still held.
    [[nodiscard]] std::expected<BranchFacts, SqlError>
    write_tombstone(Connection& connection, const BranchKey& key, std::string_view reason,
                    std::chrono::milliseconds lock_timeout) const;
    /// A reserved commit in one phase must be confirmed first: "later", with the outcome committed.
    [[nodiscard]] std::expected<AcceptorState, NotDone>
    change_acceptor(const BranchKey& key, const Resource::AcceptorRule& rule);
    /// See Resource. One statement and one commit serve all.
    [[nodiscard]] std::vector<bool> accept_first(std::span<const BranchKey> keys);
    [[nodiscard]] std::expected<std::vector<InDoubtBranch>, NotDone>
    in_doubt(std::chrono::milliseconds min_age, std::size_t limit);
    [[nodiscard]] Blockers blockers();
    /// The outcomes of those among `keys` that have ended since their yes. Empty after an error.
    [[nodiscard]] std::map<BranchKey, Outcome> outcomes(std::span<const BranchKey> keys);
    [[nodiscard]] std::expected<std::size_t, NotDone> forget_finished();
    /// Keeps an alarm for people. Best effort: the caller reports the alarm in its answer anyway.
    void record_alarm(Connection& connection, const BranchKey& key, std::string_view kind,
                      std::string_view detail) const;
    [[nodiscard]] std::string problem();

    /// Commits a copy of the result of work that is about to be prepared, under the id of its
    /// transaction. The caller holds a connection, so this one must not wait for the pool.
    [[nodiscard]] SqlDone keep_result(const BranchKey& key, std::string_view result,
                                      std::string_view attempt);

    /// See Resource.
    [[nodiscard]] std::expected<std::string, NotDone> stored_result(const BranchKey& key);
    [[nodiscard]] std::expected<std::string, NotDone> database_facts();
    [[nodiscard]] std::expected<DatabaseIds, NotDone> database_ids(const std::string& earlier);
    /// Precedes an abort with a use, and refuses one for another use. It aborts an unknown branch,
    /// so that no other use can prepare it before the caller's ROLLBACK PREPARED.
    [[nodiscard]] std::expected<BranchFacts, NotDone> check_abort(const BranchKey& key,
                                                                  const std::string& use);
    /// For an undo that must find its step: a read whose answer lacks_step() understands.
    [[nodiscard]] std::optional<Command> look_for_step(const PrepareOrder& order) const;

private:
    [[nodiscard]] std::expected<ConnectionPool::Lease, SqlError> acquire(ConnectionPool::Use use);
    [[nodiscard]] SessionFactory watched(SessionFactory open);
    [[nodiscard]] SqlDone check_routes();
    [[nodiscard]] std::string problem_of_routes();
    [[nodiscard]] SqlResult ask(const std::string& query) {
        return ask_on([this] { return connect(); }, query);
    }
    [[nodiscard]] std::expected<AcceptorState, SqlError>
    store_acceptor(Connection& connection, const BranchKey& key, const AcceptorState& before,
                   const AcceptorState& after) const;
    [[nodiscard]] std::string sql_in_doubt(std::chrono::milliseconds min_age,
                                           std::size_t limit) const;

    const Style style_;
    const std::string prefix_;
    const std::size_t least_prepared_; ///< what max_prepared_transactions must allow
    const Isolation isolation_;
    const std::chrono::hours outcome_retention_;
    /// The schema is current, and the routes agree. database_ids() and problem() notice a change.
    std::atomic<bool> is_checked_ = false;
    std::atomic<bool> decides_in_shared_sessions_ = false;
    std::atomic<bool> has_reconnected_ = false; ///< or tried to, since the routes last agreed
    ConnectionPool pool_;
    std::optional<ConnectionPool> decisions_;
};

/// What the resources of both styles leave to the store. `Public` is the class that users see.
template <class Public>
class StoredBranches : public Public {
public:
    std::expected<AcceptorState, NotDone>
    change_acceptor(const BranchKey& key, const Resource::AcceptorRule& rule) override {
        return store_.change_acceptor(key, rule);
    }
    std::vector<bool> accept_first(std::span<const BranchKey> keys) final {
        return store_.accept_first(keys);
    }
    std::expected<std::vector<InDoubtBranch>, NotDone> in_doubt(std::chrono::milliseconds min_age,
                                                                std::size_t limit) final {
        return store_.in_doubt(min_age, limit);
    }
    std::expected<std::size_t, NotDone> forget_finished() final { return store_.forget_finished(); }
    std::string problem() final { return store_.problem(); }
    std::expected<std::string, NotDone> database_facts() final { return store_.database_facts(); }
    std::expected<DatabaseIds, NotDone> database_ids(const std::string& earlier) final {
        return store_.database_ids(earlier);
    }
    std::expected<std::string, NotDone> stored_result(const BranchKey& key) final {
        return store_.stored_result(key);
    }
    [[nodiscard]] std::vector<std::string> metadata_keys() const final { return keys_; }
    void wait_for_hooks() final { hooks_.wait(); }

protected:
    StoredBranches(const PostgresOptions& options, SessionFactory sessions, Style style,
                   SessionFactory decisions = {})
        : store_(options, std::move(sessions), style, std::move(decisions)) {
        for (const auto& [name, key] : options.settings) {
            keys_.push_back(key);
        }
    }

    BranchStore store_;
    store::BranchHooks hooks_{
        [this](std::span<const BranchKey> keys) { return store_.outcomes(keys); }};

private:
    std::vector<std::string> keys_;
};

/// xid and branch, for `(xid, branch) = ($1::text, $2::integer)`: a prepared statement keeps the
/// types that it finds, so the SDK's own say theirs. `more` follows as $3, $4, …
[[nodiscard]] Values name_of_branch(const BranchKey& key, Values more = {});
/// The values of concordat_branch: xid, branch, epoch, context, payload.
[[nodiscard]] Values
row_of_branch(const PrepareOrder& order, const std::string& work,
              vocabulary::Operation operation = vocabulary::Operation::prepare);
/// Appends to the text of an array, which still needs its closing brace.
void add_element(std::string& array, std::string_view text);
/// One array for each column of the rows, which have no NULL.
[[nodiscard]] Values arrays_of(std::span<const Values> rows);
/// Writes the branch's row as it is. What another session has prepared or committed is seen
/// when its wait for the synchronous standby is cut off, and what it has prepared even before. A
/// commit waits behind all that, but only if it has written something itself.
[[nodiscard]] Command touch(const BranchKey& key);
/// SQL before the service's work, and SQL that undoes the work alone: what the SDK has written
/// before it stays, and so do the branch's lock and, under serializable isolation, the check of
/// what was read.
inline constexpr const char* sql_begin_work = "SAVEPOINT concordat_work";
inline constexpr const char* sql_undo_work = "ROLLBACK TO SAVEPOINT concordat_work";
/// For the transaction of an undo: its step is aborted from now on. Nothing for other branches.
[[nodiscard]] Commands mark_step_undone(const BranchKey& key, std::string_view payload);
/// Keeps a result. Without an attempt it is that of a reservation, and belongs into its
/// transaction.
[[nodiscard]] Command copy_result(const BranchKey& key, std::string_view result,
                                  std::optional<std::string> attempt = {});
/// Adds the remedy to the reason of an error, if the database has no place for results.
[[nodiscard]] std::string with_advice_on_results(std::string reason);
/// Stores the uses of new branches, with an array for each column of row_of_use(). It violates a
/// constraint if a branch has a use or an outcome.
[[nodiscard]] Command insert_uses(Values arrays);
/// The xid, the branch and the use.
[[nodiscard]] Values row_of_use(const PrepareOrder& order);
/// BranchStore::upsert() for an order with a use. `row` has the values for concordat_branch.
[[nodiscard]] Commands upsert_with_use(const PrepareOrder& order, Values row);
[[nodiscard]] Command read_use(const BranchKey& key);
[[nodiscard]] Command read_outcome(const BranchKey& key);
[[nodiscard]] bool lacks_step(const Rows& outcome);
[[nodiscard]] Outcome outcome_of(std::string_view text);
/// What a row (outcome, reason) of concordat_outcome says, or that there is none.
[[nodiscard]] BranchFacts facts_of(const Rows& outcome);
/// Checks the tables and the prefix. Options without a prefix of their own get the database's.
[[nodiscard]] std::expected<void, PostgresError> fit_to_database(PostgresOptions& options);
/// An SQL expression: the database's prefix, or NULL without the functions. It needs no rights.
inline constexpr const char* sql_stored_prefix =
    "(SELECT split_part(prosrc, chr(39), 2) FROM pg_proc "
    "WHERE oid = to_regprocedure('concordat_gid_prefix()'))";
/// How an error of the database is reported when nothing was, or may have been, done.
[[nodiscard]] NotDone not_done(const SqlError& error, NotDone::Kind kind);
/// Before anything was sent to the server that could last.
[[nodiscard]] inline NotDone nothing_done(const SqlError& error) {
    return not_done(error, NotDone::Kind::later);
}
/// The same for PREPARE, which has a better answer to what does not pass by itself, such as a
/// missing right, row security or a missing table: it is refused, and the transaction aborts at
/// once. Other operations must be repeated until somebody has repaired it.
[[nodiscard]] NotDone not_voted(const SqlError& error);
} // namespace concordat::postgres
