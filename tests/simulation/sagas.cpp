// Clients that submit sagas, and the operator who looks after those that cannot go on.

#include "tests/simulation/world.hpp"

#include <iterator>

namespace concordat::simulation {

/// One to four steps that move money between participants, some of them side by side, perhaps with
/// a pivot; some are only reserved until the decision. A step with nothing to undo only looks,
/// unless it is the pivot or comes behind it.
void World::make_saga(core::BeginRequest& begin) {
    const auto somebody = [this] {
        return core::ParticipantName{
            participant_names[timeline_.pick(std::size(participant_names))]};
    };
    begin.protocol = core::Protocol::saga;
    const std::size_t count = 1 + timeline_.pick(4);
    const std::size_t pivot = timeline_.pick(2 * count); // there may be none
    std::int64_t rest = 0;
    core::StepSet held = 0;
    for (std::size_t i = 0; i < count; ++i) {
        const bool is_last = i + 1 == count;
        core::Step step;
        step.name = "s" + std::to_string(i);
        step.pivot = i == pivot;
        for (std::size_t earlier = 0; earlier < i; ++earlier) {
            step.after |= timeline_.chance(400) ? core::step_bit(earlier) : 0;
        }
        step.uses = timeline_.chance(300) ? step.after & ~held : 0;
        if (i < pivot && !is_last && timeline_.chance(250)) {
            step.hold = true;
            held |= core::step_bit(i);
        } else if (i < pivot && (is_last || timeline_.chance(800))) {
            step.undo.emplace();
            if (timeline_.chance(150)) {
                step.undo->participant = somebody();
            }
        }
        std::int64_t amount = 0;
        if (is_last) {
            amount = -rest;
        } else if (step.undo || step.hold || i >= pivot) {
            amount = static_cast<std::int64_t>(timeline_.pick(50));
        }
        rest += amount;
        begin.branches.push_back(
            {somebody(), std::make_shared<const std::string>(std::to_string(amount)), std::nullopt,
             std::make_shared<const core::Step>(std::move(step))});
    }
}

/// Steps and undos that are refused after the decision: now and then somebody has them tried again
/// at once, or does them by hand.
void World::help_sagas() {
    const auto& waiting = ledger_.sagas().needing_help();
    if (waiting.empty() || leader() == 0 || !timeline_.chance(100)) {
        return;
    }
    const auto& [xid, step] =
        *std::next(waiting.begin(), static_cast<std::ptrdiff_t>(timeline_.pick(waiting.size())));
    PendingRequest pending;
    pending.kind = PendingRequest::Kind::interference;
    pending.xid = xid;
    // Only the log knows what is settled at a plain service, and a restored group has lost that.
    if (timeline_.chance(500) || (plain_ && group_may_be_restored_)) {
        ask(leader(), std::move(pending), core::RetryRequest{core::Xid{xid}, "operator", "test"});
    } else {
        ledger_.sagas().settling(xid, step);
        ask(leader(), std::move(pending),
            core::SettleRequest{core::Xid{xid}, step, false, "operator", "test", std::nullopt});
    }
}

} // namespace concordat::simulation
