#pragma once

// Calls to participants: one operation of a branch after the other, each until it is answered.
// What an answer means is the protocol's matter.

#include "coordinator/core/participant_calls.hpp"
#include "coordinator/core/random.hpp"
#include "coordinator/core/transactions/calls/waiting_room.hpp"
#include "coordinator/core/transactions/leader_context.hpp"

#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

/// The longest pause that a plain service can ask for.
inline constexpr Duration max_plain_retry_after = std::chrono::hours{24};

class BranchCalls : LeaderContext {
public:
    explicit BranchCalls(const LeaderContext& context)
        : LeaderContext(context), room_(turn_), jitter_(options_.seed) {}

    /// Calls of an earlier leadership of this process are told apart from now on.
    void begin_leadership();
    void end_leadership() {
        scheduler_.clear();
        logged_.clear();
        room_ = WaitingRoom(turn_);
        flows_.clear();
    }

    /// Whether the transaction may send work. Otherwise it waits for Driver::admitted().
    [[nodiscard]] bool may_prepare(VolatileTransaction& transaction);
    /// Instead of the branch's present operation, whose answer is late from now on.
    void start(VolatileBranch& branch, Operation operation) {
        start(branch, operation, operation == Operation::prepare);
    }
    /// `begins`: it takes locks, and lets those go first that free some.
    void start(VolatileBranch& branch, Operation operation, bool begins);
    /// Nothing more is sent; the answer to a call in flight still counts.
    void stop(VolatileBranch& branch);
    void again_now(VolatileBranch& branch);
    void again_later(VolatileBranch& branch, CallResult& result);
    void again_later(VolatileBranch& branch, std::string detail,
                     std::optional<Duration> retry_after = std::nullopt);
    void again_after(VolatileBranch& branch, std::string detail, Duration delay);
    /// The same, but nothing has failed.
    void pause(VolatileBranch& branch, Duration delay);

    /// Like start(), but no call leaves: the participant fetches describe(), and answers unasked.
    void expect(VolatileBranch& branch, Operation operation);
    /// Writes the branch's present call, and does not count it as sent.
    void describe(VolatileBranch& branch, const SharedDefinition& definition,
                  ParticipantCall& call) const;

    /// Those that may leave now.
    [[nodiscard]] std::vector<ParticipantCall> take();
    /// The branch whose present call this answers; null: it comes too late.
    [[nodiscard]] VolatileBranch* answered(const CallResult& result);

    [[nodiscard]] CallLane& lane(const ParticipantName& participant) {
        return scheduler_.lane(participant);
    }
    void configure(const ParticipantName& participant, const ParticipantDefinition& definition);
    /// Queues the parked steps again, unless the lane is still cut or paused.
    void release_steps(CallLane& lane);
    void note_health(CallLane& lane, const CallResult& result);
    void return_slot(CallLane& lane) noexcept { scheduler_.return_slot(lane); }
    [[nodiscard]] const Metadata& metadata_of(const VolatileTransaction& transaction) const;
    /// See CallLane.
    [[nodiscard]] std::size_t held_bytes(const ParticipantName& participant) const {
        return scheduler_.held_bytes(participant);
    }
    [[nodiscard]] bool is_silent(const ParticipantName& participant) const {
        return scheduler_.is_silent(participant);
    }
    [[nodiscard]] Flows& flows() noexcept { return flows_; }
    [[nodiscard]] WaitingRoom& room() noexcept { return room_; }
    [[nodiscard]] const WaitingRoom& room() const noexcept { return room_; }
    [[nodiscard]] const CallScheduler& scheduler() const noexcept { return scheduler_; }
    [[nodiscard]] std::size_t queued() const noexcept { return scheduler_.queued(); }
    [[nodiscard]] ParticipantsHealth health() const;
    [[nodiscard]] WorkCounts recent_work(const ParticipantName& name) const {
        return scheduler_.recent_work(name, turn_.now());
    }

private:
    void enqueue(VolatileBranch& branch);
    /// Nothing if the transaction must not be skipped: see FlowQueue.
    [[nodiscard]] std::optional<Instant>
    deadline_in_queue(const VolatileTransaction& transaction) const;
    void note_first_call(VolatileTransaction& transaction);
    /// Instead of a call that the scheduler has given out.
    void put_off(VolatileBranch& branch, std::string_view why);
    void depart(VolatileBranch& branch, bool is_logged, std::vector<ParticipantCall>& calls);
    [[nodiscard]] bool fill(VolatileBranch& branch, ParticipantCall& call);

    [[nodiscard]] Duration plain_pause(const VolatileBranch& branch, Duration back_off,
                                       Duration retry_after);
    void note_answer(VolatileBranch& branch, const CallResult& result);
    void note_rows(VolatileBranch& branch, const CallResult& result);
    void note_latency(VolatileBranch& branch, const CallResult& result) const;
    void call_those_who_wait(const CallLane& lane);
    void end_hold(const CallLane& lane);

    CallScheduler scheduler_;
    Flows flows_;
    WaitingRoom room_;
    std::vector<VolatileBranch*> logged_; ///< see SendDecision::when_logged
    JitterSource jitter_;
    std::uint32_t generation_ = 0; ///< leaderships of this process; part of attempt numbers
};

} // namespace concordat::core
