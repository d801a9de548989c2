#pragma once

// The service's callbacks, as the protocol sees them.

#include "participant-sdk/src/postgres/connection.hpp"
#include "participant-sdk/src/store/branch_hooks.hpp"
#include "participant-sdk/src/store/service_work.hpp"

#include <functional>
#include <optional>
#include <utility>

namespace concordat::postgres {

inline constexpr const char* work_had_failed = "a statement of the branch's work had failed";

/// How one run of the service's work has ended.
struct Worked {
    Worked(VoteCast cast) : vote(std::move(cast)) {}

    VoteCast vote;
    std::optional<NotDone> later; ///< takes the place of the vote: nothing is to be recorded
    store::Hooks hooks;
};

/// The service's work on a session whose transaction is open. Throws nothing.
using BranchWork = std::function<Worked(Connection& connection, const PrepareOrder& order)>;

using store::ErrorSink; ///< PostgresOptions::on_error
using store::tell;

/// PostgresOptions::after_commit on a session without a transaction. Throws nothing.
using AfterCommit = std::function<void(Connection& connection)>;

} // namespace concordat::postgres
