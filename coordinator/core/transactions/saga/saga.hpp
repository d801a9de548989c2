#pragma once

// What the leader knows of a saga, beside its branches: for each step one that does it, and behind
// it one that undoes it.

#include "coordinator/core/transactions/saga/plan.hpp"
#include "coordinator/core/transactions/saga/step_state.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace concordat::core {

using StepNote = std::variant<StepEnded, BranchResult>;

/// Why a saga begins no further step, or a single branch is sealed.
struct TurnedBack {
    DecisionReason reason = DecisionReason::deadline_passed;
    std::string detail;
    std::vector<ParticipantName> because_of;
    Instant gives_up_at{}; ///< sagas: from then on the abort waits for no step but the pivot
};

/// What an operator says of a step.
struct Settlement {
    std::string who;
    std::string why;
};

/// What this leader knows of the calls of a plain service for one step, or for its undo.
struct PlainCalls {
    std::shared_ptr<const PlainService> service;
    const PlainFunction* function = nullptr; ///< of `service`
    SharedBytes poll_target;                 ///< `accepted`: see CallResult::Done
    std::string late_refusal;                ///< it did not count before the deadline
    CallStage stage = CallStage::none;       ///< as the log has it, or soon will
    bool is_unanswered = false;              ///< a call of this run may have had an effect
    bool is_announcing = false;              ///< the next call waits for the log
    bool is_in_doubt = false;                ///< nobody is called until a person has answered
    bool is_overdue = false;                 ///< a person is asked, and the calls go on
    bool was_done = false;                   ///< by the state from which the group was restored
    bool keeps_its_pause = false; ///< also when the service answers others: once was enough
    WallTime first_at{};          ///< of the first call that may have had an effect
    Instant open_since{};         ///< this leader lacks the outcome of a call
    Instant announced_at{};       ///< the latest one
    Instant no_late_call_after{}; ///< from then on no unanswered call can arrive
};

/// A joined step that is prepared only when the caller's work has ended: open_parts.cpp.
struct OpenPart {
    std::uint32_t count = 0; ///< of its requests, as the caller has seen them; 0 until it is closed
    Instant heard_at{};      ///< the owner's latest request, or the closing
};

struct Saga {
    SagaPlan plan;
    std::size_t durable_steps = 0;         ///< interactive: no other one may be called
    std::size_t steps_taken_over = 0;      ///< earlier leaders may have called them
    std::optional<TurnedBack> turned_back; ///< no step is begun any more
    std::optional<StepSet> commit_waits;   ///< interactive: its program has asked to commit these
    std::vector<SharedBytes> results;      ///< by step
    std::vector<StepNote> not_logged;
    StepSet needs_help = 0; ///< refused after the decision, or done with a result of no use
    /// Closed steps that may have been done and undone, or settled.
    StepSet may_be_undone = 0;
    StepSet sealed_by_undo = 0; ///< called, not known as done, and their undos seal
    StepSet in_doubt = 0;       ///< see PlainCalls
    StepSet carried_votes = 0;  ///< joined steps that are not called: their participants vote
    /// Answers of plain services that the log has not committed: nothing may rest on them yet.
    std::size_t answers_on_their_way = 0;
    StepSet delayed = 0;           ///< their branches know `since` when they may start
    std::vector<WallTime> done_at; ///< by step; empty without delays
    std::map<BranchNumber, Settlement> settling;
    std::map<std::uint16_t, OpenPart> open_parts; ///< by step

    [[nodiscard]] const OpenPart* open_part(std::size_t step) const {
        const auto found = open_parts.find(static_cast<std::uint16_t>(step));
        return found == open_parts.end() ? nullptr : &found->second;
    }
};

} // namespace concordat::core
