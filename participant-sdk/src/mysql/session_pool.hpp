#pragma once

// The connections of one resource: bounded, opened on demand, used by one call at a time.
//
// Threading: any thread. Errors: SqlError, with no effect.

#include "participant-sdk/src/mysql/session.hpp"
#include "participant-sdk/src/store/spare_connections.hpp"

#include <array>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace concordat::mysql {

enum class Style : std::uint8_t { xa, local_transactions };

/// A connection keeps its use for life, because MySQL can crash if one has both. While a session
/// ends a prepared transaction, the server marks the session's own transaction object as one to
/// free. An XA RECOVER that still refers to that object from an earlier XA START then frees it.
enum class Use : std::uint8_t {
    work,
    ending_prepared, ///< only with Style::xa, which has a third of the connections for it
};

class SessionPool {
public:
    struct GiveBack {
        SessionPool* pool;
        Use use;
        void operator()(Session* session) const { pool->give_back(session, use); }
    };
    /// Its end rolls back what is open and returns the connection to the pool.
    using Lease = std::unique_ptr<Session, GiveBack>;

    /// With Style::xa it refuses each connection to a server that has no safe XA.
    SessionPool(MysqlOptions options, Style style);
    [[nodiscard]] std::expected<Lease, SqlError> acquire(Use use = Use::work);
    /// Session::ask() on any connection.
    [[nodiscard]] Answers ask(const Queries& queries);
    void close_idle();

    [[nodiscard]] const MysqlOptions& options() const noexcept { return options_; }
    [[nodiscard]] store::SpareConnections<Session>& spares() const noexcept { return spares_; }
    [[nodiscard]] Style style() const noexcept { return style_; }

private:
    /// The connections of one use.
    struct Share {
        std::size_t limit = 0;
        std::size_t in_use = 0;
        std::vector<std::unique_ptr<Session>> idle;
        std::condition_variable returned;
    };

    Share& share_of(Use use) { return shares_.at(std::to_underlying(use)); }
    void give_back(Session* leased, Use use);

    const MysqlOptions options_;
    const Style style_;
    std::mutex mutex_;
    std::array<Share, 2> shares_;
    mutable store::SpareConnections<Session> spares_;
};

} // namespace concordat::mysql
