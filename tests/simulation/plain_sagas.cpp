// The courses with plain services: their sagas, and the operator who looks into their books.

#include "tests/simulation/exemptions.hpp"
#include "tests/simulation/world.hpp"

#include <algorithm>
#include <iterator>

namespace concordat::simulation {
namespace {

/// So long a person gives a hook to come.
constexpr Milliseconds hook_patience = 5'000;

} // namespace

void World::use_plain_services() {
    plain_ = std::make_unique<PlainServices>(PlainServices::Means{
        timeline_, ledger_.sagas(),
        [this](core::HookRequest hook, std::function<void(const core::Reply&)> hear) {
            inquire(leader() != 0 ? leader() : some_voter(), std::move(hook), std::move(hear));
        }});
    clocks_jump_ = timeline_.chance(300);
    if (exempt::plain_promises.covers(clocks_jump_)) {
        plain_->keep_keys();
    }
    look_into_books();
}

/// Most steps go to plain services, and some of them wait a little.
void World::make_plain(core::BeginRequest& begin) {
    const auto some_service = [this] {
        return core::ParticipantName{plain_names[timeline_.pick(std::size(plain_names))]};
    };
    for (core::BranchSpec& branch : begin.branches) {
        core::Step step = *branch.step;
        if (!step.hold && timeline_.chance(700)) {
            branch.participant = some_service();
        }
        if (step.undo && !step.undo->participant.empty() && timeline_.chance(500)) {
            step.undo->participant = some_service();
        }
        if (!step.hold && timeline_.chance(100)) {
            step.delay = std::chrono::milliseconds{timeline_.between(1, 400)};
        }
        branch.step = std::make_shared<const core::Step>(std::move(step));
    }
}

void World::look_into_books() {
    timeline_.after(timeline_.between(300, 1'500), [this] { look_into_books(); });
    if (leader() == 0) {
        return;
    }
    core::ListRequest unfinished;
    unfinished.unfinished = true;
    unfinished.limit = core::max_page;
    inquire(leader(), unfinished, [this, asked = leader()](const core::Reply& reply) {
        const auto* page = std::get_if<core::TransactionPage>(&reply);
        if (page == nullptr) {
            return;
        }
        // The operator may be slow to read the list, and the sagas go on meanwhile.
        const Milliseconds pause = has_had_faults_ && timeline_.chance(500) ? 0 : 1'000;
        timeline_.after(pause, [this, asked, sagas = page->items] {
            if (asked == leader()) {
                for (const core::TransactionView& saga : sagas) {
                    look_after(saga);
                }
            }
        });
    });
}

void World::look_after(const core::TransactionView& saga) {
    // With each request the leader has a turn, in which it may step down.
    const core::TransactionRecord* record =
        leader() == 0 ? nullptr : node(leader()).state().find(saga.xid);
    if (record == nullptr || record->steps.size() != saga.branches.size()) {
        return;
    }
    const bool is_lost = record->begun_index == core::in_lost_group && !record->decision;
    if (is_lost && saga.needs_attention && ledger_.sagas().may_be_aborted(saga.xid.value())) {
        if (plain_->is_quiet()) {
            core::DecideRequest abort{saga.xid,   core::Outcome::aborted, true, "operator",
                                      "restored", core::WaitFor::begun,   {}};
            tell_leader(std::move(abort));
        }
        return;
    }
    for (std::size_t i = 0; i < saga.branches.size(); ++i) {
        const core::StepRecord& step = record->steps[i];
        const bool is_in_doubt = saga.branches[i].phase == core::BranchPhase::in_doubt;
        const bool undo =
            is_in_doubt ? saga.branches[i].is_undo : step.undo_call == core::CallStage::accepted;
        const PlainServices::Work work{saga.xid.value(), i, undo};
        const bool is_accepted = (undo ? step.undo_call : step.call) == core::CallStage::accepted;
        // A job may outlast the deadline, and may have ended since the list was made.
        if (is_in_doubt && !plain_->was_accepted(work) && !has_had_faults_) {
            throw Violation("E5: nothing has gone wrong, and a person is asked about " +
                            saga.xid.value());
        }
        if (plain_->is_running(work) || !(is_in_doubt || is_accepted) ||
            (!is_in_doubt &&
             timeline_.now() < waits_for_hook_.try_emplace(work, timeline_.now()).first->second +
                                   hook_patience)) {
            continue;
        }
        const auto result = plain_->look_up(work);
        if (!result && exempt::restored_plain_calls.covers(group_may_be_restored_ &&
                                                           !plain_->was_restored())) {
            continue; // the next call would have a key that the restored group does not know
        }
        ++questions_;
        const core::AnswerRequest answer{
            saga.xid,
            saga.branches[i].step,
            undo,
            result.has_value(),
            result && !undo ? std::make_shared<const std::string>(*result) : nullptr,
            "operator",
            "books at " + std::to_string(timeline_.now()),
            saga.branches[i].call};
        tell_leader(answer);
        if (answer.call && !answer.is_done) { // a copy may arrive when the next call is in doubt
            timeline_.after(timeline_.pick(8'000), [this, answer] { tell_leader(answer); });
        }
    }
}

/// At once, or never: what a person has seen is true only now.
void World::tell_leader(core::ClientRequest request) {
    if (leader() != 0 && !node(leader()).is_paused()) {
        node(leader()).request(core::RequestToken{++last_token_}, std::move(request));
    }
}

} // namespace concordat::simulation
