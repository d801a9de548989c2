#include "tests/simulation/saga_ledger.hpp"

#include "coordinator/calls/call_payloads.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"
#include "tests/simulation/exemptions.hpp"

#include <algorithm>
#include <charconv>

namespace concordat::simulation {
namespace {

template <class Do>
void for_each(core::StepSet steps, const Do& act) {
    for (std::size_t i = 0; steps != 0; ++i, steps >>= 1U) {
        if ((steps & 1U) != 0) {
            act(i);
        }
    }
}

} // namespace

std::int64_t amount_in(std::string_view payload) {
    static constexpr std::string_view member = "\"payload\":";
    if (const std::size_t at = payload.find(member); at != std::string_view::npos) {
        payload.remove_prefix(at + member.size());
    }
    std::int64_t amount = 0;
    std::from_chars(payload.data(), payload.data() + payload.size(), amount);
    return amount;
}

// ---------------------------------------------------------------- the log

void SagaLedger::begun(const core::Begin& begin) {
    Saga& saga = sagas_[begin.xid.value()];
    ++saga.uses;
    saga.begun_at = timeline_.now();
    saga.is_begun = true;
    saga.has_ended = false;
    saga.decision.reset();
    saga.has_ids &=
        std::ranges::count(begin.branches, core::DatabaseId{}, &core::BranchSpec::database) == 0;
    if (saga.uses == 1) {
        saga.digest = begin.digest;
    }
    saga.has_other_body = saga.digest != begin.digest;
    if (!saga.steps.empty()) {
        return; // the same request: what participants have done stays done
    }
    for (const core::BranchSpec& spec : begin.branches) {
        add_step(begin.xid.value(), spec);
    }
}

void SagaLedger::add_step(const std::string& xid, const core::BranchSpec& spec) {
    std::vector<Step>& steps = sagas_.at(xid).steps;
    Step step;
    step.spec = spec;
    step.amount = amount_in(*spec.payload);
    for (std::size_t i = 0; i < steps.size(); ++i) {
        if (spec.step->pivot || steps[i].spec.step->pivot ||
            (spec.step->after & core::step_bit(i)) != 0) {
            step.before |= core::step_bit(i) | steps[i].before;
        }
    }
    steps.push_back(std::move(step));
}

void SagaLedger::decided(const std::string& xid, core::Outcome outcome) {
    const auto found = sagas_.find(xid);
    if (found == sagas_.end() || found->second.decision || found->second.is_left_to_people) {
        return;
    }
    Saga& saga = found->second;
    saga.decision = outcome;
    saga.decided_at = timeline_.now();
    if (outcome == core::Outcome::committed && saga.has_other_body) {
        throw Violation("S11: " + xid + " is committed with the steps of another request");
    }
    if (outcome == core::Outcome::aborted &&
        exempt::second_use.covers(saga.uses > 1 && saga.must_stay())) {
        return; // S11 guards its books
    }
    saga.was_committed |= outcome == core::Outcome::committed;
    bool is_decisive = true;
    for (const Step& step : saga.steps) {
        if (outcome == core::Outcome::aborted && step.spec.step->pivot && step.is_done) {
            throw Violation("S6: " + xid + " is aborted after its pivot took effect");
        }
        if (outcome == core::Outcome::committed && is_decisive &&
            (!step.has_happened() || step.is_undone)) {
            throw Violation("S2: " + xid + " is committed without " + step.spec.step->name);
        }
        is_decisive = is_decisive && !step.spec.step->pivot;
    }
    note_undoing(xid, saga);
}

void SagaLedger::announced(const core::StepBegun& begun) const {
    const auto found = sagas_.find(begun.xid.value());
    if (found == sagas_.end() || begun.undo || begun.stage != core::CallStage::announced ||
        !found->second.decision) {
        return;
    }
    const Saga& saga = found->second;
    const Step& step = saga.steps.at(begun.step);
    if (saga.decision == core::Outcome::aborted &&
        !exempt::restored_work.covers(saga.was_restored) &&
        (step.may_be_given_up() || step.has_sealing_undo())) {
        throw Violation("E6: it is called after the abort, which needs no answer: " +
                        begun.xid.value() + ", " + step.spec.step->name);
    }
}

void SagaLedger::step_ended(const core::StepEnded& ended) {
    const std::string& xid = ended.xid.value();
    const auto found = sagas_.find(xid);
    if (found == sagas_.end() || found->second.has_ended) {
        return;
    }
    Step& step = found->second.steps[ended.step];
    const std::string what = xid + ", " + step.spec.step->name;
    switch (ended.how) {
    case core::StepEnd::done:
        if (!step.is_done) {
            throw Violation("S2: the log says that it is done, and it is not: " + what);
        }
        step.is_logged_as_done = true;
        return;
    case core::StepEnd::undone:
        if (!step.is_undone && !step.is_sealed) {
            throw Violation("S3: the log says that it is undone, and it is not: " + what);
        }
        return;
    case core::StepEnd::settled:
        // The leader leaves a step to an earlier use only after an abort. In a committed saga the
        // entry is an operator's, whatever evidence it carries.
        if (const Saga& saga = found->second;
            ended.evidence == core::Evidence::earlier_use && saga.uses > 1 &&
            saga.decision != core::Outcome::committed &&
            (saga.was_committed || std::ranges::any_of(saga.steps, &Step::is_settled) ||
             exempt::repetition_after_restore.covers(!saga.has_ids))) {
            step.stays = step.has_alarm = true;
            return;
        }
        if (!step.may_be_settled) {
            throw Violation("S10: it counts as settled, and no operator has asked for that: " +
                            what);
        }
        step.is_settled = true;
        needing_help_.erase({xid, step.spec.step->name});
        note_undoing(xid, found->second);
        return;
    case core::StepEnd::refused:
        return;
    }
}

void SagaLedger::settling(const std::string& xid, const std::string& step, bool by_force) {
    for (Step& one : sagas_.at(xid).steps) {
        one.may_be_settled |= one.spec.step->name == step;
        one.is_forced |= by_force && one.spec.step->name == step;
    }
}

void SagaLedger::ending(const std::string& xid) {
    const auto found = sagas_.find(xid);
    if (found == sagas_.end() || found->second.has_ended) {
        return;
    }
    Saga& saga = found->second;
    saga.has_ended = true;
    for (const Step& step : saga.steps) {
        check_end(xid, saga, step);
        needing_help_.erase({xid, step.spec.step->name});
    }
    note_undoing(xid, saga);
}

void SagaLedger::check_end(const std::string& xid, const Saga& saga, const Step& step) {
    const std::string& name = step.spec.step->name;
    if (saga.decision == core::Outcome::committed && !step.is_done && !step.has_looked &&
        !step.is_settled) {
        throw Violation("S2: " + xid + " ends as committed without " + name);
    }
    if (exempt::second_use.covers(saga.uses > 1 && saga.must_stay())) {
        return;
    }
    if (saga.decision == core::Outcome::aborted && step.is_left()) {
        throw Violation("S3: " + xid + " ends as aborted, and " + name + " is not undone");
    }
    if (saga.decision == core::Outcome::aborted && step.stays && !step.has_alarm) {
        throw Violation("S3: " + xid + " ends as aborted, and " + name + " stays without an alarm");
    }
}

void SagaLedger::registered(const core::PutParticipant& put) {
    if (!put.definition.awaited && awaited_.erase(put.name) > 0) {
        registered_at_[put.name] = timeline_.now();
    }
}

void SagaLedger::restored(const core::ReplicatedState& state) {
    registered_at_.clear();
    awaited_.clear();
    for (const auto& [name, service] : state.capture().participants) {
        if (service.awaited) {
            awaited_.insert(name);
        }
    }
    for (auto& [xid, saga] : sagas_) {
        const core::TransactionRecord* record = state.find(core::Xid{xid});
        saga.is_begun = record != nullptr;
        saga.was_restored = std::ranges::any_of(
            saga.steps, [](const Step& step) { return step.spec.step->is_plain(); });
        for (Step& step : saga.steps) { // a service is silent until it registers here (H5)
            if (awaited_.contains(step.spec.participant)) {
                step.fails_since = timeline_.now();
                step.is_awaited = true;
            }
        }
        if (record == nullptr || !core::is_decided(record->state)) {
            saga.decision.reset();
        }
        saga.has_ended = record == nullptr ? saga.has_ended : core::is_finished(record->state);
        note_undoing(xid, saga);
    }
}

void SagaLedger::leave_lost_ones_to_people() {
    for (auto& [xid, saga] : sagas_) {
        saga.is_left_to_people = !saga.is_begun;
    }
}

bool SagaLedger::may_be_aborted(const std::string& xid) const {
    const Saga& saga = sagas_.at(xid);
    return !saga.was_committed && std::ranges::none_of(saga.steps, [](const Step& step) {
        return step.spec.step->pivot && step.is_done;
    });
}

std::string SagaLedger::name_of_step(const std::string& xid, std::size_t step) const {
    const auto found = sagas_.find(xid);
    return found == sagas_.end() || step >= found->second.steps.size()
               ? ""
               : found->second.steps[step].spec.step->name;
}

bool SagaLedger::has_no_trace_of_abort(const std::string& xid) const {
    const Saga& saga = sagas_.at(xid);
    return !saga.was_committed && std::ranges::none_of(saga.steps, &Step::is_undone);
}

bool SagaLedger::is_lost(const std::string& xid) const {
    const auto found = sagas_.find(xid);
    return found != sagas_.end() && !found->second.is_begun && !found->second.has_ended;
}

// ---------------------------------------------------------------- participants

void SagaLedger::calling(const core::ParticipantCall& call) {
    const auto found = sagas_.find(call.key.xid.value());
    if (found == sagas_.end() || !found->second.is_begun) {
        throw Violation("S5: a step of " + call.key.xid.value() + " before BEGIN is in the log");
    }
    Saga& saga = found->second;
    const core::StepRun run = core::step_run_of(call.key.branch);
    if (run.step >= saga.steps.size()) {
        throw Violation("S5: a step of " + call.key.xid.value() + " before ENLIST is in the log");
    }
    Step& step = saga.steps[run.step];
    if (call.key.operation != core::Operation::commit_one_phase &&
        call.key.operation != core::Operation::prepare) {
        check_ending_of_hold(saga, call);
        return;
    }
    const std::string what =
        call.key.xid.value() + ", " + (run.undo ? "undo of " : "") + step.spec.step->name;
    if (call.target->paused && !call.joined) {
        throw Violation("a paused participant is called: " + what);
    }
    std::optional<std::string>& payload = run.undo ? step.undo_payload : step.payload;
    const std::string sent = calls::payload_of(call);
    const std::string& first = payload ? *payload : payload.emplace(sent);
    const bool may_get_late_result =
        exempt::forced_settlement.covers(std::ranges::any_of(saga.steps, &Step::is_forced));
    if (first != sent && !may_get_late_result &&
        !(run.undo && step.has_sealing_undo())) { // which uses no result: see E2
        throw Violation("S8: another payload than before: " + what + ": " + first + ", " + sent);
    }
    if (exempt::second_use.covers(saga.uses > 1)) {
        return; // a leader that was replaced long ago may still speak of the earlier one
    }
    if (run.undo) {
        check_undo(saga, run.step, what);
    } else if (!exempt::restored_work.covers(saga.was_restored) ||
               saga.decision != core::Outcome::aborted) {
        check_step(saga, run.step, what);
    }
}

void SagaLedger::check_ending_of_hold(const Saga& saga, const core::ParticipantCall& call) const {
    const Step& step = saga.steps[core::step_run_of(call.key.branch).step];
    const bool commits = call.key.operation == core::Operation::commit;
    const bool ends_it =
        step.spec.step->hold && (commits || call.key.operation == core::Operation::abort);
    const core::Outcome needed = commits ? core::Outcome::committed : core::Outcome::aborted;
    if (ends_it && !exempt::second_use.covers(saga.uses != 1) && saga.decision != needed) {
        throw Violation("S4: a step on hold is ended before the log decides: " +
                        call.key.xid.value() + ", " + step.spec.step->name);
    }
}

void SagaLedger::check_step(const Saga& saga, std::size_t step, const std::string& what) const {
    for_each(saga.steps[step].before, [&](std::size_t earlier) {
        const Step& one = saga.steps[earlier];
        if (!one.has_happened() && !one.may_be_settled) {
            throw Violation("S5: it is begun before " + one.spec.step->name + " is done: " + what);
        }
        if (one.spec.step->is_plain() && !one.is_logged_as_done && !one.may_be_settled &&
            !exempt::restored_work.covers(saga.was_restored)) {
            throw Violation("E2: it is begun before the log has the result of " +
                            one.spec.step->name + ": " + what);
        }
        if (one.spec.step->pivot && saga.decision != core::Outcome::committed) {
            throw Violation("S5: it is begun before the log says that it is committed: " + what);
        }
    });
}

void SagaLedger::check_undo(const Saga& saga, std::size_t step, const std::string& what) const {
    if (saga.decision != core::Outcome::aborted) {
        throw Violation("S4: before the log says that it is aborted: " + what);
    }
    const bool seals = saga.steps[step].has_sealing_undo();
    if (!saga.steps[step].is_done && !seals) {
        throw Violation("S4: it was never done: " + what);
    }
    if (saga.steps[step].spec.step->is_plain() && !saga.steps[step].is_logged_as_done && !seals) {
        throw Violation("E3: the log does not know that it is done: " + what);
    }
    for (std::size_t i = step + 1; i < saga.steps.size(); ++i) {
        const Step& later = saga.steps[i];
        const core::StepSet waits_for = is_held_up(saga, i) ? later.spec.step->uses : later.before;
        if ((waits_for & core::step_bit(step)) != 0 && later.is_left() && !later.may_be_settled &&
            !exempt::restored_work.covers(saga.was_restored)) {
            throw Violation("S4: before " + later.spec.step->name + " is undone: " + what);
        }
    }
}

/// A call that waits for a registration is tried again after at most half of `silence_holds_up`.
bool SagaLedger::may_be_awaited_at(const core::ParticipantName& name, Milliseconds moment) const {
    const auto registered = registered_at_.find(name);
    return moment <= timeline_.now() &&
           (awaited_.contains(name) || (registered != registered_at_.end() &&
                                        registered->second + silence_holds_up / 2 >= moment));
}

bool SagaLedger::is_held_up(const Saga& saga, std::size_t step) const {
    const core::Step& spec = *saga.steps[step].spec.step;
    const bool may_be_silent = (spec.is_plain() || spec.has_plain_undo() || calls_may_be_parked_) &&
                               saga.decision &&
                               timeline_.now() >= saga.decided_at + silence_holds_up;
    // A timer or the answer of another step may make the leader look again between two failures.
    const std::optional<Milliseconds>& fails_since = saga.steps[step].fails_since;
    const bool has_failed_for_long =
        fails_since && timeline_.now() - *fails_since >= silence_holds_up * 3 / 4;
    // The calls that find out about a step may be parked before the saga is decided.
    const std::optional<Milliseconds>& asked_at = saga.steps[step].first_asked_at;
    const bool may_be_parked = calls_may_be_parked_ && !saga.steps[step].is_logged_as_done &&
                               asked_at && timeline_.now() >= *asked_at + silence_holds_up;
    const bool lacks_service =
        may_be_awaited_at(saga.steps[step].spec.participant,
                          std::max(saga.begun_at + silence_holds_up, saga.decided_at)) ||
        (spec.undo &&
         may_be_awaited_at(spec.undo->participant, saga.decided_at + silence_holds_up));
    bool held_up = saga.steps[step].is_stuck || may_be_silent || has_failed_for_long ||
                   may_be_parked || (saga.decision && lacks_service);
    for (std::size_t later = step + 1; later < saga.steps.size(); ++later) {
        const bool is_used = (saga.steps[later].spec.step->uses & core::step_bit(step)) != 0;
        held_up |= is_used && is_held_up(saga, later);
    }
    return exempt::stuck_step.covers(held_up);
}

void SagaLedger::asked(std::uint64_t node, const core::CallKey& call, Milliseconds now) {
    const core::StepRun run = core::step_run_of(call.branch);
    const std::tuple about{node, call.xid.value(), run.step, run.undo};
    silence_.try_emplace(about, now).first->second.attempt = call.attempt;
    if (const auto saga = sagas_.find(call.xid.value()); saga != sagas_.end()) {
        Step& step = saga->second.steps.at(run.step);
        step.first_asked_at = step.first_asked_at.value_or(now);
    }
}

void SagaLedger::heard(std::uint64_t node, const core::CallResult& result, Milliseconds now) {
    const std::string& xid = result.key.xid.value();
    const auto found = sagas_.find(xid);
    if (found == sagas_.end()) {
        return;
    }
    const core::StepRun run = core::step_run_of(result.key.branch);
    const std::tuple about{node, xid, run.step, run.undo};
    if (!std::holds_alternative<core::CallResult::Unknown>(result.answer) &&
        !std::holds_alternative<core::CallResult::Later>(result.answer)) {
        Step& step = found->second.steps.at(run.step);
        if (const auto silence = silence_.find(about);
            silence == silence_.end() || silence->second.attempt == result.key.attempt) {
            silence_.erase(about);
            // If the service has registered late, an undo may have overtaken this step, and may
            // still wait in the queue of its participant.
            const auto registered = registered_at_.find(step.spec.participant);
            step.is_stuck |= step.is_awaited && found->second.decision == core::Outcome::aborted &&
                             registered != registered_at_.end() && step.fails_since &&
                             registered->second - *step.fails_since >= silence_holds_up * 3 / 4;
            step.fails_since.reset();
            step.is_awaited = false;
        }
        hear_of_hold(found->second, step, result);
        note_undoing(xid, found->second);
        return;
    }
    // The first call may have waited for its turn.
    const Milliseconds since =
        silence_.try_emplace(about, now, result.key.attempt).first->second.since;
    found->second.steps.at(run.step).is_stuck |= now - since >= silence_holds_up / 2;
    if (Step& step = found->second.steps.at(run.step); !step.is_awaited) {
        step.fails_since = since;
    }
}

/// A forgotten saga is submitted again, and a participant is silent until the deadline. A step that
/// the first use has confirmed there cannot be released, and the leader raises an alarm.
void SagaLedger::hear_of_hold(const Saga& saga, Step& step, const core::CallResult& result) {
    if (!step.spec.step->hold) {
        return;
    }
    const auto* vote = std::get_if<core::CallResult::Voted>(&result.answer);
    const bool is_refusal = std::holds_alternative<core::CallResult::Refused>(result.answer);
    if (result.key.operation == core::Operation::prepare) {
        step.was_refused |= is_refusal || (vote != nullptr && vote->vote == core::Vote::no);
    } else if (result.key.operation == core::Operation::abort) {
        step.stays |= is_refusal && exempt::confirmed_hold.covers(saga.uses > 1) && step.is_done &&
                      !step.was_refused;
    }
}

void SagaLedger::alarmed(const core::CallKey& call) {
    const auto found = sagas_.find(call.xid.value());
    if (found != sagas_.end() && call.operation == core::Operation::abort) {
        found->second.steps.at(core::step_run_of(call.branch).step).has_alarm = true;
    }
}

std::size_t SagaLedger::steps_that_stay() const {
    std::size_t count = 0;
    for (const auto& [xid, saga] : sagas_) {
        count += static_cast<std::size_t>(std::ranges::count_if(saga.steps, &Step::stays));
    }
    return count;
}

bool SagaLedger::is_used_again(const std::string& xid) const {
    const auto found = sagas_.find(xid);
    return found != sagas_.end() && found->second.uses > 1;
}

void SagaLedger::reserved(const std::string& xid, core::BranchNumber branch) {
    Saga& saga = sagas_.at(xid);
    saga.steps.at(core::step_run_of(branch).step).was_reserved = true;
    if (saga.has_ended) {
        throw Violation("S3: a step is reserved after the end: " + xid);
    }
}

void SagaLedger::released(const std::string& xid) const {
    const Saga& saga = sagas_.at(xid);
    if (saga.decision == core::Outcome::committed) {
        throw Violation("S2: a step is released, and the saga is committed: " + xid);
    }
}

void SagaLedger::looked(const std::string& xid, core::BranchNumber branch) {
    sagas_.at(xid).steps.at(core::step_run_of(branch).step).has_looked = true;
}

bool SagaLedger::has_own_outcome(const std::string& xid, core::BranchNumber branch) const {
    return knows(xid) && !sagas_.at(xid).steps.at(core::step_run_of(branch).step).spec.step->hold;
}

void SagaLedger::told_committed(const std::string& xid, core::BranchNumber branch) const {
    const core::StepRun run = core::step_run_of(branch);
    const Step& step = sagas_.at(xid).steps.at(run.step);
    // A group that has forgotten the steps answers with the outcome of the saga.
    if (!(run.undo ? step.is_undone : step.has_happened()) && !step.is_settled) {
        throw Violation("S7: a run without an effect is told that it is committed: " + xid + ", " +
                        step.spec.step->name);
    }
}

void SagaLedger::sealed(const std::string& xid, std::size_t step) {
    Step& one = sagas_.at(xid).steps.at(step);
    one.is_sealed = true;
    needing_help_.erase({xid, one.spec.step->name});
}

void SagaLedger::ended(const std::string& xid, core::BranchNumber branch, core::Outcome outcome) {
    Saga& saga = sagas_.at(xid);
    const core::StepRun run = core::step_run_of(branch);
    const std::string& name = saga.steps.at(run.step).spec.step->name;
    saga.steps[run.step].has_outcome |= !run.undo;
    if (outcome == core::Outcome::aborted) {
        if (run.undo || saga.decision == core::Outcome::committed) {
            needing_help_.emplace(xid, name);
        }
        saga.steps[run.step].is_stuck |= run.undo;
        return;
    }
    needing_help_.erase({xid, name});
    if (run.undo) {
        undone(saga, run.step, xid + ", undo of " + name);
    } else {
        done(saga, run.step, xid + ", " + name);
    }
    note_undoing(xid, saga);
}

void SagaLedger::done(Saga& saga, std::size_t number, const std::string& what) {
    Step& step = saga.steps[number];
    if (step.is_done) {
        throw Violation("S1: it takes effect twice: " + what);
    }
    if (step.is_settled && !exempt::forced_settlement.covers(step.is_forced)) {
        throw Violation("S1: it takes effect after a person has seen to it: " + what);
    }
    const bool is_given_up =
        step.may_be_given_up() && !saga.was_committed &&
        (saga.decision || saga.has_ended); // a restored group may have lost the decision
    if (saga.has_ended && !is_given_up && !exempt::forced_settlement.covers(step.is_forced)) {
        throw Violation("S3: it takes effect after the end: " + what);
    }
    if (step.spec.step->pivot && saga.decision == core::Outcome::aborted) {
        throw Violation("S6: the pivot takes effect, and the log says aborted: " + what);
    }
    if (step.spec.step->hold && !saga.was_committed) {
        throw Violation("S2: it is confirmed, and the saga was never committed: " + what);
    }
    for_each(step.before, [&](std::size_t earlier) {
        if (saga.steps[earlier].is_undone && !is_held_up(saga, number) &&
            !exempt::restored_work.covers(saga.was_restored) && !is_given_up) {
            throw Violation("S4: it takes effect after " + saga.steps[earlier].spec.step->name +
                            " was undone: " + what);
        }
    });
    step.is_done = true;
    booked_[step.spec.participant.value()] += step.amount;
}

void SagaLedger::undone(Saga& saga, std::size_t number, const std::string& what) {
    Step& step = saga.steps[number];
    if (step.is_undone) {
        throw Violation("S1: it takes effect twice: " + what);
    }
    if (step.is_settled && !exempt::forced_settlement.covers(step.is_forced)) {
        throw Violation("S1: it takes effect after a person has seen to it: " + what);
    }
    if (saga.must_stay()) {
        throw Violation("S11: an earlier use of the xid has committed: " + what);
    }
    step.is_undone = true;
    booked_[who_undoes(step.spec).value()] -= step.amount;
}

void SagaLedger::note_undoing(const std::string& xid, const Saga& saga) {
    if (saga.decision == core::Outcome::aborted &&
        std::ranges::any_of(saga.steps, &Step::is_left)) {
        undoing_.insert(xid);
    } else {
        undoing_.erase(xid);
    }
}

std::int64_t SagaLedger::left_to_people() const {
    std::int64_t sum = 0;
    for (const auto& [xid, saga] : sagas_) {
        if (saga.is_left_to_people || std::ranges::any_of(saga.steps, &Step::is_settled) ||
            std::ranges::any_of(saga.steps, &Step::stays)) {
            for (const Step& step : saga.steps) {
                sum += step.is_done && !step.is_undone ? step.amount : 0;
            }
        }
    }
    return sum;
}

} // namespace concordat::simulation
