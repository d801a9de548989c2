#pragma once

// What a node knows of the way to one of its peers: whether messages reach it, when it was heard,
// and what is in the way.
//
// Threading: any thread.

#include "coordinator/core/ids.hpp"

#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::log {

/// How members refuse one that the group has let go. It may not have got the log entry that says
/// so. Nodes of every version compare this text, so it must not change.
inline constexpr std::string_view no_member = "the node is no member of the group";

/// Of a snapshot that is on its way to this node.
struct SnapshotProgress {
    std::uint64_t received_bytes = 0;
    std::uint64_t all_bytes = 0;
};

struct PeerHealth {
    bool connected = false; ///< messages can be sent to it
    std::uint64_t connections = 0;
    core::Level level = core::first_level; ///< that it understands, once it has said so
    /// Its last word; nothing: it was never heard.
    std::optional<std::chrono::steady_clock::time_point> heard;
    std::string trouble; ///< why there is no connection; empty: there is one, or none was tried yet
    bool is_refused = false;    ///< the trouble is that one of the two refuses the other
    std::string refusal;        ///< why it refuses this node; stays until it takes it
    bool gets_snapshot = false; ///< one waits for it or is being sent
    std::string condition;      ///< why it takes no part, by its own word; empty: it does
    bool leaves = false;        ///< it asks the group to let it go
    std::string address;        ///< where it was when the two greeted each other last: an IP
    std::optional<SnapshotProgress> sends_snapshot{};
};

class PeerRecord {
public:
    void heard();
    /// The two have greeted each other, over a connection to this address.
    void welcomed(core::Level level, std::string address);
    /// No connection comes about, or one has ended.
    void unreachable(std::string why);
    /// It is there and does not say what is wrong with it: what is known already stays.
    void speechless();
    void refused_here(std::string why);
    void refused_there(std::string why);
    void says(std::string condition);
    void leaves();
    void sends_snapshot(std::optional<SnapshotProgress> progress);
    /// A new connection from it: what it said on the last one no longer counts.
    void called();
    /// Without what the connection itself knows.
    [[nodiscard]] PeerHealth health() const;

private:
    mutable std::mutex mutex_;
    std::optional<std::chrono::steady_clock::time_point> heard_;
    core::Level level_ = core::first_level;
    std::string address_;
    std::string unreachable_;
    std::string refused_here_;
    std::string refused_there_;
    std::string condition_;
    bool leaves_ = false;
    std::optional<SnapshotProgress> snapshot_;
};

} // namespace concordat::log
