#pragma once

// What only the leader knows about a transaction and what a new leader finds out again: votes,
// attempts, retries, waiting clients, the story so far.

#include "coordinator/core/assert.hpp"
#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/commands.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "coordinator/core/timer_queue.hpp"
#include "coordinator/core/transactions/calls/call_scheduler.hpp"
#include "coordinator/core/transactions/histories/earlier_uses.hpp"
#include "coordinator/core/transactions/quorum/leader_ballot.hpp"
#include "coordinator/core/transactions/saga/saga.hpp"
#include "coordinator/core/transactions/stage.hpp"
#include "coordinator/core/transactions/two_phase/vote_state.hpp"
#include "coordinator/core/turn.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

class Driver;

enum class EventKind : std::uint8_t {
    begun,
    resumed,
    enlisted,
    commit_requested,
    voted_yes,
    voted_no,
    voted_read_only,
    call_failed,
    precommitted,
    accepted,
    superseded,
    deadline_passed,
    decided_commit,
    decided_abort,
    acknowledged,
    alarm,
    retry_requested,
    ended,
    step_done,
    step_refused,
    step_sealed,
    step_undone,
    step_settled,
    turned_back,
    locked,
    step_in_doubt,
    step_answered,
    step_accepted,
    step_delayed
};

/// One line of the timeline, small because most are never looked at.
struct CompactEvent {
    static constexpr std::uint16_t no_branch = UINT16_MAX;
    static constexpr std::uint32_t most_repeats = (1U << 24U) - 1;
    WallTime at;
    WallTime last_at; ///< with repeats
    std::uint16_t branch = no_branch;
    std::uint16_t detail = 0; ///< 1 + index into VolatileTransaction::details, 0 = none
    std::uint32_t repeats : 24 = 0;
    EventKind kind : 8 = EventKind::begun;
};

/// What is due for a transaction, which cancels its timers before it goes away.
struct TransactionTimer {
    enum class Kind : std::uint8_t { deadline, retry, wait_limit, wake };
    Kind kind = Kind::deadline;
    VolatileTransaction* transaction = nullptr;
    BranchNumber branch{}; ///< retry
    RequestToken token{};  ///< wait_limit
};
using TransactionTimers = TimerQueue<TransactionTimer>;

/// How a transaction stands to the WaitingRoom.
enum class Room : std::uint8_t {
    not_counted, ///< It neither waits there nor makes others wait.
    wanted,      ///< It will ask before its first call.
    resumed,     ///< The same, but an earlier leader may have let it pass already.
    awaited,
    taken ///< Its branches count towards LaneRoom::owed.
};

/// A client that waits for this transaction.
struct Waiter {
    enum class Purpose : std::uint8_t { begin, commit, abort, watch, settle, step };
    RequestToken token;
    Purpose purpose = Purpose::begin;
    WaitFor until = WaitFor::decision;
    bool created = false;      ///< this request created the transaction
    bool limit_passed = false; ///< its wait limit passed before BEGIN was durable
    bool stays_open = false;   ///< step: it ends when the part is closed
    LogIndex newer_than;       ///< watch
    std::uint16_t step = 0;    ///< settle, step
    TimerHandle timer = 0;
};

/// One branch. Its base class is linked into the participant's lane while a call is queued, so a
/// branch must not move then: branches are enlisted only before the first call.
struct VolatileBranch : QueuedCall {
    BranchSpec spec;
    Instant asked_at{}; ///< when the first call left that has no answer yet
    Operation operation = Operation::prepare;
    VoteState vote = VoteState::enlisted;       ///< two-phase commit, also by a quorum
    StepState step = StepState::waiting;        ///< sagas
    RefusalKind refusal = RefusalKind::service; ///< of the latest answer
    std::uint16_t shown_as = 0;                 ///< its place in what clients see
    bool in_flight = false;         ///< the current attempt has been sent and not been answered
    bool may_be_prepared = false;   ///< some leader may have sent PREPARE
    bool heard_nothing = false;     ///< from the last call
    bool may_have_arrived = false;  ///< a call that begins the work, since the last run was refused
    bool was_unsent = false;        ///< the last call: see CallResult::was_sent
    bool has_other_outcome = false; ///< than the decision, and the alarm is raised
    bool may_roll_back = false;     ///< an abort need not compare stamps: see uses.hpp
    bool shows_tombstone = false;   ///< the latest answer
    bool begins = false;            ///< its operation takes locks, and nothing waits for it
    bool may_hold_rows = false;     ///< by what its prepares were answered
    bool meets_stranger = false;    ///< another database has refused the latest call
    bool has_failed = false;        ///< the latest call got no connection, or an error such as 500
    bool is_first_in_lane = false;  ///< no earlier branch of its transaction has this participant
    bool is_owed = false;           ///< it is part of LaneRoom::owed
    bool is_reserved = false;       ///< it is part of LaneRoom::reserved
    bool approaches = false;        ///< it is part of Share::approaching
    std::uint16_t outstanding = 0;  ///< calls sent and not answered, late ones included
    std::uint16_t run = 0;          ///< sagas: see StepRun
    std::uint32_t attempt = 0;      ///< of any operation, in this leadership; names the call
    std::uint32_t tries = 0;        ///< of the current operation
    std::uint32_t busy_tries = 0;   ///< those of them whose answer named a pause
    Instant since{};                ///< it is tried
    TimerHandle retry = 0;
    std::string last_error;
    SharedBytes result;                ///< two-phase commit, also by a quorum: if it was asked for
    std::unique_ptr<PlainCalls> plain; ///< sagas, if the participant is a plain service

    [[nodiscard]] bool waits_for_database() const noexcept {
        return meets_stranger && (retry != 0 || in_flight || queued);
    }
};

/// The leader's working state of one transaction. It is lost with the leadership, so safety must
/// never depend on it alone: the next leader assumes that every call which the log allows was sent.
struct VolatileTransaction : FlowQueue<VolatileTransaction>::Entry {
    Xid xid;
    /// As it is logged, but its branches and, once it is applied, its metadata and idempotency key.
    Begin begin;
    Driver* driver = nullptr;     ///< of its protocol
    Stage stage = Stage::created; ///< Only move_to() changes it.
    /// The outcome that this leader has proposed, and from Stage::delivering on the one in the log.
    /// The two differ if an earlier entry has decided first. Before that stage it must reach no
    /// client and no participant, because the proposal can still be lost.
    std::optional<Outcome> decision;
    bool begun = false;          ///< BEGIN is applied
    bool awaits_enlist = false;  ///< two-phase commit: the ENLIST of a branch is not applied yet
    bool one_phase_sent = false; ///< the participant may have committed by itself
    bool precommit_proposed = false; ///< from now on no unilateral abort
    bool superseded = false;         ///< quorum 3PC: a participant promised more than ballot 0
    EarlierUses earlier_uses;
    bool end_proposed = false;
    bool in_order = false;      ///< its branches are prepared one after another
    bool is_taken_over = false; ///< from an earlier leader
    bool attention = false;
    bool keeps_payloads = false; ///< they are needed after the decision
    bool may_overdraw = false;   ///< see LiveTransactions::may_get_result
    Room room = Room::not_counted;
    bool is_owed = false;                 ///< it is part of Flow::admitted
    bool is_paced = false;                ///< its flow's Pace applies to it, and learns from it
    Flow* flow = nullptr;                 ///< null once it has finished
    std::optional<Instant> first_call_at; ///< by this leader
    Ticket begin_ticket = 0;
    Ticket decision_ticket = 0;
    Instant deadline;
    Instant accepted_at;
    Instant unfinished_since; ///< counts for the attention mark
    TimerHandle deadline_timer = 0;
    TimerHandle wake_timer = 0; ///< see Lifecycle::wake_at
    Instant wakes_at;
    std::vector<LockWish> locks; ///< until BEGIN is proposed
    // Its part of the MemoryBudget.
    std::size_t kept_bytes = 0;    ///< held until the end
    std::size_t payload_bytes = 0; ///< held until the decision
    std::size_t result_bytes = 0;  ///< sagas: part of kept_bytes
    std::vector<VolatileBranch> branches;
    std::unique_ptr<Saga> saga; ///< sagas only
    /// An abort that waits until a branch is sealed.
    std::unique_ptr<TurnedBack> wanted_abort;
    std::unique_ptr<LeaderBallot> ballot; ///< quorum 3PC, once ballot 0 is outbid
    std::vector<Waiter> waiters;
    std::vector<CompactEvent> events;
    std::vector<std::string> details;
    std::uint32_t events_dropped = 0;
    std::uint32_t walk = 0; ///< the last one that has passed it, see LiveTransactions::begin_walk
    // By age, for the attention mark: intrusive list of unfinished transactions.
    VolatileTransaction* older = nullptr;
    VolatileTransaction* younger = nullptr;

    void move_to(Stage next) noexcept {
        CONCORDAT_ASSERT(may_follow(stage, next));
        stage = next;
    }
    /// The transaction must have a decision.
    [[nodiscard]] Outcome outcome() const noexcept {
        CONCORDAT_ASSERT(decision.has_value());
        return *decision;
    }
    [[nodiscard]] bool is_live() const noexcept { return stage != Stage::finished; }
};

/// The transaction's first call waits because of this branch's participant.
[[nodiscard]] bool waits_for_room(const VolatileBranch& branch) noexcept;
/// For the detail of an abort, if that is so at the deadline.
[[nodiscard]] std::string why_no_room(const VolatileBranch& branch);

/// For the detail of an abort: why the branch has not answered. It is empty if that is not known.
[[nodiscard]] inline std::string why_unanswered(const VolatileBranch& branch) {
    const bool is_unsent = branch.queued && !branch.is_parked && branch.tries == 0 &&
                           !branch.transaction->is_taken_over;
    return is_unsent && branch.last_error.empty()
               ? "the call was never sent, because other calls filled max_concurrent_calls"
               : branch.last_error;
}

/// The leader calls the branch's participant, will call it again, or waits for an operator.
[[nodiscard]] inline bool is_awaited(const VolatileBranch& branch) noexcept {
    return branch.in_flight || branch.queued || branch.retry != 0 ||
           branch.step == StepState::running || branch.step == StepState::undoing ||
           branch.step == StepState::closing || waits_for_room(branch);
}

} // namespace concordat::core
