// A blocking connection to MySQL or MariaDB, with the relay's settings.
//
// It is at READ COMMITTED: at REPEATABLE READ a DELETE locks gaps, and so stops all publishers.
// Transactions that write travel in one round trip, so a relay that is paused holds no row lock.
//
// Threading: one thread at a time. Errors: a transaction that was open is rolled back.
#pragma once

#include "participant-sdk/relay/engine/database_error.hpp"
#include "participant-sdk/relay/options.hpp"
#include "participant-sdk/src/mysql/session.hpp"

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace concordat::relay {

using Cells = std::vector<std::optional<std::string>>;
using Results = std::vector<MysqlResult>; // one for each statement

// 0 for NULL.
[[nodiscard]] std::int64_t integer(const std::optional<std::string>& cell);

// The server on which the relay has last opened its leases. Its other connections must reach the
// same one: rows that are read from one server and deleted on another are published without end.
//
// Threading: any thread.
class LeaseServer {
public:
    void set(std::string server);
    // Why the relay must not use this server. Empty: it may.
    [[nodiscard]] std::string objection_to(const std::string& server) const;

private:
    mutable std::mutex mutex_;
    std::string server_; // empty until the leases are open
};

class MysqlConnection {
public:
    // Refuses a read-only server. A statement may take `patience` times database.timeout.
    // `leases` must outlive the connection, and is null for that of the leases.
    [[nodiscard]] static OrError<MysqlConnection> open(const Options::Database& options,
                                                       const LeaseServer* leases, int patience = 1);

    // The last round trip has used up its time.
    [[nodiscard]] bool has_timed_out() const noexcept { return has_timed_out_; }
    // For the connection that replaces this one. An old snapshot keeps deleted rows, and a scan
    // passes over all of them whatever its range of ids, so only more time lets it end.
    [[nodiscard]] int next_patience() const noexcept;
    // Returns to database.timeout once statements are quick again. No transaction may be open.
    void end_patience(const Options::Database& options);

    // Statements around a transaction of several round trips. Between them, the server ends the
    // session of a frozen relay, whose snapshot would block purging and ALTER TABLE.
    [[nodiscard]] std::string limit_idle_time() const;
    static constexpr const char* allow_idle_time = "SET wait_timeout = 2147483";

    // One round trip. The server stops at the first statement that fails.
    [[nodiscard]] OrError<Results> run(std::vector<std::string> statements);
    [[nodiscard]] OrError<std::vector<Cells>> select(std::string statement);
    // The server's error number for a statement that may fail; 0 if it succeeds.
    [[nodiscard]] OrError<unsigned> error_of(std::string statement);

    // Tells the server from others.
    [[nodiscard]] const std::string& server() const noexcept { return server_; }
    [[nodiscard]] bool was_closed() const { return session_->was_closed(); }
    [[nodiscard]] bool has_binary_log() const noexcept { return has_binary_log_; }
    [[nodiscard]] std::size_t largest_statement() const noexcept {
        return session_->largest_query();
    }

private:
    MysqlConnection() = default;
    [[nodiscard]] std::expected<void, mysql::SqlError> identify(mysql::Session& session);

    std::unique_ptr<mysql::Session> session_;
    std::string settings_;
    std::string server_;
    const LeaseServer* leases_ = nullptr;
    std::chrono::seconds timeout_{};
    int patience_ = 1;
    std::chrono::steady_clock::time_point last_slow_ = std::chrono::steady_clock::now();
    bool has_timed_out_ = false;
    bool has_binary_log_ = false;
    bool is_mariadb_ = false;
};

} // namespace concordat::relay
