#pragma once

// One connection to MySQL or MariaDB, through MariaDB Connector/C.
//
// Several statements travel in one round trip, and the server stops at the first that fails.
//
// Threading: one thread at a time. Errors: SqlError. After an error, reset() must come before the
// next statement: MySQL would go on with a transaction that has lost a statement, or commit each
// further statement of one that a deadlock has ended.

#include <concordat/mysql.hpp>

#include <chrono>
#include <cstddef>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

struct st_mysql;

namespace concordat::mysql {

/// Error numbers that MySQL and MariaDB share.
namespace code {
inline constexpr unsigned too_many_connections = 1040;
inline constexpr unsigned duplicate_key = 1062;
inline constexpr unsigned syntax = 1064;
inline constexpr unsigned table_denied = 1142;
inline constexpr unsigned unknown_table = 1146;
inline constexpr unsigned packet_too_large = 1153;
inline constexpr unsigned lock_timeout = 1205;
inline constexpr unsigned deadlock = 1213;
inline constexpr unsigned right_missing = 1227;
inline constexpr unsigned read_only = 1290;
inline constexpr unsigned interrupted = 1317;
inline constexpr unsigned unknown_xid = 1397;
inline constexpr unsigned duplicate_xid = 1440;
inline constexpr unsigned out_of_range = 1690;
} // namespace code

struct SqlError {
    unsigned code = 0; ///< 0: found by the SDK
    std::string message;
    std::size_t at = 0;   ///< the statement that failed; those before it have run
    bool is_lost = false; ///< there is no connection any more, and the effect is unknown
};
/// The table does not exist, or the user has no right on it.
[[nodiscard]] inline bool lacks_table(const SqlError& error) {
    return error.code == code::unknown_table || error.code == code::table_denied;
}
/// Another transaction was in the way, so the same work may succeed in a new transaction.
[[nodiscard]] bool is_lock_conflict(const SqlError& error);
[[nodiscard]] MysqlError public_error(const SqlError& error);

struct Query {
    std::string sql;
    bool keeps_rows = true;
    bool is_call = false; ///< a procedure may give several results; the first one counts
    /// The reason of the no if the statement fails with code::out_of_range.
    std::optional<std::string> refusal{};
};
using Queries = std::vector<Query>;
using Answers = std::expected<std::vector<MysqlResult>, SqlError>;

inline constexpr const char* takes_no_writes =
    "the server is read-only: connect to the primary, or switch read_only off";
/// For statements that a read-only server would run. Its failure has code::read_only.
/// With DO instead of SELECT, MariaDB would only warn.
inline constexpr const char* fails_if_read_only =
    "SELECT EXP(IF(CONCAT(@@read_only) IN ('0', 'OFF'), 0, 1000))";

struct Address;

class Session {
public:
    /// A further condition for a host.
    using HostCheck = std::function<std::expected<void, SqlError>(Session&)>;

    /// Takes a host of the URL that is not read-only: a replica may not know the newest branches.
    /// It tries the host that the process has last taken first, and then the others in their order.
    [[nodiscard]] static std::expected<std::unique_ptr<Session>, SqlError>
    open(const MysqlOptions& options, const HostCheck& check = {});
    ~Session();
    Session(const Session&) = delete;
    Session& operator=(const Session&) = delete;

    /// One result for each query. Takes more round trips only if max_allowed_packet demands it. If
    /// one query exceeds that limit, none is sent. An error's `is_lost` is not set: see reset().
    [[nodiscard]] Answers send(std::span<const Query> queries);
    /// send(), and reset() after an error.
    [[nodiscard]] Answers ask(const Queries& queries);
    /// Sends a query that may take long, and does not wait. Only collect() may follow.
    void post(const Query& query);
    /// The answer to post(), or nothing while the server works.
    [[nodiscard]] std::optional<std::expected<MysqlResult, SqlError>> collect(const Query& query);
    /// Rolls back what is open, if anything. False: the connection is lost.
    ///
    /// It never ends a transaction of another session. XA ROLLBACK would, if this session has lost
    /// the XA id through an error and another one has prepared the branch since.
    bool reset();
    /// The server has closed this idle connection. Takes no round trip.
    [[nodiscard]] bool was_closed() const;

    /// Returns the highest revision of a procedure such as "concordat_fence", or 0 if the user sees
    /// none. A correction adds a revision, which this finds within half a minute. Fails as send().
    /// A cached revision below `expected` is read again.
    [[nodiscard]] std::expected<std::uint64_t, SqlError> revision_of(const std::string& procedure,
                                                                     std::uint64_t expected = 1);

    [[nodiscard]] std::size_t largest_query() const noexcept { return largest_query_; }
    /// Empty if the server's kind and version have XA transactions that keep their promise.
    [[nodiscard]] const std::string& why_no_xa() const noexcept { return why_no_xa_; }
    /// Names the database in XA ids, of which a server has one list: at most 58 plain characters.
    [[nodiscard]] const std::string& database_tag() const noexcept { return database_tag_; }

private:
    Session() = default;
    [[nodiscard]] std::expected<void, SqlError> connect(const MysqlOptions& options,
                                                        Address address);
    [[nodiscard]] std::expected<void, SqlError> set_up();
    [[nodiscard]] std::expected<MysqlResult, SqlError> read_answer(const Query& query);
    [[nodiscard]] std::expected<MysqlResult, SqlError> read_result(bool keeps_rows);
    [[nodiscard]] SqlError last_error() const;

    st_mysql* handle_ = nullptr;
    Queries settings_;
    std::size_t largest_query_ = 1000; ///< until the server has named its limit
    std::string why_no_xa_;
    std::string database_tag_;
    std::map<std::string, std::uint64_t> revisions_;
    std::chrono::steady_clock::time_point revisions_expire_;
    bool has_failed_ = false;
    bool is_lost_ = false;
};

/// A cell as a number; 0 for NULL.
[[nodiscard]] std::uint64_t number_in(const std::optional<std::string>& cell);

} // namespace concordat::mysql
