// Disks that went back. A member's directory may be an old copy of itself: a backup that was put
// back, a machine returned to an earlier state. It has forgotten entries that it confirmed and
// votes that it gave, and cannot know it; the others can. So members tell each other whenever they
// connect what they know, and from that follows:
//
//   - a leader that hears of less than was confirmed to it ends its leadership, and with that
//     everything that is believed of the others. The next leader asks each what it has
//   - nobody votes for a node that lacks what is known to be committed, and such a node does not
//     stand for election: one that went back votes as if it still had what it has lost
//   - a node that has just started takes no part in elections until the others have greeted it,
//     those included of whom its log does not know yet, and never in a term that they know: it may
//     have voted in it
//   - such a node votes for no log that is behind that of a connected voter: it may have been the
//     only one who knew that the last entries of that log are committed
//   - if some voters have not greeted it, it skips a random number of terms: it may have elected
//     one of them, and one term must never name two histories. An only voter always skips terms
//   - who knows an entry to be committed follows no leader that lacks it, takes no snapshot
//     of such a leader, and says so
//
// None of it changes anything for disks that keep what they confirm: there, every leader has all
// that is committed. What is guaranteed with which nodes alive: docs/internals/log-format.md.

#include "coordinator/log/consensus/consensus.hpp"

#include <algorithm>
#include <utility>

namespace concordat::log {
namespace {

/// The voter with the best log may be unable to lead, and must not stop the others for good.
constexpr Milliseconds patience_with_best_log = 15'000;
constexpr Term most_skipped_terms = 1'000;

} // namespace

/// The time is random, so that nodes that started together do not stand for election together.
void Consensus::await_greetings() {
    if (options_.greeting_timeout_ms > 0 && role_ != Role::leader) {
        awaits_greetings_until_ =
            now_ + options_.greeting_timeout_ms + options_.seed % options_.election_timeout_ms;
        may_reuse_terms_ = !votes_alone(members_);
    }
}

/// Just before its first election: with a leader, a higher term would only disturb.
bool Consensus::skip_terms(Obligations& out) {
    if (!std::exchange(may_reuse_terms_, false)) {
        return false;
    }
    // At least two: a candidate asks for the next term without having it, and would not notice.
    change_hard_state({hard_state_.term + 2 + options_.seed % most_skipped_terms, 0}, out);
    return true;
}

/// A learner of this log may have become a voter since the disk was copied.
bool Consensus::may_lead(Position last) const {
    return last >= told_committed_ && std::ranges::none_of(greetings_, [&](const auto& one) {
               const auto& [peer, greeting] = one;
               const auto member = std::ranges::find(members_, peer, &VotingMember::id);
               return last < greeting.last && now_ < greeting.at + patience_with_best_log &&
                      (member == members_.end() || member->votes || told_voters_.contains(peer));
           });
}

bool Consensus::may_stand() const {
    return !stands_aside_ && may_lead(last_position()) &&
           (diverged_.empty() || !votes_alone(members_));
}

/// A member greets before this node's own connection to it stands.
void Consensus::disconnected(Milliseconds now, Peer peer) {
    const auto found = greetings_.find(peer);
    if (found != greetings_.end() && now >= found->second.at + options_.greeting_timeout_ms) {
        found->second.last = {};
    }
}

LogStanding Consensus::standing() const {
    const Index committed = committed_here();
    // What is being installed is more than what was confirmed before.
    const Index durable = installing_ ? installing_->index : persisted_index();
    const Position last =
        installing_ ? Position{installing_->term, installing_->index} : last_position();
    return {hard_state_.term, {known_term_of(committed), committed}, durable, last};
}

void Consensus::told_of(std::span<const VotingMember> members) {
    for (const VotingMember& member : members) {
        if (awaits_greetings() && member.votes) {
            told_voters_.insert(member.id);
        }
    }
}

bool Consensus::have_all_greeted() const {
    const auto has_greeted = [this](Peer peer) {
        return peer == options_.id || greetings_.contains(peer);
    };
    return std::ranges::all_of(told_voters_, has_greeted) &&
           std::ranges::all_of(members_, [&has_greeted](const VotingMember& member) {
               return !member.votes || has_greeted(member.id);
           });
}

Obligations Consensus::greeted(Milliseconds now, Peer peer, const LogStanding& other) {
    Obligations out;
    now_ = std::max(now_, now);
    if (failed_) {
        return out;
    }
    Greeting& greeting = greetings_.try_emplace(peer, Greeting{other.last, now_}).first->second;
    greeting.last = std::min(greeting.last, other.last); // it may have lost what was not synced
    greeting.committed = std::max(greeting.committed, other.committed);
    if (contradicts_committed(other.committed)) {
        diverges(peer, std::min(other.committed.index, committed_here()), out);
    } else if (!diverged_.contains(peer)) {
        told_committed_ = std::max(told_committed_, other.committed);
    }
    if (awaits_greetings()) {
        spend_term(other.term, out);
        if (!members_.empty() && have_all_greeted()) {
            awaits_greetings_until_ = 0;
            may_reuse_terms_ = false;
        }
    }
    if (went_back(peer, other)) {
        resign(out); // else the core never takes back what it believes a member to have
        return out;
    }
    if (role_ == Role::leader && votes_alone(members_) && last_position() < told_committed_) {
        resign(out); // the group has grown since this disk was copied
    }
    return out;
}

/// It may have voted in that term.
void Consensus::spend_term(Term term, Obligations& out) {
    if (role_ != Role::follower || term < hard_state_.term ||
        (term == hard_state_.term && hard_state_.voted_for != 0)) {
        return;
    }
    change_hard_state({term, options_.id}, out);
}

std::optional<Index> Consensus::went_back(Peer peer, const LogStanding& other) const {
    for (const auto& [member, match] : peers()) {
        if (member == peer && other.durable && *other.durable < match) {
            return match;
        }
    }
    return std::nullopt;
}

// ---------------------------------------------------------------- what is lost

Index Consensus::committed_here() const {
    return std::max(committed_before_, std::min(commit_index(), last_index()));
}

Term Consensus::known_term_of(Index index) const {
    const Term term = term_of(index);
    return term != 0 ? term : history_.term_of(index);
}

bool Consensus::contradicts_committed(Position entry) const {
    const Index committed = committed_here();
    const Term own = known_term_of(std::min(entry.index, committed));
    if (own == 0 || entry.term == 0) { // not known
        return false;
    }
    return entry.index <= committed ? entry.term != own : entry.term < own; // terms never fall
}

/// Neither history can catch up with the other. The one with a majority goes on, even if the other
/// has the later term. An only voter is no such majority: its disk is older than the other members.
void Consensus::diverges(Peer peer, Index index, Obligations& out) {
    diverged_.insert(peer);
    if (votes_alone(members_)) {
        lost_ = LostHistory{peer, index};
        if (role_ == Role::leader) {
            resign(out);
        }
    }
    told_committed_ = {};
    for (auto& [member, greeting] : greetings_) {
        if (diverged_.contains(member)) {
            greeting.last = {};
        } else {
            told_committed_ = std::max(told_committed_, greeting.committed);
        }
    }
}

bool Consensus::has_lost(const LogStanding& other) const {
    const auto& [term, index] = other.committed;
    if (contradicts_committed(other.committed)) {
        return true;
    }
    if (index == 0 || term == 0 ||
        other.term > hard_state_.term) { // a newer leader may have committed it
        return false;
    }
    if (index > last_index()) {
        return role_ == Role::leader;
    }
    const Term own = known_term_of(index);
    return own != 0 && own != term && role_ == Role::leader;
}

/// An entry that is committed stands otherwise in its log.
bool Consensus::misses_committed(Peer leader, const AppendEntries& message, Obligations& out) {
    Index lost = 0;
    if (contradicts_committed({message.previous_term, message.previous_index})) {
        lost = message.previous_index;
    }
    for (const Entry& entry : message.entries) {
        if (lost == 0 && contradicts_committed({entry.term, entry.index})) {
            lost = entry.index;
        }
    }
    if (lost != 0) {
        lost = std::min(lost, committed_here());
        lost_ = LostHistory{leader, lost};
        diverges(leader, lost, out);
    } else if (lost_ && lost_->leader != leader) {
        lost_.reset();
    }
    return lost != 0;
}

/// Two logs that agree in one entry agree in all before it, so one comparison is enough.
bool Consensus::misses_committed(Peer leader, const InstallSnapshot& message, Obligations& out) {
    const SnapshotMetadata& snapshot = message.metadata;
    const Index index = std::min(committed_here(), snapshot.index);
    const Term term = TermHistory{message.terms, {snapshot.term, snapshot.index}}.term_of(index);
    if (term == 0 || !contradicts_committed({term, index})) {
        return false;
    }
    lost_ = LostHistory{leader, index};
    diverges(leader, index, out);
    return true;
}

} // namespace concordat::log
