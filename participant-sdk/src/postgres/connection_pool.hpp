#pragma once

// The connections of one resource: bounded, opened on demand, handed out to one call at a time.
//
// Threading: any thread. Errors: SqlError with connection_lost when the server gives no connection
// and no other comes back, without it when all connections stayed in use for the acquire time-out;
// effect none.

#include "participant-sdk/src/postgres/connection.hpp"

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <mutex>
#include <vector>

namespace concordat::postgres {

class ConnectionPool {
public:
    /// Work leaves one connection to the decision that frees its row, unless the pool has only two.
    /// A nested use is not limited by the pool, because its thread holds a connection already.
    enum class Use : std::uint8_t { other, work, nested };

    /// Returns its connection on destruction; one that is lost or cannot be reset is closed.
    class Lease {
    public:
        Lease(ConnectionPool& pool, std::unique_ptr<Connection> connection, Use use)
            : pool_(&pool), connection_(std::move(connection)), use_(use) {}
        Lease(Lease&& other) noexcept = default;
        Lease& operator=(Lease&&) = delete;
        ~Lease() {
            if (connection_) {
                pool_->give_back(std::move(connection_), use_);
            }
        }
        [[nodiscard]] Connection* operator->() const noexcept { return connection_.get(); }
        [[nodiscard]] Connection& operator*() const noexcept { return *connection_; }

    private:
        ConnectionPool* pool_;
        std::unique_ptr<Connection> connection_;
        Use use_;
    };

    ConnectionPool(SessionFactory open, std::size_t max_connections,
                   std::chrono::milliseconds acquire_timeout);
    [[nodiscard]] std::expected<Lease, SqlError> acquire(Use use = Use::other);
    /// Those that are in use stay.
    void close_idle();

private:
    void give_back(std::unique_ptr<Connection> connection, Use use);
    void vacate(Use use); ///< with the mutex held

    const SessionFactory open_;
    const std::size_t max_connections_;
    const std::chrono::milliseconds acquire_timeout_;
    std::mutex mutex_;
    std::condition_variable returned_;
    std::size_t in_use_ = 0;  ///< the calls that have a connection, or try to get one
    std::size_t at_work_ = 0; ///< of those
    std::size_t leased_ = 0;  ///< the calls that have a connection
    std::vector<std::unique_ptr<Connection>> idle_;
};

} // namespace concordat::postgres
