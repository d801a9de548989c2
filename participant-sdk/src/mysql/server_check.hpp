#pragma once

// Checks that a server can hold branches: the SDK's tables, and settings that would lose data.
//
// Threading: any thread.

#include "participant-sdk/src/mysql/session_pool.hpp"

#include <atomic>
#include <chrono>
#include <expected>
#include <string>

namespace concordat::mysql {

/// The error of an XA RECOVER. The server reports a missing grant as a "fatal error in the
/// transaction branch", so this function names the grant instead.
[[nodiscard]] SqlError error_of_xa_recover(SqlError error);

/// For open(): refuses a server that cannot serve the pool's style, and creates or misses the
/// tables. Safe from several replicas at once. It also creates outbox, inbox, fence and the table
/// of ids if the user may.
[[nodiscard]] std::expected<void, MysqlError> prepare_database(SessionPool& pool);

class ServerCheck {
public:
    /// See Resource::problem(). Each sentence names the remedy.
    [[nodiscard]] std::string problem(SessionPool& pool);

private:
    using Clock = std::chrono::steady_clock;
    /// The list of tables is costly to read, so a good result counts for a while.
    std::atomic<Clock::time_point> tables_are_good_until_{};
};

} // namespace concordat::mysql
