// Clients that submit sagas, and the operator who looks after those that cannot go on.

#include "tests/simulation/exemptions.hpp"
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
        const bool all_would_hold = is_last && held == core::step_bit(i) - 1; // the API rejects it
        if (i < pivot && !all_would_hold && timeline_.chance(250)) {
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

/// Of some branches and steps on hold. As in the API, a step that uses one on hold asks for it.
void World::ask_for_results(core::BeginRequest& begin) {
    if (!asks_for_results_ || writes_old_log_ || plain_ || !timeline_.chance(600)) {
        return;
    }
    for (core::BranchSpec& branch : begin.branches) {
        branch.wants_result = (!branch.step || branch.step->hold) && timeline_.chance(500);
        if (!branch.step) {
            continue;
        }
        core::Step step = *branch.step;
        for (std::size_t earlier = 0; earlier < begin.branches.size(); ++earlier) {
            core::BranchSpec& used = begin.branches[earlier];
            const bool may_wait = exempt::unproven_abort.covers(
                group_may_be_restored_ &&
                !participants_.at(used.participant.value())->has_library());
            if ((step.after & core::step_bit(earlier)) != 0 && used.step->hold && !may_wait) {
                step.uses |= core::step_bit(earlier);
                used.wants_result = true;
            }
        }
        branch.step = std::make_shared<const core::Step>(std::move(step));
    }
}

/// A program sends the steps one by one, and decides. In a joined transaction all are on hold.
void World::make_interactive(Order& order) {
    order.begin.mode = core::Mode::interactive;
    order.begin.joined = !plain_ && timeline_.chance(400);
    order.carries_votes = order.begin.joined && timeline_.chance(700);
    order.to_enlist = std::exchange(order.begin.branches, {});
    order.wanted = timeline_.chance(150) ? core::Outcome::aborted : core::Outcome::committed;
    order.receipts.emplace();
    for (core::BranchSpec& branch : order.to_enlist) {
        core::Step step;
        step.digest = step.name = branch.step->name;
        step.hold = branch.step->hold || order.begin.joined;
        if (order.begin.joined) {
            step.joined = std::make_shared<const core::JoinedRequest>();
            branch.wants_result = false;
        } else if (!step.hold) {
            step.undo = branch.step->undo.value_or(core::Undo{});
        }
        if (!order.begin.joined || timeline_.chance(950)) { // a response may lose its receipt
            order.receipts->push_back(step.name);
        }
        branch.step = std::make_shared<const core::Step>(std::move(step));
    }
}

/// The part gives the PREPARE to its own database. It comes back with a yes, or without a vote.
void World::carry(const PendingRequest& step, core::ParticipantCall call) {
    orders_.at(step.name).has_carried = true;
    const core::CarriedVote yes{call.epoch, call.key.branch};
    serve_carried(step.node, std::move(call), [this, yes, name = step.name](bool is_yes) {
        if (orders_.contains(name)) {
            orders_.at(name).vote = is_yes ? std::optional{yes} : std::nullopt;
            proceed(name);
        }
    });
}

void World::serve_carried(log::Peer leader, core::ParticipantCall call,
                          std::function<void(bool)> hear) {
    const auto come_back = [is_open = std::make_shared<bool>(true),
                            hear = std::move(hear)](bool is_yes) {
        if (std::exchange(*is_open, false)) {
            hear(is_yes);
        }
    };
    timeline_.after(timeline_.between(100, 3'000), [come_back] { come_back(false); });
    call.joined = false; // see World::call
    reach(call.participant.value())
        .serve(call, [this, come_back, leader](const core::CallResult& result) {
            const auto* voted = std::get_if<core::CallResult::Voted>(&result.answer);
            // A real part has claimed the branch itself, so no other use can own it.
            const bool is_own = voted != nullptr && voted->vote == Vote::yes &&
                                !ledger_.has_begun_again(result.key.xid.value());
            if (is_own) {
                ledger_.sagas().heard(leader, result, timeline_.now());
            }
            timeline_.after(delay(), [come_back, is_own] { come_back(is_own); });
        });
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
    if (timeline_.chance(500) ||
        exempt::restored_plain_calls.covers(plain_ && group_may_be_restored_)) {
        ask(leader(), std::move(pending), core::RetryRequest{core::Xid{xid}, "operator", "test"});
    } else {
        const bool force =
            !exempt::forced_settlement.covers(plain_ || cutter_ || group_may_be_restored_) &&
            timeline_.chance(300);
        ledger_.sagas().settling(xid, step, force);
        ask(leader(), std::move(pending),
            core::SettleRequest{core::Xid{xid}, step, force, "operator", "test", std::nullopt});
    }
}

} // namespace concordat::simulation
