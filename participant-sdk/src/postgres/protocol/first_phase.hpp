#pragma once

// The calls of PostgresResource that run the service's work: a prepare, and a commit in one phase.
//
// Threading and errors: as Resource.

#include "participant-sdk/src/postgres/protocol/branch_store.hpp"
#include "participant-sdk/src/postgres/protocol/lock_waits.hpp"
#include "participant-sdk/src/postgres/work.hpp"

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>

namespace concordat::postgres {

class FirstPhase {
public:
    FirstPhase(BranchStore& store, store::BranchHooks& hooks, const PostgresOptions& options,
               AfterCommit after_commit);

    [[nodiscard]] bool announce(std::span<const PrepareOrder> orders);
    [[nodiscard]] std::expected<VoteCast, NotDone> prepare(const PrepareOrder& order,
                                                           const BranchWork& work);
    [[nodiscard]] std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder& order,
                                                                          const BranchWork& work);

private:
    using Voted = std::expected<VoteCast, NotDone>;
    using Finished = std::expected<OnePhaseResult, NotDone>;
    enum class Phases : std::uint8_t { one, two };

    /// One delivery of an order, on one session.
    struct Call {
        Connection& connection;
        const PrepareOrder& order;
        const BranchWork& work;
        Phases phases;
        std::string first_use; ///< the use that the database has for the branch
    };

    template <class Result>
    Result serve(const PrepareOrder& order, const BranchWork& work, Phases phases,
                 Result (FirstPhase::*attempt)(const Call&));

    Voted prepare_new(const Call& call);
    std::optional<Voted> work_and_vote(const Call& call);
    SqlDone end_with_prepare(const Call& call, const VoteCast& vote);
    SqlDone keep_result(const Call& call, const VoteCast& vote);
    Voted vote_after_error(const Call& call, const SqlError& error);
    Voted refuse(const Call& call, VoteCast no);

    Voted prepare_known(Call call);
    Voted repeat_vote(const Call& call, bool is_same_work);

    Finished commit_new(const Call& call);
    SqlDone end_with_commit(const Call& call, const VoteCast& vote);
    Finished commit_known(const Call& call);
    Finished repeat_outcome(const Call& call);

    [[nodiscard]] Commands before_work(Commands opening) const;
    [[nodiscard]] Commands undo_work(const BranchKey& key) const;
    std::expected<BranchFacts, NotDone> stored_facts(const Call& call);

    BranchStore& store_;
    store::BranchHooks& hooks_;
    const bool is_serializable_;
    const ErrorSink errors_;
    const AfterCommit after_commit_;
    LockWaits waits_{store_};
};

/// Claims the branch in an open transaction. It violates a constraint if the branch is taken.
[[nodiscard]] Command claim(const BranchKey& key, const std::string& gid);
[[nodiscard]] Command prepare_transaction(const std::string& gid);

} // namespace concordat::postgres
