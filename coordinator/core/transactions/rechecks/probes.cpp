#include "coordinator/core/transactions/rechecks/probes.hpp"

#include "coordinator/core/transactions/histories/uses.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/two_phase/plan.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

bool tells_of_abort(const CallResult& result) {
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    const auto* refused = std::get_if<CallResult::Refused>(&result.answer);
    return (decided != nullptr && decided->outcome == Outcome::aborted) ||
           (refused != nullptr && refused->outcome == Outcome::aborted);
}

bool is_commit(const TransactionRecord& record) {
    return record.state == TransactionState::committing ||
           record.state == TransactionState::committed;
}

bool is_without_effect(const TransactionRecord& record, std::size_t branch) {
    return std::ranges::count(decision_of(record).without_effect,
                              BranchNumber{static_cast<std::uint16_t>(branch)}) != 0;
}

/// A step that answers after the abort may be done and undone without a note in the log.
bool may_have_been_undone(const TransactionRecord& record, std::size_t branch) {
    const Step* step = record.begin.branches[branch].step.get();
    return record.state == TransactionState::aborted && step != nullptr && step->undo &&
           !step->hold && !record.steps[branch].how && !is_without_effect(record, branch) &&
           record.evidence != Evidence::earlier_use;
}

bool is_undone_in_place(const BranchSpec& step) {
    return !step.step->is_plain() && !step.step->has_plain_undo() &&
           (who_undoes(step) == step.participant ||
            (step.database != DatabaseId{} && step.database == step.undo_database));
}

Probe probe_for(const TransactionRecord& record, std::size_t branch, bool is_undo) {
    const Begin& begin = record.begin;
    const auto number = static_cast<std::uint16_t>(branch);
    Probe probe{{begin.xid,
                 BranchNumber{number},
                 {},
                 record.decision ? record.decision->at : begin.created_at,
                 begin.created_at}};
    probe.was_prepared = !is_one_phase(begin.mode, begin.branches.size());
    if (const Step* step = begin.branches[branch].step.get()) {
        const StepRecord& known = record.steps[branch];
        probe.commit.branch =
            number_of({number, is_undo, is_undo ? std::min(known.undo_run, last_run) : known.run});
        probe.commit.step = step->name;
        probe.was_prepared = step->hold;
        probe.may_be_undone = !is_undo && !is_commit(record);
    }
    return probe;
}

/// This run was refused, and the log need not know the one that was done.
bool goes_to_next_run(BranchNumber& branch) {
    StepRun run = step_run_of(branch);
    if (run.run == last_run) {
        return false;
    }
    ++run.run;
    branch = number_of(run);
    return true;
}

/// The database lacks the undo.
Finding judge_step(Probe& probe, BranchNumber& step, const CallResult& result) {
    if (acknowledges_commit(result)) {
        // `learn` does not say who did the step. `seal` does, and leaves a done step as it is.
        probe.asks_for_step = probe.use.has_value();
        probe.operation = probe.use ? Operation::seal : Operation::commit;
        return probe.is_old ? Finding::absent : Finding::ask_again;
    }
    if (tells_of_abort(result)) {
        probe.is_certain = false;
        return goes_to_next_run(step) ? Finding::ask_again : Finding::unclear;
    }
    if (!std::holds_alternative<CallResult::Done>(result.answer)) {
        return Finding::failed;
    }
    return probe.is_certain ? Finding::absent : Finding::unclear;
}

/// The step is done and the undo is not. The saga owed no undo for the work of another request.
Finding judge_origin(Probe& probe, const Use& own, const CallResult& result) {
    if (std::holds_alternative<CallResult::Later>(result.answer) ||
        std::holds_alternative<CallResult::Unknown>(result.answer)) {
        return Finding::failed;
    }
    if (tells_of_abort(result) || (result.first_use && is_unrelated(result.first_use->use, own))) {
        return Finding::unclear;
    }
    probe.asks_for_step = false;
    probe.operation = Operation::commit;
    return Finding::ask_again;
}

/// `learn` has shown no outcome, and a COMMIT could raise a false alarm at the participant.
Finding judge_without_commit(Probe& probe, const CallResult& result) {
    if (std::holds_alternative<CallResult::NotKnown>(result.answer)) {
        probe.operation = Operation::commit;
        return probe.is_certain && !probe.is_old ? Finding::ask_again : Finding::unclear;
    }
    if (!std::holds_alternative<CallResult::Done>(result.answer) && !tells_of_abort(result)) {
        return Finding::failed;
    }
    probe.asks_for_step = probe.step.has_value();
    return probe.asks_for_step ? Finding::ask_again : Finding::absent;
}

} // namespace

bool has_committed(const TransactionRecord& record, std::size_t branch) {
    const Begin& begin = record.begin;
    if (const Step* step = begin.branches[branch].step.get()) {
        return record.state != TransactionState::aborted &&
               record.steps[branch].how == StepEnd::done && !step->is_plain();
    }
    return is_commit(record) &&
           (is_one_phase(begin.mode, begin.branches.size()) || !is_without_effect(record, branch));
}

bool was_undone(const TransactionRecord& record, std::size_t branch) {
    const Step* step = record.begin.branches[branch].step.get();
    return step != nullptr && step->undo && !step->hold &&
           record.steps[branch].how == StepEnd::undone;
}

std::vector<Probe> probes_of(const ParticipantName& participant, const TransactionRecord& record,
                             bool with_undos) {
    std::vector<Probe> probes;
    for (std::size_t i = 0; i < record.begin.branches.size(); ++i) {
        const BranchSpec& branch = record.begin.branches[i];
        if (branch.participant == participant && has_committed(record, i)) {
            probes.push_back(probe_for(record, i, false));
        }
        const bool is_certain = was_undone(record, i);
        if (!with_undos || !(is_certain || may_have_been_undone(record, i))) {
            continue;
        }
        const bool undoes_here =
            who_undoes(branch) == participant && !branch.step->has_plain_undo();
        if (is_undone_in_place(branch)) {
            if (undoes_here) {
                Probe& undo = probes.emplace_back(probe_for(record, i, true));
                undo.step = probe_for(record, i, false).commit.branch;
                undo.is_certain = is_certain;
            }
        } else if (is_certain && undoes_here) {
            probes.push_back(probe_for(record, i, true));
        } else if (is_certain && branch.participant == participant && !branch.step->is_plain()) {
            probes.push_back(probe_for(record, i, false));
        }
    }
    return probes;
}

bool acknowledges_commit(const CallResult& result) {
    if (result.key.operation == Operation::commit) {
        return std::holds_alternative<CallResult::Done>(result.answer);
    }
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    return result.key.operation != Operation::pre_commit && decided != nullptr &&
           decided->outcome == Outcome::committed;
}

Finding judge(Probe& probe, const CallResult& result, bool is_spot_check) {
    if (probe.operation == Operation::seal && probe.use) {
        return judge_origin(probe, *probe.use, result);
    }
    if (probe.asks_for_step && probe.step) {
        return judge_step(probe, *probe.step, result);
    }
    if (acknowledges_commit(result) || (probe.may_be_undone && tells_of_abort(result))) {
        return Finding::present;
    }
    if (tells_of_abort(result) && !probe.was_prepared && !probe.commit.step.empty() &&
        goes_to_next_run(probe.commit.branch)) {
        return Finding::ask_again;
    }
    const bool has_failed = std::holds_alternative<CallResult::Later>(result.answer) ||
                            (std::holds_alternative<CallResult::Unknown>(result.answer) &&
                             (is_spot_check || !result.has_response));
    if (probe.operation == Operation::commit || has_failed) {
        const bool is_lost = std::holds_alternative<CallResult::Refused>(result.answer);
        return is_lost ? Finding::lost : Finding::failed;
    }
    if (probe.step || probe.is_old) {
        return judge_without_commit(probe, result);
    }
    if (std::holds_alternative<CallResult::NotKnown>(result.answer) && is_spot_check &&
        !probe.was_prepared) {
        return Finding::unclear; // a service that only runs steps gets no COMMIT unasked
    }
    probe.operation = Operation::commit;
    return Finding::ask_again;
}

} // namespace concordat::core
