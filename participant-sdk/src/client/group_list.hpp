#pragma once

// The rules by which an xid belongs to one group of a list. Groups are given by their indexes.
//
// Threading: pure functions. All but check_groups() need a list that has passed it.

#include <concordat/groups.hpp>

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::client {

using GroupList = std::span<const Group>;

/// What is wrong with the list, or with options that name coordinators too. Empty if nothing is.
[[nodiscard]] std::string check_groups(GroupList groups, const ClientOptions& options);
[[nodiscard]] ClientOptions options_for(const Group& group, ClientOptions options);

/// The groups by falling score. The first owns the key.
[[nodiscard]] std::vector<std::size_t> ranked(GroupList groups, std::string_view key);

/// The xid under which the group runs a request.
///
/// Groups never share an xid. A leader that fails can leave a prepared branch, which its group
/// aborts later. The participant would take that branch for the work of another group with the same
/// xid.
[[nodiscard]] Xid placed(GroupList groups, std::size_t group, const Xid& xid);
/// The name in the xid's suffix, or nothing. It points into `xid`.
[[nodiscard]] std::string_view group_name_in(const Xid& xid);
/// The group in the xid's suffix, if it has one and the list has that group.
[[nodiscard]] std::optional<std::size_t> named_by(GroupList groups, const Xid& xid);

} // namespace concordat::client
