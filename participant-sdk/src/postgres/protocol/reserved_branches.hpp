#pragma once

// The logic of ReservationResource on sessions and work of any kind. ReservationResource gives it
// libpq and the service's callbacks; the simulator gives it a modelled database.
//
// Threading and errors: as Resource.

#include "participant-sdk/src/postgres/connection.hpp"
#include "participant-sdk/src/postgres/work.hpp"

#include <concordat/postgres.hpp>

#include <chrono>
#include <functional>
#include <memory>

namespace concordat::postgres {

/// ReservationWork on a session whose transaction is open. The functions throw nothing.
struct ReservedWork {
    BranchWork reserve;
    BranchWork confirm; ///< its order has the key, the payload and the context
    BranchWork release;
    bool release_when_begun = false;
    /// The clock of the pauses after a failed second phase.
    std::function<std::chrono::steady_clock::time_point()> now = std::chrono::steady_clock::now;
};

[[nodiscard]] std::shared_ptr<ReservationResource> reserved_branches(
    const PostgresOptions& options, SessionFactory sessions, ReservedWork work,
    AfterCommit after_commit = [](Connection&) {});

} // namespace concordat::postgres
