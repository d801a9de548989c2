// Waits until neither a crash nor a fail-over can undo the rows that a poll has read.
//
// A commit is visible too early without a binary log, at the semi-synchronous wait point
// AFTER_COMMIT, after crash recovery, and when the server has stopped waiting for its replica. Logs
// are written and acknowledged in order, so a later commit of the relay ends only when the earlier
// ones are safe.
//
// Threading: that of the connection.
#pragma once

#include "participant-sdk/relay/mysql/connection.hpp"

#include <chrono>
#include <cstdint>
#include <string_view>

namespace concordat::relay {

class Durability {
public:
    explicit Durability(const Options::Database& options)
        : requires_replica_(options.require_replica) {}

    // Call it after the read has ended. It may write to the lease of the bucket.
    [[nodiscard]] OrError<> await(MysqlConnection& connection, std::int16_t own_bucket);
    // Call it for each new connection, which may lead to another server.
    void forget_server() noexcept { next_check_ = {}; }

private:
    [[nodiscard]] OrError<> check_replication(MysqlConnection& connection);
    [[nodiscard]] OrError<> write(MysqlConnection& connection, std::int16_t own_bucket) const;
    [[nodiscard]] std::string_view further_step() const noexcept;
    [[nodiscard]] DatabaseError not_acknowledged() const;

    bool requires_replica_;
    bool is_semi_synchronous_ = false;
    bool has_seen_replica_ = false;           // on any server, since the relay started
    bool has_lost_replica_ = false;           // so that the log says it once
    std::int64_t unacknowledged_commits_ = 0; // of the whole server, at the last check
    std::chrono::steady_clock::time_point next_check_{};
};

} // namespace concordat::relay
