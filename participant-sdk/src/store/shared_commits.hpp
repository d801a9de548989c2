#pragma once

// Steps of sagas that share one commit (docs/internals/shared-commits.md).
//
// A handler that has only queued statements has seen nothing of the database, so its statements can
// wait for those of other steps. Each handler still runs by itself, and only once.
//
// Threading: any thread, but one at a time for each step. Errors: as Resource.

#include <concordat/resource.hpp>

#include <chrono>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <utility>

namespace concordat::store {

/// A step whose handler has run. The store derives its own class from it.
struct BegunStep {
    explicit BegunStep(PrepareOrder begun) : order(std::move(begun)) {}
    virtual ~BegunStep() = default;
    BegunStep(const BegunStep&) = delete;
    BegunStep& operator=(const BegunStep&) = delete;

    const PrepareOrder order;
    /// The answer of Resource::commit_one_phase(). Nothing: the step's statements still wait.
    std::optional<std::expected<OnePhaseResult, NotDone>> end;
    bool has_shared = false; ///< commit_together() has committed it
};

class SharedCommits {
public:
    virtual ~SharedCommits() = default;

    /// Resource::commit_one_phase(), which leaves the statements unsent if they may be shared.
    [[nodiscard]] virtual std::unique_ptr<BegunStep> begin_step(PrepareOrder order) = 0;
    /// Commits those of the waiting steps that succeed together without a long wait. Returns for
    /// how long further groups would cost more than they save.
    [[nodiscard]] virtual std::chrono::milliseconds
    commit_together(std::span<BegunStep* const> steps) = 0;
    /// Ends a waiting step in a transaction of its own.
    virtual void commit_alone(BegunStep& step) = 0;
};

/// A further base of a Resource. One that wraps another must see each call, so it has none.
class HasSharedCommits {
public:
    virtual ~HasSharedCommits() = default;
    /// Null if its options rule them out.
    [[nodiscard]] virtual SharedCommits* shared_commits() = 0;
};

} // namespace concordat::store
