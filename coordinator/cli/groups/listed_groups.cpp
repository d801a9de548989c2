#include "coordinator/cli/groups/listed_groups.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace concordat::cli {

GroupsView groups_in(const std::string& body) {
    const Json document = parse(body).value_or(Json::object());
    GroupsView view{cell(document, "id"), number_in(document, "xid_number")};
    for (const Json& one : items(document, "groups")) {
        ListedGroup group{cell(one, "name"), cell(one, "id"), {}, number_in(one, "remembers_from")};
        for (const Json& url : items(one, "urls")) {
            if (url.is_string()) {
                group.urls.push_back(url.get<std::string>());
            }
        }
        view.groups.push_back(std::move(group));
    }
    return view;
}

std::expected<GroupsView, ExitCode> read_groups(Session& session) {
    const auto answer = session.send({.target = "/v1/groups"});
    if (!answer) {
        return std::unexpected(answer.error());
    }
    if (!parse(answer->body).value_or(Json::object()).contains("groups")) {
        fmt::print(stderr, "concordat: {}: the answer is not that of a node\n", answer->server);
        return std::unexpected(ExitCode::unhealthy);
    }
    return groups_in(answer->body);
}

Json json_of(const ListedGroup& group) {
    return {{"name", group.name},
            {"id", group.id},
            {"urls", group.urls},
            {"remembers_from", group.remembers_from}};
}

void compare_members_with_list(Session& session, std::uint64_t joining) {
    const auto list = ask_any(session, {.target = "/v1/groups"});
    const GroupsView view = groups_in(list ? list->body : "{}");
    const auto own = std::ranges::find(view.groups, view.id, &ListedGroup::id);
    if (own == view.groups.end()) {
        return;
    }
    const auto cluster = ask_for_cluster(session);
    const Json document = parse(cluster ? cluster->body : "{}").value_or(Json::object());
    std::vector<std::string> urls;
    for (const Json& node : items(document, "nodes")) {
        if (!cell(node, "api_url").empty()) {
            urls.push_back(cell(node, "api_url"));
            joining = number_in(node, "id") == joining ? 0 : joining;
        }
    }
    if (joining != 0) {
        urls.push_back(fmt::format("URL_OF_NODE_{}", joining));
    }
    if (cluster && !std::ranges::is_permutation(urls, own->urls)) {
        fmt::print(stderr,
                   "concordat: the other shards still use {}. Unless that is a load balancer, run: "
                   "concordat group add {} {}\n",
                   fmt::join(own->urls, ","), own->name, fmt::join(urls, ","));
    }
}

Settings settings_for(Settings settings, const ListedGroup& group) {
    settings.servers = group.urls;
    settings.group = group.name;
    return settings;
}

std::expected<Settings, ExitCode> settings_for(const Settings& settings, const std::string& name) {
    Settings anywhere = settings;
    anywhere.group.clear();
    anywhere.curl = false;
    Session session(std::move(anywhere));
    const auto view = read_groups(session);
    if (!view) {
        return std::unexpected(view.error());
    }
    const auto group = std::ranges::find(view->groups, name, &ListedGroup::name);
    if (group == view->groups.end()) {
        fmt::print(stderr, "concordat: --group names no shard of concordat group list\n");
        return std::unexpected(ExitCode::not_found);
    }
    return settings_for(settings, *group);
}

} // namespace concordat::cli
