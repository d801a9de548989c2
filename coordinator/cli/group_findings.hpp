#pragma once

// What the answers of all nodes say about their group: whether it is one group, whether it
// decides, which members are out, and which nodes bring it back.
//
// Why disks: a restored group keeps its group id, and an upgraded group has none. Nodes of one
// group know each other's disks.
//
// Threading: pure functions, except print_findings(), which writes to stderr.

#include "coordinator/cli/group_survey.hpp"

#include <string>
#include <vector>

namespace concordat::cli {

struct GroupFindings {
    bool decides = false;              ///< there is one group, and it has a leader with a majority
    std::vector<std::string> troubles; ///< sentences; each is a reason for an exit code
    std::vector<std::string> notes;    ///< sentences that are none
    const NodeAnswer* best = nullptr;  ///< in the survey: the leader, or else a follower
};

[[nodiscard]] GroupFindings findings_of(const Survey& survey);
void print_findings(const GroupFindings& findings);

/// Names the nodes of each group if one cluster name has several groups; else empty.
[[nodiscard]] std::string describe_split(const Survey& survey);
/// The same, and also names two groups with different names.
[[nodiscard]] std::string describe_other_groups(const Survey& survey);

/// The document of `shown` with the leader's view of the nodes, and the troubles that only the
/// nodes themselves know.
[[nodiscard]] std::string combined_view(const Survey& survey, const NodeAnswer& shown);

} // namespace concordat::cli
