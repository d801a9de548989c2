#pragma once

// Carries out one operation of the participant contract on a Resource and turns the result into the
// contract's answer. Knows neither HTTP nor threads.
//
// Threading: any thread. Errors: they are answers.

#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/participant/counters.hpp"
#include "participant-sdk/src/store/shared_commits.hpp"

#include <concordat/participant.hpp>
#include <concordat/resource.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace concordat::participant {

class Delivery {
public:
    using AlarmSink = std::function<void(const Alarm&)>;

    Delivery(Resource& resource, Counters& counters, AlarmSink alarm);

    /// Before several prepares: what their resource can do for all of them at once. True: it did,
    /// and each run() is to be told so.
    [[nodiscard]] bool announce(std::vector<wire::BranchRequest>&& prepares);
    [[nodiscard]] wire::BranchAnswer run(wire::BranchRequest&& request, bool is_announced = false);
    /// run() for several commits, or several pre-commits, with as many answers.
    [[nodiscard]] std::vector<wire::BranchAnswer>
    run_all(std::span<const wire::BranchRequest> requests);
    [[nodiscard]] wire::BallotAnswer run(const wire::BallotRequest& request);
    /// Nothing when the capability is wrong: peers get no answer without it.
    [[nodiscard]] std::expected<wire::BranchStatus, wire::BranchAnswer>
    status(const BranchKey& key, std::string_view capability);

    /// Whether the three calls below can take the place of run(). See store::SharedCommits.
    [[nodiscard]] bool may_share(const wire::BranchRequest& request) const;
    [[nodiscard]] std::unique_ptr<store::BegunStep> begin_step(wire::BranchRequest request);
    [[nodiscard]] std::chrono::milliseconds
    commit_together(std::span<store::BegunStep* const> steps);
    /// Commits the step alone if it still waits.
    [[nodiscard]] wire::BranchAnswer end_step(store::BegunStep& step);

    /// Ends a branch as its transaction was decided. Used by recovery as well.
    [[nodiscard]] std::expected<void, NotDone> finish(const BranchKey& key, Outcome outcome);

private:
    [[nodiscard]] wire::BranchAnswer carry_out(wire::BranchRequest&& request, bool is_announced);
    [[nodiscard]] wire::BranchAnswer as_asked(wire::BranchAnswer answer, bool has_use,
                                              const std::optional<BranchKey>& result_of);
    [[nodiscard]] wire::BranchAnswer abort_use(const BranchKey& key, const std::string& use);
    void note_end(const BranchKey& key, Outcome outcome, const std::expected<void, NotDone>& done);
    [[nodiscard]] wire::BranchAnswer answer_of(Outcome outcome,
                                               const std::expected<void, NotDone>& done);
    [[nodiscard]] wire::BranchAnswer answer_to_vote(const std::expected<VoteCast, NotDone>& cast);
    [[nodiscard]] std::expected<VoteCast, NotDone> vote_joined(const PrepareOrder& order);
    [[nodiscard]] wire::BranchAnswer
    answer_to_one_phase(const std::expected<OnePhaseResult, NotDone>& done, bool is_lone_step);
    [[nodiscard]] std::vector<wire::BranchAnswer> commit(std::span<const BranchKey> keys);
    [[nodiscard]] std::vector<wire::BranchAnswer> pre_commit(std::span<const BranchKey> keys);
    [[nodiscard]] wire::BranchAnswer pre_commit(const BranchKey& key);
    [[nodiscard]] wire::BranchAnswer learn(const BranchKey& key);
    [[nodiscard]] wire::BranchAnswer seal(const BranchKey& key, const std::string& reason);
    [[nodiscard]] wire::BranchAnswer answer_of(const NotDone& failure);
    /// The same for prepare and commit-one-phase.
    [[nodiscard]] wire::BranchAnswer answer_to_work(const NotDone& failure);
    void alarm(Alarm::Kind kind, std::string detail);

    Resource& resource_;
    store::SharedCommits* shared_ = nullptr;
    Counters& counters_;
    AlarmSink alarm_;
};

} // namespace concordat::participant
