#pragma once

// Branches on PostgreSQL (13 or newer), with the service's own SQL.
//
// PostgresResource runs the service's work inside a transaction and ends it with PREPARE
// TRANSACTION. The row (xid, branch, 'committed') of concordat_outcome is written inside that
// transaction, so it exists exactly when the branch committed; an abort or a no leaves the same key
// as 'aborted', a tombstone that a late prepare runs into. So a branch has three states without one
// more write: prepared (pg_prepared_xacts), committed, aborted. Needs max_prepared_transactions >
// 0.
//
// ReservationResource is for databases without prepared transactions: prepare reserves, commit
// confirms, abort releases, each in a local transaction that is guarded by the same tables.
//
// Durability: a vote, an acknowledgement or a promise is returned after the WAL that holds it is
// flushed and, where there is one, at the synchronous standby (synchronous_commit is switched on
// for them whatever the role's default). A fail-over to an asynchronous standby loses prepared
// branches and cannot be hidden: use a synchronous standby.
// Threading: see Resource; a call holds one connection of the pool while it runs.

#include <concordat/component.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/identifiers.hpp>
#include <concordat/pqxx.hpp>
#include <concordat/resource.hpp>
#include <concordat/statement.hpp>
#include <concordat/votes.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace concordat {

enum class Isolation : std::uint8_t { read_committed, repeatable_read, serializable };

struct PostgresOptions {
    /// libpq connection string or URL; of several hosts, the writable one is used. Its own
    /// `connect_timeout`, and `lock_timeout` and `statement_timeout` in its `options`, win over
    /// those below.
    std::string url{};
    /// Of this pool. Twice the participant's workers and two more serve its prepares and commits.
    std::size_t max_connections = 18;
    std::chrono::milliseconds connect_timeout{5000};
    std::chrono::milliseconds acquire_timeout{5000};    ///< waiting for a free connection
    std::chrono::milliseconds lock_timeout{5000};       ///< of the service's statements in prepare
    std::chrono::milliseconds statement_timeout{30000}; ///< zero: none
    Isolation isolation = Isolation::read_committed;    ///< of the service's work
    /// `[A-Za-z0-9_-]{1,32}`, first part of the global ids `<prefix>:<xid>:<branch>`; recovery
    /// looks only at its own. A server has one list of them for all its databases: systems that
    /// share one and may use the same xid need different prefixes.
    std::string gid_prefix = "concordat";
    /// How long outcome rows are kept. A prepare that is delayed longer would not find its
    /// tombstone; zero keeps them for ever. Of the services of one database, the shortest time
    /// wins.
    std::chrono::hours outcome_retention{24 * 30};
    /// Called after a branch has committed, on its connection, which has no transaction then, and
    /// before the commit is acknowledged: keep it short. Best effort: not called when the answer of
    /// the database was lost; what it throws is ignored. Settings and locks that it leaves in the
    /// session stay there. For services with an outbox:
    /// `concordat::outbox::wake`, so that an idle relay does not sleep on.
    std::function<void(PqxxConnection&)> after_commit{};
    /// A file whose first line is the password, for `url`, which then names none. Read for each new
    /// connection: a password or token that is replaced there needs no restart.
    std::string password_file{};
    /// All that the service's function threw, and why the database refused the end of its work, for
    /// its own log. The reason of a no and of a delay travels to the coordinator and to clients, so
    /// it has one line of it, and of an error of the database SQLSTATE and message without the rows
    /// that failed. From the SDK's threads; what it throws is dropped.
    std::function<void(const BranchKey&, const std::string& error)> on_error{};
    /// False for a service that takes only steps of sagas, and none on hold. It is then ready
    /// whatever the server's max_prepared_transactions is.
    bool needs_prepared_transactions = true;
    /// Settings of PostgreSQL, each with the key of the metadata that is its value while a handler
    /// runs: {{"app.tenant", "tenant"}}. The keys count as declared. Work without a value is
    /// refused.
    std::map<std::string, std::string> settings{};
    /// Another route to the same database, as the same role, if `url` leads to a pooler in
    /// transaction mode. Work that waits for a prepared row could otherwise take the session that
    /// the row's commit needs.
    std::string decision_url{};
};

struct PostgresError {
    std::string sqlstate; ///< empty when it did not come from the server
    std::string detail;
};

/// Internal: the session behind a branch.
class BranchSession {
public:
    BranchSession() = default;
    virtual ~BranchSession() = default;
    BranchSession(const BranchSession&) = delete;
    BranchSession& operator=(const BranchSession&) = delete;
    virtual StatementResult run(const Statement& statement) = 0;
    virtual void add(Statement statement) = 0;
    virtual void require(Statement statement, std::string reason) = 0;
    /// On a session of its own, committed at once.
    virtual void run_apart(const Statement& statement) = 0;
    virtual pqxx::transaction_base& transaction() = 0;
    virtual void add_hook(Outcome /*outcome*/, const std::function<void()>& /*hook*/) {}
    virtual void savepoint(const std::function<void()>& work) { work(); }
};

/// A branch while the service's work runs.
class PostgresBranch {
public:
    /// For the service's own tests, too. Payload, result, transaction and metadata must outlive it.
    PostgresBranch(BranchKey key, std::string_view payload, pqxx::transaction_base& transaction,
                   std::string_view result = {}, bool is_step = false,
                   const BranchMetadata* metadata = nullptr)
        : key_(std::move(key)),
          payload_(payload),
          result_(result),
          is_step_(is_step),
          metadata_(metadata),
          transaction_(&transaction) {}
    PostgresBranch(BranchKey key, std::string_view payload, BranchSession& session,
                   std::string_view result = {}, bool is_step = false,
                   const BranchMetadata* metadata = nullptr)
        : key_(std::move(key)),
          payload_(payload),
          result_(result),
          is_step_(is_step),
          metadata_(metadata),
          session_(&session) {}
    [[nodiscard]] const BranchKey& key() const noexcept { return key_; }
    /// JSON text as the client sent it; valid during the call.
    [[nodiscard]] std::string_view payload() const noexcept { return payload_; }
    /// What the step gave that is undone now: JSON text, `null` when it gave nothing.
    [[nodiscard]] std::string_view result() const noexcept { return result_; }
    /// The work is a step of a saga, or the undo of one: it takes effect when it returns, with the
    /// events that it publishes, and stays so although the saga may abort. Not for steps on hold,
    /// which wait for the decision as all other branches do.
    [[nodiscard]] bool is_step() const noexcept { return is_step_; }
    /// The transaction's value for a key that the service has declared. Nothing: it has none, or
    /// the work is joined or local.
    [[nodiscard]] std::optional<std::string> metadata(const std::string& key) const {
        return metadata_ != nullptr && metadata_->contains(key) ? metadata_->at(key) : std::nullopt;
    }

    /// Runs one statement, and all that add() has put off before it, in one round trip. Each text
    /// is prepared once for a session, which serves many branches: this is the fast way. What the
    /// server refuses is thrown as pqxx::sql_error, or as its subclass for that error.
    [[nodiscard]] StatementResult run(const Statement& statement) const;
    /// For a statement whose result nobody needs: it travels with the next run(), or with the end
    /// of the branch. When the server refuses it there, the vote is no.
    void add(Statement statement) const;
    /// add() for a write that must change a row. If run() would report no affected row, the vote is
    /// no with this reason, even if the work catches the exception of its next run().
    void require(Statement statement, std::string reason) const;
    /// The same, with the reason, code and details of a vote_no().
    void require(Statement statement, const VoteCast& no) const;
    /// Runs `work` in a savepoint. If it throws, its writes and hooks are taken back and the
    /// exception passes on, so the handler can catch that and continue. Inside it, add() and
    /// require() send their statements at once. The refusal of a require() stays final, and so does
    /// the error of a statement that was queued before this call.
    void savepoint(const std::function<void()>& work) const;
    /// Where the service's SQL runs through libpqxx. It must not be kept, and the SDK ends it: its
    /// commit() commits nothing, and after its abort() the vote is no. What add() has put off comes
    /// first if it was put off before this call. The session is as new for every branch: settings,
    /// session locks, prepared statements, temporary tables and LISTEN of one are gone in the next.
    /// A stream may be read slowly: see docs/operating/silent-machines.md.
    [[nodiscard]] pqxx::transaction_base& transaction() const {
        return session_ != nullptr ? session_->transaction() : *transaction_;
    }

    /// Runs `hook` once the branch has committed, in this process, on a thread of the SDK that runs
    /// all hooks in turn. A crash loses it. What it throws is logged. The branch object is gone by
    /// then. No hook runs after a read-only vote, in testing::Database or in testing::vote().
    void after_commit(const std::function<void()>& hook) const;
    /// The same once the branch has aborted, also by its own vote.
    void after_abort(const std::function<void()>& hook) const;

private:
    friend struct NamedOperations;
    friend void fence(const PostgresBranch& branch, const std::string& lock, std::uint64_t token);
    void run_apart(const Statement& statement) const;

    BranchKey key_;
    std::string_view payload_;
    std::string_view result_;
    bool is_step_ = false;
    const BranchMetadata* metadata_ = nullptr;
    pqxx::transaction_base* transaction_ = nullptr;
    BranchSession* session_ = nullptr;
};

/// The service's work. Anything it throws is a no with the first line of the exception's text as
/// its reason, and nothing of its SQL remains. Clients read the reason. A deadlock, a time-out of a
/// lock or statement, a serialization failure or a Conflict is a no that the client may repeat as a
/// new transaction. After TryLater, or if the database is not available, the coordinator repeats
/// the call. SQL that ends the transaction commits nothing, and the vote is no.
using PostgresWork = std::function<VoteCast(PostgresBranch&)>;
/// For the service's own tests: the vote that the coordinator would hear, whatever `work` returns,
/// throws or requires.
CONCORDAT_OF_POSTGRES [[nodiscard]] VoteCast vote_of(const PostgresWork& work,
                                                     PostgresBranch& branch);
/// Second phase of the reservation style. When it throws it is called again, after pauses that grow
/// from 0.1 to 30 seconds, for as long as it takes.
using PostgresSecondPhase = std::function<void(PostgresBranch&)>;

/// For services, before they build their participant: creates the tables concordat_… of the current
/// schema with the SDK's own migrations (the files of migrations/participant). What other tools
/// have made is recognised. `password_file` as in PostgresOptions. Idempotent, safe from several
/// replicas at once.
///
/// While others use the tables of an earlier version, it succeeds, and a thread upgrades them as
/// soon as they are free. If the role may not upgrade them, it succeeds with a warning. Until they
/// are at least those of version 0.9.0, the participant is not ready and serves no branch.
CONCORDAT_OF_POSTGRES [[nodiscard]] std::expected<void, PostgresError>
apply_participant_schema(const std::string& url, const std::string& password_file = {});
/// The same for programs that only make tables: afterwards none is missing. A table that others
/// have locked is waited for as long as lock_timeout in `url` says, else 2 s; then nothing was
/// changed, the error has SQLSTATE 55P03 and names them, and the next call tries again.
[[nodiscard]] std::expected<void, PostgresError>
complete_participant_schema(const std::string& url, const std::string& password_file = {});
/// The SQL of the migrations after number `after`, for services whose own migration tool runs it.
[[nodiscard]] std::string participant_schema(int after = 0);
/// All migrations as one SQL statement, which skips those that the database already has.
[[nodiscard]] std::string repeatable_participant_schema();
/// PostgresOptions::gid_prefix for services without this SDK, which use the schema's SQL functions:
/// 1 to 32 characters of A-Z, a-z, 0-9, _ and -. For the owner of the tables. An error while
/// branches are prepared under the earlier prefix.
[[nodiscard]] std::expected<void, PostgresError>
set_gid_prefix(const std::string& url, const std::string& prefix,
               const std::string& password_file = {});
/// An error when the tables are missing, whoever was to make them.
[[nodiscard]] std::expected<void, PostgresError>
check_participant_schema(const std::string& url, const std::string& password_file = {});

class PostgresResource : public Resource {
public:
    /// Connects to check the schema; an error leaves nothing behind. `undo` takes back what `work`
    /// did as a step of a saga; its branch has the payload of the compensation. Without it an undo
    /// is refused.
    CONCORDAT_OF_POSTGRES
    [[nodiscard]] static std::expected<std::shared_ptr<PostgresResource>, PostgresError>
    open(PostgresOptions options, PostgresWork work, PostgresWork undo = {});

protected:
    PostgresResource() = default;
};

struct ReservationWork {
    PostgresWork reserve;        ///< prepare
    PostgresSecondPhase confirm; ///< commit
    PostgresSecondPhase release; ///< abort of a reserved branch
    /// For a `reserve` that does something outside the database, such as authorising a payment:
    /// `release` runs whenever `reserve` may have begun, also when it threw, voted no, or died with
    /// its process. So `release` must be right when there is nothing to release, and when it runs
    /// twice. Costs one more commit, before `reserve`. See docs/guides/reservations.md.
    bool release_when_begun = false;
    /// Takes back a step of a saga, which `reserve` and `confirm` did. Without it an undo is
    /// refused.
    PostgresWork undo{};
};

class ReservationResource : public Resource {
public:
    CONCORDAT_OF_POSTGRES
    [[nodiscard]] static std::expected<std::shared_ptr<ReservationResource>, PostgresError>
    open(PostgresOptions options, ReservationWork work);

protected:
    ReservationResource() = default;
};

} // namespace concordat
