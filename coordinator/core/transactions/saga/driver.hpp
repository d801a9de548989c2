#pragma once

// Drives each saga from its BEGIN to its END, as its plan says (plan.hpp).
//
// Whatever a leader does not know, it asks participants again: for each step, and for each undo,
// they keep for ever what became of it. So only two entries are waited for, BEGIN and DECIDE. And
// an undo is sent for a step only that is known to be done: those that may or may not have happened
// are sealed first, and then never will.
//
// ParticipantSteps talks to participants. Plain services keep nothing for ever, and PlainSteps
// finds out what became of their calls. Both return a StepResult, and the driver alone ends a step
// (step_state.hpp).
//
// driver.cpp: what is called and decided; step_results.cpp: what follows from answers;
// plain_calls.cpp: what plain services add to that; notes.cpp: what is logged of steps; delays.cpp:
// when steps start; settling.cpp: what people say; requests.cpp: begin and commit;
// repeated_sagas.cpp: repetitions of a lost or forgotten saga; carried_votes.cpp: joined
// steps whose participants vote without a call; open_parts.cpp: joined steps that take further
// requests.
//
// Sources: Garcia-Molina & Salem 1987 (sagas); the order of sealing and deciding is that of
// tests/models/saga.pml.

#include "coordinator/core/registry.hpp"
#include "coordinator/core/transactions/calls/branch_calls.hpp"
#include "coordinator/core/transactions/driver.hpp"
#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/lifecycle.hpp"
#include "coordinator/core/transactions/saga/participant_steps.hpp"
#include "coordinator/core/transactions/saga/plain_steps.hpp"
#include "coordinator/core/transactions/waiting_clients.hpp"

#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

class SagaDriver final : public Driver, LeaderContext {
public:
    SagaDriver(const LeaderContext& context, BranchCalls& calls, WaitingClients& clients,
               Lifecycle& life, Registry& registry, CapabilitySource& secrets)
        : LeaderContext(context),
          calls_(calls),
          clients_(clients),
          life_(life),
          registry_(registry),
          participants_(context, calls),
          plain_(context, calls, registry, secrets) {}

    [[nodiscard]] std::optional<Rejected> check(const BeginRequest& request) const override;
    /// Who does it and who undoes it.
    [[nodiscard]] std::optional<Rejected> check_step(const BranchSpec& step,
                                                     const Metadata& metadata) const;
    void begin(VolatileTransaction& transaction, std::vector<BranchSpec> steps) override;
    void start(VolatileTransaction& transaction) override;
    /// Interactive: one more step, at once.
    void enlist(VolatileTransaction& transaction, BranchSpec step) override;
    [[nodiscard]] std::optional<std::string> commit(VolatileTransaction& transaction,
                                                    const DecideRequest& request) override;
    /// Never: steps may be done.
    [[nodiscard]] bool may_abort(const VolatileTransaction& /*transaction*/) const override {
        return false;
    }
    /// It turns back, unless it can only go forward.
    void abort(VolatileTransaction& transaction, DecisionReason reason,
               std::string detail) override;
    void deadline_passed(VolatileTransaction& transaction) override;
    void woken(VolatileTransaction& transaction) override { advance(transaction); }
    void admitted(VolatileTransaction& transaction) override { advance(transaction); }
    void retry(VolatileTransaction& transaction) override;
    void resume(const TransactionRecord& record) override;
    /// The step is done, or undone, by hand. Why it cannot be; or nothing, and it will be logged.
    [[nodiscard]] std::optional<std::string> settle(VolatileTransaction& transaction,
                                                    std::uint16_t step, SettleRequest&& request);
    /// What a request for a joined step says of its part, of its vote, and of other parts.
    void follow_part(VolatileBranch& branch, const StepRequest& request, bool is_new);
    [[nodiscard]] std::shared_ptr<const ParticipantCall>
    call_to_carry(VolatileBranch& branch) const override;
    /// A person says what became of a call of a plain service. Why that cannot be; or nothing.
    [[nodiscard]] std::optional<std::string> answer(VolatileBranch& branch,
                                                    AnswerRequest&& request);
    /// The service itself says it: done or refused. False: nobody waits for that.
    [[nodiscard]] bool hook(VolatileBranch& branch, CallResult::Answer&& answer);

    [[nodiscard]] BranchNumber called_as(const VolatileBranch& branch) const override;
    [[nodiscard]] VolatileBranch* find(VolatileTransaction& transaction,
                                       BranchNumber called) const override;
    [[nodiscard]] SendDecision gate_call(VolatileBranch& branch, bool is_logged) override;
    void fill(VolatileBranch& branch, ParticipantCall& call) override;
    void answered(VolatileBranch& branch, CallResult& result) override;
    [[nodiscard]] bool is_in_doubt(const VolatileBranch& branch) const override {
        return branch.step == StepState::held;
    }

    void begun(VolatileTransaction& transaction, const TransactionRecord& record) override;
    void enlisted(VolatileTransaction& transaction, const TransactionRecord& record) override;
    void decided(VolatileTransaction& transaction, const TransactionRecord& record) override;

    /// What became of steps travels with whatever else is appended; alone only after a while.
    void propose_late_notes();
    [[nodiscard]] std::optional<Instant> next_timer() const;
    void end_leadership();
    [[nodiscard]] std::size_t needing_help() const noexcept { return needing_help_; }
    [[nodiscard]] std::size_t in_doubt() const noexcept { return plain_.in_doubt(); }

private:
    void add_steps(VolatileTransaction& transaction, const std::vector<BranchSpec>& steps);
    void add_step(VolatileTransaction& transaction, const BranchSpec& action);
    void resume_step(VolatileTransaction& transaction, const TransactionRecord& record,
                     std::size_t step);
    void resume_decided(VolatileTransaction& transaction, const TransactionRecord& record);
    [[nodiscard]] bool needs_room(const VolatileTransaction& transaction) const;
    void deliver(VolatileTransaction& transaction, const SagaProgress& now);
    void start_compensation(VolatileTransaction& transaction, const SagaProgress& now);
    [[nodiscard]] bool is_stuck(const VolatileBranch& branch) const;
    [[nodiscard]] SagaProgress progress(const VolatileTransaction& transaction) const;
    [[nodiscard]] bool may_give_up(const VolatileTransaction& transaction, SagaProgress now) const;
    void advance(VolatileTransaction& transaction);
    void start(VolatileTransaction& transaction, StepSet steps);
    [[nodiscard]] bool was_never_called(const VolatileBranch& branch) const;
    bool close_without_asking(VolatileTransaction& transaction, SagaProgress now);
    void seal(VolatileTransaction& transaction, StepSet steps);
    void undo(VolatileTransaction& transaction, StepSet steps);
    void confirm(VolatileTransaction& transaction, StepSet steps);
    [[nodiscard]] std::optional<std::string> commit_steps(VolatileTransaction& transaction,
                                                          StepSet named);
    /// The caller of a joined transaction cannot mend its list of steps, so a wrong one aborts.
    /// Returns the text if the commit is to be rejected instead.
    [[nodiscard]] std::optional<std::string> steps_differ(VolatileTransaction& transaction,
                                                          std::string why);
    void commit_when_answered(VolatileTransaction& transaction);
    void decide(VolatileTransaction& transaction, Outcome outcome);
    void end(VolatileTransaction& transaction);

    /// Begins, continues or ends the exchange in carried_votes.cpp.
    void follow_vote(VolatileBranch& branch, const StepRequest& request, bool is_new);
    [[nodiscard]] bool may_carry(const VolatileBranch& branch) const;
    void close_parts(VolatileTransaction& transaction, const PartCounts& counts);
    void close_uncounted_parts(VolatileTransaction& transaction, StepSet named);
    void fail_part(VolatileTransaction& transaction, const ParticipantName& participant,
                   const std::string& why);
    void watch_open_parts(VolatileTransaction& transaction);

    /// The step has no effect, in no run.
    static void note_never_done(const VolatileBranch& branch);
    void note_refusals(VolatileTransaction& transaction, DecisionReason reason);
    void warn_of_undos_elsewhere(VolatileTransaction& transaction);
    void ask_to_compare_books(const VolatileBranch& branch, std::string doubt);
    /// True if it has ended an undo.
    bool leave_to_earlier_use(VolatileTransaction& transaction, const SagaProgress& now);

    void take_answer(VolatileBranch& branch, CallResult& result);
    void found(VolatileBranch& branch, StepResult&& finding);
    void again_later(VolatileBranch& branch, CallResult& result);
    [[nodiscard]] bool keep_held_result(VolatileBranch& branch, SharedBytes result);
    void log_later(VolatileTransaction& transaction, StepNote note);
    void lacks_result(VolatileBranch& branch, std::string why);
    void acknowledged(VolatileBranch& branch);
    void succeeded(VolatileBranch& branch, SharedBytes result);
    void refused(VolatileBranch& branch, std::string reason);
    void refused_after_decision(VolatileBranch& branch, std::string reason);
    void closed(VolatileBranch& branch, const std::string& reason);
    void settled(VolatileBranch& branch);
    void log_settled(const VolatileBranch& branch);

    void resume_calls(VolatileTransaction& transaction, std::size_t step, const StepRecord& known,
                      bool is_decided);
    [[nodiscard]] static bool waits_for_person(const VolatileTransaction& transaction);
    [[nodiscard]] StepSet too_early(const VolatileTransaction& transaction,
                                    const SagaProgress& now) const;
    void abort_restored(VolatileTransaction& transaction);
    void refused_by_plain_service(VolatileBranch& branch, std::string reason);
    void leave_to_undo(VolatileTransaction& transaction, std::size_t step);
    void log_answer(VolatileTransaction& transaction, StepEnded&& ended);
    /// No participant is called before all is committed that was proposed so far.
    void wait_for_log(VolatileTransaction& transaction);
    void watch_plain_calls(VolatileTransaction& transaction);
    void wake_when_stuck(VolatileTransaction& transaction);

    [[nodiscard]] bool is_due(VolatileBranch& branch);
    static void note_time(VolatileBranch& branch, WallTime done);

    void note(VolatileBranch& branch, StepEnd how, SharedBytes result = {});
    void log_all_notes(VolatileTransaction& transaction);
    void log_notes(VolatileTransaction& transaction);
    void ask_for_help(VolatileBranch& branch, const std::string& reason);
    void clear_attention(VolatileBranch& branch);

    BranchCalls& calls_;
    WaitingClients& clients_;
    Lifecycle& life_;
    Registry& registry_;
    ParticipantSteps participants_;
    PlainSteps plain_;
    std::vector<VolatileTransaction*> late_notes_;
    Instant late_notes_since_{};
    std::size_t needing_help_ = 0;
};

} // namespace concordat::core
