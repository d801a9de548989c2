#include "coordinator/core/transactions/saga/driver.hpp"

#include "coordinator/core/transactions/saga/records.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

template <class Do>
void for_each(StepSet steps, const Do& act) {
    for (std::size_t i = 0; steps != 0; ++i, steps >>= 1U) {
        if ((steps & 1U) != 0) {
            act(i);
        }
    }
}

/// It is called, and has not answered.
bool is_begun(const VolatileBranch& branch) {
    return branch.step == StepState::running || branch.step == StepState::reserving;
}

bool is_undecided(const VolatileTransaction& transaction) {
    return transaction.stage == Stage::queued || transaction.stage == Stage::stepping ||
           transaction.stage == Stage::open;
}

/// Nobody else can have called what this leader has not: it has made the xid itself.
bool is_own(const VolatileTransaction& transaction, Epoch epoch) {
    const auto made = parse_server_xid(transaction.xid);
    return made && made->epoch == epoch;
}

/// Their participants were asked to seal them, and have not answered yet.
StepSet silent_steps(const VolatileTransaction& transaction) {
    StepSet silent = 0;
    for (const VolatileBranch& branch : transaction.branches) {
        const bool is_silent = branch.step == StepState::closing && !branch.last_error.empty();
        silent |= is_silent ? step_bit(step_of(branch)) : 0;
    }
    return silent;
}

/// The external API has refused the step, but the deadline passed before that refusal counted.
bool is_refused_late(const VolatileBranch& branch) {
    // 0.9.0 takes the first step without effect for the refused one, and would skip its undo.
    return branch.plain && !branch.plain->late_refusal.empty() && branch.step != StepState::done &&
           (branch.step == StepState::refused || branch.transaction->saga->sealed_by_undo == 0);
}

Stage first_stage(const VolatileTransaction& transaction) {
    return transaction.begin.mode == Mode::interactive ? Stage::open : Stage::stepping;
}

} // namespace

// ------------------------------------------------------------------------------------- beginning

void SagaDriver::add_steps(VolatileTransaction& transaction, const std::vector<BranchSpec>& steps) {
    transaction.keeps_payloads = true; // of steps behind the pivot, and of undos
    transaction.saga = std::make_unique<Saga>();
    transaction.saga->plan = SagaPlan(steps);
    transaction.saga->results.resize(steps.size());
    // Those that are called must not move, and an interactive one gets more of them.
    const bool grows = transaction.begin.mode == Mode::interactive;
    transaction.branches.reserve(2 * (grows ? max_steps : steps.size()));
    for (const BranchSpec& action : steps) {
        add_step(transaction, action);
    }
}

void SagaDriver::add_step(VolatileTransaction& transaction, const BranchSpec& action) {
    const auto step = static_cast<std::uint16_t>(transaction.branches.size() / 2);
    life_.add_branch(transaction, action).shown_as = step;
    BranchSpec undo{action.participant, nullptr, action.call_timeout};
    undo.database = action.undo_database;
    if (const auto& other = action.step->undo) {
        undo.participant = other->participant.empty() ? undo.participant : other->participant;
        undo.call_timeout = other->call_timeout ? other->call_timeout : undo.call_timeout;
        undo.payload = other->payload;
    }
    life_.add_branch(transaction, std::move(undo)).shown_as = step;
    if (action.step->is_plain()) {
        plain_.attach(action_of(transaction, step));
    }
    if (action.step->has_plain_undo()) {
        plain_.attach(undo_of(transaction, step));
    }
    if (action.step->delay != Duration::zero()) {
        transaction.saga->done_at.resize(transaction.saga->results.size());
    }
}

void SagaDriver::begin(VolatileTransaction& transaction, std::vector<BranchSpec> steps) {
    for (BranchSpec& step : steps) {
        plain_.mark(step);
    }
    add_steps(transaction, steps);
    life_.begin(transaction, std::move(steps));
    transaction.room = needs_room(transaction) ? Room::wanted : Room::not_counted;
}

/// Its holds are prepared transactions. A saga that waits for a delay, an external API or its
/// client would keep its place for too long, so it is left out of their bound.
bool SagaDriver::needs_room(const VolatileTransaction& transaction) const {
    return options_.prepares_in_order && transaction.is_paced &&
           transaction.saga->plan.on_hold() != 0;
}

void SagaDriver::start(VolatileTransaction& transaction) {
    transaction.move_to(first_stage(transaction));
    if (!transaction.begun) { // their announcements travel with BEGIN
        const SagaPlan& plan = transaction.saga->plan;
        start(transaction, plan.to_start({}, false) & plan.plain());
    }
    advance(transaction);
}

void SagaDriver::enlist(VolatileTransaction& transaction, BranchSpec step) {
    // What is done already it may rest on, so that is undone later. A joined step is prepared
    // whatever becomes of the others.
    Step known = *step.step;
    known.after = known.joined ? 0 : progress_of(transaction).done;
    step.step = std::make_shared<const Step>(std::move(known));
    plain_.mark(step);
    add_step(transaction, step);
    Saga& saga = *transaction.saga;
    saga.results.emplace_back();
    std::vector<BranchSpec> all;
    all.reserve(saga.results.size());
    for (std::size_t i = 0; i < saga.results.size(); ++i) {
        all.push_back(action_of(transaction, i).spec);
    }
    saga.plan = SagaPlan(all);
    live_.note(transaction, EventKind::enlisted, &action_of(transaction, all.size() - 1));
    const bool is_plain = step.step->is_plain();
    turn_.propose(Enlist{transaction.xid, std::move(step), turn_.wall()});
    if (is_of_lost_group(transaction, state_)) { // its program may have come as far before
        resume_calls(
            transaction, all.size() - 1,
            {.how = {}, .result = {}, .call = CallStage::lost, .undo_call = CallStage::lost},
            false);
    } else if (is_plain) {
        start(transaction, step_bit(all.size() - 1)); // its announcement travels with ENLIST
    }
}

void SagaDriver::enlisted(VolatileTransaction& transaction, const TransactionRecord& record) {
    transaction.saga->durable_steps = record.begin.branches.size();

    advance(transaction);
}

void SagaDriver::begun(VolatileTransaction& transaction, const TransactionRecord& /*record*/) {
    advance(transaction);
}

void SagaDriver::resume(const TransactionRecord& record) {
    VolatileTransaction& transaction = life_.take_over(record, *this);
    add_steps(transaction, record.begin.branches);
    calls_.flows().add(transaction);
    for (std::size_t i = 0; i < record.steps.size(); ++i) {
        resume_step(transaction, record, i);
        resume_calls(transaction, i, record.steps[i], is_decided(record.state));
    }
    live_.keep_results(transaction);
    transaction.saga->durable_steps = record.steps.size();
    transaction.saga->steps_taken_over = record.steps.size();
    if (needs_room(transaction)) {
        const bool has_begun = is_decided(record.state) || progress_of(transaction).done != 0;
        transaction.room = has_begun                                ? Room::taken
                           : life_.waits_for_locks(transaction.xid) ? Room::wanted
                                                                    : Room::resumed;
    }
    if (is_decided(record.state)) {
        resume_decided(transaction, record);
    } else {
        const bool is_queued =
            record.begun_index != in_lost_group && life_.waits_for_locks(transaction.xid);
        transaction.move_to(is_queued ? Stage::queued : first_stage(transaction));
        transaction.saga->steps_taken_over = is_queued ? 0 : record.steps.size();
        if (record.begun_index != in_lost_group) {
            life_.set_deadline(transaction, record.begin);
        } else if (record.begin.mode == Mode::submit && !transaction.saga->plan.decides_first()) {
            abort(transaction, DecisionReason::operator_aborted,
                  "the cluster was restored from an earlier state");
            return; // sealing finds out whether it was committed
        } // Whether it was committed, only its program or a person can tell.
    }
    advance(transaction);
}

void SagaDriver::resume_step(VolatileTransaction& transaction, const TransactionRecord& record,
                             std::size_t step) {
    const StepRecord& known = record.steps[step];
    VolatileBranch& action = action_of(transaction, step);
    VolatileBranch& undo = undo_of(transaction, step);
    action.run = known.run;
    undo.run = known.undo_run;
    if (known.how == StepEnd::refused) {
        resume_at(action, StepState::refused);
        action.last_error = known.result ? *known.result : std::string();
        leave_to_undo(transaction, step);
        return;
    }
    transaction.saga->results[step] = known.result;
    if (known.how == StepEnd::settled) {
        resume_at(record.state == TransactionState::aborting ? undo : action, StepState::settled);
    } else if (known.how) {
        resume_at(action, StepState::done);
        resume_at(undo, known.how == StepEnd::undone ? StepState::undone : StepState::waiting);
    }
    if (known.how) {
        note_time(action, known.at);
    }
}

void SagaDriver::resume_decided(VolatileTransaction& transaction, const TransactionRecord& record) {
    const bool commits = record.state == TransactionState::committing;
    for (const BranchNumber step : decision_of(record).without_effect) {
        resume_at(action_of(transaction, step.value()),
                  commits ? StepState::refused : StepState::closed);
    }
    if (const auto refused = refused_step(record)) {
        resume_at(action_of(transaction, refused->step), StepState::refused);
        action_of(transaction, refused->step).last_error = refused->why;
        action_of(transaction, refused->step).refusal = vocabulary::kind_of_reason(refused->why);
    }
    for_each(transaction.saga->plan.plain(), [&](std::size_t step) {
        VolatileBranch& branch = action_of(transaction, step);
        if (branch.step == StepState::closed && !is_untouched(branch)) { // it was given up
            plain_.finish(branch);
            leave_to_undo(transaction, step);
        }
    });
    for_each(transaction.saga->plan.on_hold(), [&](std::size_t step) {
        VolatileBranch& branch = action_of(transaction, step);
        if (branch.step == StepState::done) {
            resume_at(branch, StepState::held); // and perhaps confirmed already
        }
    });
    life_.decided(transaction, decision_of(record));
}

// ---------------------------------------------------------------------------------- what is next

/// A step that is undone waits no longer for later ones that are stuck.
bool SagaDriver::is_stuck(const VolatileBranch& branch) const {
    const VolatileTransaction& transaction = *branch.transaction;
    const bool is_refused = branch.step == StepState::undoing &&
                            (transaction.saga->needs_help & step_bit(step_of(branch))) != 0 &&
                            !may_pass(branch.refusal, branch.run);
    // A pause keeps a step on hold from being called, but not from being released. Nor does a yes
    // whose result is missing.
    const bool is_awaited_hold =
        branch.step == StepState::reserving &&
        ((branch.tries > 0 && branch.vote != VoteState::yes) || !transaction.decision);
    const bool is_silent = (branch.step == StepState::undoing ||
                            branch.step == StepState::closing || is_awaited_hold) &&
                           (branch.plain || !branch.last_error.empty()) &&
                           turn_.now() - branch.since >= options_.silence_holds_up;
    return is_refused || is_silent;
}

SagaProgress SagaDriver::progress(const VolatileTransaction& transaction) const {
    SagaProgress now = progress_of(transaction);
    for (const VolatileBranch& branch : transaction.branches) {
        now.stuck |= is_stuck(branch) ? step_bit(step_of(branch)) : 0;
    }
    return now;
}

/// No participant says that the saga cannot be committed, but it need not wait for that: those that
/// are silent are sealed when they answer, and undone.
bool SagaDriver::may_give_up(const VolatileTransaction& transaction, SagaProgress now) const {
    const SagaPlan& plan = transaction.saga->plan;
    if (const auto& why = transaction.saga->turned_back; why && turn_.now() >= why->gives_up_at) {
        now.stuck = plan.all(); // also steps that are parked, queued or not begun
    }
    // A group that is lost may have committed it. A person may know.
    const bool may_be_committed =
        plan.open(now) != 0 &&
        transaction.earlier_uses.need_proof(may_have_lost_use(transaction, state_, turn_.wall())) &&
        !plan.decides_first() && !is_own(transaction, state_.epoch());
    return transaction.saga->turned_back && plan.may_give_up(now) && !may_be_committed;
}

void SagaDriver::advance(VolatileTransaction& transaction) {
    if (!transaction.begun || transaction.end_proposed || transaction.stage == Stage::queued ||
        waits_for_person(transaction)) {
        return;
    }
    const SagaPlan& plan = transaction.saga->plan;
    SagaProgress now = progress(transaction);
    const bool turns_back = transaction.decision
                                ? transaction.decision == Outcome::aborted
                                : transaction.saga->turned_back ||
                                      (transaction.stage == Stage::stepping && plan.may_abort(now));
    if (turns_back && close_without_asking(transaction, now)) {
        now = progress(transaction);
    }
    watch_plain_calls(transaction);
    if (transaction.stage == Stage::delivering) {
        deliver(transaction, now);
    } else if (transaction.decision) {
        // It waits for the log.
    } else if (transaction.stage == Stage::open) {
        if (transaction.saga->turned_back) {
            decide(transaction, Outcome::aborted); // nobody else can commit it
        } else {
            start(transaction, plan.to_start(now, false));
            commit_when_answered(transaction);
            watch_open_parts(transaction);
        }
    } else if (plan.may_commit(now)) {
        decide(transaction, Outcome::committed);
    } else if (plan.may_abort(now) || may_give_up(transaction, now)) {
        decide(transaction, Outcome::aborted);
    } else if (transaction.saga->turned_back) {
        start_compensation(transaction, now);
        wake_when_stuck(transaction);
    } else {
        start(transaction, plan.to_start(now, false));
    }
    calls_.room().recount(transaction);
}

/// Finds a step that never happens, without which the saga cannot be aborted.
void SagaDriver::start_compensation(VolatileTransaction& transaction, const SagaProgress& now) {
    const SagaPlan& plan = transaction.saga->plan;
    if (plan.decides_first() && (plan.open(now) & plan.pivot()) != 0) {
        seal(transaction, plan.pivot());
    } else if (!plan.decides_first() && (plan.open(now) & ~plan.on_hold()) != 0) {
        // Not those on hold: a leader that was replaced would release what is committed.
        seal(transaction, plan.to_seal(now, silent_steps(transaction)) & ~plan.on_hold());
    } else { // it is too late
        start(transaction, plan.to_start(now, false));
    }
}

void SagaDriver::deliver(VolatileTransaction& transaction, const SagaProgress& now) {
    const SagaPlan& plan = transaction.saga->plan;
    if (plan.is_over(now, transaction.outcome())) {
        end(transaction);
    } else if (transaction.decision == Outcome::committed) {
        confirm(transaction, now.held);
        start(transaction, plan.to_start(now, true));
    } else {
        const StepSet to_seal =
            plan.to_seal(now, silent_steps(transaction)) & ~too_early(transaction, now);
        if (!transaction.earlier_uses.may_have_committed()) {
            undo(transaction, plan.to_undo(now));
        } else if (leave_to_earlier_use(transaction, now)) {
            advance(transaction);
            return;
        }
        seal(transaction, to_seal | now.held);
        wake_when_stuck(transaction);
    }
}

void SagaDriver::start(VolatileTransaction& transaction, StepSet steps) {
    if (steps == 0 || (!transaction.decision && !calls_.may_prepare(transaction))) {
        return;
    }
    for_each(steps, [&](std::size_t step) {
        VolatileBranch& branch = action_of(transaction, step);
        // The call of a plain service waits for the log by itself.
        const bool is_durable =
            branch.plain ||
            (transaction.saga->answers_on_their_way == 0 &&
             (transaction.begin.mode == Mode::submit || step < transaction.saga->durable_steps));
        if (branch.step != StepState::waiting || !is_durable || !is_due(branch)) {
            return;
        }
        if (branch.spec.step->hold) {
            move_to(branch, StepState::reserving);
            if ((transaction.saga->carried_votes & step_bit(step)) != 0) {
                calls_.expect(branch, Operation::prepare);
            } else {
                calls_.start(branch, Operation::prepare);
            }
        } else {
            move_to(branch, StepState::running);
            calls_.start(branch, Operation::commit_one_phase, true);
        }
    });
}

/// No call of the step has ever reached its participant, whoever made it.
bool SagaDriver::was_never_called(const VolatileBranch& branch) const {
    if (branch.plain) {
        return is_untouched(branch);
    }
    if (branch.spec.step->joined) {
        return false; // its participant prepares it without a call
    }
    const VolatileTransaction& transaction = *branch.transaction;
    if (step_of(branch) < transaction.saga->steps_taken_over || branch.may_have_arrived ||
        branch.outstanding > 0) {
        return false;
    }
    // A client may have used its xid before, when nobody remembers it any more. So a participant
    // that can be reached is asked. After a restore the others are asked too: even a lost use
    // that cannot have committed may have done the step, and not have undone it yet.
    return is_own(transaction, state_.epoch()) ||
           (branch.was_unsent && !may_have_lost_use(transaction, state_, turn_.wall()) &&
            !transaction.earlier_uses.are_known_to_exist());
}

/// Of a saga that turns back: closes the steps that nobody need ask about. What is left is sealed.
/// False when there is none.
bool SagaDriver::close_without_asking(VolatileTransaction& transaction, SagaProgress now) {
    const SagaPlan& plan = transaction.saga->plan;
    const StepSet open = plan.open(now);
    for_each(open, [&](std::size_t step) {
        VolatileBranch& branch = action_of(transaction, step);
        if ((plan.unreachable(now) & step_bit(step)) == 0 && !was_never_called(branch)) {
            if (!branch.plain || is_of_lost_group(transaction, state_) ||
                !needs_no_answer(transaction, step)) {
                return; // a lost group may have begun the steps after it
            }
            branch.last_error = "given up: the call may have had its effect";
            leave_to_undo(transaction, step);
        }
        if (branch.step != StepState::waiting) {
            live_.note(transaction, EventKind::step_sealed, &branch, branch.last_error);
        }
        if (branch.plain) {
            plain_.finish(branch);
        }
        if (branch.plain && branch.step != StepState::waiting && transaction.decision) {
            wait_for_log(transaction); // without its take-back the next leader would call it
        }
        calls_.stop(branch);
        branch.in_flight = false;
        move_to(branch, StepState::closed);
        now.closed |= step_bit(step); // those that come after it are listed behind it
    });
    return plan.open(now) != open;
}

void SagaDriver::seal(VolatileTransaction& transaction, StepSet steps) {
    for_each(steps, [&](std::size_t step) {
        VolatileBranch& branch = action_of(transaction, step);
        if (branch.step == StepState::closing) {
            return;
        }
        move_to(branch, StepState::closing);
        if (branch.plain) {
            branch.since = turn_.now();
            plain_.advance(branch); // the answer to a call in flight counts
        } else {
            calls_.start(branch, branch.spec.step->hold ? Operation::abort : Operation::seal);
        }
    });
}

void SagaDriver::undo(VolatileTransaction& transaction, StepSet steps) {
    for_each(steps, [&](std::size_t step) {
        VolatileBranch& branch = undo_of(transaction, step);
        if (branch.step == StepState::waiting &&
            (branch.plain || transaction.saga->answers_on_their_way == 0)) {
            move_to(branch, StepState::undoing);
            calls_.start(branch, Operation::commit_one_phase);
        }
    });
}

void SagaDriver::confirm(VolatileTransaction& transaction, StepSet steps) {
    for_each(steps, [&](std::size_t step) {
        VolatileBranch& branch = action_of(transaction, step);
        if (branch.step == StepState::held) {
            move_to(branch, StepState::confirming);
            calls_.start(branch, Operation::commit);
        }
    });
}

// -------------------------------------------------------------------------------------- deciding

void SagaDriver::abort(VolatileTransaction& transaction, DecisionReason reason,
                       std::string detail) {
    if (!is_undecided(transaction) || transaction.decision || transaction.saga->turned_back) {
        return;
    }
    if (transaction.saga->plan.decides_first() && is_of_lost_group(transaction, state_)) {
        if (reason != DecisionReason::operator_aborted && transaction.begin.mode == Mode::submit) {
            return; // the lost group may have committed it
        }
        abort_restored(transaction);
    }
    // Steps on hold cannot be sealed, so advance() would start them without their locks or room.
    const SagaPlan& plan = transaction.saga->plan;
    const bool gives_up =
        (transaction.stage == Stage::queued || transaction.room == Room::awaited) &&
        (plan.decisive() & ~plan.on_hold()) == 0;
    if (transaction.stage == Stage::queued) {
        // Steps may be done all the same: by a saga of this name that is forgotten.
        transaction.move_to(first_stage(transaction));
    }
    calls_.room().leave(transaction); // Sealing needs no room.
    TurnedBack& why = transaction.saga->turned_back.emplace();
    why.reason = reason;
    why.gives_up_at = turn_.now() + (gives_up ? Duration::zero() : options_.silence_holds_up);
    why.detail = std::move(detail);
    live_.note(transaction, EventKind::turned_back, nullptr, why.detail);
    advance(transaction);
}

void SagaDriver::deadline_passed(VolatileTransaction& transaction) {
    if (!is_undecided(transaction)) {
        return;
    }
    live_.note(transaction, EventKind::deadline_passed);
    std::string waits_for =
        transaction.stage == Stage::queued ? "it did not get its locks in time" : "";
    std::vector<ParticipantName> silent;
    for (const VolatileBranch& branch : transaction.branches) {
        const OpenPart* part = transaction.saga->open_part(step_of(branch));
        if (is_begun(branch) && (part == nullptr || part->count != 0)) { // else the caller is late
            waits_for += (waits_for.empty() ? "not done in time: " : "; ") +
                         action_of(transaction, step_of(branch)).spec.step->name;
            const std::string why = why_unanswered(branch);
            waits_for += why.empty() ? "" : ", " + why;
            silent.push_back(branch.spec.participant);
        } else if (waits_for_room(branch) &&
                   !std::ranges::contains(silent, branch.spec.participant)) {
            waits_for += (waits_for.empty() ? "" : "; ") + branch.spec.participant.value() + ": " +
                         why_no_room(branch);
            silent.push_back(branch.spec.participant);
        }
    }
    if (waits_for.empty() && transaction.stage == Stage::open) {
        waits_for = "neither committed nor aborted in time";
    }
    abort(transaction, DecisionReason::deadline_passed, std::move(waits_for));
    if (auto& why = transaction.saga->turned_back) {
        why->because_of = std::move(silent);
    }
}

void SagaDriver::decide(VolatileTransaction& transaction, Outcome outcome) {
    Decide decision{transaction.xid, outcome, DecisionReason::all_steps_done, {}, {}, turn_.wall()};
    if (outcome == Outcome::aborted) {
        const auto refused =
            std::ranges::find(transaction.branches, StepState::refused, &VolatileBranch::step);
        if (transaction.saga->turned_back) {
            decision.reason = transaction.saga->turned_back->reason;
            decision.detail = transaction.saga->turned_back->detail;
        } else {
            decision.reason = DecisionReason::participant_refused;
            decision.detail = refused->spec.participant.value();
            decision.detail += refused->last_error.empty() ? "" : ": " + refused->last_error;
        }
    }
    if (outcome == Outcome::aborted) {
        note_refusals(transaction, decision.reason);
        // A client would retry after `deadline_passed`, and be refused again.
        const auto late = std::ranges::find_if(transaction.branches, is_refused_late);
        if (decision.reason == DecisionReason::deadline_passed &&
            late != transaction.branches.end()) {
            decision.reason = DecisionReason::participant_refused;
            decision.detail = late->spec.participant.value() + ": " + late->plain->late_refusal;
        }
    } else {
        warn_of_undos_elsewhere(transaction);
    }
    // No leader need seal these again. The first is the one that `detail` speaks of.
    for (const StepState state : {StepState::refused, StepState::closed}) {
        for (const VolatileBranch& branch : transaction.branches) {
            if (branch.step == state &&
                (state == StepState::refused ||
                 (transaction.saga->may_be_undone & step_bit(step_of(branch))) == 0)) {
                decision.without_effect.emplace_back(step_of(branch));
            }
        }
    }
    for (VolatileBranch& branch : transaction.branches) {
        if (is_begun(branch) && !branch.plain) { // seals are as good afterwards
            calls_.stop(branch);
        }
    }
    log_notes(transaction);
    life_.propose_decision(transaction, std::move(decision));
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.step == StepState::settled) {
            log_settled(branch);
        }
    }
    if (transaction.saga->plan.is_over(progress_of(transaction), outcome)) {
        life_.propose_end_now(transaction);
    }
}

void SagaDriver::decided(VolatileTransaction& transaction, const TransactionRecord& record) {
    const Decide& decision = decision_of(record);
    if (decision.outcome == Outcome::aborted) {
        std::vector<ParticipantName> because_of;
        if (const auto& why = transaction.saga->turned_back;
            why && why->reason == decision.reason) {
            because_of = why->because_of;
        } else {
            for (const VolatileBranch& branch : transaction.branches) {
                if (branch.step == StepState::refused || is_refused_late(branch)) {
                    because_of.push_back(branch.spec.participant);
                }
            }
        }
        life_.note_abort(transaction, decision, std::move(because_of));
    }
    life_.decided(transaction, decision);
    advance(transaction);
}

void SagaDriver::end(VolatileTransaction& transaction) {
    log_notes(transaction);
    life_.propose_end(transaction);
}

void SagaDriver::end_leadership() {
    late_notes_.clear();
    needing_help_ = 0;
    plain_.end_leadership();
}

} // namespace concordat::core
