#include "coordinator/core/transactions/calls/branch_calls.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/transactions/driver.hpp"
#include "coordinator/core/transactions/histories/uses.hpp"
#include "coordinator/core/transactions/refusals.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// Attempt numbers of different leaderships of one process differ, so that an answer from an
/// earlier one is never taken for a current one. A million attempts of one branch last 60 days.
constexpr std::uint32_t generation_shift = 20;
constexpr std::uint32_t attempt_mask = (1U << generation_shift) - 1;
/// A prepare that has lost its vote, or is still running, may keep rows from others. So its first
/// pauses are shorter.
constexpr std::uint32_t hasty_tries = 3;
constexpr int haste = 10;
/// Higher attempt numbers belong to resolutions and probes.
constexpr std::uint32_t most_generations = 2047;
/// Of participants that come and go: all unfinished transactions are looked at each time.
constexpr Duration return_interval = std::chrono::milliseconds{100};
/// A participant may ask for patience, but not for ever.
constexpr Duration max_retry_after = std::chrono::minutes{1};
constexpr Duration longest_plain_pause = std::chrono::minutes{5};
/// A call that fails after so long has kept the service busy.
constexpr Duration slow_failure = std::chrono::seconds{1};
/// Each call of a plain service is announced. Those after a pause of this length share their
/// entries.
constexpr Duration long_pause = std::chrono::seconds{10};

bool begins_work(Operation operation) {
    return operation == Operation::prepare || operation == Operation::commit_one_phase;
}

/// The PREPARE of a joined step only asks for its vote.
bool runs_work(const VolatileBranch& branch, Operation operation) {
    return begins_work(operation) && !(branch.spec.step && branch.spec.step->joined);
}

bool share_rows(const VolatileBranch& one, const VolatileBranch& other) {
    return one.lane == other.lane ||
           (one.spec.database != DatabaseId{} && one.spec.database == other.spec.database);
}

CallKind call_kind_of(const VolatileBranch& branch) {
    const VolatileTransaction& transaction = *branch.transaction;
    const auto holds_rows = [&branch](const VolatileBranch& other) {
        return other.may_hold_rows && share_rows(branch, other);
    };
    if (!branch.plain && !runs_work(branch, branch.operation)) {
        return CallKind::ending;
    }
    // After the decision, ending calls free the rows.
    if (!branch.plain && !transaction.decision &&
        std::ranges::any_of(transaction.branches, holds_rows)) {
        return CallKind::holding;
    }
    return branch.begins ? CallKind::ordinary : CallKind::urgent;
}

/// Its last prepare left before the transaction held rows there. The service would let it pass now.
bool has_become_holder(const VolatileBranch& branch) {
    return branch.operation == Operation::prepare && !branch.heard_nothing &&
           !branch.may_hold_rows && branch.kind == CallKind::ordinary &&
           call_kind_of(branch) == CallKind::holding;
}

/// A pause of zero is how a batch says that the prepare still runs.
bool may_leave_prepared(const CallResult& result) {
    const auto* voted = std::get_if<CallResult::Voted>(&result.answer);
    const auto* later = std::get_if<CallResult::Later>(&result.answer);
    return result.key.operation == Operation::prepare && result.was_sent &&
           ((voted != nullptr && voted->vote == Vote::yes) ||
            (later != nullptr && later->retry_after == Duration::zero()) ||
            std::holds_alternative<CallResult::Unknown>(result.answer));
}

constexpr std::string_view paused_error = "an operator has paused the participant";
constexpr std::string_view awaited_service_error =
    "the cluster was restored, and the service has not registered here yet";
constexpr std::string_view awaited_api_error = "the cluster was restored, and calls no external "
                                               "HTTP API until `concordat participant resume NAME`";

std::string why_held(const ParticipantName& name, const ParticipantDefinition& definition) {
    if (definition.pause_cause != PauseCause::none) {
        return why_paused(name, definition.pause_cause);
    }
    return !definition.moved
               ? std::string()
               : "its new address has not shown its last commits yet. To go on without that check, "
                 "run `concordat participant resume " +
                     name.value() + "`";
}

/// K1: a step or an undo waits for the end of a cut, and likewise of a pause.
bool must_park(const VolatileBranch& branch) {
    return (branch.lane->is_cut || branch.lane->is_paused) && branch.transaction->saga &&
           runs_work(branch, branch.operation);
}

/// With these words a service answers without waiting for slow work. They affect what operators
/// see and how soon new work starts, but no outcome.
bool is_still_running(const CallResult& result) {
    constexpr std::string_view words = "still running";
    const auto* unknown = std::get_if<CallResult::Unknown>(&result.answer);
    const auto* later = std::get_if<CallResult::Later>(&result.answer);
    return (unknown != nullptr && unknown->detail.ends_with(words)) ||
           (later != nullptr && later->detail.ends_with(words));
}

} // namespace

void BranchCalls::begin_leadership() {
    generation_ = generation_ % most_generations + 1;
    for (const auto& [name, definition] : state_.registry().participants()) {
        configure(name, *definition);
    }
}

void BranchCalls::configure(const ParticipantName& participant,
                            const ParticipantDefinition& definition) {
    scheduler_.set_limit(participant, definition.max_concurrent_calls);
    CallLane& changed = lane(participant);
    room_.set_places(changed.room, changed.max_concurrent_calls);
    changed.is_paused = definition.paused;
    changed.is_awaited = definition.awaited;
    std::string why = why_held(participant, definition);
    if (!changed.why_held.empty() && why != changed.why_held) {
        end_hold(changed);
    }
    changed.why_held = std::move(why);
    release_steps(changed);
}

void BranchCalls::end_hold(const CallLane& lane) {
    for (VolatileTransaction* each = live_.oldest(); each != nullptr; each = each->younger) {
        for (VolatileBranch& branch : each->branches) {
            if (branch.lane == &lane && branch.last_error == lane.why_held) {
                branch.last_error.clear();
                if (branch.retry != 0) {
                    again_now(branch);
                }
            }
        }
    }
}

void BranchCalls::release_steps(CallLane& lane) {
    while (!lane.is_cut && !lane.is_paused && !lane.parked.empty()) {
        QueuedCall& call = *lane.parked.first();
        std::string& error = call.transaction->branches[call.branch.value()].last_error;
        if (error == paused_error) {
            error.clear();
        }
        scheduler_.cancel(call);
        scheduler_.enqueue(call, call.kind, deadline_in_queue(*call.transaction));
    }
}

bool BranchCalls::may_prepare(VolatileTransaction& transaction) {
    if (room_.lets_pass(transaction)) {
        return true;
    }
    room_.wait(transaction, deadline_in_queue(transaction));
    return false;
}

/// A skipped transaction would keep its rows or its named locks from others until its deadline.
std::optional<Instant>
BranchCalls::deadline_in_queue(const VolatileTransaction& transaction) const {
    const bool has_begun = transaction.first_call_at || transaction.room == Room::taken ||
                           (transaction.is_taken_over && transaction.room == Room::not_counted);
    if (has_begun || !transaction.is_paced || transaction.decision ||
        state_.locks().keeps_others_waiting(transaction.xid)) {
        return std::nullopt;
    }
    return transaction.deadline;
}

/// The transaction has begun, so its other calls must not be skipped any more.
void BranchCalls::note_first_call(VolatileTransaction& transaction) {
    transaction.first_call_at = turn_.now();
    for (VolatileBranch& other : transaction.branches) {
        if (other.queued && !other.is_linked()) {
            scheduler_.cancel(other);
            scheduler_.enqueue(other, other.kind);
        }
    }
}

ParticipantsHealth BranchCalls::health() const {
    ParticipantsHealth all = scheduler_.health(turn_.now());
    flows_.describe(all, turn_.now());
    return all;
}

void BranchCalls::start(VolatileBranch& branch, Operation operation, bool begins) {
    stop(branch);
    branch.begins = begins;
    branch.is_throttled = false;
    branch.in_flight = false;
    branch.operation = operation;
    branch.since = turn_.now();
    branch.tries = 0;
    branch.busy_tries = 0;
    branch.last_error.clear();
    enqueue(branch);
}

void BranchCalls::expect(VolatileBranch& branch, Operation operation) {
    start(branch, operation);
    stop(branch);
}

void BranchCalls::stop(VolatileBranch& branch) {
    scheduler_.cancel(branch);
    timers_.cancel(branch.retry);
}

void BranchCalls::again_now(VolatileBranch& branch) {
    timers_.cancel(branch.retry);
    enqueue(branch);
}

void BranchCalls::enqueue(VolatileBranch& branch) {
    if (branch.tries > 0) {
        ++figures_.retries[static_cast<std::size_t>(branch.operation)];
    }
    const SharedBytes& payload = branch.spec.payload;
    branch.payload_bytes = payload ? static_cast<std::uint32_t>(payload->size()) : 0;
    branch.is_resumed = branch.transaction->is_taken_over && branch.operation == Operation::prepare;
    branch.frees_rows =
        branch.operation == Operation::commit ||
        std::ranges::any_of(branch.transaction->branches, &VolatileBranch::may_hold_rows);
    const CallLane& to = *branch.lane;
    const bool must_wait = to.in_flight + to.queued >= to.max_concurrent_calls;
    scheduler_.enqueue(branch, call_kind_of(branch),
                       must_wait ? deadline_in_queue(*branch.transaction) : std::nullopt);
}

std::vector<ParticipantCall> BranchCalls::take() {
    room_.admit();
    scheduler_.end_standstills(turn_.now());
    std::vector<ParticipantCall> calls;
    calls.reserve(logged_.size() + scheduler_.ready());
    for (VolatileBranch* branch : std::exchange(logged_, {})) {
        --branch->outstanding;
        depart(*branch, true, calls);
    }
    while (QueuedCall* next = scheduler_.take(turn_.now())) {
        VolatileBranch& branch = next->transaction->branches[next->branch.value()];
        const bool brings_result = branch.step == StepState::running ||
                                   branch.step == StepState::reserving ||
                                   (branch.spec.wants_result && begins_work(branch.operation));
        if (branch.lane->is_awaited) {
            put_off(branch, branch.plain ? awaited_api_error : awaited_service_error);
        } else if (must_park(branch)) {
            scheduler_.park(branch);
            if (branch.lane->is_paused && branch.last_error.empty()) {
                branch.last_error =
                    branch.lane->why_held.empty() ? paused_error : branch.lane->why_held;
            }
            if (branch.lane->is_paused) { // earlier undos wait for this one only for a while
                branch.transaction->driver->woken(*branch.transaction);
            }
        } else if (!branch.lane->why_held.empty() &&
                   (begins_work(branch.operation) || branch.operation == Operation::seal)) {
            // A copy would seal work that the original has committed.
            branch.last_error = branch.lane->why_held;
            put_off(branch, {});
        } else if (const VolatileBranch* paused = paused_step_beside(branch)) {
            put_off(branch, "participant '" + paused->spec.participant.value() + "' is paused");
            room_.recount(*branch.transaction);
        } else if (brings_result && !live_.may_get_result(*branch.transaction)) {
            put_off(branch, "the results of other transactions fill transactions.max_pending_size");
        } else {
            depart(branch, false, calls);
        }
    }
    return calls;
}

void BranchCalls::put_off(VolatileBranch& branch, std::string_view why) {
    constexpr Duration half_pause = std::chrono::milliseconds{500};
    scheduler_.finished(branch);
    if (branch.last_error.empty()) {
        branch.last_error = why;
    }
    pause(branch, half_pause + jitter_.up_to(half_pause));
}

void BranchCalls::depart(VolatileBranch& branch, bool is_logged,
                         std::vector<ParticipantCall>& calls) {
    switch (branch.plain ? branch.transaction->driver->gate_call(branch, is_logged)
                         : SendDecision::now) {
    case SendDecision::now:
        if (!fill(branch, calls.emplace_back())) {
            calls.pop_back();
            scheduler_.finished(branch);
            branch.was_unsent = true;
            again_later(branch, "participant is not registered");
        }
        return;
    case SendDecision::when_logged:
        ++branch.outstanding; // so its transaction stays
        turn_.after_commit([this, &branch] { logged_.push_back(&branch); });
        return;
    case SendDecision::never:
        scheduler_.finished(branch);
        return;
    }
}

const Metadata& BranchCalls::metadata_of(const VolatileTransaction& transaction) const {
    return (transaction.begun ? state_.find(transaction.xid)->begin : transaction.begin).metadata;
}

bool BranchCalls::fill(VolatileBranch& branch, ParticipantCall& call) {
    const auto& participants = state_.registry().participants();
    const auto place = participants.find(branch.spec.participant);
    if (place == participants.end()) {
        return false;
    }
    if (!branch.transaction->first_call_at) {
        note_first_call(*branch.transaction);
    }
    branch.attempt = (branch.attempt + 1) & attempt_mask;
    if (++branch.tries == 1 || branch.asked_at == Instant{}) {
        branch.asked_at = turn_.now();
    }
    ++branch.outstanding;
    branch.in_flight = true;
    ++figures_.calls[static_cast<std::size_t>(branch.operation)];
    describe(branch, place->second, call);
    return true;
}

void BranchCalls::describe(VolatileBranch& branch, const SharedDefinition& definition,
                           ParticipantCall& call) const {
    const VolatileTransaction& transaction = *branch.transaction;
    call.key = {transaction.xid, transaction.driver->called_as(branch), branch.operation,
                ((generation_ - 1) << generation_shift) | branch.attempt};
    call.participant = branch.spec.participant;
    call.target = definition;
    call.group = state_.group();
    name_use(branch, state_, call);
    call.epoch = state_.epoch();
    call.protocol = transaction.begin.protocol;
    call.traceparent = transaction.begin.traceparent;
    call.tracestate = transaction.begin.tracestate;
    call.timeout = branch.spec.call_timeout.value_or(definition->call_timeout);
    if (branch.plain || definition->wants_metadata()) {
        call.metadata = metadata_of(transaction);
    }
    call.wants_result = branch.spec.wants_result &&
                        (begins_work(branch.operation) || branch.operation == Operation::seal);
    transaction.driver->fill(branch, call);
}

VolatileBranch* BranchCalls::answered(const CallResult& result) {
    VolatileTransaction* transaction = live_.find_known(result.key.xid);
    const std::uint32_t attempt = result.key.attempt & attempt_mask;
    VolatileBranch* called = transaction == nullptr
                                 ? nullptr
                                 : transaction->driver->find(*transaction, result.key.branch);
    if (called == nullptr || (result.key.attempt >> generation_shift) + 1 != generation_) {
        ++figures_.late_answers_dropped;
        return nullptr;
    }
    VolatileBranch& branch = *called;
    if (branch.outstanding > 0) {
        --branch.outstanding;
        scheduler_.finished(branch, !runs_work(branch, result.key.operation));
    }
    branch.was_unsent = !result.was_sent;
    branch.may_have_arrived |= result.was_sent && begins_work(result.key.operation);
    note_health(*branch.lane, result);
    if (!branch.in_flight || attempt != branch.attempt ||
        result.key.operation != branch.operation || !transaction->is_live()) {
        ++figures_.late_answers_dropped;
        return nullptr;
    }
    branch.in_flight = false;
    note_answer(branch, result);
    note_rows(branch, result);
    note_latency(branch, result);
    return &branch;
}

/// The transaction's queued work at that service now goes first, and so does a prepare that the
/// service has put off.
void BranchCalls::note_rows(VolatileBranch& branch, const CallResult& result) {
    if (branch.may_hold_rows || !may_leave_prepared(result)) {
        return;
    }
    branch.may_hold_rows = true;
    for (VolatileBranch& other : branch.transaction->branches) {
        if (other.queued && !other.is_parked && call_kind_of(other) != other.kind) {
            scheduler_.cancel(other);
            scheduler_.enqueue(other, call_kind_of(other));
        } else if (other.retry != 0 && other.busy_tries > 0 && has_become_holder(other)) {
            again_now(other);
        }
    }
}

/// Work that outlasts a call goes on until the next one. Work that was put off begins anew.
void BranchCalls::note_latency(VolatileBranch& branch, const CallResult& result) const {
    if (std::holds_alternative<CallResult::Unknown>(result.answer) || is_still_running(result)) {
        return;
    }
    if (begins_work(branch.operation) &&
        !std::holds_alternative<CallResult::Later>(result.answer)) {
        WorkCounts& counts = branch.lane->recent_work.current(turn_.now());
        ++counts.answers;
        counts.time_to_answer += turn_.now() - branch.asked_at;
    }
    branch.asked_at = {};
}

void BranchCalls::note_health(CallLane& lane, const CallResult& result) {
    using State = ParticipantHealth::State;
    if (result.was_held_back && lane.health.state != State::ok &&
        lane.health.state != State::unused) {
        return;
    }
    lane.health.last_call_at = turn_.wall();
    State state = State::ok;
    if (is_still_running(result)) {
        // The service is slow, which its latency shows.
    } else if (const auto* unknown = std::get_if<CallResult::Unknown>(&result.answer)) {
        state = result.has_response ? State::failing : State::silent;
        lane.health.last_error = unknown->detail;
    } else if (const auto* later = std::get_if<CallResult::Later>(&result.answer)) {
        state = result.was_sent ? State::refusing : State::silent;
        lane.health.last_error = later->detail;
    }
    if (lane.health.state != state) {
        lane.health.state = state;
        lane.health.since = turn_.wall();
    }
    if (state == State::ok) {
        room_.note_success(lane.room);
    } else {
        room_.note_failure(lane.room, std::chrono::seconds{state == State::silent ? 0 : 1},
                           2 * options_.retry_cap);
    }
}

/// A participant that comes back is called at once for all who wait for it, the oldest first. Their
/// back-off has grown meanwhile, and younger ones would get ahead of them until their deadlines.
void BranchCalls::note_answer(VolatileBranch& branch, const CallResult& result) {
    CallLane& lane = *branch.lane;
    const auto* unknown = std::get_if<CallResult::Unknown>(&result.answer);
    branch.heard_nothing = unknown != nullptr;
    branch.has_failed = !result.was_sent ||
                        (unknown != nullptr && result.has_response && !is_still_running(result));
    branch.meets_stranger = is_from_stranger(result);
    if (branch.meets_stranger) { // its database does not come back when others get answers
        branch.heard_nothing = false;
        return;
    }
    if (branch.plain && result.was_sent) {
        branch.is_throttled =
            unknown != nullptr &&
            (!result.has_response || turn_.now() - branch.plain->announced_at >= slow_failure);
        branch.plain->keeps_its_pause |=
            unknown != nullptr && unknown->retry_after > Duration::zero();
    }
    if (branch.heard_nothing) {
        lane.is_silent = true;
    } else if (lane.is_silent && !std::holds_alternative<CallResult::Later>(result.answer) &&
               (!lane.came_back || turn_.now() - *lane.came_back >= return_interval)) {
        lane.is_silent = false;
        lane.came_back = turn_.now();
        call_those_who_wait(lane);
    }
}

void BranchCalls::call_those_who_wait(const CallLane& lane) {
    for (VolatileTransaction* each = live_.oldest(); each != nullptr; each = each->younger) {
        for (VolatileBranch& branch : each->branches) {
            if (branch.lane == &lane && branch.retry != 0 && branch.heard_nothing &&
                !(branch.plain && std::exchange(branch.plain->keeps_its_pause, true))) {
                again_now(branch);
            }
        }
    }
}

void BranchCalls::again_later(VolatileBranch& branch, CallResult& result) {
    if (auto* unknown = std::get_if<CallResult::Unknown>(&result.answer)) {
        again_later(branch, std::move(unknown->detail), unknown->retry_after);
    } else if (auto* later = std::get_if<CallResult::Later>(&result.answer)) {
        again_later(branch,
                    later->detail.empty() ? "the participant asks to come back later"
                                          : std::move(later->detail),
                    later->retry_after);
    } else if (auto* refused = std::get_if<CallResult::Refused>(&result.answer)) {
        again_later(branch, std::move(refused->reason));
    } else if (std::holds_alternative<CallResult::NotKnown>(result.answer)) {
        again_later(branch, "the participant does not serve " +
                                std::string(name_of(branch.operation)) +
                                ": implement it, or let its gateway pass it on");
    } else {
        again_later(branch, "the answer does not fit the operation");
    }
}

void BranchCalls::again_later(VolatileBranch& branch, std::string detail,
                              std::optional<Duration> retry_after) {
    const std::uint32_t earlier_tries =
        branch.tries - std::min(branch.tries, branch.busy_tries + 1);
    Duration delay =
        full_jitter(jitter_, options_.retry_initial, options_.retry_cap, earlier_tries);
    if (branch.plain) {
        delay = plain_pause(branch, delay, retry_after.value_or(Duration::zero()));
    } else if (retry_after && *retry_after > Duration::zero()) {
        // Not before the participant wants it, and not all callers at that same moment.
        branch.busy_tries += branch.heard_nothing ? 0 : 1;
        delay = std::min(*retry_after, max_retry_after) + jitter_.up_to(options_.retry_initial);
        if (has_become_holder(branch)) {
            delay = Duration::zero();
        }
    } else if (branch.operation == Operation::prepare && branch.may_hold_rows &&
               earlier_tries < hasty_tries) {
        delay /= haste;
    }
    again_after(branch, std::move(detail), delay);
}

/// A plain service holds no locks meanwhile, and may do the whole work again for each call. So the
/// pause after a failure grows to half of the time for which the calls have been made.
Duration BranchCalls::plain_pause(const VolatileBranch& branch, Duration back_off,
                                  Duration retry_after) {
    Duration pause = back_off;
    Duration grown = std::min((turn_.now() - branch.since) / 2, longest_plain_pause);
    const VolatileTransaction& transaction = *branch.transaction;
    if (!transaction.decision && turn_.now() < transaction.deadline) {
        grown = std::min(grown, (transaction.deadline - turn_.now()) / 4); // it may succeed in time
    }
    if (branch.heard_nothing && grown > options_.retry_cap) {
        pause = grown / 2 + jitter_.up_to(grown / 2);
    }
    if (retry_after > pause) {
        pause =
            std::min(retry_after, max_plain_retry_after) + jitter_.up_to(options_.retry_initial);
    }
    return pause < long_pause
               ? pause
               : std::chrono::ceil<std::chrono::seconds>(turn_.now() + pause) - turn_.now();
}

void BranchCalls::again_after(VolatileBranch& branch, std::string detail, Duration delay) {
    detail.resize(vocabulary::without_details(detail).size()); // the refusal is not final
    live_.note(*branch.transaction, EventKind::call_failed, &branch, detail);
    branch.last_error = std::move(detail);
    pause(branch, delay);
}

void BranchCalls::pause(VolatileBranch& branch, Duration delay) {
    branch.retry = timers_.add(turn_.now() + delay, {.kind = TransactionTimer::Kind::retry,
                                                     .transaction = branch.transaction,
                                                     .branch = branch.branch});
}

} // namespace concordat::core
