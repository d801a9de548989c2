#include "coordinator/log/consensus/consensus.hpp"

#include "coordinator/log/consensus/consensus_engine.hpp"

#include <algorithm>
#include <iterator>
#include <limits>
#include <ranges>

namespace concordat::log {

Consensus::Consensus(ConsensusOptions options)
    : options_(options), engine_(std::make_unique<Engine>(options)) {}

Consensus::~Consensus() = default;

// ---------------------------------------------------------------- events

namespace {

constexpr Peer nobody = std::numeric_limits<Peer>::max();
constexpr Term most_terms_skipped_alone = 1'000'000;

std::vector<VotingMember> members_of(const PersistedState& state) {
    const auto last = std::ranges::find(state.entries.rbegin(), state.entries.rend(),
                                        EntryType::configuration, &Entry::type);
    const auto members = last != state.entries.rend() ? decode_configuration(*last->bytes)
                         : state.snapshot ? decode_configuration(state.snapshot->configuration)
                                          : std::nullopt;
    return members.value_or(std::vector<VotingMember>{});
}

} // namespace

bool is_only_voter(Peer peer, const std::vector<VotingMember>& members) {
    return std::ranges::count_if(members, &VotingMember::votes) == 1 &&
           std::ranges::find(members, true, &VotingMember::votes)->id == peer;
}

bool Consensus::votes_alone(const std::vector<VotingMember>& members) const {
    return is_only_voter(options_.id, members);
}

/// Rule 9. The disk may be an old copy, whose next terms name another history already.
void Consensus::begin_own_term(Obligations& out) {
    const Term skipped =
        options_.greeting_timeout_ms > 0 ? options_.seed % most_terms_skipped_alone : 0;
    hard_state_ = {hard_state_.term + 1 + skipped, options_.id};
    out.emplace_back(PersistHardState{hard_state_});
}

/// Between two steps; of a follower, or of a candidate that has not raised its term yet.
void Consensus::change_hard_state(HardState state, Obligations& out) {
    if (role_ == Role::follower && state.term > hard_state_.term) {
        engine_->core.follower_state.match = 0; // it matched the log of an earlier leader
    }
    hard_state_ = state;
    engine_->core.current_term = state.term;
    engine_->core.voted_for = state.voted_for;
    out.emplace_back(PersistHardState{state});
}

Obligations Consensus::start(Milliseconds now, PersistedState state) {
    Obligations out;
    now_ = now;
    hard_state_ = state.hard_state;
    const bool leads_at_once = votes_alone(members_of(state)) &&
                               (!state.may_have_rivals || options_.greeting_timeout_ms == 0);
    if (leads_at_once) {
        begin_own_term(out);
    }
    raft_snapshot_metadata metadata{};
    raft_event event{};
    event.type = RAFT_START;
    if (state.snapshot) {
        CONCORDAT_ASSERT(is_valid_metadata(*state.snapshot));
        snapshot_ = *state.snapshot;
        applied_ = snapshot_.index;
        history_ = TermHistory{std::move(state.terms), {snapshot_.term, snapshot_.index}};
        configuration_index_ = snapshot_.configuration_index;
        configuration_bytes_ = snapshot_.configuration;
        metadata = engine_metadata(snapshot_);
        event.start.metadata = &metadata;
    }
    base_ = state.entries.empty() ? snapshot_.index : state.entries.front().index - 1;
    CONCORDAT_ASSERT(base_ <= snapshot_.index);
    std::vector<raft_entry> entries;
    void* token = engine_token();
    for (Entry& entry : state.entries) {
        CONCORDAT_ASSERT(entry.index == base_ + entries.size() + 1 && entry.term > 0);
        entries.push_back(engine_entry(entry, token));
        if (entry.type == EntryType::configuration && entry.index > configuration_index_) {
            open_configurations_.push_back(entry.index);
        }
        entries_.push_back(std::move(entry));
    }
    CONCORDAT_ASSERT(last_index() >= snapshot_.index);
    reported_durable_ = last_index();
    event.start.start_index = base_ + 1;
    event.start.entries = entries.data();
    event.start.n_entries = static_cast<unsigned>(entries.size());
    // The core elects an only voter at its start, unless it does not find itself among the members.
    engine_->core.id = leads_at_once ? options_.id : nobody;
    const int code = [&] {
        const LateTerm term(engine_->core, hard_state_);
        return engine_->step(event, now_);
    }();
    engine_->core.id = options_.id;
    if (code != 0) {
        fail("start", code, out); // the core has freed the batch
        return out;
    }
    CONCORDAT_ASSERT(engine_->core.current_term == hard_state_.term);
    raft_free(token);
    committed_before_ = std::min(state.committed, last_index());
    collect({}, out);
    await_greetings();
    return out;
}

Obligations Consensus::entries_persisted(Milliseconds now, Generation generation, Index index) {
    Obligations out;
    now_ = std::max(now_, now);
    // A write of an older generation is covered by the later write that voided it (rule 5).
    if (failed_ || generation != generation_ || installing_ || index > last_index()) {
        return out;
    }
    reported_durable_ = std::max(reported_durable_, index);
    report_persisted(out);
    return out;
}

void Consensus::report_persisted(Obligations& out) {
    if (role_ == Role::candidate || reported_durable_ <= engine_->core.last_stored || installing_ ||
        failed_) {
        return;
    }
    raft_event event{};
    event.type = RAFT_PERSISTED_ENTRIES;
    event.persisted_entries.index = reported_durable_;
    const int code = engine_->step(event, now_);
    if (code != 0) {
        fail("persisted entries", code, out);
        return;
    }
    collect({}, out);
}

Obligations Consensus::snapshot_installed(Milliseconds now, const SnapshotMetadata& metadata) {
    Obligations out;
    now_ = std::max(now_, now);
    if (failed_) {
        return out;
    }
    CONCORDAT_ASSERT(installing_ && metadata == *installing_);
    CONCORDAT_ASSERT(role_ == Role::follower);
    raft_event event{};
    event.type = RAFT_PERSISTED_SNAPSHOT;
    event.persisted_snapshot.metadata = engine_metadata(metadata);
    event.persisted_snapshot.last = true;
    snapshot_ = metadata;
    installing_.reset();
    applied_ = metadata.index;
    history_ = TermHistory{std::exchange(installing_terms_, {}), {metadata.term, metadata.index}};
    reported_durable_ = metadata.index;
    members_stale_ = true;
    configuration_index_ = metadata.configuration_index;
    configuration_bytes_ = metadata.configuration;
    const int code = engine_->step(event, now_);
    if (code != 0) {
        fail("persisted snapshot", code, out);
        return out;
    }
    collect({}, out);
    return out;
}

std::pair<bool, Obligations> Consensus::snapshot_taken(Milliseconds now,
                                                       const SnapshotMetadata& metadata,
                                                       std::uint64_t trailing) {
    Obligations out;
    now_ = std::max(now_, now);
    if (failed_ || installing_ || metadata.index <= snapshot_.index || metadata.index <= base_) {
        return {false, std::move(out)};
    }
    CONCORDAT_ASSERT(metadata.index <= applied_ && term_of(metadata.index) == metadata.term);
    raft_event event{};
    event.type = RAFT_SNAPSHOT;
    event.snapshot.metadata = engine_metadata(metadata);
    event.snapshot.trailing =
        static_cast<unsigned>(std::min<std::uint64_t>(trailing, std::numeric_limits<int>::max()));
    snapshot_ = metadata;
    const int code = engine_->step(event, now_);
    if (code != 0) {
        fail("snapshot", code, out);
        return {false, std::move(out)};
    }
    drop_prefix(engine_->core.trail.offset);
    collect({}, out);
    return {true, std::move(out)};
}

std::uint64_t Consensus::entries_within(Index last, std::uint64_t bytes) const {
    std::uint64_t count = 0;
    for (Index index = std::min(last, last_index()); index > base_; --index) {
        const std::uint64_t size = entry_at(index).bytes->size();
        if (size > bytes) {
            break;
        }
        bytes -= size;
        ++count;
    }
    return count;
}

Obligations Consensus::timeout(Milliseconds now) {
    Obligations out;
    now_ = std::max(now_, now);
    if (failed_ || now_ < next_timeout()) {
        return out;
    }
    if (role_ == Role::follower && votes_alone(members_)) {
        begin_own_term(out);
        engine_->core.current_term = hard_state_.term;
        engine_->core.voted_for = hard_state_.voted_for;
    }
    if (const int code = step_timeout(); code != 0) {
        fail("timeout", code, out);
        return out;
    }
    collect({}, out);
    return out;
}

int Consensus::step_timeout() {
    raft& core = engine_->core;
    raft_event event{};
    event.type = RAFT_TIMEOUT;
    if (role_ == Role::candidate) { // Rule 13. One that hears nobody would depose each new leader.
        core.candidate_state.in_pre_vote = true;
        core.candidate_state.disrupt_leader = false;
    }
    const Milliseconds quorum_seen_at = core.election_timer_start;
    const Milliseconds patience = options_.election_timeout_ms;
    if (role_ != Role::leader || now_ - quorum_seen_at >= patience) {
        return engine_->step(event, now_);
    }
    // The core slows down to heartbeats for each follower that has not answered since its last
    // time-out. Those for a dead follower come in between, so the healthy ones would suffer.
    core.election_timer_start = now_ + 1 - std::min(now_ + 1, patience);
    const int code = engine_->step(event, now_);
    if (core.election_timer_start != now_) {
        core.election_timer_start = quorum_seen_at;
    }
    return code;
}

std::expected<Obligations, SubmitError> Consensus::submit(Milliseconds now,
                                                          core::SharedBytes bytes) {
    now_ = std::max(now_, now);
    if (failed_ || role_ != Role::leader) {
        return std::unexpected(SubmitError::not_leader);
    }
    if (is_transferring()) {
        return std::unexpected(SubmitError::hands_over);
    }
    if (last_index() - std::min(last_index(), commit_index()) >= options_.max_inflight_entries) {
        return std::unexpected(SubmitError::overloaded);
    }
    auto appended = append_own(EntryType::command, std::move(bytes));
    if (!appended) {
        return std::unexpected(SubmitError::overloaded);
    }
    return std::move(*appended);
}

/// Nothing when the core refuses.
std::optional<Obligations> Consensus::append_own(EntryType type, core::SharedBytes bytes) {
    Entry entry{last_index() + 1, hard_state_.term, type, std::move(bytes)};
    // The submitted buffer stays ours (rule 4): the batch names it without being freed.
    raft_entry native = engine_entry(entry, const_cast<char*>(entry.bytes->data()));
    raft_event event{};
    event.type = RAFT_SUBMIT;
    event.submit.entries = &native;
    event.submit.n = 1;
    if (engine_->step(event, now_) != 0) {
        return std::nullopt;
    }
    Obligations out;
    std::vector<Entry> offered;
    offered.push_back(std::move(entry));
    engine_->update.entries.batch[0].batch = nullptr;
    collect(std::move(offered), out);
    return out;
}

std::expected<Obligations, MembersError>
Consensus::change_members(Milliseconds now, std::vector<VotingMember> members) {
    now_ = std::max(now_, now);
    if (failed_ || role_ != Role::leader || is_transferring()) {
        return std::unexpected(MembersError::not_leader);
    }
    if (term_of(commit_index()) != hard_state_.term) {
        return std::unexpected(MembersError::not_ready);
    }
    if (engine_->core.configuration_uncommitted_index != 0) {
        return std::unexpected(MembersError::change_in_progress);
    }
    if (!is_one_change(members)) {
        return std::unexpected(MembersError::not_one_change);
    }
    if (std::ranges::find(members, options_.id, &VotingMember::id) == members.end()) {
        return std::unexpected(MembersError::removes_leader);
    }
    auto bytes = std::make_shared<const std::string>(encode_configuration(std::move(members)));
    auto appended = append_own(EntryType::configuration, std::move(bytes));
    if (!appended) {
        return std::unexpected(MembersError::change_in_progress);
    }
    return std::move(*appended);
}

bool Consensus::is_one_change(const std::vector<VotingMember>& members) const {
    for (auto one = members.begin(); one != members.end(); ++one) {
        const bool repeated = std::any_of(std::next(one), members.end(), [&](const auto& other) {
            return other.id == one->id || other.address == one->address;
        });
        if (repeated || one->id == 0) {
            return false;
        }
    }
    const auto count_missing = [](const auto& in, const auto& of) {
        return std::ranges::count_if(of, [&](const VotingMember& one) {
            return std::ranges::find(in, one.id, &VotingMember::id) == in.end();
        });
    };
    std::ptrdiff_t changes = count_missing(members_, members) + count_missing(members, members_);
    for (const VotingMember& before : members_) {
        const auto after = std::ranges::find(members, before.id, &VotingMember::id);
        if (after != members.end() && *after != before) {
            if (after->address != before.address || !after->votes) {
                return false;
            }
            ++changes;
        }
    }
    return changes == 1 && std::ranges::any_of(members, &VotingMember::votes);
}

Obligations Consensus::stand_aside(Milliseconds now, bool stands_aside) {
    Obligations out;
    now_ = std::max(now_, now);
    stands_aside_ = stands_aside;
    if (stands_aside && role_ == Role::leader) {
        resign(out);
    }
    return out;
}

/// The core gives up its office only when it hears of a higher term.
void Consensus::resign(Obligations& out) {
    const AppendEntriesResult higher{hard_state_.term + 1, 0, 0};
    std::ranges::move(receive(now_, {nobody, options_.id, higher}), std::back_inserter(out));
}

Obligations Consensus::transfer(Milliseconds now, Peer to) {
    Obligations out;
    now_ = std::max(now_, now);
    if (failed_ || role_ != Role::leader) {
        return out;
    }
    raft_event event{};
    event.type = RAFT_TRANSFER;
    event.transfer.server_id = to;
    if (engine_->step(event, now_) == 0) {
        collect({}, out);
    }
    return out;
}

// ---------------------------------------------------------------- state

Milliseconds Consensus::next_timeout() const {
    if (role_ == Role::follower && votes_alone(members_) && !may_stand()) {
        return now_ + options_.election_timeout_ms; // it would win without asking anybody
    }
    const Milliseconds due = raft_timeout(&engine_->core);
    return awaits_greetings() ? std::max(due, awaits_greetings_until_) : due;
}

Index Consensus::commit_index() const {
    return raft_commit_index(&engine_->core);
}

Index Consensus::persisted_index() const {
    return engine_->core.last_stored;
}

bool Consensus::is_transferring() const {
    return raft_transferee(&engine_->core) != 0;
}

std::vector<std::pair<Peer, Index>> Consensus::peers() const {
    std::vector<std::pair<Peer, Index>> result;
    for (const VotingMember& member : members_) {
        raft_index match = 0;
        if (member.id != options_.id && raft_match_index(&engine_->core, member.id, &match) == 0) {
            result.emplace_back(member.id, match);
        }
    }
    return result;
}

std::vector<VotingMember> Consensus::possible_members() const {
    std::vector<VotingMember> possible = members_;
    const auto add = [&possible](std::string_view configuration) {
        for (VotingMember& member :
             decode_configuration(configuration).value_or(std::vector<VotingMember>{})) {
            if (std::ranges::find(possible, member.id, &VotingMember::id) == possible.end()) {
                possible.push_back(std::move(member));
            }
        }
    };
    for (const Index index : open_configurations_ | std::views::reverse) {
        add(*entry_at(index).bytes);
        if (index <= committed_before_) { // it is only not applied yet in this life
            return possible;
        }
    }
    add(configuration_bytes_);
    return possible;
}

std::optional<SnapshotMetadata> Consensus::snapshot_of_applied() const {
    if (installing_ || applied_ <= snapshot_.index || applied_ > persisted_index()) {
        return std::nullopt;
    }
    return metadata_of_applied();
}

Term Consensus::term_of(Index index) const {
    if (index > base_ && index <= last_index()) {
        return entry_at(index).term;
    }
    return index == snapshot_.index ? snapshot_.term : 0;
}

void Consensus::drop_prefix(Index through) {
    while (base_ < through && !entries_.empty()) {
        entries_.pop_front();
        ++base_;
    }
}

} // namespace concordat::log
