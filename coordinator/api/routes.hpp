#pragma once

// The routes of the API: method, path, who may use it, what handles it, and how it is forwarded.
// Each source of handlers ends with the table of its own routes; a test compares all of them with
// openapi.yaml.
//
// A handler runs on the io thread that took the request and never blocks: it decodes the request,
// and either refuses it or hands it on.
//
// Threading: immutable.

#include "coordinator/api/access.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace concordat::api {

class Api;
struct Exchange;
using ExchangePtr = std::shared_ptr<Exchange>;

// Who may use a route.
inline constexpr RoleSet anyone = 0;
inline constexpr RoleSet writers = Role::client | Role::operations;
inline constexpr RoleSet readers = Role::client | Role::operations | Role::viewer;
inline constexpr RoleSet inquirers = Role::participant | Role::operations;
inline constexpr RoleSet registrars = inquirers; ///< a participant: its own name
inline constexpr RoleSet observers = Role::operations | Role::viewer;
inline constexpr RoleSet everybody = readers | Role::participant | Role::cut;
inline constexpr RoleSet cutters = Role::cut | Role::operations;
inline constexpr RoleSet operators = set_of(Role::operations);

/// Whether a node may send a request again that may have had an effect.
enum class Repeat : std::uint8_t {
    never,
    with_key, ///< if it has an Idempotency-Key
    safe,     ///< it reads, or its xid, step, session or claim says which request it is
};

/// What the leader may hold the answer for. Each kind is forwarded on connections of its own, so a
/// request never queues behind requests that wait for it.
enum class Waits : std::uint8_t {
    no,
    for_decision, ///< that the request itself asks for
    for_outcome,  ///< of a new transaction
    for_step,
    for_lock,
    for_change, ///< a long poll, if the request has a query
};

/// Which of several groups serve a request.
enum class Reach : std::uint8_t {
    one_group,                   ///< this one, or the one that Concordat-Group names
    own_group,                   ///< the answer is an endless stream, which cannot be relayed
    first_group,                 ///< which has all sessions and locks
    home,                        ///< of a new transaction: the handler calls groups/submissions.hpp
    holder,                      ///< the group that has the transaction
    holder_or_named,             ///< if no group has it, the one that the xid names
    holder_or_named_by_operator, ///< the same, but only if the body says by_operator
    branch,                      ///< never routed: only the group that a branch asks may answer it
    branch_or_holder, ///< the same, but like holder_or_named for work that has no branch yet
    all_groups,       ///< by Route::to_all, unless Concordat-Group names one
    always_all,       ///< ignores that header: a cut of one group would show half transactions
};

struct Route {
    std::string_view method;
    std::string_view pattern; ///< at most one "{parameter}" segment
    RoleSet roles;            ///< 0: no credentials needed
    void (*handler)(Api&, const ExchangePtr&);
    Repeat repeat;
    Waits waits;
    Reach reach;
    bool takes_query = false; ///< otherwise any query parameter is refused
    bool (*to_all)(Api&, const ExchangePtr&) = nullptr; ///< of groups/all_groups.hpp
    bool takes_stamp = false;                           ///< it is also served under /v1/g/{stamp}

    /// It begins a transaction, and is refused while the node is overloaded.
    [[nodiscard]] bool begins() const { return reach == Reach::home; }
    /// An inquiry is no mere read, because it aborts a transaction that nobody knows.
    [[nodiscard]] bool changes_nothing() const {
        return method == "GET" && reach != Reach::branch_or_holder;
    }
};

[[nodiscard]] std::span<const Route> transaction_routes() noexcept;   ///< transactions/
[[nodiscard]] std::span<const Route> wait_routes() noexcept;          ///< transactions/
[[nodiscard]] std::span<const Route> registry_routes() noexcept;      ///< registry/
[[nodiscard]] std::span<const Route> lock_routes() noexcept;          ///< locks/
[[nodiscard]] std::span<const Route> cluster_routes() noexcept;       ///< cluster/
[[nodiscard]] std::span<const Route> cut_routes() noexcept;           ///< cuts/
[[nodiscard]] std::span<const Route> restore_point_routes() noexcept; ///< cuts/
[[nodiscard]] std::span<const Route> check_routes() noexcept;         ///< check/
[[nodiscard]] std::span<const Route> group_routes() noexcept;         ///< groups/
/// All of them.
[[nodiscard]] std::span<const Route> routes() noexcept;

struct RouteMatch {
    const Route* route = nullptr; ///< null: no route
    std::string parameter;        ///< decoded text of the pattern's parameter
    std::string allowed;          ///< methods of the path, when only the method was wrong
};
[[nodiscard]] RouteMatch match_route(std::string_view method, std::string_view path);
/// The text in the place of {stamp}, if the path begins with /v1/g/.
[[nodiscard]] std::optional<std::string_view> stamp_in(std::string_view path);
/// The answer when there is no route.
[[nodiscard]] transport::Response render_missing(const RouteMatch& match);

} // namespace concordat::api
