#pragma once

// The seam between HTTP and the core thread. Routes speak to the core only through Gateway;
// the app implements it with a bounded queue into the core loop.

#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/history.hpp"

#include <chrono>
#include <cstdint>
#include <expected>
#include <fstream>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace concordat::api {

struct NodeView {
    core::NodeId id;
    std::string api_url; ///< http://host:port that followers forward to
    std::string peer_address;
    bool is_self = false;
    bool is_leader = false;
    std::optional<core::LogIndex> match_index; ///< known on the leader only
    bool votes = true;                         ///< false: it is new, and learns the log first
    // Of the other nodes, as far as this one knows them.
    std::optional<bool> connected{};
    std::optional<std::chrono::milliseconds> last_contact{}; ///< so long ago
    std::optional<std::uint64_t> lag{};                      ///< entries
    std::string trouble{};                                   ///< empty: none
    std::optional<core::Level> level{}; ///< that it understands; nothing while it is not connected
    std::string address{}; ///< IP at which it was reached last; the lists may name an earlier one
    std::optional<std::uint64_t> disk{}; ///< incarnation of its data directory, if it was ever met
};

/// A coherent picture of this node, cheap to copy, updated by the core loop.
struct ClusterView {
    std::string cluster_name;
    core::NodeId self;
    std::string role; ///< leader | follower | candidate
    std::optional<core::NodeId> leader;
    bool leader_is_serving = false; ///< self is leader and its epoch entry is applied
    std::uint64_t term = 0;
    core::Epoch epoch;
    core::LogIndex last_index, commit_index, applied_index, snapshot_index;
    bool replayed = false; ///< for /readyz
    std::string waits_for; ///< for /readyz: why the node takes no part in a group
    bool has_left = false; ///< the group has let this node go
    std::string refuses;   ///< why new transactions are refused now; empty: they are not
    std::string advice;    ///< what brings the group back; a node with advice is not ready
    bool draining = false;
    std::vector<NodeView> nodes;
    std::vector<core::NodeId> newcomers; ///< have empty disks and wait to be taken in
    std::vector<core::NodeId> strangers; ///< belong to another group of this cluster's name
    std::string version;
    core::Level level = core::first_level; ///< that a node needs to take this state over
    core::GroupId group{};
    core::Stamp stamp{};
    bool is_dev = false;      ///< it runs with --dev, and keeps no database ids
    bool is_founding = false; ///< its disk is empty, and it belongs to no group yet
    std::vector<core::NodeId> voters;
    std::string trouble; ///< see LeaderProbe::trouble(); the routes fill it in
    std::optional<std::uint64_t> free_disk_bytes; ///< the routes fill it in
};

/// Threading: every member may be called from any thread.
class Gateway {
public:
    using ReplyHandler = std::function<void(core::Reply)>;
    virtual ~Gateway() = default;
    /// Queues a request for the core. The handler is called exactly once, on the core thread, and
    /// must only hand over. Returns nothing when the queue is full (then the handler is never
    /// called): answer 503 `overloaded` with Retry-After.
    virtual std::optional<core::RequestToken> submit(core::ClientRequest request,
                                                     ReplyHandler handler) = 0;
    /// The client of this request went away; its handler is not called any more.
    virtual void forget(core::RequestToken token) = 0;
    [[nodiscard]] virtual ClusterView cluster() const = 0;
    [[nodiscard]] virtual core::History history() const = 0;
    /// Null: the group is alone. It may be older than the core's.
    [[nodiscard]] virtual std::shared_ptr<const core::GroupList> groups() const { return nullptr; }
    /// On the disk of the data directory; nothing: not known.
    [[nodiscard]] virtual std::optional<std::uint64_t> free_disk_bytes() const {
        return std::nullopt;
    }
    /// Prometheus text exposition.
    [[nodiscard]] virtual std::string metrics() const = 0;
    /// Operator actions on this node; false when not possible now, with the reason in `why_not`.
    virtual bool transfer_leadership(std::optional<core::NodeId> to, std::string who,
                                     std::string why, std::string& why_not) = 0;
    virtual void drain(std::string who, std::string why) = 0;
    /// Saves the replicated state as this node knows it. `done` gets the open file, or why there is
    /// none, on any thread.
    using Saved = std::function<void(std::expected<std::ifstream, std::string>)>;
    virtual void save_state(std::string who, Saved done) = 0;
    /// The same for the state that this node has kept at a cut.
    virtual void save_cut(std::string cut, std::string who, Saved done) = 0;
    /// Takes a node into the group, or lets it go. `done` hears on the core thread why not; empty:
    /// it has begun. If this node is to go, only its hand-over has begun.
    virtual void change_member(core::NodeId node, bool add, std::string who, std::string why,
                               std::function<void(std::string why_not)> done) = 0;
    /// Server-sent events: decisions and state changes; an empty text where some are missing. At
    /// most `rate` a second, with how many were left out; 0: all. The returned id ends the
    /// subscription.
    virtual std::uint64_t subscribe(std::function<void(const std::string& event_json)> sink,
                                    std::uint32_t rate) = 0;
    /// Tells a subscriber how many events it was not told, if nothing else does; false: none.
    virtual bool tell_rest(std::uint64_t id) = 0;
    virtual void unsubscribe(std::uint64_t id) = 0;
};

} // namespace concordat::api
