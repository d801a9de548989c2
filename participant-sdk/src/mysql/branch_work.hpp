#pragma once

// Runs the service's function in a transaction that the SDK begins and ends.
//
// The statements that claim the branch travel with the first statement of the work, and those that
// end it with the last. A work that reads nothing takes one round trip.
//
// Threading: one thread for each session. Throws nothing.

#include "participant-sdk/src/mysql/session_pool.hpp"
#include "participant-sdk/src/store/branch_hooks.hpp"
#include "participant-sdk/src/store/service_work.hpp"

#include <cstdint>
#include <functional>
#include <string>

namespace concordat::mysql {

/// What the text of a statement shows. Any of them may still write through a stored program.
enum class Shown : std::uint8_t { nothing, lock, write };
/// Called before a statement is queued.
using StatementObserver = std::function<void(Shown)>;

struct WorkPlan {
    Queries claim;
    /// Ends the transaction after a yes.
    std::function<Queries(const VoteCast&)> end;
    /// Gets the work's hooks, unless the claim fails. So a second attempt that finds the branch
    /// prepared leaves those of the first.
    store::Hooks& hooks;
    StatementObserver observe{};
};

struct Worked {
    enum class End : std::uint8_t {
        done,        ///< the vote is yes, and the plan's end has run
        rolled_back, ///< the vote is no or read-only, and nothing records it yet
        put_off,     ///< the work has thrown TryLater, and nothing was done
        not_claimed, ///< the claim failed with `error`, and nothing was done
        lost, ///< the connection broke with `error`; with its `is_lost` the effect is unknown
    };
    End end = End::lost;
    VoteCast vote{}; ///< after `rolled_back`, its reason is the text to store
    SqlError error{};
    NotDone later{}; ///< the answer after `put_off`
};

/// Afterwards the session has no transaction, unless the plan's end leaves it open. An error of
/// that end counts as a no, although a COMMIT that fails may have had its effect: the caller reads
/// the branch before it records the no.
[[nodiscard]] Worked run_work(Session& session, const SessionPool& pool, const MysqlWork& work,
                              const store::WorkOrder& order, WorkPlan plan);

/// See MysqlDatabase::transaction(). Afterwards the session has no transaction.
[[nodiscard]] std::expected<void, SqlError>
run_transaction(Session& session, const std::function<void(MysqlTransaction&)>& work,
                Queries begin = {{"START TRANSACTION"}});

/// An error as coordinators and clients may read it.
[[nodiscard]] std::string reason_of(const SqlError& error);

} // namespace concordat::mysql
