// The tables of leases and relays, on one connection and for one instance of the relay.
//
// Times are those of the database's clock. Durability: a call returns after its commit.
// Threading: one thread, which each call blocks. Errors: the caller destroys the object.
#pragma once

#include "participant-sdk/relay/engine/database_error.hpp"
#include "participant-sdk/relay/engine/grant.hpp"
#include "participant-sdk/relay/options.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

namespace concordat::relay {

class LeaseTables {
public:
    // When this instance's row expired before its last write (0: no row), and when it expires now.
    struct Heartbeat {
        std::int64_t before;
        std::int64_t now;
    };
    struct Census {
        std::int64_t instances;
        std::int64_t free_buckets;
    };

    virtual ~LeaseTables() = default;

    // Rights that only refused rows and the operator's changes need. Empty: none is missing.
    [[nodiscard]] virtual std::string missing_rights() = 0;
    // What endangers or hides events although statements succeed, with the remedy. Empty: nothing.
    [[nodiscard]] virtual OrError<std::string> obstacle() = 0;
    [[nodiscard]] virtual OrError<std::int64_t> count_leases() = 0;
    // Inserts the missing rows with epochs that no row has had, and returns their number.
    [[nodiscard]] virtual OrError<std::int64_t> make_leases() = 0;

    [[nodiscard]] virtual OrError<Heartbeat> heartbeat(std::chrono::milliseconds duration) = 0;
    [[nodiscard]] virtual OrError<Census> census() = 0;
    [[nodiscard]] virtual std::chrono::milliseconds
    renewal_interval(const Options::Lease& lease) const {
        return lease.duration / 4;
    }
    // Returns the buckets that are still this instance's.
    [[nodiscard]] virtual OrError<Buckets> renew(const Leases& held,
                                                 std::chrono::milliseconds duration) = 0;
    // Takes up to `count` free or expired leases, and raises their epochs. They last at least as
    // long as those of the last renew().
    [[nodiscard]] virtual OrError<Leases> take(std::size_t count,
                                               std::chrono::milliseconds duration) = 0;
    [[nodiscard]] virtual OrError<> release(const Leases& held) = 0;
    // Removes the heartbeat, unless leases of another process depend on it.
    [[nodiscard]] virtual OrError<> leave() = 0;
};

} // namespace concordat::relay
