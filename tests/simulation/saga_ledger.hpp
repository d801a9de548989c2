#pragma once

// What the observer of a run knows of sagas: what the log says of each, and what became of its
// steps at the participants. It throws a Violation as soon as one of the invariants S1 to S8 is
// broken (docs/internals/simulator.md).

#include "coordinator/core/commands.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/transactions/saga/plan.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"
#include "tests/simulation/timeline.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace concordat::simulation {

/// Here leaders have less patience, so that it ends sometimes.
inline constexpr Milliseconds silence_holds_up = 2'000;

/// The plain service whose undo seals.
inline constexpr const char* sealing_service = "bars";

class SagaLedger {
public:
    explicit SagaLedger(const Timeline& timeline) : timeline_(timeline) {}

    // What the log says, when it is applied the first time.

    void begun(const core::Begin& begin);
    void add_step(const std::string& xid, const core::BranchSpec& spec);
    void decided(const std::string& xid, core::Outcome outcome);
    void announced(const core::StepBegun& begun) const;
    void step_ended(const core::StepEnded& ended);
    void ending(const std::string& xid);
    void registered(const core::PutParticipant& put);
    /// The group goes on from this state. It may have lost sagas, or how far they had come.
    void restored(const core::ReplicatedState& state);

    /// Nobody submits them again, and their books stay as they are.
    void leave_lost_ones_to_people();

    /// Cuts and pauses keep calls back. A leader counts that time as silence of the participant.
    void expect_parked_calls() noexcept { calls_may_be_parked_ = true; }

    /// A person asks to settle it. Once its tombstone is written, no leader tries it any more, so
    /// what waits for it goes on before the log says that it is settled.
    void settling(const std::string& xid, const std::string& step, bool by_force);

    // What participants are told, and do.

    void calling(const core::ParticipantCall& call);
    /// A node asks about a step, and what it hears. If that is nothing for long, it undoes others
    /// without the step.
    void asked(std::uint64_t node, const core::CallKey& call, Milliseconds now);
    void heard(std::uint64_t node, const core::CallResult& result, Milliseconds now);
    /// A node has raised an alarm about the answer to this call.
    void alarmed(const core::CallKey& call);
    /// Its client uses the name once more, when the group has forgotten it.
    [[nodiscard]] bool is_used_again(const std::string& xid) const;
    /// In each use, all its steps were bound to databases.
    [[nodiscard]] bool has_ids(const std::string& xid) const { return sagas_.at(xid).has_ids; }
    [[nodiscard]] bool must_stay(const std::string& xid) const {
        return knows(xid) && sagas_.at(xid).must_stay();
    }
    /// Another participant has undone a step, so its own still reports it as done. A retry would
    /// continue with a step that no call has ever reached.
    [[nodiscard]] bool would_resume_after_undo(const std::string& xid) const {
        return knows(xid) && sagas_.at(xid).would_resume_after_undo();
    }
    /// A step on hold is prepared, or rolled back, or had nothing to change.
    void reserved(const std::string& xid, core::BranchNumber branch);
    void released(const std::string& xid) const;
    void looked(const std::string& xid, core::BranchNumber branch);
    /// A run of a step without `hold`, or of an undo, does not share the outcome of its saga.
    [[nodiscard]] bool has_own_outcome(const std::string& xid, core::BranchNumber branch) const;
    /// The answer to an inquiry about such a run. A wrong "aborted" breaks S2, S3 or S10 later.
    void told_committed(const std::string& xid, core::BranchNumber branch) const;
    /// An undo that seals has found nothing to undo.
    void sealed(const std::string& xid, std::size_t step);
    /// A branch of a saga has an outcome at its participant.
    void ended(const std::string& xid, core::BranchNumber branch, core::Outcome outcome);

    [[nodiscard]] bool knows(const std::string& xid) const { return sagas_.contains(xid); }
    [[nodiscard]] bool has_sealing_undo(const std::string& xid, std::size_t step) const {
        return sagas_.at(xid).steps.at(step).has_sealing_undo();
    }
    [[nodiscard]] std::string name_of_step(const std::string& xid, std::size_t step) const;
    /// Steps have taken effect, and the restored group knows nothing of it.
    [[nodiscard]] bool is_lost(const std::string& xid) const;
    /// It was never committed, and no participant can tell of an abort: no step is undone.
    [[nodiscard]] bool has_no_trace_of_abort(const std::string& xid) const;
    [[nodiscard]] bool is_left_to_people(const std::string& xid) const {
        return knows(xid) && sagas_.at(xid).is_left_to_people;
    }
    /// By the books: no lost group has committed it, and its pivot is not done.
    [[nodiscard]] bool may_be_aborted(const std::string& xid) const;
    /// What was aborted is still in effect somewhere.
    [[nodiscard]] bool is_undoing() const noexcept { return !undoing_.empty(); }
    /// Steps and undos that were refused after the decision, by xid and name.
    [[nodiscard]] const std::set<std::pair<std::string, std::string>>&
    needing_help() const noexcept {
        return needing_help_;
    }
    /// What participants have booked, by their names.
    [[nodiscard]] const std::map<std::string, std::int64_t>& booked() const noexcept {
        return booked_;
    }
    /// Of that: what people have to even out, because they have settled a step or one stays.
    [[nodiscard]] std::int64_t left_to_people() const;
    /// The number of steps that an abort has left to an earlier use.
    [[nodiscard]] std::size_t steps_that_stay() const;

private:
    struct Step {
        core::BranchSpec spec;
        std::int64_t amount = 0;
        core::StepSet before = 0; ///< all that must be done before it
        /// Also when it is released since: a leader that has been replaced has not heard of it.
        bool was_reserved = false;
        bool has_looked = false;
        bool is_done = false;
        bool is_undone = false;
        bool is_sealed = false;
        bool has_outcome = false; ///< at its participant, which includes a refusal
        bool is_logged_as_done = false;
        bool is_settled = false;
        bool may_be_settled = false;
        bool is_forced = false; ///< settled without a seal, so a call may still take effect
        /// Its undo was refused, or nobody said anything about it for long.
        bool is_stuck = false;
        /// The first call of those that have all failed.
        std::optional<Milliseconds> fails_since;
        std::optional<Milliseconds> first_asked_at;
        bool is_awaited = false; ///< Its silence began at the restore, before the first call.
        std::optional<std::string> payload; ///< with results, as its participant first got it
        std::optional<std::string> undo_payload;
        bool was_refused = false; ///< on hold: its participant has voted no
        bool stays = false;       ///< it is left to an earlier use
        bool has_alarm = false;   ///< a leader has reported that

        /// There is something that must be undone when the saga is aborted.
        [[nodiscard]] bool is_left() const {
            return is_done && (spec.step->undo || spec.step->hold) && !is_undone && !is_settled &&
                   !stays;
        }
        [[nodiscard]] bool has_sealing_undo() const {
            return spec.step->undo && spec.participant.value() == sealing_service &&
                   spec.participant == core::who_undoes(spec);
        }
        /// An abort does not wait for it: it has nothing to undo.
        [[nodiscard]] bool may_be_given_up() const {
            return spec.step->is_plain() && !spec.step->undo && !spec.step->pivot;
        }
        /// What comes after it may begin.
        [[nodiscard]] bool has_happened() const { return is_done || was_reserved || has_looked; }
    };
    struct Saga {
        std::vector<Step> steps;
        unsigned uses = 0; ///< of its name, by the same request
        bool is_begun = false;
        bool has_ended = false;
        std::optional<core::Outcome> decision;
        bool was_committed = false; ///< perhaps by a group that is lost
        /// It has plain steps, and a restored group finds out about them: by calls in any order.
        bool was_restored = false;
        Milliseconds begun_at = 0;
        Milliseconds decided_at = 0;
        bool is_left_to_people = false;
        bool has_ids = true;
        core::Digest digest; ///< of its first use
        bool has_other_body = false;

        [[nodiscard]] bool would_resume_after_undo() const {
            core::StepSet seem_done = 0;
            bool hides_undo = false;
            bool can_continue = false;
            for (std::size_t i = 0; i < steps.size(); ++i) {
                const Step& step = steps[i];
                const bool is_hidden =
                    step.is_undone && core::who_undoes(step.spec) != step.spec.participant;
                hides_undo |= is_hidden;
                can_continue |= !step.has_outcome && (step.before & ~seem_done) == 0;
                seem_done |= is_hidden || (step.is_done && !step.is_undone) ? core::step_bit(i) : 0;
            }
            return hides_undo && can_continue;
        }
        /// No later use of its name may undo it.
        [[nodiscard]] bool must_stay() const { return was_committed && has_ids; }
    };

    /// A node hears nothing about a step, or about its undo.
    struct Silence {
        Milliseconds since = 0;
        std::uint32_t attempt = 0; ///< The latest one. The node drops the answers to earlier ones.
    };

    void check_ending_of_hold(const Saga& saga, const core::ParticipantCall& call) const;
    static void hear_of_hold(const Saga& saga, Step& step, const core::CallResult& result);
    static void check_end(const std::string& xid, const Saga& saga, const Step& step);
    void check_step(const Saga& saga, std::size_t step, const std::string& what) const;
    void check_undo(const Saga& saga, std::size_t step, const std::string& what) const;
    [[nodiscard]] bool may_be_awaited_at(const core::ParticipantName& name,
                                         Milliseconds moment) const;
    /// It is stuck, or a step is that has used its result.
    [[nodiscard]] bool is_held_up(const Saga& saga, std::size_t step) const;
    void done(Saga& saga, std::size_t number, const std::string& what);
    void undone(Saga& saga, std::size_t number, const std::string& what);
    void note_undoing(const std::string& xid, const Saga& saga);

    const Timeline& timeline_;
    bool calls_may_be_parked_ = false;
    std::map<std::string, Saga> sagas_;
    std::set<std::string> undoing_;
    std::set<std::pair<std::string, std::string>> needing_help_;
    std::map<std::string, std::int64_t> booked_;
    /// The services that a restored group still awaits, and when the others of them registered.
    std::set<core::ParticipantName> awaited_;
    std::map<core::ParticipantName, Milliseconds> registered_at_;
    /// By node, xid, step, and whether it is about the undo.
    std::map<std::tuple<std::uint64_t, std::string, std::uint16_t, bool>, Silence> silence_;
};

/// What a step books: its payload, also where results or what it undoes stand beside it.
[[nodiscard]] std::int64_t amount_in(std::string_view payload);

} // namespace concordat::simulation
