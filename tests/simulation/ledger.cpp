#include "tests/simulation/ledger.hpp"

#include "coordinator/core/command_declarations.hpp"
#include "coordinator/core/transactions/rechecks/rechecks.hpp"
#include "coordinator/log/encoding/command_codec.hpp"
#include "tests/simulation/exemptions.hpp"

#include <algorithm>
#include <charconv>

namespace concordat::simulation {
namespace {

/// A transaction is remembered by its xid and its idempotency key.
constexpr std::size_t names_of_one = 2;

std::string text_of(core::Outcome outcome) {
    return std::string(name_of(outcome));
}

bool joins_a_hold(const core::Command& command) {
    const auto* locked = std::get_if<core::LockedBegin>(&command);
    return locked != nullptr && locked->locks.front().token != 0;
}

} // namespace

void Ledger::leads(log::Peer node, log::Term term) {
    if (leaders_.emplace(term, node).first->second != node) {
        throw Violation("two leaders in term " + std::to_string(term));
    }
}

void Ledger::applied(const log::Entry& entry, const std::vector<core::Command>& commands) {
    const auto [known, is_new] = history_.emplace(entry.index, entry);
    if (!(known->second == entry)) {
        throw Violation("two nodes applied different entries at " + std::to_string(entry.index));
    }
    if (!is_new) {
        return;
    }
    if (entry.type == log::EntryType::command) {
        state_.reach_level(log::level_of_entry(*entry.bytes));
    }
    for (const core::Command& command : commands) {
        if (const auto* begin = std::get_if<core::Begin>(&command)) {
            begun(*begin);
        } else if (const auto* locked = std::get_if<core::LockedBegin>(&command)) {
            begun(locked->begin);
        } else if (const auto* decide = std::get_if<core::Decide>(&command)) {
            check_no_late_abort(*decide);
            decided(decide->xid.value(), decide->outcome, entry.index);
        } else if (const auto* end = std::get_if<core::End>(&command)) {
            ending(*end);
            check_nothing_is_left(*end);
            sagas_.ending(end->xid.value());
        } else if (const auto* ended = std::get_if<core::StepEnded>(&command)) {
            sagas_.step_ended(*ended);
        } else if (const auto* put = std::get_if<core::PutParticipant>(&command)) {
            sagas_.registered(*put);
        }
        const core::Applied done =
            state_.apply(core::LogIndex{entry.index}, core::Command{command});
        if (done.effect == core::Applied::Effect::changed && done.transaction != nullptr &&
            core::is_finished(done.transaction->state)) {
            ++finished_;
        }
        if (done.moved_locks || core::subject_of(command) == core::Subject::locks) {
            locks_.moved(entry.index, state_.locks(), joins_a_hold(command));
        }
        if (const auto* locked = std::get_if<core::LockedBegin>(&command);
            locked != nullptr && done.effect == core::Applied::Effect::changed &&
            core::is_decided(done.transaction->state)) {
            decided(locked->begin.xid.value(), core::Outcome::aborted, entry.index);
        }
        if (const auto* enlist = std::get_if<core::Enlist>(&command);
            enlist != nullptr && done.effect == core::Applied::Effect::changed) {
            add_branch(enlist->xid.value(), enlist->branch);
            results_.accepted(enlist->xid.value(), done.transaction->begin.branches.size() - 1,
                              enlist->branch);
        } else if (const auto* decide = std::get_if<core::Decide>(&command)) {
            check_first_stands(decide->xid);
        }
    }
    state_.applied_through(core::LogIndex{entry.index});
}

void Ledger::restored(core::SnapshotContent content) {
    was_restored_ = true;
    state_.restore(std::move(content));
    // Nodes with old disks apply their entries again.
    history_.erase(state_.is_restored() ? history_.begin()
                                        : history_.upper_bound(state_.applied_index().value()),
                   history_.end());
    leaders_.clear();
    sagas_.restored(state_);
    results_.restored();
    std::erase_if(decisions_, [this](const auto& decision) {
        const std::string& xid = decision.first;
        const core::TransactionRecord* record = state_.find(core::Xid{xid});
        const bool has_only_name =
            expects_expiry_ && state_.transactions().find_name(core::FinishedNames::Kind::xid, xid);
        const bool is_lost = record == nullptr ? !has_only_name : !core::is_decided(record->state);
        // A saga is asked for again, and ends as before. Only a lost abort that has reached no
        // participant is known to nobody (docs/operating/members-and-backup.md).
        if (exempt::lost_history.covers(is_lost) &&
            (!sagas_.knows(xid) || sagas_.has_no_trace_of_abort(xid))) {
            told_.erase(xid);
        }
        if (is_lost && decision.second.outcome == core::Outcome::aborted) {
            lost_aborts_.insert(xid);
        }
        return is_lost;
    });
    std::erase_if(begun_, [this](const std::string& xid) { return !decisions_.contains(xid); });
}

bool Ledger::reopens(const std::string& xid, const std::string& participant) {
    const std::pair<const std::string, core::Outcome> rollback{participant, core::Outcome::aborted};
    return has_unrecorded_abort(xid) &&
           std::erase_if(ends_[xid], [&](const auto& end) { return end == rollback; }) > 0;
}

void Ledger::begun(const core::Begin& begin) {
    const std::string& xid = begin.xid.value();
    if (state_.find(begin.xid) != nullptr) {
        return; // known: no effect
    }
    // A client may choose the xid of a transaction that is forgotten: another one begins. What
    // participants have ended stays ended (the last line of defence).
    if (decisions_.contains(xid)) {
        if (!may_be_forgotten(xid)) {
            throw Violation("I8: " + xid + " begins again although it must still be known");
        }
        decisions_.erase(xid);
        told_.erase(xid);
        begun_.erase(xid);
        past_ends_[xid].merge(ends_[xid]);
        ends_.erase(xid);
        plans_.erase(xid);
    }
    for (std::size_t number = 0; number < begin.branches.size(); ++number) {
        results_.accepted(xid, number, begin.branches[number]);
    }
    if (begin.protocol == core::Protocol::saga) {
        sagas_.begun(begin);
        return;
    }
    plans_.erase(xid); // of a lost group
    for (const core::BranchSpec& branch : begin.branches) {
        add_branch(xid, branch);
    }
}

void Ledger::add_branch(const std::string& xid, const core::BranchSpec& branch) {
    if (branch.step) {
        sagas_.add_step(xid, branch);
        return;
    }
    std::int64_t amount = 0;
    if (branch.payload) {
        std::from_chars(branch.payload->data(), branch.payload->data() + branch.payload->size(),
                        amount);
    }
    plans_[xid][branch.participant.value()] += amount;
}

void Ledger::decided(const std::string& xid, core::Outcome outcome, log::Index index) {
    if (!decisions_.try_emplace(xid, Decision{outcome, index, finished_}).second) {
        return; // the first one stands
    }
    if (const auto earlier = told_.find(xid);
        earlier != told_.end() && earlier->second != outcome) {
        throw Violation("I4: somebody was told that " + xid + " is " + text_of(earlier->second) +
                        " before the log decides something else");
    }
    sagas_.decided(xid, outcome);
    if (outcome == core::Outcome::aborted) {
        ++aborted_;
    } else {
        ++committed_;
        // What a participant has carried out under this name before, it does not carry out again.
        const auto past = past_ends_.find(xid);
        for (const auto& [participant, amount] : plans_[xid]) {
            if (past == past_ends_.end() || !past->second.contains(participant)) {
                expected_[participant] += amount;
            }
        }
    }
    for (const auto& [participant, its_outcome] : ends_[xid]) {
        if (its_outcome != outcome && !may_miss_commit(xid, outcome)) {
            throw Violation("I4: the log decides that " + xid + " is " + text_of(outcome) +
                            ", and it is " + text_of(its_outcome) + " at " + participant);
        }
    }
}

bool Ledger::may_miss_commit(const std::string& xid, core::Outcome logged) const {
    return exempt::second_use.covers(expects_repetitions_ && has_begun_again(xid) &&
                                     logged == core::Outcome::aborted);
}

/// Q4: after PRECOMMIT only the participants may still abort.
void Ledger::check_no_late_abort(const core::Decide& decide) const {
    const core::TransactionRecord* record = state_.find(decide.xid);
    if (record != nullptr && record->state == core::TransactionState::precommitted &&
        decide.outcome == core::Outcome::aborted &&
        decide.reason != core::DecisionReason::participants_terminated) {
        throw Violation("Q4: the coordinator aborts " + decide.xid.value() +
                        " although PRECOMMIT is in the log");
    }
}

void Ledger::check_first_stands(const core::Xid& xid) const {
    const core::TransactionRecord* record = state_.find(xid);
    const auto first = decisions_.find(xid.value());
    // An inquiry may arrive after the group has forgotten the commit, and leaves a tombstone.
    if (record == nullptr || exempt::late_inquiry.covers(record->begin.digest.empty() &&
                                                         may_be_forgotten(xid.value()))) {
        return;
    }
    if (record->decision && first != decisions_.end() &&
        record->decision->outcome != first->second.outcome) {
        throw Violation("I4: " + xid.value() + " was decided, and a later decision replaces it");
    }
}

/// C8: a commit may be forgotten from now on, so everybody must have it.
void Ledger::ending(const core::End& end) const {
    const core::TransactionRecord* record = state_.find(end.xid);
    const std::string& xid = end.xid.value();
    if (record == nullptr || record->state != core::TransactionState::committing ||
        sagas_.knows(xid)) {
        return;
    }
    const auto& spared = record->decision->without_effect;
    const auto ends = ends_.find(xid);
    const auto past = past_ends_.find(xid);
    for (std::size_t i = 0; i < record->begin.branches.size(); ++i) {
        const std::string& name = record->begin.branches[i].participant.value();
        const bool has_ended = (ends != ends_.end() && ends->second.contains(name)) ||
                               (past != past_ends_.end() && past->second.contains(name));
        const core::BranchNumber number{static_cast<std::uint16_t>(i)};
        // A repetition that follows an earlier commit has not heard who only looks.
        const bool has_looked =
            record->decision->reason == core::DecisionReason::participants_terminated &&
            record->begin.protocol == core::Protocol::two_phase && plans_.at(xid).at(name) == 0;
        if (!has_ended && !has_looked && std::ranges::find(spared, number) == spared.end()) {
            throw Violation("C8: the commit of " + xid + " ends, and " + name + " has not got it");
        }
    }
}

/// L8: whoever has its locks next must find no branch of it prepared.
void Ledger::check_nothing_is_left(const core::End& end) const {
    const std::string& xid = end.xid.value();
    if (state_.locks().find(end.xid) != nullptr && !exempt::restored_work.covers(was_restored_) &&
        !sagas_.knows(xid) && is_prepared_(xid)) {
        throw Violation("L8: " + xid + " gives its locks back, and a participant has it prepared");
    }
}

std::uint64_t Ledger::token_of(const std::string& lock) const {
    const core::LockTable::Lock* held = state_.locks().find_lock(lock);
    return held == nullptr || held->holders.empty() ? 0 : held->token;
}

void Ledger::told_ballot(const core::BallotReply& reply) const {
    const core::TransactionRecord* record = state_.find(reply.xid);
    if (reply.granted && record != nullptr && record->acceptor &&
        record->acceptor->promised < reply.promised) {
        throw Violation("Q1: the group grants a ballot that is not in the log: " +
                        reply.xid.value());
    }
}

void Ledger::told_held(const core::ClaimReply& reply) const {
    const log::Entry* entry = find(locks_.told_held(reply));
    if (entry != nullptr && !is_durable_(*entry)) {
        throw Violation("L4: the claim " + reply.claim.id +
                        " is told to hold before it is durable");
    }
}

void Ledger::check_decided(const std::string& xid, core::Outcome outcome) const {
    const auto decision = decisions_.find(xid);
    if (decision == decisions_.end() || decision->second.outcome != outcome) {
        throw Violation("I3: a participant is told that " + xid + " is " + text_of(outcome) +
                        ", which the log does not say");
    }
}

void Ledger::calling(const core::ParticipantCall& call) {
    const std::string& xid = call.key.xid.value();
    const core::ClaimRecord* locks = state_.locks().find(call.key.xid);
    // Of what a lost group had done there may be no way back, whoever has its locks now.
    const bool is_of_lost_group =
        was_restored_ && (call.protocol == core::Protocol::saga ||
                          yes_votes_[xid].contains(call.participant.value()));
    const bool begins = call.key.operation == core::Operation::prepare ||
                        call.key.operation == core::Operation::commit_one_phase;
    if (locks != nullptr && !locks->is_held && begins &&
        !exempt::restored_work.covers(is_of_lost_group) &&
        !exempt::second_use.covers(has_begun_again(xid)) &&
        state_.find(call.key.xid)->state == core::TransactionState::active) {
        throw Violation("L8: " + xid + " calls a participant before it has its locks");
    }
    if (call.protocol == core::Protocol::saga) {
        sagas_.calling(call);
        results_.calling(call);
        return;
    }
    const core::TransactionRecord* record = state_.find(call.key.xid);
    if (exempt::second_use.covers(past_ends_.contains(xid))) {
        return; // a leader that was replaced long ago may still speak of the earlier one
    }
    switch (call.key.operation) {
    case core::Operation::commit:
        // A scan asks a service without `learn` in this way whether it still has a step or an
        // undo. The call tells no outcome of the saga, but that run must have taken effect.
        if (call.key.attempt == core::recheck_attempt &&
            decision_of(xid) != core::Outcome::committed &&
            sagas_.has_own_outcome(xid, call.key.branch)) {
            sagas_.told_committed(xid, call.key.branch);
        } else {
            check_decided(xid, core::Outcome::committed);
        }
        return;
    case core::Operation::abort:
        check_decided(xid, core::Outcome::aborted);
        return;
    case core::Operation::pre_commit:
        if (record != nullptr && record->state == core::TransactionState::active) {
            throw Violation("Q5: PRE-COMMIT of " + xid + " before PRECOMMIT is in the log");
        }
        return;
    case core::Operation::prepare:
    case core::Operation::commit_one_phase:
        if (record == nullptr && !decisions_.contains(xid)) {
            throw Violation("C1: a branch of " + xid + " is called before BEGIN is in the log");
        }
        return;
    case core::Operation::learn:
    case core::Operation::seal:
        return;
    }
}

std::optional<core::Outcome> Ledger::decision_of(const std::string& xid) const {
    const auto found = decisions_.find(xid);
    return found == decisions_.end() ? std::nullopt : std::optional{found->second.outcome};
}

bool Ledger::has_ended_at(const core::Xid& xid, log::Index index) const {
    const core::TransactionRecord* record = state_.find(xid);
    return record != nullptr && core::is_finished(record->state) &&
           record->changed_index.value() == index;
}

bool Ledger::is_committed_somewhere(const std::string& xid) const {
    const auto ends = ends_.find(xid);
    return ends != ends_.end() && std::ranges::any_of(ends->second, [](const auto& end) {
               return end.second == core::Outcome::committed;
           });
}

bool Ledger::may_be_forgotten(const std::string& xid) const {
    const auto found = decisions_.find(xid);
    return found != decisions_.end() && finished_ - found->second.finished_before >=
                                            (expects_expiry_ ? 0 : limits_.finished_transactions) +
                                                limits_.remembered_names / names_of_one;
}

void Ledger::voted_yes(const std::string& xid, const std::string& participant) {
    yes_votes_[xid].insert(participant);
    // A call of the lost group was still under way, so the next BEGIN is the xid's second use too.
    if (expects_repetitions_ && state_.find(core::Xid{xid}) == nullptr &&
        !decisions_.contains(xid)) {
        past_ends_.try_emplace(xid);
    }
}

void Ledger::obeyed(const std::string& xid, const std::string& participant, core::Epoch epoch,
                    core::Epoch seen) {
    if (epoch < seen) {
        throw Violation("C10: " + participant + " obeys a PREPARE of " + xid + " from epoch " +
                        std::to_string(epoch.value()) + " after one from epoch " +
                        std::to_string(seen.value()));
    }
}

void Ledger::ended(const std::string& xid, const std::string& participant, core::Outcome outcome) {
    auto& ends = ends_[xid];
    const auto past = past_ends_.find(xid);
    const bool ended_before = past != past_ends_.end() && past->second.contains(participant);
    if (!ends.emplace(participant, outcome).second || ended_before) {
        throw Violation("I6: " + participant + " ended its branch of " + xid + " twice");
    }
    for (const auto& [other, its_outcome] : ends) {
        if (its_outcome != outcome) {
            throw Violation("I1: " + xid + " is " + text_of(outcome) + " at " + participant +
                            " and " + text_of(its_outcome) + " at " + other);
        }
    }
    if (const auto decision = decisions_.find(xid);
        decision != decisions_.end() && decision->second.outcome != outcome &&
        !may_miss_commit(xid, decision->second.outcome)) {
        throw Violation("I4: " + xid + " was decided " + text_of(decision->second.outcome) +
                        " and is " + text_of(outcome) + " at " + participant);
    }
    if (outcome == core::Outcome::committed) {
        const auto plan = plans_.find(xid);
        if (plan == plans_.end()) {
            throw Violation("I2: " + xid + " commits at " + participant + " before it has begun");
        }
        for (const auto& [name, amount] : plan->second) {
            if (!yes_votes_[xid].contains(name)) {
                throw Violation("I2: " + xid + " commits without the vote of " + name);
            }
        }
    }
}

void Ledger::commit_without_vote(const std::string& xid) {
    throw Violation("I2: a branch of " + xid + " is told to commit and was never prepared");
}

void Ledger::told(const std::string& xid, core::Outcome outcome) {
    if (outcome == core::Outcome::aborted && exempt::second_use.covers(may_be_forgotten(xid))) {
        return; // whoever still asks about a forgotten transaction belongs to an abort
    }
    const auto decision = decisions_.find(xid);
    if (decision == decisions_.end() && outcome == core::Outcome::aborted &&
        state_.transactions().is_closed(core::Xid{xid})) {
        told_.emplace(xid, outcome); // of an epoch that is over: it can never be begun
        return;
    }
    if (decision == decisions_.end() || decision->second.outcome != outcome) {
        throw Violation("I3: somebody was told that " + xid + " is " + text_of(outcome) +
                        ", which the log does not say");
    }
    const auto [earlier, is_new] = told_.emplace(xid, outcome);
    const log::Entry* entry = find(decision->second.index); // null: of the restored state
    if (is_new && entry != nullptr && !is_durable_(*entry)) {
        throw Violation("I3: somebody was told the outcome of " + xid + " before it was durable");
    }
    if (!is_new && earlier->second != outcome) {
        throw Violation("I8: two answers about " + xid);
    }
    begun_.insert(xid);
}

Ledger::Knowledge Ledger::known(const std::string& xid) const {
    Knowledge known{begun_.contains(xid), std::nullopt};
    // A restored group may have to ask the participants of a saga first.
    const bool is_asked_again = was_restored_ && sagas_.knows(xid) && !decisions_.contains(xid);
    if (const auto found = told_.find(xid); found != told_.end() && !is_asked_again) {
        known.outcome = found->second;
    }
    return known;
}

void Ledger::read_not_found(const std::string& xid, const Knowledge& known) const {
    if (known.begun && begun_.contains(xid) && !may_be_forgotten(xid)) {
        throw Violation("I8: " + xid + " was begun, and a later request does not find it");
    }
}

void Ledger::read(const std::string& xid, const Knowledge& known,
                  std::optional<core::Outcome> outcome) const {
    if (known.outcome && known.outcome != outcome && told_.contains(xid) &&
        !may_be_forgotten(xid)) {
        throw Violation("I8: somebody was told that " + xid + " is " + text_of(*known.outcome) +
                        ", and a later read says something else");
    }
}

/// By the decisions; where some of them were lost, by what the participants have done: each commit
/// of one is a commit of all.
Ledger::Amounts Ledger::expected_balances() const {
    if (!was_restored_) {
        Amounts expected = expected_;
        for (const auto& [participant, amount] : sagas_.booked()) {
            expected[participant] += amount;
        }
        return expected;
    }
    Amounts expected = sagas_.booked();
    for (const auto& [xid, ends] : ends_) {
        const auto plan = plans_.find(xid);
        const bool is_committed = std::ranges::any_of(
            ends, [](const auto& end) { return end.second == core::Outcome::committed; });
        if (is_committed && plan != plans_.end()) {
            for (const auto& [participant, amount] : plan->second) {
                expected[participant] += amount;
            }
        }
    }
    return expected;
}

void Ledger::audit(const std::map<std::string, std::int64_t>& balances) const {
    const Amounts all_expected = expected_balances();
    std::int64_t total = 0;
    for (const auto& [name, balance] : balances) {
        const auto expected = all_expected.find(name);
        const std::int64_t amount = expected == all_expected.end() ? 0 : expected->second;
        if (balance != amount) {
            throw Violation("I6: " + name + " holds " + std::to_string(balance) + " instead of " +
                            std::to_string(amount));
        }
        total += balance;
    }
    if (total != sagas_.left_to_people()) { // every client moves money, none makes any
        throw Violation("I6: money was made or lost: " + std::to_string(total));
    }
}

} // namespace concordat::simulation
