#pragma once

// Commits several steps of sagas in one transaction of PostgreSQL.
//
// Threading and errors: as store::SharedCommits.

#include "participant-sdk/src/postgres/protocol/first_phase.hpp"
#include "participant-sdk/src/store/shared_commits.hpp"

#include <chrono>
#include <memory>
#include <span>
#include <vector>

namespace concordat::postgres {

class SharedSteps final : public store::SharedCommits {
public:
    /// It keeps the references.
    SharedSteps(BranchStore& store, store::BranchHooks& hooks, FirstPhase& first_phase,
                const BranchWork& work, const AfterCommit& after_commit)
        : store_(store),
          hooks_(hooks),
          first_phase_(first_phase),
          work_(work),
          after_commit_(after_commit) {}

    [[nodiscard]] std::unique_ptr<store::BegunStep> begin_step(PrepareOrder order) override;
    [[nodiscard]] std::chrono::milliseconds
    commit_together(std::span<store::BegunStep* const> steps) override;
    void commit_alone(store::BegunStep& begun) override;

private:
    struct Step;
    struct Group;

    [[nodiscard]] Command claim_all(const Group& group) const;
    [[nodiscard]] bool try_together(Connection& connection, Group& group);
    void commit(Connection& connection, Group& group);

    BranchStore& store_;
    store::BranchHooks& hooks_;
    FirstPhase& first_phase_;
    const BranchWork& work_;
    const AfterCommit& after_commit_;
};

} // namespace concordat::postgres
