#include "coordinator/core/transactions/saga/records.hpp"

#include "coordinator/core/transactions/saga/plan.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// Interactive sagas: a program may go on after a step was refused.
StepSet never_done(const Decide& decision) {
    StepSet steps = 0;
    for (const BranchNumber step : decision.without_effect) {
        steps |= step_bit(step.value());
    }
    return steps;
}

/// No other saga needs to know when its steps were done.
bool has_delays(const TransactionRecord& record) {
    return std::ranges::any_of(record.begin.branches, [](const BranchSpec& branch) {
        return branch.step->delay != Duration::zero();
    });
}

/// Any call of a plain service that is still open may have been made.
void note_lost_calls(const TransactionRecord& record, std::size_t number, StepRecord& known) {
    const Step& step = *record.begin.branches[number].step;
    // Until a person has decided, a step that was done may as well be undone.
    const bool is_open = !known.how || (known.how == StepEnd::done && !is_decided(record.state));
    if (step.is_plain() && is_open) {
        known.call = CallStage::lost;
    }
    if (step.has_plain_undo() && (!known.how || known.how == StepEnd::done)) {
        known.undo_call = CallStage::lost;
    }
}

void note_ends(TransactionRecord& record, StepSet steps, StepEnd how) {
    for (std::size_t i = 0; i < record.steps.size(); ++i) {
        std::optional<StepEnd>& known = record.steps[i].how;
        const bool is_open = how == StepEnd::done ? !known : known == StepEnd::done;
        if (is_open && (steps >> i & 1U) != 0) {
            known = how;
            record.steps[i].at = has_delays(record) ? decision_of(record).at : WallTime{};
        }
    }
}

} // namespace

void note_new_steps(TransactionRecord& record) {
    if (record.begin.protocol == Protocol::saga) {
        record.steps.resize(record.begin.branches.size());
        if (record.begun_index == in_lost_group) { // its program may have come as far before
            note_lost_calls(record, record.steps.size() - 1, record.steps.back());
        }
    }
}

void note_begin_of_step(TransactionRecord& record, const StepBegun& begun) {
    StepRecord& step = record.steps[begun.step];
    (begun.undo ? step.undo_call : step.call) = begun.stage;
    (begun.undo ? step.undo_run : step.run) = begun.run;
    step.at = begun.at;
    step.poll_target = begun.poll_target;
}

void note_end_of_step(TransactionRecord& record, StepEnded&& ended) {
    StepRecord& step = record.steps[ended.step];
    (ended.undo ? step.undo_call : step.call) = CallStage::none;
    step.poll_target = nullptr;
    if (ended.how == StepEnd::refused && !ended.for_good) {
        std::uint16_t& run = ended.undo ? step.undo_run : step.run;
        run = std::max<std::uint16_t>(run, ended.run + 1);
        return;
    }
    if (step.how == StepEnd::refused) { // its undo seals, and the reason is no result
        step.result = nullptr;
    }
    step.how = ended.how;
    if (ended.how == StepEnd::done || ended.for_good) {
        step.run = ended.run;
        step.result = std::move(ended.result);
        step.at = has_delays(record) ? ended.at : WallTime{};
    }
}

void note_decision_on_steps(TransactionRecord& record) {
    if (!record.steps.empty() && record.state == TransactionState::committing) {
        const SagaPlan plan(record.begin.branches);
        note_ends(record, plan.decisive() & ~never_done(decision_of(record)), StepEnd::done);
    }
}

void note_end_of_steps(TransactionRecord& record) {
    if (record.steps.empty()) {
        return;
    }
    const SagaPlan plan(record.begin.branches);
    if (record.state == TransactionState::committed) {
        note_ends(record, plan.all() & ~never_done(decision_of(record)), StepEnd::done);
    } else {
        note_ends(record, plan.undoable(), StepEnd::undone);
    }
}

TransactionRecord after_restore(TransactionRecord record) {
    const bool has_plain_steps =
        !record.steps.empty() && SagaPlan(record.begin.branches).plain() != 0;
    if (!is_decided(record.state)) {
        record.begun_index = in_lost_group;
        record.evidence = Evidence::none; // this use itself may have committed since
    }
    for (std::size_t i = 0; i < record.steps.size(); ++i) {
        StepRecord& known = record.steps[i];
        if (!is_decided(record.state) && !record.begin.branches[i].step->is_plain()) {
            // Its participant is asked again. A request that is repeated needs the same result.
            known = {.how = {}, .result = has_plain_steps ? known.result : nullptr};
        }
        note_lost_calls(record, i, known);
    }
    return record;
}

std::optional<RefusedStep> refused_step(const TransactionRecord& record) {
    if (record.steps.empty() || !record.decision ||
        record.decision->reason != DecisionReason::participant_refused ||
        record.decision->without_effect.empty()) { // as nodes before 0.4.0 write it
        return std::nullopt;
    }
    const std::size_t step = record.decision->without_effect.front().value();
    // "hotels: no room"
    const BranchSpec& spec = record.begin.branches[step];
    const std::size_t before = spec.participant.value().size() + 2;
    const std::string& detail = record.decision->detail;
    // If the refusal of an external API did not count yet, this step is only closed.
    if (detail.substr(0, detail.find(':')) != spec.participant.value() ||
        (spec.step->is_plain() && !record.steps[step].how)) {
        return std::nullopt;
    }
    return RefusedStep{step, detail.size() > before ? detail.substr(before) : std::string()};
}

} // namespace concordat::core
