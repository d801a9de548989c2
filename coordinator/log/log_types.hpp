#pragma once

// Words that the engine, the files and the peer transport share. Values; any thread.

#include "coordinator/core/ids.hpp"

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace concordat::log {

/// Position in the log, from 1; 0 means none. Plain numbers inside this module because both sides
/// of it (libraft, files) count with them; LogIndex and NodeId at its door.
using Index = std::uint64_t;
using Term = std::uint64_t;
using Peer = std::uint64_t; ///< id of a member, never used again
/// Counts truncations of the local log; separates completions of writes that a truncation voided.
using Generation = std::uint64_t;

/// No log grows so long. Only a restored group has such indexes, and they rise with the clock.
inline constexpr Index beyond_the_past = Index{1} << 40U;

/// The name of a node as its settings have it. Several members may have borne it, one after the
/// other, each with a disk of its own.
using NodeName = std::uint64_t;

/// The member that a node with an empty disk becomes. The group's founders are known by their
/// names alone.
[[nodiscard]] constexpr Peer admitted_id(NodeName node, std::uint64_t incarnation) noexcept {
    constexpr std::uint64_t bits = 0x7FFF'FFFF;
    const std::uint64_t disk = (incarnation ^ (incarnation >> 32U)) & bits;
    return (disk == 0 ? bits : disk) << 32U | node;
}
[[nodiscard]] constexpr NodeName node_of(Peer member) noexcept {
    return member & 0xFFFF'FFFF;
}

struct VotingMember {
    Peer id = 0;
    std::string address; ///< "host:port", then the URL of its API where it is known
    bool votes = true;   ///< false: it learns the log, and nobody waits for it
    bool operator==(const VotingMember&) const = default;
};

/// Of a node, in Raft's words.
enum class Role : std::uint8_t { follower, candidate, leader };

enum class EntryType : std::uint8_t { command = 1, barrier = 2, configuration = 3 };

struct Entry {
    Index index = 0;
    Term term = 0;
    EntryType type = EntryType::command;
    core::SharedBytes bytes; ///< never null
    bool operator==(const Entry& other) const {
        return index == other.index && term == other.term && type == other.type &&
               *bytes == *other.bytes;
    }
};

/// Of an entry. Of two logs the one that ends at the later position has all that is committed
/// (Ongaro 2014, §3.6.1).
struct Position {
    Term term = 0;
    Index index = 0;
    auto operator<=>(const Position&) const = default;
};

/// The first entry of each term, oldest first.
using TermStarts = std::vector<Position>;

/// What a node says of its log when it greets another one. Who was given an old disk has forgotten
/// what it confirmed and for whom it voted; this tells the others, and them it tells this node.
struct LogStanding {
    Term term = 0;
    Position committed; ///< the last entry that it knows to be committed
    /// The last entry on its disk: never less than it has confirmed in this term. Nothing: it does
    /// not say.
    std::optional<Index> durable{};
    /// The end of its log, which may be committed without its knowing.
    Position last{};
    bool operator==(const LogStanding&) const = default;
};

/// What Raft must remember before it acts on it (Ongaro 2014, figure 3.1: persistent state).
struct HardState {
    Term term = 0;
    Peer voted_for = 0;
    bool operator==(const HardState&) const = default;
};

struct SnapshotMetadata {
    Index index = 0; ///< last entry that the snapshot includes
    Term term = 0;
    Index configuration_index = 0;
    std::string configuration; ///< in the encoding of configuration entries
    bool operator==(const SnapshotMetadata&) const = default;
};

/// Fills the buffer with the bytes that follow and says how many; 0 at the end, -1 after an error.
using ByteSource = std::function<std::ptrdiff_t(std::span<char>)>;

/// The data of a snapshot, made while it is written: a large state is never in memory twice.
struct SnapshotData {
    using Sink = std::function<void(std::string_view)>;

    SnapshotData(std::uint64_t bytes, std::function<void(const Sink&)> writer)
        : size(bytes), write(std::move(writer)) {}
    /// Ready-made; lives as long as the text.
    SnapshotData(std::string_view text)
        : size(text.size()), write([text](const Sink& sink) { sink(text); }) {}
    SnapshotData(const std::string& text) : SnapshotData(std::string_view{text}) {}
    SnapshotData(const char* text) : SnapshotData(std::string_view{text}) {}

    std::uint64_t size = 0;
    std::function<void(const Sink&)> write; ///< hands over all bytes in order
};

struct RequestVote {
    Term term = 0;
    Index last_log_index = 0;
    Term last_log_term = 0;
    bool disrupt_leader = false;
    bool pre_vote = false;
};
struct RequestVoteResult {
    Term term = 0;
    bool granted = false;
    bool pre_vote = false;
};
struct AppendEntries {
    Term term = 0;
    Index previous_index = 0;
    Term previous_term = 0;
    Index leader_commit = 0;
    std::vector<Entry> entries; ///< consecutive, from previous_index + 1
    bool may_wait = false;      ///< nobody waits for them: they may share the sync of later entries
};
struct AppendEntriesResult {
    Term term = 0;
    Index rejected = 0; ///< 0: accepted
    Index last_log_index = 0;
};
struct InstallSnapshot {
    Term term = 0;
    SnapshotMetadata metadata;
    core::SharedBytes data; ///< null in an outgoing message: the owner of the files fills it in
    TermStarts terms{};     ///< as the data has them; the receiver's replica fills it in
};
struct TimeoutNow {
    Term term = 0;
    Index last_log_index = 0;
    Term last_log_term = 0;
};

struct Message {
    Peer from = 0;
    Peer to = 0;
    std::variant<RequestVote, RequestVoteResult, AppendEntries, AppendEntriesResult,
                 InstallSnapshot, TimeoutNow>
        body;
    bool vouches = false; ///< for the sender's log: see replica/run_witness.hpp
};

} // namespace concordat::log
