#include "coordinator/log/replica/run_witness.hpp"

#include <algorithm>
#include <utility>

namespace concordat::log {

void RunWitness::serves_in(Term term) {
    served_term_ = term;
    has_caught_up_ = true;
}

bool RunWitness::vouches_in(const Message& outgoing) const {
    if (const auto* append = std::get_if<AppendEntries>(&outgoing.body)) {
        return append->term == served_term_;
    }
    return has_caught_up_ && std::holds_alternative<RequestVoteResult>(outgoing.body);
}

void RunWitness::hear(const Message& message, Term term) {
    if (!message.vouches) {
        return;
    }
    const auto* append = std::get_if<AppendEntries>(&message.body);
    if (append != nullptr && append->term >= term) {
        leader_commit_ = Position{append->term, append->leader_commit};
    }
    const auto* vote = std::get_if<RequestVoteResult>(&message.body);
    if (vote != nullptr && vote->granted && !vote->pre_vote && vote->term == term) {
        if (std::exchange(election_, term) != term) {
            vouching_voters_.clear();
        }
        vouching_voters_.insert(message.from);
    }
}

void RunWitness::compare(Position committed) {
    const auto wanted = std::exchange(leader_commit_, std::nullopt);
    has_caught_up_ = has_caught_up_ || (wanted && committed >= *wanted);
}

bool RunWitness::keeps_run(Peer self, Term won, const std::vector<VotingMember>& members) const {
    const auto vouches = [&](const VotingMember& member) {
        const bool has_vouched = election_ == won && vouching_voters_.contains(member.id);
        return member.votes && (member.id == self ? has_caught_up_ : has_vouched);
    };
    return std::ranges::count_if(members, vouches) >
           std::ranges::count_if(members, &VotingMember::votes) / 2;
}

} // namespace concordat::log
