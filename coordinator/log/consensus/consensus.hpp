#pragma once

// Raft as a pure machine: events in, obligations out; no thread, no file, no socket, no clock, no
// randomness of its own. Inside is libraft's core, driven through raft_step(); around it stands
// everything that core takes for granted. The same object runs in concordatd and in the simulator.
//
// Each event returns obligations. The owner fulfils them in the order given: a later one may only
// start to take effect when an earlier PersistHardState is durable; Send may overtake the
// durability of PersistEntries (a leader replicates in parallel with its own disk).
//
// libraft's rules that are enforced here, numbered as in the tests:
//   2  events are validated, for the packaged library has its assertions compiled out
//   3  obligations come out in the order in which they must be met
//   4  memory handed to and from the core has one owner at every moment
//   5  a completed write is reported only if it still describes the log, and never to a candidate
//   9  an only voter leads in a new term in each life; the core would let it go on in the old one
//      (members without a vote may have entries of the old one which the disk of the voter has
//      lost)
//   10 committed configurations are reported back before later entries are applied, and one counts
//      as committed as soon as another follows it
//   11 nothing is applied while a snapshot is being installed
//   13 each election but an heir's first begins with a pre-vote, the random generator is seeded,
//      nothing is printed
//   14 a node votes although its own log does not name it a voter yet; the core would refuse (the
//      log of the candidate decides whose votes count, and a leader that gave it the vote and
//      crashed needs it)
//
// Beyond Raft, which trusts disks to keep what they have confirmed: a disk may be an old copy of
// itself. See consensus_greeting.cpp.
//
// Threading: none; one caller at a time. Sources: Ongaro, Consensus: Bridging Theory and Practice
// (2014); the event interface of libraft 0.22.

#include "coordinator/log/consensus/term_history.hpp"
#include "coordinator/log/log_types.hpp"

#include <chrono>
#include <cstddef>
#include <deque>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

struct raft_event;

namespace concordat::log {

/// Milliseconds since an origin of the owner's choice; never goes back.
using Milliseconds = std::uint64_t;

struct PersistHardState {
    HardState state;
};
/// Append to the log. Entries from entries.front().index on that exist already are void.
struct PersistEntries {
    Generation generation = 0;
    std::vector<Entry> entries;
    bool may_wait = false; ///< the owner's note, as in AppendEntries
};
struct Send {
    Message message;
};
/// Persist this snapshot, discard the log, restore the state, then call snapshot_installed().
struct InstallReceivedSnapshot {
    SnapshotMetadata metadata;
    core::SharedBytes data;
};
/// Committed: apply in order. Only entries of type command carry commands.
struct ApplyEntries {
    std::vector<Entry> entries;
};
struct RoleChanged {
    Role role = Role::follower;
    std::optional<Peer> leader;
    Term term = 0;
};
/// The engine met something that must not be: stop the process.
struct StopProcess {
    std::string reason;
};

using Obligation = std::variant<PersistHardState, PersistEntries, Send, InstallReceivedSnapshot,
                                ApplyEntries, RoleChanged, StopProcess>;
using Obligations = std::vector<Obligation>;

enum class SubmitError : std::uint8_t {
    not_leader, ///< effect: none
    hands_over, ///< leadership is being handed over, which may fail; effect: none, try again
    overloaded  ///< too many entries appended and not yet committed; effect: none, try again
};

enum class MembersError : std::uint8_t {
    not_leader,
    not_ready,          ///< this leader has not committed an entry of its own term yet
    change_in_progress, ///< an earlier change is not committed yet
    not_one_change,     ///< neither one member more, nor one less, nor a vote for one that had none
    removes_leader,     ///< it must hand over first
};

struct ConsensusOptions {
    Peer id = 0;
    std::uint32_t election_timeout_ms = 150;
    std::uint32_t heartbeat_ms = 15;
    std::uint32_t install_snapshot_timeout_ms = 30'000;
    std::uint32_t max_inflight_entries = 1024;
    std::size_t max_message_bytes = 4UL
                                    << 20; ///< of entries in one AppendEntries, at least one entry
    std::uint32_t seed = 0;                ///< of the election timer's randomness
    /// A node that has just started takes no part in elections before all other voters have greeted
    /// it, but no longer than this; 0: it has nothing to learn from them.
    std::uint32_t greeting_timeout_ms = 0;
};

/// What was found on disk.
struct PersistedState {
    HardState hard_state;
    std::optional<SnapshotMetadata> snapshot;
    std::vector<Entry> entries; ///< consecutive; the first one follows the snapshot at the latest
    Index committed = 0;        ///< known to be; 0: nothing is known
    TermStarts terms{};         ///< of the snapshot
    /// Other nodes may have a group of the same name: an only voter waits for greetings too.
    bool may_have_rivals = false;
};

/// A leader's log lacks an entry that this node knows to be committed.
struct LostHistory {
    Peer leader = 0;
    Index index = 0;
    bool operator==(const LostHistory&) const = default;
};

/// The content of a configuration entry; equal bytes for equal members in any order.
[[nodiscard]] std::string encode_configuration(std::vector<VotingMember> members);
/// Nothing when the bytes are not a configuration.
[[nodiscard]] std::optional<std::vector<VotingMember>> decode_configuration(std::string_view bytes);
[[nodiscard]] bool is_only_voter(Peer peer, const std::vector<VotingMember>& members);
/// The log with which every member of a new group starts.
[[nodiscard]] PersistedState bootstrap_state(std::vector<VotingMember> members);

class Consensus {
public:
    explicit Consensus(ConsensusOptions options);
    ~Consensus();
    Consensus(const Consensus&) = delete;
    Consensus& operator=(const Consensus&) = delete;

    // Events. `now` is the time of the event; a time before the last one counts as the last one.

    /// First event, once.
    [[nodiscard]] Obligations start(Milliseconds now, PersistedState state);
    /// A message from a peer. Nonsense is dropped and counted, see rejected_messages().
    [[nodiscard]] Obligations receive(Milliseconds now, Message message);
    /// Others name members that this log does not name yet: a node that waits for greetings waits
    /// for theirs, too.
    void told_of(std::span<const VotingMember> members);
    /// Another member and this one have connected. May end this node's leadership.
    [[nodiscard]] Obligations greeted(Milliseconds now, Peer peer, const LogStanding& other);
    /// While it stands aside this node does not lead, and does not stand for election.
    [[nodiscard]] Obligations stand_aside(Milliseconds now, bool stands_aside);
    /// The connection to a member that has greeted this node is lost.
    void disconnected(Milliseconds now, Peer peer);
    /// Everything up to `index` of writes of `generation` (and of older ones) is durable.
    [[nodiscard]] Obligations entries_persisted(Milliseconds now, Generation generation,
                                                Index index);
    /// The snapshot of InstallReceivedSnapshot is durable and the state machine restored from it.
    [[nodiscard]] Obligations snapshot_installed(Milliseconds now,
                                                 const SnapshotMetadata& metadata);
    /// A snapshot of the own state is durable; entries more than `trailing` before it are
    /// forgotten. False when a newer snapshot made it pointless.
    [[nodiscard]] std::pair<bool, Obligations>
    snapshot_taken(Milliseconds now, const SnapshotMetadata& metadata, std::uint64_t trailing);
    /// How many entries up to `last` have at most so many bytes together.
    [[nodiscard]] std::uint64_t entries_within(Index last, std::uint64_t bytes) const;
    /// To be called when next_timeout() is reached; earlier calls do nothing.
    [[nodiscard]] Obligations timeout(Milliseconds now);
    /// Leader: appends one entry.
    [[nodiscard]] std::expected<Obligations, SubmitError> submit(Milliseconds now,
                                                                 core::SharedBytes bytes);
    /// Leader: one member more, one less, or a vote for one that had none; in force as soon as it
    /// is in the log. A new member starts with an empty log and an id that was never used before.
    /// Effect of an error: none.
    ///
    /// A leader never removes itself. If only its own log got that entry, the core would neither
    /// let it stand again nor let it vote for a shorter log, and nobody might ever lead.
    ///
    /// Source: Ongaro 2014, §4.1 (one change at a time: majorities of neighbouring configurations
    /// overlap), and the correction to it of 2015: without an entry of the leader's own term that
    /// is committed, two leaders could each change the same older configuration.
    [[nodiscard]] std::expected<Obligations, MembersError>
    change_members(Milliseconds now, std::vector<VotingMember> members);
    /// Leader: hands leadership to that voter, and takes no entry for up to an election time-out.
    /// No effect on others.
    [[nodiscard]] Obligations transfer(Milliseconds now, Peer to);

    // State.

    [[nodiscard]] Milliseconds next_timeout() const;
    [[nodiscard]] Role role() const noexcept { return role_; }
    [[nodiscard]] std::optional<Peer> leader() const noexcept { return leader_; }
    [[nodiscard]] HardState hard_state() const noexcept { return hard_state_; }
    [[nodiscard]] Index last_index() const noexcept { return base_ + entries_.size(); }
    [[nodiscard]] Index first_index() const noexcept { return base_ + 1; }
    [[nodiscard]] Index commit_index() const;
    [[nodiscard]] Index applied_index() const noexcept { return applied_; }
    [[nodiscard]] Index persisted_index() const;
    [[nodiscard]] Index snapshot_index() const noexcept { return snapshot_.index; }
    /// The last one that is durable; index 0: none.
    [[nodiscard]] const SnapshotMetadata& snapshot() const noexcept { return snapshot_; }
    [[nodiscard]] bool is_installing_snapshot() const noexcept { return installing_.has_value(); }
    [[nodiscard]] bool is_transferring() const;
    /// It has just started, and takes no part in elections yet.
    [[nodiscard]] bool awaits_greetings() const noexcept { return now_ < awaits_greetings_until_; }
    /// What other members are told when they are greeted.
    [[nodiscard]] LogStanding standing() const;
    /// Has applied all that others said to be committed when they greeted this node.
    [[nodiscard]] bool has_what_is_committed() const {
        return Position{term_of(applied_), applied_} >= told_committed_;
    }
    /// Another member has less on its disk than it has confirmed to this leader. How much that was;
    /// nothing: not so.
    [[nodiscard]] std::optional<Index> went_back(Peer peer, const LogStanding& other) const;
    /// Another member knows an entry to be committed that this log should have and has not.
    [[nodiscard]] bool has_lost(const LogStanding& other) const;
    /// This node does not follow a leader that has lost something.
    [[nodiscard]] const std::optional<LostHistory>& lost_history() const noexcept { return lost_; }
    /// Leader only, else empty: highest index known to be durable on each other voter.
    [[nodiscard]] std::vector<std::pair<Peer, Index>> peers() const;
    /// In force: those of the last configuration in the log, committed or not.
    [[nodiscard]] const std::vector<VotingMember>& members() const noexcept { return members_; }
    /// The same, and those that other configurations name which may still count: of the last one
    /// that is known to be committed and of all later ones. Whoever leads is among them.
    [[nodiscard]] std::vector<VotingMember> possible_members() const;
    /// Of the last configuration in the log.
    [[nodiscard]] Index configuration_index() const noexcept {
        return open_configurations_.empty() ? configuration_index_ : open_configurations_.back();
    }
    /// Of the last configuration that is committed.
    [[nodiscard]] std::vector<VotingMember> committed_members() const {
        return decode_configuration(configuration_bytes_).value_or(std::vector<VotingMember>{});
    }
    /// Null: it is not in the log, or not any more.
    [[nodiscard]] const Entry* find(Index index) const {
        return index <= base_ || index > last_index() ? nullptr : &entry_at(index);
    }
    /// What a snapshot of the state as of applied_index() must say about itself; nothing when
    /// there is nothing new to snapshot or the log is not durable up to there.
    [[nodiscard]] std::optional<SnapshotMetadata> snapshot_of_applied() const;
    /// The same, whether it is new and durable or not.
    [[nodiscard]] SnapshotMetadata metadata_of_applied() const {
        return {applied_, history_.term_of(applied_), configuration_index_, configuration_bytes_};
    }
    /// Of all applied entries; a snapshot keeps them.
    [[nodiscard]] const TermStarts& terms() const noexcept { return history_.starts(); }
    [[nodiscard]] std::uint64_t rejected_messages() const noexcept { return rejected_messages_; }
    [[nodiscard]] const std::string& last_rejection() const noexcept { return last_rejection_; }

private:
    struct Engine;

    void begin_own_term(Obligations& out);
    [[nodiscard]] bool is_voter() const; ///< by its own log
    void await_greetings();
    void resign(Obligations& out);
    [[nodiscard]] bool may_stand() const;
    /// False: there was no need.
    bool skip_terms(Obligations& out);
    /// A node whose log ends there has all that this node may have confirmed in an earlier life.
    [[nodiscard]] bool may_lead(Position last) const;
    [[nodiscard]] Position last_position() const { return {term_of(last_index()), last_index()}; }
    [[nodiscard]] bool have_all_greeted() const;
    void spend_term(Term term, Obligations& out);
    void change_hard_state(HardState state, Obligations& out);
    [[nodiscard]] Index committed_here() const;
    [[nodiscard]] bool misses_committed(Peer leader, const AppendEntries& message,
                                        Obligations& out);
    [[nodiscard]] bool misses_committed(Peer leader, const InstallSnapshot& message,
                                        Obligations& out);
    [[nodiscard]] bool contradicts_committed(Position entry) const;
    void diverges(Peer peer, Index index, Obligations& out);
    /// The same as term_of(), and also of entries that a snapshot has replaced.
    [[nodiscard]] Term known_term_of(Index index) const;
    int step_as_voter(raft_event& event);
    int step_timeout();
    [[nodiscard]] bool votes_alone(const std::vector<VotingMember>& members) const;
    [[nodiscard]] std::optional<Obligations> append_own(EntryType type, core::SharedBytes bytes);
    [[nodiscard]] bool is_one_change(const std::vector<VotingMember>& members) const;
    void step_message(const Message& message, Obligations& out);
    void step_append_entries(Peer from, AppendEntries part, Obligations& out);
    void step_install_snapshot(Peer from, InstallSnapshot message, Obligations& out);
    void skip_compacted_entries(AppendEntries& message) const;
    void disarm_stale_rejection(Peer from, AppendEntriesResult& result) const;
    [[nodiscard]] const char* objection(const Message& message) const;
    [[nodiscard]] const char* objection(const AppendEntries& message) const;
    void collect(std::vector<Entry>&& offered, Obligations& out);
    void collect_entries(std::vector<Entry>&& offered, Obligations& out);
    void open_configuration(Index index);
    void collect_messages(Obligations& out);
    /// The core says it as soon as it has sent the heir all entries. The heir ignores it until it
    /// has them, and the core does not say it again.
    void tell_heir(Obligations& out);
    void collect_snapshot(Obligations& out);
    void collect_committed(Obligations& out);
    void collect_role(Obligations& out);
    void collect_append(Peer to, const AppendEntries& header, std::size_t count, Obligations& out);
    void report_configuration(const Entry& entry, Obligations& out);
    void report_persisted(Obligations& out);
    void fail(std::string_view what, int code, Obligations& out);
    [[nodiscard]] const Entry& entry_at(Index index) const { return entries_[index - base_ - 1]; }
    [[nodiscard]] Term term_of(Index index) const;
    void drop_prefix(Index through);

    ConsensusOptions options_;
    std::unique_ptr<Engine> engine_;
    Milliseconds now_ = 0;
    Milliseconds leader_heard_at_ = 0;
    HardState hard_state_;
    Role role_ = Role::follower;
    std::optional<Peer> leader_;
    Term role_term_ = 0;

    std::deque<Entry> entries_; ///< from base_ + 1
    Index base_ = 0;
    SnapshotMetadata snapshot_; ///< index 0: none
    std::optional<SnapshotMetadata> installing_;
    core::SharedBytes offered_snapshot_; ///< data of the InstallSnapshot being stepped
    TermStarts installing_terms_;
    Index applied_ = 0;
    TermHistory history_;                    ///< up to applied_
    Index configuration_index_ = 0;          ///< of the last applied configuration
    std::string configuration_bytes_;        ///< of the last applied configuration
    std::vector<Index> open_configurations_; ///< those after it in the log
    std::vector<VotingMember> members_;
    bool members_stale_ = true;
    Generation generation_ = 1;
    Index reported_durable_ = 0; ///< durable, perhaps not yet told to the core (rule 5)
    std::optional<Message> word_to_heir_;
    Milliseconds awaits_greetings_until_ = 0;
    struct Greeting {
        Position last; ///< none once the connection is lost
        Milliseconds at = 0;
        Position committed{}; ///< by its latest greeting
    };
    std::map<Peer, Greeting> greetings_; ///< the first of each member in this life
    std::set<Peer> told_voters_;         ///< by others, while it waits for greetings
    Position told_committed_;            ///< by others
    Index committed_before_ = 0;         ///< in an earlier life
    std::optional<LostHistory> lost_;
    std::set<Peer> diverged_; ///< have another entry in the place of one that is committed here
    std::uint64_t rejected_messages_ = 0;
    std::string last_rejection_;
    bool may_reuse_terms_ = false; ///< voters were missing at its start, and it has heard no leader
    bool stands_aside_ = false;
    bool failed_ = false;
};

} // namespace concordat::log
