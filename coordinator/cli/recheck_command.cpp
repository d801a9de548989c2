// `concordat participant recheck` and `repaired`: the commits that a participant's database has
// lost.

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/table.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <thread>

namespace concordat::cli {
namespace {

struct RecheckArguments {
    std::string name;
    bool show = false;
    bool clear = false;
    unsigned wait = 600;
    Consent consent;

    [[nodiscard]] std::string target() const {
        return "/v1/participants/" + transport::percent_encode(name) + "/recheck";
    }
};

struct RepairArguments {
    std::string name;
    std::string xid;
    std::optional<std::uint16_t> branch;
    std::optional<std::uint64_t> all; ///< how many the operator has repaired
    Consent consent;
};

void print_lost_commits(const Json& recheck) {
    std::vector<Row> rows{{"XID", "BRANCH", "STEP", "DECIDED"}};
    for (const Json& lost : items(recheck, "lost")) {
        rows.push_back({cell(lost, "xid"), cell(lost, "branch"),
                        (cell(lost, "undo") == "true" ? "undo of " : "") + cell(lost, "step"),
                        cell(lost, "decided_at")});
    }
    if (rows.size() > 1) {
        fmt::print("{}", format_table(rows));
    }
}

/// Says how far the list can be trusted. Only a finished recheck that reaches back far enough and
/// has no losses is a success.
ExitCode summarize_recheck(const Json& recheck, const std::string& name) {
    const std::string state = cell(recheck, "state");
    if (state != "running" && state != "finished") {
        fmt::print(stderr,
                   "concordat: the leader has no recheck of {0}. Start one: concordat participant "
                   "recheck {0}\n",
                   name);
        return ExitCode::outcome_unknown;
    }
    const std::uint64_t lost = number_in(recheck, "lost_count");
    fmt::print(stderr, "concordat: {} has lost {} of {} checked commits\n", name, lost,
               cell(recheck, "checked"));
    if (const std::uint64_t repaired = number_in(recheck, "repaired_count"); repaired > 0) {
        fmt::print(stderr, "concordat: recorded as repaired, and not checked again: {}\n",
                   repaired);
    }
    if (state == "running") {
        fmt::print(
            stderr,
            "concordat: the recheck still runs, with {} commits to go. Read it later with --show\n",
            cell(recheck, "remaining"));
        return ExitCode::outcome_unknown;
    }
    if (const std::size_t listed = items(recheck, "lost").size(); listed < lost) {
        fmt::print(
            stderr,
            "concordat: only {} are listed. The participant's table concordat_alarm has all\n",
            listed);
    }
    if (cell(recheck, "reaches_back") != "true") {
        fmt::print(stderr,
                   "concordat: older commits may be lost too. The check reaches back only to {}, "
                   "and finds no commit of that age in the database.\n"
                   "concordat: if the database went back further, compare it with the other "
                   "participants (docs/operating/restore.md). A higher "
                   "transactions.finished_retained lets later checks reach back up to a day\n",
                   cell(recheck, "complete_since"));
        return ExitCode::outcome_unknown;
    }
    fmt::print(stderr, "concordat: all commits since {} were checked\n",
               cell(recheck, "complete_since"));
    return lost == 0 ? ExitCode::ok : ExitCode::refused;
}

/// During an election the nodes refuse, or do not answer.
bool is_passing_failure(ExitCode failure) {
    return failure == ExitCode::unreachable || failure == ExitCode::unhealthy ||
           failure == ExitCode::outcome_unknown;
}

ExitCode follow_recheck(Session& session, const RecheckArguments& arguments) {
    const auto deadline = std::chrono::steady_clock::now() +
                          std::chrono::seconds{arguments.show ? 0 : arguments.wait};
    const ApiRequest read{.target = arguments.target()};
    const ApiRequest start{.method = "POST", .target = arguments.target()};
    auto answer = session.send(arguments.show ? read : start);
    if (!answer) {
        return answer.error();
    }
    std::string last_error;
    Json recheck = parse(answer->body).value_or(Json::object());
    while (cell(recheck, "state") == "running" && std::chrono::steady_clock::now() < deadline) {
        if (std::string error = cell(recheck, "last_error");
            !error.empty() && error != last_error) {
            fmt::print(stderr, "concordat: a call of {} has failed: {}\n", arguments.name, error);
            last_error = std::move(error);
        }
        std::this_thread::sleep_for(std::chrono::milliseconds{250});
        if (auto next = session.send(read)) {
            answer = std::move(next);
            recheck = parse(answer->body).value_or(Json::object());
        } else if (!is_passing_failure(next.error())) {
            return next.error();
        }
    }
    if (session.settings().json) {
        fmt::print("{}\n", answer->body);
    } else {
        print_lost_commits(recheck);
    }
    return summarize_recheck(recheck, arguments.name);
}

ExitCode record_repair(Session& session, const RepairArguments& arguments) {
    if (arguments.xid.empty() && !arguments.all) {
        fmt::print(stderr, "concordat: name an XID, or --all with their number\n");
        return ExitCode::usage;
    }
    if (const auto missing = missing_consent(
            arguments.consent, "tells the cluster that the data has the effect of lost commits")) {
        return *missing;
    }
    Json body{{"reason", arguments.consent.reason}};
    if (arguments.all) {
        body["all"] = true;
    } else {
        body["xid"] = arguments.xid;
    }
    if (arguments.branch) {
        body["branch"] = *arguments.branch;
    }
    const std::string participant = "/v1/participants/" + transport::percent_encode(arguments.name);
    Json listed = Json::object(); // the leader may have added losses since the operator's recheck
    if (arguments.all && !session.settings().curl) {
        const auto before = session.send({.target = participant + "/recheck"});
        if (!before) {
            return before.error();
        }
        listed = parse(before->body).value_or(listed);
        if (const std::uint64_t lost = number_in(listed, "lost_count");
            lost != *arguments.all && cell(listed, "state") != "running") {
            fmt::print(stderr,
                       "concordat: the list has {} lost commits, not {}. Nothing was recorded. "
                       "See concordat participant recheck {} --show\n",
                       lost, *arguments.all, arguments.name);
            return ExitCode::conflict;
        }
    }
    const auto answer =
        session.send({.method = "POST",
                      .target = participant + "/repairs",
                      .body = body.dump(-1, ' ', false, Json::error_handler_t::replace)});
    if (!answer) {
        return answer.error();
    }
    if (session.settings().json) {
        fmt::print("{}\n", answer->body);
    } else {
        print_lost_commits(listed);
    }
    const Json recheck = parse(answer->body).value_or(Json::object());
    fmt::print(stderr,
               "concordat: {} has {} repaired commits, and {} lost ones. Delete the repaired "
               "ones from its table concordat_alarm\n",
               arguments.name, number_in(recheck, "repaired_count"),
               number_in(recheck, "lost_count"));
    return ExitCode::ok;
}

ExitCode clear_recheck(Session& session, const RecheckArguments& arguments) {
    if (const auto missing =
            missing_consent(arguments.consent, "clears the list of lost commits and its alarm")) {
        return *missing;
    }
    return carry_out(session,
                     {.method = "DELETE",
                      .target = arguments.target() +
                                "?reason=" + transport::percent_encode(arguments.consent.reason)},
                     fmt::format("the list of {} and its alarm are cleared", arguments.name));
}

} // namespace

void add_participant_recheck(CommandLine& line, CLI::App& group) {
    const auto arguments = std::make_shared<RecheckArguments>();
    CLI::App& command = *group.add_subcommand(
        "recheck", "Scan a participant's database for lost commits; exits with 1 if there are any, "
                   "and with 6 if older ones may be lost");
    command.add_option("NAME", arguments->name)->required()->check(not_empty);
    command.add_flag("--show", arguments->show, "Print the last result instead of starting a scan");
    command.add_flag("--clear", arguments->clear, "Clear the list and its alarm without a repair")
        ->excludes("--show");
    command.add_option("--wait", arguments->wait, "Seconds to wait for the scan; default 600")
        ->transform(as_seconds)
        ->excludes("--show")
        ->excludes("--clear");
    add_consent(command, arguments->consent);
    command.get_option("--reason")->required(false)->needs("--clear");
    line.on(command, [arguments](Session& session) {
        return arguments->clear ? clear_recheck(session, *arguments)
                                : follow_recheck(session, *arguments);
    });
}

void add_participant_repaired(CommandLine& line, CLI::App& group) {
    const auto arguments = std::make_shared<RepairArguments>();
    CLI::App& command = *group.add_subcommand(
        "repaired", "Record that you have repaired the data of a lost commit");
    command.add_option("NAME", arguments->name)->required()->check(not_empty);
    command.add_option("XID", arguments->xid)->check(not_empty);
    command.add_option("--branch", arguments->branch, "Only this branch, as recheck lists it")
        ->needs("XID");
    command
        .add_option("--all", arguments->all,
                    "All commits that recheck has listed; give their number to confirm")
        ->type_name("COUNT")
        ->excludes("XID");
    add_consent(command, arguments->consent);
    line.on(command, [arguments](Session& session) { return record_repair(session, *arguments); });
}

} // namespace concordat::cli
