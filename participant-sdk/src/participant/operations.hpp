#pragma once

// Who works on what coordinators ask for: threads for prepares, which may wait for locks, and
// others for the decisions that free them. What comes in one batch is worked through together where
// that costs the resource less.
//
// Threading: run(), run_batch() and finish() from any thread; `tell` and `answer` are called from
// workers, or before the call returns. Ownership: stop() runs what is queued to its end.

#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/participant/batch.hpp"
#include "participant-sdk/src/participant/counters.hpp"
#include "participant-sdk/src/participant/delivery.hpp"
#include "participant-sdk/src/participant/preparers.hpp"
#include "participant-sdk/src/participant/repetitions.hpp"
#include "participant-sdk/src/participant/step_group.hpp"
#include "participant-sdk/src/participant/worker_pool.hpp"
#include "participant-sdk/src/store/call_headers.hpp"

#include <concordat/participant.hpp>
#include <concordat/tracing.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <vector>

namespace concordat::participant {

class Operations {
public:
    using Tell = Repetitions::Answer;

    Operations(Resource& resource, Delivery& delivery, Counters& counters,
               const ParticipantOptions& options);

    void run(wire::BranchRequest&& order, TraceContext&& trace, store::CallHeaders&& headers,
             const Tell& tell);
    /// As many traces as orders. `answer` gets the body for the whole batch.
    void run_batch(std::vector<wire::BranchRequest>&& orders, std::vector<TraceContext>&& traces,
                   PendingBatch::Answer answer);
    /// Other work that never waits behind prepares. False: overloaded() is the answer.
    [[nodiscard]] bool finish(WorkerPool::Task&& task) {
        return finishers_.submit([this, task = std::move(task)]() mutable {
            const store::CallScope call({.keys = keys_});
            task();
        });
    }
    /// The declared keys of metadata.
    [[nodiscard]] std::span<const std::string> keys() const { return keys_; }
    [[nodiscard]] wire::BranchAnswer overloaded();

    /// Begins no more prepares until resume(), and waits so long at most for those that run.
    void pause(std::chrono::milliseconds patience) { preparers_.pause(patience); }
    void resume() { preparers_.resume(); }
    void stop();
    [[nodiscard]] std::size_t queued() const {
        return preparers_.queued() + finishers_.queued() + voters_.queued();
    }

private:
    struct Job {
        wire::BranchRequest order;
        TraceContext trace;
        Tell tell;
        std::size_t index = 0;        ///< in its batch
        store::CallHeaders headers{}; ///< none in a batch
    };
    using Jobs = std::vector<Job>;
    using BatchPointer = std::shared_ptr<PendingBatch>;

    /// True: it is a repetition or lacks metadata, and `tell` has or gets the answer.
    bool needs_no_run(const wire::BranchRequest& order, const Tell& tell);
    void run_now(Job&& job, bool is_announced = false);
    [[nodiscard]] wire::BranchAnswer run_traced(wire::BranchRequest&& order, TraceContext&& trace,
                                                bool is_announced);
    void run_together(Jobs&& jobs);
    void submit(const BatchPointer& batch, Job&& job, bool is_announced = false);
    void submit_steps(const BatchPointer& batch, Jobs&& steps);
    void run_step(StepGroup& group, Job&& job);
    void commit_group(std::vector<StepGroup::Member> members);
    void submit_prepares(const BatchPointer& batch, Jobs&& prepares);
    /// Jobs of one operation, so many to a worker.
    void submit_together(const BatchPointer& batch, Jobs&& jobs, std::size_t at_a_time);
    [[nodiscard]] wire::BranchAnswer not_begun() const;
    [[nodiscard]] wire::BranchAnswer still_running(wire::Operation operation) const;
    /// Gives the job to the threads for its operation. False: their queue is full.
    [[nodiscard]] bool hand_over(Job&& job, std::move_only_function<void(Job&&)> run);

    Delivery& delivery_;
    Counters& counters_;
    const std::chrono::milliseconds retry_after_;
    const bool has_several_workers_;
    /// Steps run alone until then.
    std::atomic<std::chrono::steady_clock::time_point> groups_paused_until_{};
    std::vector<std::string> keys_;
    Preparers preparers_;
    WorkerPool finishers_;
    WorkerPool voters_; ///< for joined steps, whose votes poll and must not delay decisions
    Repetitions repetitions_;
    BatchPatience patience_;
};

} // namespace concordat::participant
