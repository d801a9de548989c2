#pragma once

// Branches on MySQL and MariaDB, with the service's own SQL. See docs/guides/mysql.md.
//
// MysqlResource needs MySQL 8.0.30 or newer. It runs the service's work between XA START and XA
// PREPARE. Two rules apply to its work:
//   - The binary log holds a branch's rows before the decision. Change data capture, gh-ost and
//     Spirit must not be used on the tables that branches write.
//   - After a restart of the server a prepared branch locks only the rows that it has written. A
//     yes must depend on those rows alone.
//
// MysqlReservationResource runs on MariaDB and on every MySQL: prepare reserves, commit confirms,
// abort releases, each in a local transaction.
//
// Durability: an answer is returned after the commit that holds it. problem() names the server
// settings that make a commit unsafe. A fail-over needs semi-synchronous replication.
// Threading: see Resource; a call holds one connection of the pool while it runs.

#include <concordat/component.hpp>
#include <concordat/cxx23.hpp>
#include <concordat/identifiers.hpp>
#include <concordat/resource.hpp>
#include <concordat/votes.hpp>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#ifdef CONCORDAT_LINKED_MYSQL
#    define CONCORDAT_OF_MYSQL
#else
#    define CONCORDAT_OF_MYSQL CONCORDAT_NOT_LINKED("mysql")
#endif

namespace concordat {

/// Any bytes, for BINARY and BLOB columns. A std::string is text in UTF-8.
struct MysqlBytes {
    std::string bytes;
};
/// An exact number such as "-12.50", for DECIMAL columns.
struct MysqlDecimal {
    std::string digits;
};

/// A value of a statement. It keeps its type, because MySQL computes with text as with a double.
class MysqlValue {
public:
    using Content = std::variant<std::nullptr_t, std::int64_t, std::uint64_t, double, std::string,
                                 MysqlBytes, MysqlDecimal>;

    MysqlValue(std::nullptr_t) {}
    MysqlValue(std::nullopt_t) {}
    template <std::signed_integral Number>
    MysqlValue(Number number) : content_(static_cast<std::int64_t>(number)) {}
    template <std::unsigned_integral Number>
    MysqlValue(Number number) : content_(static_cast<std::uint64_t>(number)) {}
    MysqlValue(double number) : content_(number) {}
    MysqlValue(const char* text) : content_(text == nullptr ? Content() : std::string(text)) {}
    MysqlValue(std::string_view text) : content_(std::string(text)) {}
    MysqlValue(std::string text) : content_(std::move(text)) {}
    MysqlValue(MysqlBytes bytes) : content_(std::move(bytes)) {}
    MysqlValue(MysqlDecimal number) : content_(std::move(number)) {}
    template <class Value>
    MysqlValue(const std::optional<Value>& value)
        : content_(value ? MysqlValue(*value).content_ : Content()) {}

    [[nodiscard]] const Content& content() const noexcept { return content_; }

private:
    Content content_;
};

struct MysqlStatement {
    std::string sql; ///< one statement, with ? for each value
    std::vector<MysqlValue> values{};
};

struct MysqlResult {
    /// Rows that a write has matched, changed or not; rows that a SELECT has returned.
    std::uint64_t affected_rows = 0;
    std::uint64_t last_insert_id = 0; ///< the first AUTO_INCREMENT value of an INSERT
    /// At most 64 MiB. An empty cell is NULL.
    std::vector<std::vector<std::optional<std::string>>> rows{};
};

struct MysqlError {
    unsigned code = 0; ///< of the server or the client library; 0 when the SDK found the error
    std::string detail;
    bool may_pass = false; ///< the server is away, busy or read-only: try again later

    /// So that Service::database() can return what open() returns.
    operator NotDone() const {
        return {may_pass ? NotDone::Kind::later : NotDone::Kind::refused, detail};
    }
};

/// Thrown into the service's work by a statement that fails.
class MysqlException : public std::runtime_error {
public:
    MysqlException(unsigned code, const std::string& detail)
        : std::runtime_error(detail), code_(code) {}
    [[nodiscard]] unsigned code() const noexcept { return code_; } ///< as in MysqlError

private:
    unsigned code_;
};

struct MysqlOptions {
    /// `mysql://user:password@host:3306/database`, or `mariadb://…`. Parameters after `?`: `tls`
    /// (`verify` or `off`), `ca`, `certificate` and `key` (PEM files), `socket` (a path). `tls` is
    /// `verify` unless the host is a loopback address and no file or fingerprint is named.
    /// `fingerprint` (SHA-1) or `fingerprint_file` (one in each line) accepts a server by its
    /// certificate, instead of by authority and name. `time_zone` is that of the work's
    /// statements: UTC by default, `server` for the server's default, or a zone such as `+08:00`.
    std::string url{};
    /// A file whose first line is the password. Read for each new connection.
    std::string password_file{};
    /// Of this pool. Twice the participant's workers and two more serve its prepares and commits.
    /// XA needs at least two, and keeps a third of them for XA COMMIT and XA ROLLBACK.
    /// The clean-up opens one more while it runs.
    std::size_t max_connections = 18;
    std::chrono::seconds connect_timeout{5};
    std::chrono::milliseconds acquire_timeout{5000}; ///< waiting for a free connection
    std::chrono::seconds lock_timeout{5};            ///< waiting for a row or a table
    /// The SDK closes a connection whose server is silent for this long. The server closes one
    /// whose service is silent for twice as long, and so frees its locks. Zero: no limit.
    std::chrono::seconds answer_timeout{30};
    /// How long the rows of finished branches are kept. A prepare that is delayed longer would not
    /// find its tombstone. Zero keeps them for ever.
    std::chrono::hours outcome_retention{24 * 30};
    /// open() creates the SDK's tables that are missing. Otherwise a missing table is an error.
    bool make_tables = true;
    /// Tables that are not InnoDB and that no branch writes. problem() reports all others.
    std::vector<std::string> ignored_tables{};
    /// Gets the whole text of what the service's function threw and of what the server refused.
    /// The reason of a no reaches clients, so it has one line and no duplicate key. Called from the
    /// SDK's threads; what it throws is dropped.
    std::function<void(const BranchKey&, const std::string& error)> on_error{};
};

class MysqlBranch;

/// Runs the statements of a branch. A service's own tests may implement it.
class MysqlBranchSession {
public:
    MysqlBranchSession() = default;
    virtual ~MysqlBranchSession() = default;
    MysqlBranchSession(const MysqlBranchSession&) = delete;
    MysqlBranchSession& operator=(const MysqlBranchSession&) = delete;
    virtual MysqlResult run(const MysqlStatement& statement) = 0;
    virtual void add(const MysqlStatement& statement) = 0;
    virtual void require(const MysqlStatement& statement, std::string reason) = 0;

private:
    friend class MysqlBranch;
    friend void fence(const MysqlBranch& branch, const std::string& lock, std::uint64_t token);
    virtual void add_hook(Outcome /*outcome*/, const std::function<void()>& /*hook*/) {}
    virtual void check_fence(const std::string& /*lock*/, std::uint64_t /*token*/) {}
};

/// A branch while the service's work runs.
///
/// A statement reads or writes rows: SELECT, INSERT, UPDATE, DELETE, REPLACE, WITH or DO, and with
/// XA also CALL. Any other statement fails before it is sent. After a statement has failed the vote
/// is no, even if the work catches the exception.
class MysqlBranch {
public:
    /// Payload, result, session and metadata must outlive it.
    MysqlBranch(BranchKey key, std::string_view payload, MysqlBranchSession& session,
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
    /// In an undo, the result of its step: JSON text, `null` when the step gave none.
    [[nodiscard]] std::string_view result() const noexcept { return result_; }
    /// The work is a step of a saga, or the undo of one.
    [[nodiscard]] bool is_step() const noexcept { return is_step_; }
    /// The transaction's value for a key that the service has declared. Nothing: it has none, or
    /// the work is joined.
    [[nodiscard]] std::optional<std::string> metadata(const std::string& key) const {
        return metadata_ != nullptr && metadata_->contains(key) ? metadata_->at(key) : std::nullopt;
    }

    /// Runs the statement, and all that add() has put off, in one round trip. Throws
    /// MysqlException.
    [[nodiscard]] MysqlResult run(const MysqlStatement& statement) const {
        return session_->run(statement);
    }
    /// Puts a statement off until the next run() or the end of the branch.
    void add(const MysqlStatement& statement) const { session_->add(statement); }
    /// add() for an INSERT, UPDATE or DELETE that must match a row. Otherwise the vote is no with
    /// this reason.
    void require(const MysqlStatement& statement, std::string reason) const;
    /// The same, with the reason, code and details of a vote_no().
    void require(const MysqlStatement& statement, const VoteCast& no) const;

    /// Runs `hook` once the branch has committed, in this process, on a thread of the SDK that runs
    /// all hooks in turn. A crash loses it. What it throws is logged. The branch object is gone by
    /// then. No hook runs after a read-only vote.
    void after_commit(const std::function<void()>& hook) const {
        session_->add_hook(Outcome::committed, hook);
    }
    /// The same once the branch has aborted, also by its own vote.
    void after_abort(const std::function<void()>& hook) const {
        session_->add_hook(Outcome::aborted, hook);
    }

private:
    friend void fence(const MysqlBranch& branch, const std::string& lock, std::uint64_t token);

    BranchKey key_;
    std::string_view payload_;
    std::string_view result_;
    bool is_step_ = false;
    const BranchMetadata* metadata_;
    MysqlBranchSession* session_;
};

/// Checks the fencing token of a lock (docs/guides/locks.md). If a newer holder was here, it throws
/// MysqlException, and the vote is no. A newer holder waits up to five seconds for the transactions
/// of the older one. Its first call opens one more connection. Needs migration 000012.
inline void fence(const MysqlBranch& branch, const std::string& lock, std::uint64_t token) {
    branch.session_->check_fence(lock, token);
}

/// The service's work. It may be called again for a repeated call; its SQL takes effect once.
/// Anything it throws is a no with the first line of the exception's text as its reason, and
/// nothing of its SQL remains. The reason of a deadlock or a lock time-out begins with "retryable".
using MysqlWork = std::function<VoteCast(MysqlBranch&)>;
/// Second phase of a reservation. When it throws it is called again, after pauses that grow from
/// 0.1 to 30 seconds, until it succeeds.
using MysqlSecondPhase = std::function<void(MysqlBranch&)>;

class MysqlResource : public Resource {
public:
    /// Connects, and creates or checks the tables. Refuses MariaDB, Galera and older versions of
    /// MySQL. `undo` takes back what `work` did as a step of a saga. Without it an undo is
    /// refused.
    CONCORDAT_OF_MYSQL
    [[nodiscard]] static std::expected<std::shared_ptr<MysqlResource>, MysqlError>
    open(const MysqlOptions& options, MysqlWork work, MysqlWork undo = {});

protected:
    MysqlResource() = default;
};

struct MysqlReservationWork {
    MysqlWork reserve;          ///< prepare
    MysqlSecondPhase confirm{}; ///< commit; leave it empty if the reservation is the whole work
    MysqlSecondPhase release{}; ///< abort of a reserved branch
    /// Takes back a step of a saga, which `reserve` and `confirm` did. Without it an undo is
    /// refused.
    MysqlWork undo{};
    /// For a `reserve` that does something outside the database. `reserve` is then called only
    /// while the branch is locked and open, and `release` runs whenever `reserve` may have begun:
    /// also when it threw, voted no, or died with its process. So `release` must be right when
    /// there is nothing to release, and when it runs twice. Costs one more commit. See
    /// docs/guides/reservations.md.
    bool release_when_begun = false;
};

class MysqlReservationResource : public Resource {
public:
    /// Connects, and creates or checks the tables.
    CONCORDAT_OF_MYSQL
    [[nodiscard]] static std::expected<std::shared_ptr<MysqlReservationResource>, MysqlError>
    open(const MysqlOptions& options, MysqlReservationWork work);

protected:
    MysqlReservationResource() = default;
};

/// The statements of a local transaction: run(), add() and require() as in MysqlBranch.
using MysqlTransaction = MysqlBranchSession;

/// A pool of connections for a service's statements outside branches: its tables and its routes.
/// It connects on demand. Threading: any thread.
/// In a handler or in joined work it can only read, except in TransactionContext::outside().
class MysqlDatabase {
public:
    CONCORDAT_OF_MYSQL explicit MysqlDatabase(const MysqlOptions& options);
    ~MysqlDatabase();
    MysqlDatabase(const MysqlDatabase&) = delete;
    MysqlDatabase& operator=(const MysqlDatabase&) = delete;

    /// Runs and commits one statement, which may be DDL. SET, USE and LOCK are refused. If the
    /// connection breaks, the effect is unknown.
    [[nodiscard]] std::expected<MysqlResult, MysqlError> run(const MysqlStatement& statement);
    /// Calls `work` in a transaction at READ COMMITTED, and commits it. If a statement fails or
    /// `work` throws, it rolls back and returns the error. If the connection breaks, the effect is
    /// unknown.
    [[nodiscard]] std::expected<void, MysqlError>
    transaction(const std::function<void(MysqlTransaction&)>& work);

private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

/// The SQL of the tables that a participant in C++ needs, from the migrations after number `after`.
/// It consists of `CREATE TABLE` statements.
[[nodiscard]] std::string mysql_participant_schema(int after = 0);

/// The same with outbox, inbox and procedures, for the `mysql` client. It has `DELIMITER`.
[[nodiscard]] std::string full_mysql_schema(int after = 0);

/// All migrations, for a migration tool. The SQL can be repeated, and has no `DELIMITER`. A line
/// `-- statement-breakpoint` stands between two statements.
[[nodiscard]] std::string repeatable_mysql_schema();

/// Creates the missing tables and procedures, also those for other languages. It is safe beside
/// running services, and can be repeated after an error.
[[nodiscard]] std::expected<void, MysqlError> complete_mysql_schema(const MysqlOptions& options);

} // namespace concordat
