#include "coordinator/cli/group_survey.hpp"

#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <pthread.h>

#include <algorithm>
#include <thread>
#include <utility>

namespace concordat::cli {
namespace {

constexpr double seconds_for_a_server = 10;
constexpr double seconds_for_a_member = 3;
constexpr std::size_t most_surveyed_urls = 64;

NodeAnswer fetch_view(Settings settings, NodeAnswer node, const std::string& target) {
    settings.timeout_seconds = std::min(
        settings.timeout_seconds, node.is_server ? seconds_for_a_server : seconds_for_a_member);
    Session session(std::move(settings));
    auto answer = session.ask(node.url, {.target = target});
    if (!answer) {
        node.error = std::move(answer.error());
        return node;
    }
    node.status = answer->status;
    node.view = answer->status == 200 ? read_group_view(answer->body) : std::nullopt;
    if (node.view) {
        node.id = node.view->id;
    } else {
        node.error =
            answer->status == 200 ? "the answer is not that of a node" : describe_problem(*answer);
    }
    node.body = std::move(answer->body);
    return node;
}

/// Asks the nodes from `first` on at the same time.
void fetch_views(const Settings& settings, Survey& survey, std::size_t first) {
    std::vector<std::jthread> threads; // joined at the end
    threads.reserve(survey.answers.size() - first);
    for (std::size_t index = first; index < survey.answers.size(); ++index) {
        threads.emplace_back([&settings, &node = survey.answers[index]] {
            pthread_setname_np(pthread_self(), "survey");
            node = fetch_view(settings, node, "/v1/cluster");
        });
    }
}

/// Adds the URLs that the answers from `first` on name for the first time.
void add_listed_members(Survey& survey, std::size_t first) {
    std::vector<ListedNode> listed;
    for (std::size_t index = first; index < survey.answers.size(); ++index) {
        if (const auto& view = survey.answers[index].view) {
            listed.insert(listed.end(), view->nodes.begin(), view->nodes.end());
        }
    }
    for (const ListedNode& node : listed) {
        const auto known = std::ranges::find(survey.answers, node.api_url, &NodeAnswer::url);
        if (known != survey.answers.end()) {
            known->id = known->id == 0 ? node.id : known->id;
        } else if (!node.api_url.empty() && survey.answers.size() < most_surveyed_urls) {
            survey.answers.push_back({.url = node.api_url, .id = node.id});
        }
    }
}

/// A server can pass the question on to a leader whose URL leads nowhere from here.
void add_relayed_leader(const Settings& settings, Survey& survey) {
    const NodeAnswer* const shown = answer_to_show(survey);
    if (shown == nullptr || !shown->view || shown->view->leader == 0 ||
        !shown->view->trouble.empty() ||
        std::ranges::any_of(survey.answers,
                            [leader = shown->view->leader](const NodeAnswer& answer) {
                                return answer.view && answer.id == leader;
                            })) {
        return;
    }
    NodeAnswer leader = fetch_view(settings, {.url = shown->url, .is_relayed = true},
                                   "/v1/cluster?consistency=leader");
    if (leader.view && leader.view->leader == leader.id) {
        survey.answers.push_back(std::move(leader));
    }
}

bool is_same_node(const NodeAnswer& one, const NodeAnswer& other) {
    if (one.id != other.id || one.id == 0) {
        return false;
    }
    if (!one.view || !other.view) {
        return true;
    }
    const ListedNode* const own = one.view->find(one.id);
    const ListedNode* const others = other.view->find(one.id);
    return own != nullptr && others != nullptr && own->disk == others->disk &&
           own->peer_address == others->peer_address;
}

} // namespace

const ListedNode* GroupView::find(std::uint64_t node) const {
    const auto found = std::ranges::find(nodes, node, &ListedNode::id);
    return found == nodes.end() ? nullptr : &*found;
}

std::optional<GroupView> read_group_view(const std::string& body) {
    const auto document = parse(body);
    if (!document || number_in(*document, "node_id") == 0) {
        return std::nullopt;
    }
    GroupView view;
    view.cluster = cell(*document, "cluster");
    view.version = cell(*document, "version");
    view.refuses = cell(*document, "refuses");
    view.trouble = cell(*document, "trouble");
    view.id = number_in(*document, "node_id");
    view.leader = number_in(*document, "leader_id");
    view.term = number_in(*document, "term");
    view.last_index = number_in(*document, "last_index");
    view.is_new = cell(*document, "is_new") == "true" || view.last_index == 0;
    view.has_left = cell(*document, "has_left") == "true";
    view.knows_strangers = !items(*document, "strangers").empty();
    for (const Json& voter : items(*document, "voters")) {
        if (voter.is_number_unsigned()) {
            view.voters.push_back(voter.get<std::uint64_t>());
        }
    }
    for (const Json& newcomer : items(*document, "newcomers")) {
        if (newcomer.is_number_unsigned()) {
            view.newcomers.push_back(newcomer.get<std::uint64_t>());
        }
    }
    for (const Json& node : items(*document, "nodes")) {
        const std::uint64_t id = number_in(node, "id");
        view.nodes.push_back({id, cell(node, "api_url"), cell(node, "peer_address"),
                              cell(node, "disk"), cell(node, "trouble"),
                              id == view.id || cell(node, "connected") == "true"});
    }
    return view;
}

Survey survey_group(const Settings& settings) {
    Survey survey;
    for (const std::string& server : settings.servers) {
        survey.answers.push_back({.url = server, .is_server = true});
    }
    for (std::size_t first = 0; first < survey.answers.size();) {
        fetch_views(settings, survey, first);
        add_listed_members(survey, std::exchange(first, survey.answers.size()));
    }
    add_relayed_leader(settings, survey);
    return survey;
}

const NodeAnswer* answer_to_show(const Survey& survey) {
    const NodeAnswer* best = nullptr;
    int best_rank = 0;
    for (const NodeAnswer& answer : survey.answers) {
        if (!answer.is_server || !answer.view) {
            continue;
        }
        const int rank =
            1 + (answer.view->is_member() ? 1 : 0) + (answer.view->leader != 0 ? 2 : 0);
        if (rank > best_rank) {
            best = &answer;
            best_rank = rank;
        }
    }
    return best;
}

std::vector<const NodeAnswer*> distinct_nodes(const Survey& survey) {
    std::vector<const NodeAnswer*> nodes;
    for (const NodeAnswer& answer : survey.answers) {
        if (answer.is_relayed) {
            continue;
        }
        const auto known = std::ranges::find_if(
            nodes, [&answer](const NodeAnswer* node) { return is_same_node(*node, answer); });
        const ListedNode* const self = answer.view ? answer.view->find(answer.id) : nullptr;
        if (known == nodes.end()) {
            nodes.push_back(&answer);
        } else if (self != nullptr && (!(*known)->view || self->api_url == answer.url)) {
            *known = &answer; // its own URL is better than that of a load balancer
        }
    }
    std::ranges::sort(nodes, {}, [](const NodeAnswer* node) { return std::pair(node->id, node); });
    return nodes;
}

ExitCode report_silence(const Survey& survey) {
    ExitCode code = ExitCode::unreachable;
    for (const NodeAnswer& answer : survey.answers) {
        fmt::print(stderr, "concordat: {}: {}\n", transport::without_user(answer.url),
                   answer.error);
        if (answer.status != 0) {
            code = answer.status < 400 ? ExitCode::unhealthy : exit_code_for(answer.status);
        }
    }
    return code;
}

} // namespace concordat::cli
