#pragma once

// Asks the servers of the command line, and all members that they name, for GET /v1/cluster.
//
// Why all of them: a node that is cut off cannot know whether the others decide, and no node of one
// group knows a second group. A member's URL may lead nowhere from here, so its silence alone says
// nothing about the member.
//
// Threading: survey_group() blocks for some seconds at most, and joins its threads. The rest are
// pure functions, except report_silence(), which writes to stderr.

#include "coordinator/cli/exit_code.hpp"
#include "coordinator/cli/session.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace concordat::cli {

/// An entry of `nodes`.
struct ListedNode {
    std::uint64_t id = 0;
    std::string api_url;
    std::string peer_address;
    std::string disk; ///< empty: never met
    std::string trouble;
    bool connected = false; ///< true for the answering node
};

/// What one node says.
struct GroupView {
    std::string cluster;
    std::string version;
    std::string refuses;
    std::string trouble;
    std::uint64_t id = 0;
    std::uint64_t leader = 0; ///< 0: none
    std::uint64_t term = 0;
    std::uint64_t last_index = 0;
    bool is_new = false; ///< its disk is empty
    bool has_left = false;
    bool knows_strangers = false; ///< nodes of another group of its name
    std::vector<std::uint64_t> voters;
    std::vector<ListedNode> nodes;
    std::vector<std::uint64_t> newcomers; ///< nodes with an empty disk that call this one

    [[nodiscard]] const ListedNode* find(std::uint64_t node) const;
    [[nodiscard]] bool is_member() const { return !is_new && !has_left; }
};
[[nodiscard]] std::optional<GroupView> read_group_view(const std::string& body);

struct NodeAnswer {
    std::string url;
    bool is_server = false; ///< the command line names it
    std::uint64_t id = 0;   ///< by its own answer, else by a list that has this URL; 0: unknown
    int status = 0;         ///< 0: no answer
    std::string body{};
    std::string error{}; ///< why there is no view
    std::optional<GroupView> view{};
    bool is_relayed = false; ///< the leader's answer, through another node
};

struct Survey {
    std::vector<NodeAnswer> answers; ///< the servers first, in their order
};

[[nodiscard]] Survey survey_group(const Settings& settings);

/// The first server that knows a leader, else the first member, else the first server that
/// answers; null if none does.
[[nodiscard]] const NodeAnswer* answer_to_show(const Survey& survey);
/// Each node once, by rising id, although several URLs may lead to it.
[[nodiscard]] std::vector<const NodeAnswer*> distinct_nodes(const Survey& survey);
/// Tells why no server has given a view.
[[nodiscard]] ExitCode report_silence(const Survey& survey);

} // namespace concordat::cli
