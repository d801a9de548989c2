#pragma once

// The routes of the API: method, path, who may use it and what handles it. Each source of handlers
// ends with the table of its own routes; a test compares all of them with openapi.yaml.
//
// A handler runs on the io thread that took the request and never blocks: it decodes the request,
// and either refuses it or hands it on.
//
// Threading: immutable.

#include "coordinator/http/access.hpp"

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace concordat::http {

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

struct Route {
    std::string_view method;
    std::string_view pattern; ///< at most one "{parameter}" segment
    RoleSet roles;            ///< 0: no credentials needed
    void (*handler)(Api&, const ExchangePtr&);
    bool takes_query = false; ///< otherwise any query parameter is refused
    bool begins = false;      ///< a transaction: refused while the node is overloaded
    bool takes_stamp = false; ///< it is also served under /v1/g/{stamp}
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

} // namespace concordat::http
