#pragma once

// The list of groups as the nodes have it (GET /v1/groups), and sessions with its groups.
//
// Threading: one thread; calls block. Errors: the exit code; the sentence is on stderr already.

#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/session.hpp"

#include <cstdint>
#include <expected>
#include <string>
#include <vector>

namespace concordat::cli {

inline constexpr const char* group_field = "Concordat-Group";

struct ListedGroup {
    std::string name;
    std::string id;
    std::vector<std::string> urls{};
    std::uint64_t remembers_from = 0;
};

/// What one group says.
struct GroupsView {
    std::string id; ///< its own; empty with --dev
    std::uint64_t xid_number = 0;
    std::vector<ListedGroup> groups{}; ///< empty: it is alone
};

[[nodiscard]] GroupsView groups_in(const std::string& body);
[[nodiscard]] std::expected<GroupsView, ExitCode> read_groups(Session& session);
[[nodiscard]] Json json_of(const ListedGroup& group);

/// After a change of members, prints the command that brings the list up to date, if it differs.
/// `joining` is the id of a node that may not be a member yet.
void compare_members_with_list(Session& session, std::uint64_t joining = 0);

/// Settings for requests that go to the group's own nodes, and concern only that group.
[[nodiscard]] Settings settings_for(Settings settings, const ListedGroup& group);
/// The same for --group: asks the servers of the settings for that group's nodes.
[[nodiscard]] std::expected<Settings, ExitCode> settings_for(const Settings& settings,
                                                             const std::string& name);

} // namespace concordat::cli
