// What the log says and what leaders hear, as lines for whoever listens.

#include "coordinator/core/transactions/views.hpp"
#include "tests/simulation/world.hpp"

namespace concordat::simulation {
namespace {

std::string text_of(const core::Ballot& ballot) {
    return std::to_string(ballot.round) + "." + std::to_string(ballot.proposer);
}

/// "2pc alpha,beta"; a single submitted branch is "1pc" whatever was asked for. Steps stay a saga.
std::string text_of(const core::Begin& begin) {
    const bool is_one_phase = begin.protocol != core::Protocol::saga &&
                              core::is_one_phase(begin.mode, begin.branches.size());
    std::string text = is_one_phase ? "1pc" : std::string(name_of(begin.protocol));
    char separator = ' ';
    for (const core::BranchSpec& branch : begin.branches) {
        text.append(1, separator).append(branch.participant.value());
        separator = ',';
    }
    return text;
}

} // namespace

void World::applied(const log::Entry& entry, const std::vector<core::Command>& commands) {
    const bool is_news = timeline_.is_heard() && !ledger_.has_applied(entry.index);
    for (std::size_t i = 0; is_news && i < commands.size(); ++i) {
        tell_applied(commands[i]);
    }
    for (std::size_t i = 0; plain_ && !ledger_.has_applied(entry.index) && i < commands.size();
         ++i) {
        plain_->applied(commands[i]);
    }
    ledger_.applied(entry, commands);
    for (std::size_t i = 0; is_news && i < commands.size(); ++i) {
        const auto* locked = std::get_if<core::LockedBegin>(&commands[i]);
        if (locked != nullptr && ledger_.has_ended_at(locked->begin.xid, entry.index)) {
            timeline_.tell(locked->begin.xid.value(), "log", "decide_abort");
            timeline_.tell(locked->begin.xid.value(), "log", "end");
        }
    }
    timeline_.set_undoing(ledger_.sagas().is_undoing());
    if (entry.type == log::EntryType::configuration && entry.index > voters_index_) {
        voters_index_ = entry.index;
        voters_ = *log::decode_configuration(*entry.bytes);
        std::erase_if(voters_, [](const log::VotingMember& member) { return !member.votes; });
    }
}

void World::tell_answer(log::Peer to, const core::CallResult& result) {
    if (!timeline_.is_heard()) {
        return;
    }
    static constexpr const char* kinds[] = {"votes",     "done",    "refused",    "later",
                                            "no answer", "outcome", "not served", "ballot"};
    static_assert(std::size(kinds) == std::variant_size_v<core::CallResult::Answer>);
    std::string text = "node" + std::to_string(log::node_of(to)) + ", " +
                       std::string(name_of(result.key.operation)) + " of branch " +
                       std::to_string(result.key.branch.value()) + ": " +
                       (result.was_sent ? kinds[result.answer.index()] : "not sent");
    if (const auto* voted = std::get_if<core::CallResult::Voted>(&result.answer)) {
        text.append(" ").append(name_of(voted->vote)).append(" " + voted->reason);
    } else if (const auto* decided = std::get_if<core::CallResult::Decided>(&result.answer)) {
        text.append(" ").append(name_of(decided->outcome)).append(" " + decided->reason);
    } else if (const auto* refused = std::get_if<core::CallResult::Refused>(&result.answer)) {
        text.append(" " + refused->reason);
    }
    if (result.first_use) {
        text.append(", first used under " + core::to_text(result.first_use->use.stamp));
    }
    timeline_.tell(result.key.xid.value(), "leader", "hears", text);
}

void World::tell_applied(const core::Command& command) {
    const auto tell = [this](const core::Xid& xid, const char* event, const std::string& detail) {
        timeline_.tell(xid.value(), "log", event, detail);
    };
    const auto* locked = std::get_if<core::LockedBegin>(&command);
    const core::Begin* begin =
        locked != nullptr ? &locked->begin : std::get_if<core::Begin>(&command);
    if (begin != nullptr) {
        tell(begin->xid, ledger_.is_forgotten(begin->xid) ? "name_taken_again" : "begin",
             text_of(*begin));
    } else if (const auto* enlist = std::get_if<core::Enlist>(&command)) {
        tell(enlist->xid, "enlist", enlist->branch.participant.value());
    } else if (const auto* precommit = std::get_if<core::Precommit>(&command)) {
        tell(precommit->xid, "precommit", {});
    } else if (const auto* decide = std::get_if<core::Decide>(&command)) {
        const bool is_late = ledger_.decision_of(decide->xid.value()).has_value();
        tell(decide->xid,
             decide->outcome == core::Outcome::committed ? "decide_commit" : "decide_abort",
             is_late ? "late" : ""); // the first decision stands
    } else if (const auto* ended = std::get_if<core::StepEnded>(&command)) {
        static constexpr const char* ends[] = {"step_done", "step_refused", "step_undone",
                                               "step_settled"};
        tell(ended->xid, ends[static_cast<std::size_t>(ended->how)],
             ledger_.sagas().name_of_step(ended->xid.value(), ended->step));
    } else if (const auto* begun = std::get_if<core::StepBegun>(&command)) {
        tell(begun->xid, begun->undo ? "undo_begun" : "step_begun",
             "s" + std::to_string(begun->step) + " " + std::string(name_of(begun->stage)));
    } else if (const auto* end = std::get_if<core::End>(&command)) {
        tell(end->xid, "end", {});
    } else if (const auto* promise = std::get_if<core::Promise>(&command)) {
        tell(promise->xid, "promise", text_of(promise->ballot));
    } else if (const auto* accept = std::get_if<core::Accept>(&command)) {
        tell(accept->xid, "accept",
             text_of(accept->ballot) +
                 (accept->value == core::Outcome::committed ? " commit" : " abort"));
    }
}

} // namespace concordat::simulation
