// `concordat group add` and `concordat group list`.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/groups/adding.hpp"
#include "coordinator/cli/groups/listed_groups.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>

namespace concordat::cli {
namespace {

std::string check_group_name(const std::string& name) {
    constexpr std::size_t longest = 16;
    const bool is_name =
        !name.empty() && name.size() <= longest &&
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
    return is_name ? "" : "needs 1 to 16 characters of a-z, 0-9 and -";
}

std::string check_node_url(const std::string& text) {
    const auto url = transport::parse_base_url(text);
    return url ? "" : url.error();
}

/// Asks through the servers, as a client's request would go. Empty: the group has the same list.
std::string trouble_of(Session& session, const GroupsView& own, ListedGroup& group) {
    const auto answer =
        ask_any(session, {.target = "/v1/groups",
                          .headers = {{group_field, group.name}, {"Prefer", "wait=0"}}});
    if (!answer) {
        const std::string_view prefix = "ready for work: "; // the cause is not the asked node's
        const std::size_t cause = answer.error().find(prefix);
        return answer.error().substr(cause == std::string::npos ? 0 : cause + prefix.size());
    }
    const GroupsView theirs = groups_in(answer->body);
    const auto itself = std::ranges::find(theirs.groups, group.id, &ListedGroup::id);
    if (theirs.groups.size() != own.groups.size() || itself == theirs.groups.end()) {
        return "it has another list";
    }
    group.remembers_from = itself->remembers_from;
    return {};
}

ExitCode list_groups(Session& session) {
    const auto view = read_groups(session);
    if (!view) {
        return view.error();
    }
    ExitCode code = ExitCode::ok;
    std::vector<Row> rows{{"NAME", "ID", "URLS", "STATE"}};
    Json document{{"groups", Json::array()}};
    for (ListedGroup group : view->groups) {
        const std::string trouble = trouble_of(session, *view, group);
        const char* state = group.remembers_from < view->groups.size()
                                ? "ok; other groups look up its older requests"
                                : "ok";
        rows.push_back({group.name, group.id, fmt::to_string(fmt::join(group.urls, ",")),
                        trouble.empty() ? state : trouble});
        document["groups"].push_back(json_of(group));
        if (!trouble.empty()) {
            document["groups"].back()["trouble"] = trouble;
            code = ExitCode::unhealthy;
        }
    }
    if (session.settings().json) {
        fmt::print("{}\n", document.dump(-1, ' ', false, Json::error_handler_t::replace));
    } else if (view->groups.empty()) {
        fmt::print(stderr, "concordat: this cluster is not sharded\n");
    } else {
        fmt::print("{}", format_table(rows));
    }
    return code;
}

} // namespace

void add_group_commands(CommandLine& line) {
    CLI::App& group =
        *line.parser.add_subcommand("group", "Manage shards: clusters that share the load");
    group.require_subcommand(1);
    line.on(*group.add_subcommand("list", "List the shards, and check that they agree on the list"),
            list_groups);

    const auto wanted = std::make_shared<NewGroup>();
    CLI::App& add = *group.add_subcommand("add", "Add a shard, or change its URLs");
    add.add_option("NAME", wanted->name, "The shard's name, which determines the requests it owns")
        ->required()
        ->check(check_group_name);
    add.add_option("URL", wanted->urls, "Its nodes, as the other shards reach them")
        ->required()
        ->delimiter(',')
        ->check(check_node_url);
    add.add_option("--first", wanted->first,
                   "Shard name for the cluster at --server, if it has none yet")
        ->check(check_group_name)
        ->capture_default_str();
    add.add_flag("--replace", wanted->replaces, "Replace a lost shard of this name");
    line.on(add, [wanted](Session& session) { return add_group(session, *wanted); });
}

} // namespace concordat::cli
