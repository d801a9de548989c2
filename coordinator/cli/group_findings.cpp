#include "coordinator/cli/group_findings.hpp"

#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <utility>

namespace concordat::cli {
namespace {

/// A node that has answered.
struct Witness {
    const NodeAnswer* answer;
    const GroupView* view;
};
using Group = std::vector<Witness>;
using Ids = std::vector<std::uint64_t>;

/// "node 1", "nodes 1, 2 and 3".
std::string name_nodes(const Ids& ids) {
    return ids.size() == 1 ? fmt::format("node {}", ids.front())
                           : fmt::format("nodes {} and {}",
                                         fmt::join(ids.begin(), ids.end() - 1, ", "), ids.back());
}

/// Two followers may never have met, but both know the disk of a third member.
bool are_of_one_group(const GroupView& one, const GroupView& other) {
    return std::ranges::any_of(one.nodes, [&other](const ListedNode& node) {
        const ListedNode* const same = other.find(node.id);
        return same != nullptr && !node.disk.empty() && node.disk == same->disk;
    });
}

bool are_linked(const Group& one, const Group& other) {
    return std::ranges::any_of(one, [&](const Witness& left) {
        return std::ranges::any_of(
            other, [&](const Witness& right) { return are_of_one_group(*left.view, *right.view); });
    });
}

/// The members of that cluster name, by group.
std::vector<Group> groups_named(const Survey& survey, const std::string& cluster) {
    std::vector<Group> linked;
    for (const NodeAnswer& answer : survey.answers) {
        if (!answer.view || !answer.view->is_member() || answer.view->cluster != cluster) {
            continue;
        }
        Group joined{{&answer, &*answer.view}};
        for (auto group = linked.begin(); group != linked.end();) {
            if (are_linked(*group, joined)) {
                joined.insert(joined.end(), group->begin(), group->end());
                group = linked.erase(group);
            } else {
                ++group;
            }
        }
        linked.push_back(std::move(joined));
    }
    return linked;
}

/// The group of `shown`. A node that is no member belongs with the only group of its name.
Group group_around(const Survey& survey, const NodeAnswer& shown) {
    auto groups = groups_named(survey, shown.view ? shown.view->cluster : "");
    for (Group& group : groups) {
        if (groups.size() == 1 ||
            std::ranges::find(group, &shown, &Witness::answer) != group.end()) {
            return std::move(group);
        }
    }
    return {};
}

/// The newest leader that has answered itself.
const Witness* leader_in(const Group& group) {
    const Witness* leader = nullptr;
    for (const Witness& node : group) {
        if (node.view->leader == node.view->id &&
            (leader == nullptr || node.view->term > leader->view->term)) {
            leader = &node;
        }
    }
    return leader;
}

const GroupView* own_view_of(const Group& group, std::uint64_t id) {
    const auto found =
        std::ranges::find(group, id, [](const Witness& node) { return node.view->id; });
    return found == group.end() ? nullptr : found->view;
}

/// Why a member takes no part or serves no client, by `listed` and by its own answer.
std::string trouble_of_member(const Group& group, const ListedNode& listed) {
    if (!listed.trouble.empty()) {
        return listed.trouble;
    }
    if (!listed.connected) {
        return "is not connected";
    }
    const GroupView* const own = own_view_of(group, listed.id);
    const ListedNode* const self = own == nullptr ? nullptr : own->find(own->id);
    if (self == nullptr) {
        return {};
    }
    if (!self->trouble.empty()) {
        return self->trouble;
    }
    return own->trouble.empty() ? "" : "reports: " + own->trouble;
}

std::string name_group(const Group& group) {
    std::map<std::uint64_t, std::string> nodes;
    for (const Witness& node : group) {
        const ListedNode* const self = node.view->find(node.view->id);
        const bool has_url = self != nullptr && !self->api_url.empty();
        nodes.emplace(node.view->id, fmt::format("node {} at {}", node.view->id,
                                                 transport::without_user(
                                                     has_url ? self->api_url : node.answer->url)));
    }
    std::vector<std::string> names;
    names.reserve(nodes.size());
    for (auto& [id, name] : nodes) {
        names.push_back(std::move(name));
    }
    return fmt::format("[{}]", fmt::join(names, ", "));
}

/// The voters of a group without a leader, by what is known of them.
struct Roll {
    std::size_t majority = 0;
    Ids running;
    Ids empty;              ///< they run with an empty disk
    Ids missing;            ///< they neither answer nor are connected
    std::size_t silent = 0; ///< of the missing ones: they may run behind a broken network
};

Roll call_roll(const Survey& survey, const Group& group) {
    const GroupView& newest = *std::ranges::max(group, {}, [](const Witness& node) {
                                   return node.view->last_index;
                               }).view;
    Roll roll;
    roll.majority = newest.voters.size() / 2 + 1;
    for (const std::uint64_t id : newest.voters) {
        const auto any_answer = [&](const auto& test) {
            return std::ranges::any_of(survey.answers, [&](const NodeAnswer& answer) {
                return answer.id == id && test(answer);
            });
        };
        const ListedNode* const listed = newest.find(id);
        const bool is_connected =
            listed != nullptr && listed->connected && !listed->trouble.contains("does not answer");
        const bool has_answered = own_view_of(group, id) != nullptr;
        // Through a forwarded port, only one node answers.
        const bool is_empty =
            std::ranges::count(newest.newcomers, id) > 0 ||
            any_answer([](const NodeAnswer& answer) { return answer.view && answer.view->is_new; });
        if (!has_answered && is_empty) {
            roll.empty.push_back(id);
        } else if (has_answered || is_connected) {
            roll.running.push_back(id);
        } else {
            roll.missing.push_back(id);
            // Both ports refuse connections: the machine is there, and the process is not.
            const bool is_down = listed != nullptr &&
                                 listed->trouble.contains("Connection refused") &&
                                 any_answer([](const NodeAnswer& answer) {
                                     return answer.error.contains("Connection refused");
                                 });
            roll.silent += is_down ? 0U : 1U;
        }
    }
    return roll;
}

std::string remedy_for(const Roll& roll) {
    if (roll.running.size() >= roll.majority) {
        return "Enough nodes run. If they elect no leader within seconds, check their states, "
               "that their disks take writes, and that they reach each other on the peer port";
    }
    const std::size_t needed = roll.majority - roll.running.size();
    const std::string empty =
        roll.empty.empty() ? ""
                           : fmt::format("An empty disk has no vote: {}. ", name_nodes(roll.empty));
    if (needed > roll.missing.size()) {
        return empty +
               "Give a majority their disks back. Or use concordatd --restore DIR, on Kubernetes "
               "the chart's recover.sh, to restore the cluster from a remaining disk";
    }
    return needed == roll.missing.size()
               ? fmt::format("{}To bring it back, start or reconnect {}", empty,
                             name_nodes(roll.missing))
               : fmt::format("{}To bring it back, start or reconnect {} of the {}", empty, needed,
                             name_nodes(roll.missing));
}

std::string describe_standstill(const Survey& survey, const Group& group) {
    if (group.empty()) {
        return "no node that answers is a member of a cluster";
    }
    const Roll roll = call_roll(survey, group);
    if (roll.running.size() >= roll.majority && std::ranges::any_of(group, [](const Witness& node) {
            return node.view->knows_strangers;
        })) {
        return "the cluster cannot decide: it has met another cluster of its name. The state of "
               "each node says what to delete";
    }
    const std::string count =
        fmt::format("{} of {} voters found, and a majority needs {}", roll.running.size(),
                    roll.running.size() + roll.empty.size() + roll.missing.size(), roll.majority);
    if (roll.silent >= roll.majority) {
        return fmt::format(
            "no node that answers sees a leader: {}. The others may decide behind a broken "
            "network: ask {} from there. If not, the cluster stands still. {}",
            count, name_nodes(roll.missing), remedy_for(roll));
    }
    return fmt::format("the cluster cannot decide: it has no leader; {}. {}", count,
                       remedy_for(roll));
}

/// `best` is the view of the leader, or else of a follower.
void add_members_that_are_out(GroupFindings& findings, const Group& group, const GroupView& best) {
    Ids unasked;
    for (const ListedNode& listed : best.nodes) {
        const GroupView* const own = own_view_of(group, listed.id);
        const std::string trouble = trouble_of_member(group, listed);
        if (own != nullptr && own->leader == 0 && findings.decides) {
            findings.troubles.push_back(
                fmt::format("node {} sees no leader, but the cluster decides: node {} leads",
                            listed.id, best.leader));
        } else if (!trouble.empty()) {
            findings.troubles.push_back(fmt::format("node {}: {}", listed.id, trouble));
        } else if (own == nullptr) {
            unasked.push_back(listed.id);
        }
    }
    if (!unasked.empty()) {
        findings.notes.push_back(
            fmt::format("this command could not ask {} directly", name_nodes(unasked)));
    }
}

} // namespace

std::string describe_split(const Survey& survey) {
    for (const NodeAnswer& answer : survey.answers) {
        const auto groups =
            answer.view ? groups_named(survey, answer.view->cluster) : std::vector<Group>{};
        if (answer.view && groups.size() > 1) {
            std::vector<std::string> names(groups.size());
            std::ranges::transform(groups, names.begin(), name_group);
            std::ranges::sort(names);
            return fmt::format(
                "{} clusters have the name \"{}\": {}. Keep one, and stop the nodes of the others",
                groups.size(), answer.view->cluster, fmt::join(names, " and "));
        }
    }
    return {};
}

std::string describe_other_groups(const Survey& survey) {
    Witness first{};
    for (const NodeAnswer& answer : survey.answers) {
        if (answer.view && first.view == nullptr) {
            first = {&answer, &*answer.view};
        } else if (answer.view && answer.view->cluster != first.view->cluster) {
            return fmt::format(
                R"({} belongs to the cluster "{}", and {} to "{}". Name the nodes of )"
                "one cluster in --server and in node.members",
                transport::without_user(first.answer->url), first.view->cluster,
                transport::without_user(answer.url), answer.view->cluster);
        }
    }
    return describe_split(survey);
}

GroupFindings findings_of(const Survey& survey) {
    GroupFindings findings;
    const NodeAnswer* const shown = answer_to_show(survey);
    if (shown == nullptr || !shown->view) {
        return findings;
    }
    if (std::string split = describe_split(survey); !split.empty()) {
        findings.troubles.push_back(std::move(split));
        return findings;
    }
    const Group group = group_around(survey, *shown);
    const Witness* best = leader_in(group);
    if (best == nullptr) {
        const auto follower = std::ranges::find_if(group, [&group](const Witness& node) {
            return node.view->leader != 0 && own_view_of(group, node.view->leader) == nullptr;
        });
        best = follower == group.end() ? nullptr : &*follower;
    }
    if (best == nullptr) {
        findings.troubles.push_back(describe_standstill(survey, group));
        return findings;
    }
    const GroupView& view = *best->view;
    findings.best = best->answer;
    findings.decides = view.leader != view.id || view.trouble.empty();
    if (!findings.decides) {
        findings.troubles.push_back(fmt::format(
            "the cluster cannot decide: its leader, node {}, lacks a majority or does not serve",
            view.id));
    }
    if (!view.refuses.empty()) {
        findings.troubles.push_back("new transactions are refused: " + view.refuses);
    }
    add_members_that_are_out(findings, group, view);
    if (!shown->view->is_member() || view.find(shown->id) == nullptr) {
        findings.troubles.push_back(
            fmt::format("{} is not a member of the cluster that node {} leads",
                        transport::without_user(shown->url), view.leader));
    }
    return findings;
}

void print_findings(const GroupFindings& findings) {
    static_cast<void>(std::fflush(stdout)); // the table comes first, also in a pipe
    for (const auto* sentences : {&findings.troubles, &findings.notes}) {
        for (const std::string& sentence : *sentences) {
            fmt::print(stderr, "concordat: {}\n", sentence);
        }
    }
}

std::string combined_view(const Survey& survey, const NodeAnswer& shown) {
    const Group group = group_around(survey, shown);
    const Witness* const leader = leader_in(group);
    auto document =
        parse(leader == nullptr ? shown.body : with_leaders_view(shown.body, leader->answer->body));
    if (!document) {
        return shown.body;
    }
    std::vector<Json> nodes = items(*document, "nodes");
    for (const Witness& member : group) {
        const auto own = parse(member.answer->body);
        if (own && own->contains("advice")) {
            document->emplace("advice", own->at("advice"));
        }
        for (Json& node : nodes) {
            if (cell(node, "id") == std::to_string(member.view->id) &&
                !member.view->trouble.empty()) {
                node.emplace("trouble", "reports: " + member.view->trouble);
            }
        }
    }
    (*document)["nodes"] = nodes;
    return document->dump();
}

} // namespace concordat::cli
