#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/group_findings.hpp"
#include "coordinator/cli/groups/listed_groups.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/wait_commands.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace concordat::cli {
namespace {

ExitCode show_cluster(Session& session) {
    if (session.settings().curl) {
        const auto printed = session.send({.target = "/v1/cluster"});
        return printed ? ExitCode::ok : printed.error();
    }
    const Survey survey = survey_group(session.settings());
    const NodeAnswer* const shown = answer_to_show(survey);
    if (shown == nullptr) {
        return report_silence(survey);
    }
    const bool json = session.settings().json;
    std::map<std::string, std::string> versions;
    for (const NodeAnswer& answer : survey.answers) {
        if (answer.view) {
            versions.emplace(answer.url, answer.view->version);
        }
    }
    print_cluster(json ? shown->body : combined_view(survey, *shown), json, versions);
    GroupFindings findings = findings_of(survey);
    if (findings.decides) {
        add_waits_to(findings, session.settings(), findings.best->url);
    }
    print_findings(findings);
    return findings.decides && findings.troubles.empty() ? ExitCode::ok : ExitCode::unhealthy;
}

void add_transfer(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::optional<std::uint64_t> to;
        Consent consent;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand("transfer", "Hand leadership to another node");
    command.add_option("--to", arguments->to,
                       "The new leader's id; by default the most up-to-date node");
    add_consent(command, arguments->consent);
    line.on(command, [arguments](Session& session) {
        if (auto missing = missing_consent(arguments->consent, "moves leadership")) {
            return *missing;
        }
        std::map<std::string, std::string> more;
        if (arguments->to) {
            more.emplace("to", std::to_string(*arguments->to));
        }
        return carry_out(session,
                         {.method = "POST",
                          .target = "/v1/cluster/transfer",
                          .body = reason_body(arguments->consent.reason, more),
                          .repeatable = false},
                         "leadership is being handed over");
    });
}

void add_raise_level(CommandLine& line, CLI::App& group) {
    CLI::App& command = *group.add_subcommand(
        "raise-level", "Do nothing, because a leader raises the feature level itself");
    command.add_option("--reason")->description("Ignored")->type_name("TEXT");
    command.add_flag("--yes")->description("Ignored");
    line.on(command, [](Session& session) {
        return carry_out(session,
                         {.method = "PUT", .target = "/v1/cluster/level", .body = R"({"level":6})"},
                         "the cluster has feature level 6 or above");
    });
}

void add_admission(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::uint64_t node = 0;
        Consent consent;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand(
        "add", "Add a running node with an empty data directory to the cluster");
    command.add_option("ID", arguments->node, "The node's id")->required();
    add_consent(command, arguments->consent);
    line.on(command, [arguments](Session& session) {
        if (auto missing = missing_consent(arguments->consent, "changes the cluster")) {
            return *missing;
        }
        const ExitCode code =
            carry_out(session,
                      {.method = "POST",
                       .target = "/v1/cluster/members",
                       .body = reason_body(arguments->consent.reason,
                                           {{"id", std::to_string(arguments->node)}})},
                      "the node is joining; see concordat cluster status");
        if (code == ExitCode::ok && !session.settings().curl) {
            compare_members_with_list(session, arguments->node);
        }
        return code;
    });
}

void add_drain(CommandLine& line) {
    auto consent = std::make_shared<Consent>();
    CLI::App& group = *line.parser.add_subcommand("node", "Manage a single node");
    group.require_subcommand(1);
    CLI::App& command = *group.add_subcommand(
        "drain", "Make the node at --server not ready and hand its leadership over");
    add_consent(command, *consent);
    line.on(command, [consent](Session& session) {
        if (session.settings().servers.size() != 1) {
            fmt::print(stderr, "concordat: node drain needs exactly one --server\n");
            return ExitCode::usage;
        }
        if (auto missing = missing_consent(*consent, "takes " + session.settings().servers.front() +
                                                         " out of service")) {
            return *missing;
        }
        const auto answer = session.send(
            {.method = "POST", .target = "/v1/node/drain", .body = reason_body(consent->reason)});
        if (!answer) {
            return answer.error();
        }
        fmt::print(stderr, "concordat: {} is draining\n", answer->server);
        return ExitCode::ok;
    });
}

} // namespace

void add_consent(CLI::App& command, Consent& consent) {
    command.add_flag("--yes", consent.yes, "Confirm the action");
    command.add_option("--reason", consent.reason, "Why, for the audit trail")->required();
}

std::optional<ExitCode> missing_consent(const Consent& consent, const std::string& deed) {
    if (wire::is_blank(consent.reason)) {
        fmt::print(stderr, "concordat: --reason is required, and must not be empty\n");
        return ExitCode::usage;
    }
    if (!consent.yes) {
        fmt::print(stderr, "concordat: this {}; repeat with --yes\n", deed);
        return ExitCode::usage;
    }
    return std::nullopt;
}

void add_cluster_commands(CommandLine& line) {
    CLI::App& group = *line.parser.add_subcommand("cluster", "Manage the coordinator cluster");
    group.require_subcommand(1);
    line.on(
        *group
             .add_subcommand("status", "Show nodes, leader, log positions and blocked transactions")
             ->footer("Example:\n  concordat cluster status --server "
                      "http://node-1:8700,http://node-2:8700"),
        show_cluster);
    add_transfer(line, group);
    add_raise_level(line, group);
    add_save_command(line, group);
    add_resize_command(line, group);
    add_nodes_commands(line, group);
    CLI::App& members = *line.parser.add_subcommand("member", "Add and remove nodes");
    members.require_subcommand(1);
    add_admission(line, members);
    add_member_removal(line, members);
    add_drain(line);
}

} // namespace concordat::cli
