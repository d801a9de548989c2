#include "participant-sdk/src/postgres/connection_pool.hpp"

#include <utility>

namespace concordat::postgres {

ConnectionPool::ConnectionPool(SessionFactory open, std::size_t max_connections,
                               std::chrono::milliseconds acquire_timeout)
    : open_(std::move(open)),
      max_connections_(max_connections),
      acquire_timeout_(acquire_timeout) {}

std::expected<ConnectionPool::Lease, SqlError> ConnectionPool::acquire(Use use) {
    const bool is_limited = use == Use::work && max_connections_ > 2;
    const auto has_room = [&] {
        return use == Use::nested ||
               (in_use_ < max_connections_ && (!is_limited || at_work_ + 1 < max_connections_));
    };
    const auto deadline = std::chrono::steady_clock::now() + acquire_timeout_;
    std::unique_lock lock(mutex_);
    if (!returned_.wait_until(lock, deadline, has_room)) {
        return std::unexpected(SqlError{{}, "all database connections are in use", false});
    }
    in_use_ += use != Use::nested ? 1 : 0;
    at_work_ += use == Use::work ? 1 : 0;
    if (idle_.empty()) {
        lock.unlock();
        auto opened = open_();
        lock.lock();
        if (opened) {
            idle_.push_back(std::move(*opened));
        }
        // A server that refuses a connection may only be full. Then a leased one comes back.
        returned_.wait_until(lock, deadline, [&] { return !idle_.empty() || leased_ == 0; });
        if (idle_.empty()) {
            vacate(use);
            return std::unexpected(std::move(opened.error()));
        }
    }
    ++leased_;
    auto connection = std::move(idle_.back());
    idle_.pop_back();
    return Lease(*this, std::move(connection), use);
}

void ConnectionPool::close_idle() {
    std::vector<std::unique_ptr<Connection>> stale; // closed outside the lock
    const std::lock_guard lock(mutex_);
    stale.swap(idle_);
}

void ConnectionPool::give_back(std::unique_ptr<Connection> connection, Use use) {
    const bool usable = connection->reset();
    std::vector<std::unique_ptr<Connection>> stale; // closed outside the lock
    const std::lock_guard lock(mutex_);
    if (!usable) {
        // The others were most likely lost with it, by the same restart of the server.
        stale.swap(idle_);
    } else if (idle_.size() < max_connections_) { // nested uses may have opened more
        idle_.push_back(std::move(connection));
    }
    --leased_;
    vacate(use);
}

void ConnectionPool::vacate(Use use) {
    in_use_ -= use != Use::nested ? 1 : 0;
    at_work_ -= use == Use::work ? 1 : 0;
    returned_.notify_all(); // the first waiter may be work that has to go on waiting
}

} // namespace concordat::postgres
