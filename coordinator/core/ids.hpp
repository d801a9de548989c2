#pragma once

// Strict identifiers of the transaction core. Every one is constructed explicitly and converts
// back only through value(), so an epoch can never be passed where a log index is meant.

#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace concordat::core {

/// A number with a meaning. `Tag` only separates types.
template <class Tag, class Rep = std::uint64_t>
class StrongNumber {
public:
    constexpr StrongNumber() noexcept = default;
    constexpr explicit StrongNumber(Rep value) noexcept : value_(value) {}
    [[nodiscard]] constexpr Rep value() const noexcept { return value_; }
    constexpr auto operator<=>(const StrongNumber&) const noexcept = default;

private:
    Rep value_{};
};

/// A text with a meaning that has passed the validation of its kind.
template <class Tag>
class StrongText {
public:
    StrongText() = default;
    explicit StrongText(std::string value) noexcept : value_(std::move(value)) {}
    [[nodiscard]] const std::string& value() const noexcept { return value_; }
    [[nodiscard]] bool empty() const noexcept { return value_.empty(); }
    auto operator<=>(const StrongText&) const = default;

private:
    std::string value_;
};

/// Position of an entry in the replicated log; 0 means "none".
using LogIndex = StrongNumber<struct LogIndexTag>;
/// Log index of the LeaderEpoch entry of the current leader; never the Raft term, which a
/// single-node cluster does not advance. 0 means "no leader yet".
using Epoch = StrongNumber<struct EpochTag>;
/// Identity of a coordinator node; never re-used.
using NodeId = StrongNumber<struct NodeIdTag>;
/// A random number that a group draws when it is founded. It tells the xids and keys of the group
/// from those of other groups. 0 means "none": a version before 0.5.0 took part in the founding.
using GroupId = StrongNumber<struct GroupIdTag>;
/// A random number that stands for an unbroken history of a group. Elections and rolling restarts
/// keep it. A restore or a start of all nodes draws another. 0 means "none".
using RunId = StrongNumber<struct RunIdTag>;
/// Names the history that would hold the record of a transaction.
struct Stamp {
    GroupId group;
    RunId run;

    [[nodiscard]] constexpr bool empty() const noexcept { return run == RunId{}; }
    bool operator==(const Stamp&) const = default;
};
/// A random number that a library stores in its service's database. 0 means "none".
using DatabaseId = StrongNumber<struct DatabaseIdTag>;
/// No database has it, so a call that names it is refused with the ids of the one that it reaches.
inline constexpr DatabaseId impossible_database{UINT64_MAX};
/// One use of an xid. A group that has lost or forgotten the xid makes another of a repetition.
struct Use {
    Stamp stamp;
    std::uint64_t nonce = 0;  ///< random; 0 if the leader made the xid, which nobody can repeat
    std::uint64_t digest = 0; ///< of the whole request
    bool operator==(const Use&) const = default;
};
/// Position of a branch within its transaction, from 0.
using BranchNumber = StrongNumber<struct BranchNumberTag, std::uint16_t>;
/// Correlates a client request with its reply; unique within one process.
using RequestToken = StrongNumber<struct RequestTokenTag>;

/// Transaction id: `[A-Za-z0-9._-]{1,64}`, chosen by the client or made by the leader.
/// Commands, calls, replies and tables all name their transaction, so copies share one immutable
/// text and its hash. A copy allocates nothing and may go to another thread.
class Xid {
public:
    Xid() = default;
    explicit Xid(std::string value);
    [[nodiscard]] const std::string& value() const noexcept { return shared().text; }
    [[nodiscard]] bool empty() const noexcept { return shared_ == nullptr; }
    [[nodiscard]] std::size_t hash() const noexcept { return shared().hash; }
    bool operator==(const Xid& other) const noexcept {
        return shared_ == other.shared_ || value() == other.value();
    }
    std::strong_ordering operator<=>(const Xid& other) const noexcept {
        return value() <=> other.value();
    }

private:
    struct Shared {
        std::string text;
        std::size_t hash = 0;
    };
    [[nodiscard]] const Shared& shared() const noexcept { return shared_ ? *shared_ : none; }

    static const Shared none;
    std::shared_ptr<const Shared> shared_; ///< null: empty
};

/// Registered name of a participant: `[a-z0-9-]{1,63}`.
using ParticipantName = StrongText<struct ParticipantNameTag>;
/// Made by the leader. Whoever knows it may act for the session.
using SessionId = StrongText<struct SessionIdTag>;

/// How much of the replicated state a version understands; see levels.hpp.
using Level = std::uint32_t;
inline constexpr Level first_level = 1;
inline constexpr Level base_level = 6; ///< the lowest at which a node leads

inline constexpr std::size_t max_xid_bytes = 64;
inline constexpr std::size_t max_participant_name_bytes = 63;

/// Nothing when `text` is not a valid xid.
[[nodiscard]] std::optional<Xid> parse_xid(std::string_view text);
/// Nothing when `text` is not a valid participant name.
[[nodiscard]] std::optional<ParticipantName> parse_participant_name(std::string_view text);

/// 16 hexadecimal digits.
[[nodiscard]] std::string to_text(GroupId group);
/// `GROUP-RUN`, each with 16 hexadecimal digits.
[[nodiscard]] std::string to_text(const Stamp& stamp);
/// Nothing unless to_text() makes this text of a stamp that is not empty.
[[nodiscard]] std::optional<Stamp> parse_stamp(std::string_view text);
/// 16 hexadecimal digits.
[[nodiscard]] std::string to_text(DatabaseId database);
/// Nothing unless to_text() makes this text of an id that a database can have.
[[nodiscard]] std::optional<DatabaseId> parse_database_id(std::string_view text);
/// `GROUP-RUN.NONCE.DIGEST`. Participants store it, so its parts must keep their meaning.
[[nodiscard]] std::string to_text(const Use& use);
[[nodiscard]] std::optional<Use> parse_use(std::string_view text);
/// The part of the id that server-made xids contain. Released nodes read no more than 16 bits.
[[nodiscard]] constexpr std::uint16_t group_number(GroupId group) noexcept {
    return static_cast<std::uint16_t>(group.value());
}

/// What a server-made xid `g<group>-<epoch>-<sequence>` consists of.
struct ServerXid {
    std::uint16_t group = 0; ///< see group_number()
    Epoch epoch;
    std::uint64_t sequence = 0; ///< rises within its epoch
    bool operator==(const ServerXid&) const = default;
};
[[nodiscard]] Xid make_server_xid(std::uint16_t group, Epoch epoch, std::uint64_t sequence);
/// Nothing when `xid` does not have exactly the form that make_server_xid gives.
[[nodiscard]] std::optional<ServerXid> parse_server_xid(const Xid& xid);

/// An xid that follows from an idempotency key and what is asked with it: "k-" and 40 digits.
/// Where callers are told apart, "-" and 8 digits of the caller are behind it.
[[nodiscard]] Xid make_key_xid(std::string_view request, std::string_view caller = {});
/// Its parts; for all other xids they are empty.
struct KeyXid {
    std::string_view request; ///< with its "k-": the xid that nodes before 0.3.0 make
    std::string_view caller;
};
[[nodiscard]] KeyXid split_key_xid(const Xid& xid) noexcept;
/// The xid that a group uses for a result of make_key_xid: the same form, and other digits of the
/// request in each group. A group without an id changes nothing. Participants store these xids, so
/// the result must never change.
[[nodiscard]] Xid key_xid_in(GroupId group, const Xid& key_xid);

/// Monotonic time as told by events; the core never reads a clock. Its origin is the process's.
using Duration = std::chrono::nanoseconds;
struct MonotonicClock {
    using duration = Duration;
    using rep = duration::rep;
    using period = duration::period;
    using time_point = std::chrono::time_point<MonotonicClock>;
    static constexpr bool is_steady = true;
};
using Instant = MonotonicClock::time_point;

/// Wall-clock milliseconds since 1970-01-01 UTC. For people only: it decides nothing.
using WallTime = std::chrono::sys_time<std::chrono::milliseconds>;

/// Immutable bytes shared between the table, the log and outbound calls, so that a node holds a
/// payload once. Only messages get copies: the log's entry, a call. Never null.
using SharedBytes = std::shared_ptr<const std::string>;

/// Decides "same body" for idempotency: the SHA-256 of what a request says, in two forms.
struct Digest {
    std::string text;  ///< its payloads as they are written: all that nodes of version 0.1.0 keep
    std::string value; ///< its payloads as JSON values; empty where such a node has stored it

    Digest() = default;
    Digest(std::string of_text, std::string of_value = {})
        : text(std::move(of_text)), value(std::move(of_value)) {}
    Digest(const char* of_text) : text(of_text) {}

    [[nodiscard]] bool empty() const noexcept { return text.empty(); }
    /// One form is enough, for each knows the same request only by what it says.
    [[nodiscard]] friend bool operator==(const Digest& left, const Digest& right) noexcept {
        return left.text == right.text || (!left.value.empty() && left.value == right.value);
    }
};

} // namespace concordat::core

template <class Tag, class Rep>
struct std::hash<concordat::core::StrongNumber<Tag, Rep>> {
    std::size_t operator()(const concordat::core::StrongNumber<Tag, Rep>& id) const noexcept {
        return std::hash<Rep>{}(id.value());
    }
};

template <class Tag>
struct std::hash<concordat::core::StrongText<Tag>> {
    // Not noexcept on purpose: libstdc++ then keeps the hash in the node instead of computing it
    // again for every neighbour it passes.
    std::size_t operator()(const concordat::core::StrongText<Tag>& id) const {
        return std::hash<std::string>{}(id.value());
    }
};

template <>
struct std::hash<concordat::core::Xid> {
    // Not noexcept, as above: a lookup then does not read the xids of its neighbours.
    std::size_t operator()(const concordat::core::Xid& xid) const { return xid.hash(); }
};
