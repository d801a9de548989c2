#pragma once

// One session of a database, and what comes back from it.
//
// An interface, so that the logic of branches also runs on a modelled database (tests/simulation);
// the real one is LibpqConnection.
//
// Threading: one thread at a time. Errors: SqlError, never an exception. After `connection_lost`
// the effect of the statements is unknown and the session is of no more use. It also stands for a
// commit whose wait for the synchronous standby was cut off: the server reports that as a success.

#include <libpq-fe.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace concordat::postgres {

struct SqlError {
    /// What has failed in a transaction of the service's work.
    enum class Source : std::uint8_t {
        statement, ///< any statement but those below
        opening,   ///< a command of Connection::begin(), so none of the work's statements ran
        ending,    ///< Ending::last
        refusal,   ///< a statement of require() changed no row, and `message` is its reason
        session,   ///< the session has given the transaction up: see Connection::with_retry()
    };

    std::string sqlstate; ///< empty when the server said nothing
    std::string message;
    bool connection_lost = false;
    Source source = Source::statement;
    /// The server has skipped a command about a savepoint, which the work believes to have run.
    bool has_skipped_savepoint = false;
};

namespace sqlstate {
inline constexpr std::string_view undefined_object = "42704";
inline constexpr std::string_view duplicate_object = "42710";
inline constexpr std::string_view not_in_prerequisite_state = "55000"; ///< busy, or not configured
inline constexpr std::string_view out_of_memory = "53200"; ///< too many prepared transactions
inline constexpr std::string_view lock_not_available = "55P03";
inline constexpr std::string_view serialization_failure = "40001";
inline constexpr std::string_view deadlock_detected = "40P01";
inline constexpr std::string_view undefined_table = "42P01";
inline constexpr std::string_view query_canceled = "57014"; ///< by a time-out, or by hand
inline constexpr std::string_view feature_not_supported = "0A000";
inline constexpr std::string_view insufficient_privilege = "42501";
inline constexpr std::string_view read_only_transaction = "25006"; ///< also on every standby
inline constexpr std::string_view internal_error = "XX000"; ///< also of a type that was dropped
inline constexpr std::string_view ended_by_work = "2D000";  ///< see Connection::begin()
inline constexpr std::string_view unknown_savepoint = "3B001";
inline constexpr std::string_view wrong_parameters = "08P01";

/// The server cannot serve now, whatever the statement was.
[[nodiscard]] inline bool is_unavailable(std::string_view state) {
    return (state.starts_with("08") && state != wrong_parameters) ||
           (state.starts_with("53") && state != out_of_memory) ||
           (state.starts_with("57") && state != query_canceled);
}
} // namespace sqlstate

inline constexpr const char* work_has_ended_transaction =
    "the work has ended its transaction: it must neither commit nor roll back";

/// Result of one statement: libpq's own, read in place, or the cells of a modelled database.
class Rows {
public:
    using Cell = std::optional<std::string>; ///< nothing: NULL
    using Table = std::vector<std::vector<Cell>>;

    Rows() = default;
    explicit Rows(PGresult* result) : result_(result, &PQclear) {}
    /// As the server would word the tag: "SELECT 1", "PREPARE TRANSACTION", …
    Rows(Table table, std::string tag) : table_(std::move(table)), tag_(std::move(tag)) {}
    [[nodiscard]] std::size_t size() const {
        return result_ ? static_cast<std::size_t>(PQntuples(result_.get())) : table_.size();
    }
    [[nodiscard]] int columns() const {
        return result_ ? PQnfields(result_.get())
                       : static_cast<int>(table_.empty() ? 0 : table_[0].size());
    }
    [[nodiscard]] std::string_view text(std::size_t row, int column) const {
        return result_ ? PQgetvalue(result_.get(), static_cast<int>(row), column)
                       : std::string_view(modelled_text(row, column));
    }
    [[nodiscard]] const char* name(int column) const {
        return result_ ? PQfname(result_.get(), column) : "";
    }
    [[nodiscard]] bool is_null(std::size_t row, int column) const;
    [[nodiscard]] bool is_true(std::size_t row, int column) const {
        return text(row, column) == "t";
    }
    [[nodiscard]] std::uint64_t number(std::size_t row, int column) const;
    /// "INSERT 0 1", "PREPARE TRANSACTION", …
    [[nodiscard]] std::string_view tag() const {
        return result_ ? PQcmdStatus(result_.get()) : std::string_view(tag_);
    }
    [[nodiscard]] std::uint64_t affected() const;

private:
    [[nodiscard]] std::string_view modelled_text(std::size_t row, int column) const;

    std::unique_ptr<PGresult, decltype(&PQclear)> result_{nullptr, &PQclear};
    Table table_; ///< when there is no result_, like the tag
    std::string tag_;
};

using SqlResult = std::expected<std::vector<Rows>, SqlError>;
using SqlDone = std::expected<void, SqlError>;

using Values = std::vector<std::optional<std::string>>; ///< nothing: NULL

/// One statement, and the values that stand in it as $1, $2, …
struct Command {
    std::string sql;
    Values values{};
    Rows* result = nullptr; ///< receives the answer, so it must live until the command has run
};
using Commands = std::vector<Command>;

/// Returns the command, which now stores its answer in `result`.
[[nodiscard]] inline Command into(Rows& result, Command command) {
    command.result = &result;
    return command;
}
void append(Commands& commands, Commands more);

/// A statement of add(), or of require() with its reason.
struct Queued {
    Command command;
    std::optional<std::string> refusal{};
};
using Queue = std::vector<Queued>;

/// How a transaction of the service's work ends, in this order.
struct Ending {
    Commands undo{};    ///< takes the work back, and leaves a transaction open
    Commands records{}; ///< the SDK's own writes, under the session's role and search_path
    Command last{"COMMIT"};
    /// Connection::examine() has passed all of the work, so it has left only numbers of sequences.
    bool is_examined = false;

    [[nodiscard]] bool prepares() const { return last.sql.starts_with("PREPARE"); }
};

class Connection {
public:
    Connection() = default;
    virtual ~Connection() = default;
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    /// Of the server, for others to look at while it works for this session.
    struct Backend {
        int process = 0; ///< 0: it cannot be looked at
        std::chrono::milliseconds lock_timeout{0};
    };
    [[nodiscard]] virtual Backend backend() const { return {}; }
    /// Whether a pooler may pass the session to others whenever no transaction is open. Doubt
    /// counts as sharing, because what suits a shared session is right in every other.
    [[nodiscard]] virtual bool may_be_shared() const { return false; }
    /// Whether a probe has proved that. It repeats an unanswered probe, so it can take seconds.
    [[nodiscard]] virtual bool is_shared() const { return false; }
    /// Runs a text of several statements. It returns one result for each, or the first error.
    [[nodiscard]] virtual SqlResult run(const std::string& statements) = 0;
    /// Runs the commands up to the first error. Their texts must not vary with their values.
    [[nodiscard]] virtual SqlDone execute(Commands commands) = 0;

    /// Opens a transaction for the service's work. If a command fails, none of the work's
    /// statements run, and end() or roll_back() reports Source::opening. The work cannot commit
    /// the transaction. If it tries to end it, end() fails with sqlstate::ended_by_work.
    virtual void begin(Commands opening) = 0;
    /// begin() for a caller that needs the commands' results before the work.
    [[nodiscard]] virtual SqlDone begin_and_read(Commands opening) = 0;
    /// Queues a statement of the service. With a `refusal`, it fails unless it changes a row.
    virtual void queue(Command statement, std::optional<std::string> refusal) = 0;
    /// If nothing of that transaction is sent, and its work has queued at most `most` statements
    /// that examine() can judge, this ends the transaction and returns them.
    [[nodiscard]] virtual std::optional<Queue> take_queue(std::size_t most) = 0;
    /// Prepares or commits that transaction, and makes the session as new: nothing that the work
    /// has set, locked, prepared or listened to is left. Deferred triggers run first, under the
    /// role of the work. After an error the transaction may still be open.
    [[nodiscard]] virtual SqlDone end(Ending ending) = 0;
    /// Rolls that transaction back. A refusal of the work counts only if this succeeds.
    [[nodiscard]] virtual SqlDone roll_back() = 0;
    /// Returns the std::expected of `attempt`. During that call the session may give a transaction
    /// up for a reason of its own. If `attempt` then fails, it is called a second time.
    template <class Attempt>
    auto with_retry(const Attempt& attempt) {
        decltype(attempt()) result;
        run_attempts([&] { return (result = attempt()).has_value(); });
        return result;
    }

    /// Whether the statement may share a transaction with those of other steps. If so, it returns
    /// a check that must follow the statement, and answer true. No transaction may be open.
    [[nodiscard]] virtual std::optional<Command> examine(const Command& statement) = 0;
    /// Call it after such a check has answered false.
    virtual void forget_examinations() = 0;

    /// Ends whatever transaction is open, and makes the session as new. False: the session is of no
    /// more use, also because its server has refused a write and still takes none.
    virtual bool reset() = 0;
    [[nodiscard]] virtual bool is_usable() const = 0;
    /// Whether a transaction is open, and none of its statements is known to have failed.
    [[nodiscard]] virtual bool is_in_transaction() const = 0;

protected:
    virtual void run_attempts(const std::function<bool()>& attempt) { attempt(); }
};

/// Opens one more session. Called from any thread, and from several at once.
using SessionFactory = std::function<std::expected<std::unique_ptr<Connection>, SqlError>()>;

/// What others may read of an error: the first line, without the severity. Behind it servers quote
/// the row that failed.
[[nodiscard]] std::string_view primary_message(std::string_view error);
/// The reason of a no that an error of the server caused, without the rows that the server quotes.
/// It begins with "retryable: " when the same work may succeed in a new transaction.
[[nodiscard]] std::string reason_of(std::string_view state, std::string_view text);
[[nodiscard]] std::string reason_of(const SqlError& error);

/// `text` as PostgreSQL can hold it in UTF-8 sessions: other bytes become question marks. A reason
/// may be any bytes, and its row must be written all the same.
[[nodiscard]] std::string readable(std::string_view text);
/// The same as an SQL literal with its quotes, where standard_conforming_strings is on.
[[nodiscard]] std::string quoted_literal(std::string_view text);

} // namespace concordat::postgres
