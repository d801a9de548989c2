// `concordat cluster resize N` and `concordat member remove ID`: they wait until the group has the
// members that are wanted.

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/groups/listed_groups.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>

namespace concordat::cli {
namespace {

constexpr std::chrono::milliseconds between_looks{500};

struct WantedGroup {
    std::uint64_t nodes = 0;
    bool only_shrink = false;
    std::uint64_t wait_seconds = 300;
    Consent consent;
};

/// The next node to take in or to let go; 0: the group is as wanted.
std::uint64_t next_change(const WantedGroup& wanted, const ClusterFacts& group) {
    if (!group.members.empty() && *group.members.rbegin() > wanted.nodes) {
        return *group.members.rbegin();
    }
    for (std::uint64_t node = 1; node <= wanted.nodes && !wanted.only_shrink; ++node) {
        if (!group.members.contains(node)) {
            return node;
        }
    }
    return 0;
}

ApiRequest change_of(const WantedGroup& wanted, std::uint64_t node) {
    const std::string id = std::to_string(node);
    const std::string& reason = wanted.consent.reason;
    if (node <= wanted.nodes) {
        return {.method = "POST",
                .target = "/v1/cluster/members",
                .body = reason_body(reason, {{"id", id}})};
    }
    return {.method = "DELETE",
            .target = "/v1/cluster/members/" + id + "?reason=" + transport::percent_encode(reason)};
}

struct Change {
    std::uint64_t node = 0; ///< to take in or to let go; 0: the group is as wanted
    ApiRequest request{};
};

/// One change after the other. A leader that loses its office forgets what it was asked for, so the
/// next one is asked again. Nothing, with a sentence on stderr, when the time is over.
std::optional<ClusterFacts>
change_until_wanted(Session& session, std::uint64_t wait_seconds,
                    const std::function<Change(const ClusterFacts& group)>& next) {
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds{wait_seconds};
    std::string said;
    bool had_trouble = false;
    for (;;) {
        const auto answer = ask_for_cluster(session);
        auto group = answer ? cluster_facts(answer->body) : std::nullopt;
        std::string trouble = answer ? "" : answer.error();
        if (group) {
            const Change change = next(*group);
            if (change.node == 0) {
                return group;
            }
            if (const auto begun = ask_any(session, change.request); !begun) {
                trouble = begun.error();
            }
        }
        // A single refusal may only mean that a node's view was older than the change.
        const bool is_over = std::chrono::steady_clock::now() >= until;
        if (!trouble.empty() && trouble != said && (had_trouble || is_over)) {
            said = trouble;
            fmt::print(stderr, "concordat: waiting: {}\n", trouble);
        }
        had_trouble = !trouble.empty();
        if (is_over) {
            fmt::print(
                stderr,
                "concordat: the cluster is not as wanted yet; see concordat cluster status\n");
            return std::nullopt;
        }
        std::this_thread::sleep_for(between_looks);
    }
}

ExitCode resize(Session& session, const WantedGroup& wanted) {
    if (session.settings().curl) {
        fmt::print(stderr, "concordat: --curl cannot show a resize, which takes several requests. "
                           "Use it with `member add` and `member remove`\n");
        return ExitCode::usage;
    }
    if (auto missing = missing_consent(wanted.consent, "changes the cluster")) {
        return *missing;
    }
    const auto group =
        change_until_wanted(session, wanted.wait_seconds, [&wanted](const ClusterFacts& now) {
            const std::uint64_t node = next_change(wanted, now);
            return Change{node, change_of(wanted, node)};
        });
    if (!group) {
        return ExitCode::unhealthy;
    }
    compare_members_with_list(session);
    fmt::print("the group has {} nodes\n", group->members.size());
    return ExitCode::ok;
}

struct Removal {
    std::uint64_t node = 0;
    std::uint64_t wait_seconds = 60;
    Consent consent;
};

ExitCode remove_member(Session& session, const Removal& wanted) {
    if (auto missing = missing_consent(wanted.consent, "changes the cluster")) {
        return *missing;
    }
    const ApiRequest request{.method = "DELETE",
                             .target =
                                 fmt::format("/v1/cluster/members/{}?reason={}", wanted.node,
                                             transport::percent_encode(wanted.consent.reason))};
    // Once it has left, the node itself knows nothing of the group: the others are asked as well.
    Settings settings = session.settings();
    const auto before = settings.curl ? std::unexpected(std::string()) : ask_for_cluster(session);
    if (const auto group = before ? cluster_facts(before->body) : std::nullopt) {
        settings.servers.insert(settings.servers.end(), group->others.begin(), group->others.end());
    }
    if (const auto begun = session.send(request); !begun || settings.curl) {
        return begun ? ExitCode::ok : begun.error();
    }
    Session all(std::move(settings));
    const auto left = change_until_wanted(all, wanted.wait_seconds, [&](const ClusterFacts& group) {
        return Change{group.named.contains(wanted.node) ? wanted.node : 0, request};
    });
    if (!left) {
        return ExitCode::unhealthy;
    }
    compare_members_with_list(all);
    fmt::print("node {} has left: you may switch it off\n", wanted.node);
    return ExitCode::ok;
}

} // namespace

void add_member_removal(CommandLine& line, CLI::App& group) {
    const auto wanted = std::make_shared<Removal>();
    CLI::App& command = *group.add_subcommand(
        "remove", "Remove a node, and wait until it is safe to switch it off");
    command.add_option("ID", wanted->node, "The node's id")->required();
    command.add_option("--wait", wanted->wait_seconds, "Seconds to wait; default 60")
        ->transform(as_seconds);
    add_consent(command, wanted->consent);
    line.on(command, [wanted](Session& session) { return remove_member(session, *wanted); });
}

void add_resize_command(CommandLine& line, CLI::App& group) {
    const auto arguments = std::make_shared<WantedGroup>();
    CLI::App& command = *group.add_subcommand(
        "resize", "Add or remove nodes, one at a time, until the cluster has nodes 1 to N");
    command.add_option("N", arguments->nodes, "How many nodes")
        ->required()
        ->check(CLI::Range(1, 9));
    command.add_flag("--only-shrink", arguments->only_shrink, "Remove nodes, but add none");
    command.add_option("--wait", arguments->wait_seconds, "Seconds to wait")->transform(as_seconds);
    add_consent(command, arguments->consent);
    line.on(command, [arguments](Session& session) { return resize(session, *arguments); });
}

} // namespace concordat::cli
