#include "coordinator/cli/wait_commands.hpp"

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/transaction_commands.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <set>
#include <vector>

namespace concordat::cli {
namespace {

constexpr std::size_t most_waits_in_status = 10;
constexpr double seconds_for_waits = 10;

struct ResolveArguments {
    std::string xid;
    bool all = false;
    bool commit = false;
    bool abort = false;
    bool force = false;
    bool all_registered = false;
    bool dry_run = false;
    std::vector<std::string> branches;
    Consent consent;
};

/// "orders:0,stock:1".
std::string branches_in(const Json& object, const char* name) {
    std::vector<std::string> places;
    for (const Json& place : items(object, name)) {
        places.push_back(cell(place, "participant") + ":" + cell(place, "branch"));
    }
    return fmt::format("{}", fmt::join(places, ","));
}

std::string subject_of_wait(const Json& wait) {
    return cell(wait, wait.contains("xid") ? "xid" : "participant");
}

std::string age_of_wait(const Json& wait) {
    return fmt::format("{}s", number_in(wait, "age_ms") / 1000);
}

std::optional<Json> parse_waits(const std::string& body) {
    auto list = parse(body);
    if (list && !list->contains("items")) {
        list.reset();
    }
    return list;
}

void print_waits(const std::string& body, bool json) {
    const auto list = parse_waits(body);
    if (printed_raw(body, json, list) || !list) {
        return;
    }
    const std::vector<Json> waits = items(*list, "items");
    std::vector<Row> rows{{"WAITING", "CAUSE", "BRANCHES", "AGE", "ATTENTION", "COMMAND"}};
    std::set<std::string> explanations;
    for (const Json& wait : waits) {
        rows.push_back({subject_of_wait(wait), cell(wait, "cause"), branches_in(wait, "branches"),
                        age_of_wait(wait), cell(wait, "needs_attention") == "true" ? "yes" : "",
                        cell(wait, "command")});
        explanations.insert(cell(wait, "cause") + ": " + cell(wait, "detail"));
    }
    fmt::print("{}", format_table(rows));
    GroupFindings findings;
    findings.notes.assign(explanations.begin(), explanations.end());
    if (number_in(*list, "total") > waits.size()) {
        findings.notes.push_back(
            fmt::format("these are the oldest {} of {} waits", waits.size(), cell(*list, "total")));
    }
    print_findings(findings);
}

/// Null unless the text is NAME:N.
Json parse_branch_place(const std::string& text) {
    const std::size_t colon = text.find(':');
    if (colon == std::string::npos || colon == 0 ||
        text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != colon) {
        return nullptr;
    }
    std::uint16_t number = 0;
    const char* const end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data() + colon + 1, end, number);
    if (error != std::errc{} || rest != end) {
        return nullptr;
    }
    return {{"participant", text.substr(0, colon)}, {"branch", number}};
}

/// Appends the node's answer to `results`.
ExitCode resolve_one(Session& session, const std::string& xid, const ResolveArguments& arguments,
                     Json& results) {
    const std::string outcome = arguments.commit ? "committed" : "aborted";
    Json branches = Json::array();
    for (const std::string& branch : arguments.branches) {
        branches.push_back(parse_branch_place(branch));
    }
    const auto answer = session.send(
        {.method = "POST",
         .target = transaction_path(xid, "/resolve"),
         .body = reason_body(arguments.consent.reason,
                             {{"outcome", Json(outcome).dump()},
                              {"branches", branches.dump()},
                              {"all_registered", Json(arguments.all_registered).dump()},
                              {"force", Json(arguments.force).dump()}})});
    if (!answer) {
        if (arguments.all) {
            fmt::print(stderr, "concordat: the request to resolve {} has failed\n", xid);
        }
        return answer.error();
    }
    const Json result = parse(answer->body).value_or(Json::object());
    if (cell(result, "outcome") != outcome) {
        fmt::print(stderr, "concordat: {}: the answer is not that of a node\n", xid);
        return ExitCode::outcome_unknown;
    }
    results.push_back(result);
    for (const Json& name : items(result, "silent")) {
        fmt::print(stderr, "concordat: {}: {} did not say whether it has an outcome\n", xid,
                   cell(Json{{"name", name}}, "name"));
    }
    if (const std::string open = branches_in(result, "unconfirmed"); !open.empty()) {
        fmt::print(stderr,
                   "concordat: {} is {}, but {} did not confirm it and may still be prepared; "
                   "repeat the command when the service is registered and answers\n",
                   xid, outcome, open);
        return ExitCode::outcome_unknown;
    }
    return ExitCode::ok;
}

void print_resolutions(const Json& results, bool json, bool as_list) {
    if (json) {
        fmt::print("{}\n",
                   as_list ? Json{{"resolutions", results}}.dump() : results.front().dump());
        return;
    }
    std::vector<Row> rows{{"XID", "OUTCOME", "ENDED", "UNCONFIRMED"}};
    for (const Json& result : results) {
        rows.push_back({cell(result, "xid"), cell(result, "outcome"), branches_in(result, "ended"),
                        branches_in(result, "unconfirmed")});
    }
    fmt::print("{}", format_table(rows));
}

ExitCode resolve_all(Session& session, const ResolveArguments& arguments) {
    const auto answer = session.send({.target = "/v1/waits"});
    if (!answer) {
        return answer.error();
    }
    const auto list = parse_waits(answer->body);
    if (!list) {
        fmt::print(stderr, "concordat: the answer is no list of waits, so nothing has changed\n");
        return ExitCode::unhealthy;
    }
    const std::vector<Json> waits = items(*list, "items");
    Json matches = Json::array();
    std::vector<std::string> xids;
    for (const Json& wait : waits) {
        if (cell(wait, "command").starts_with("concordat txn resolve ")) {
            matches.push_back(wait);
            xids.push_back(cell(wait, "xid"));
        }
    }
    report_matches(xids.size(), arguments.dry_run);
    ExitCode code = ExitCode::ok;
    if (arguments.dry_run) {
        print_waits(Json{{"total", xids.size()}, {"items", matches}}.dump(),
                    session.settings().json);
    } else {
        Json results = Json::array();
        code = for_each_xid(xids, [&](const std::string& xid) {
            return resolve_one(session, xid, arguments, results);
        });
        print_resolutions(results, session.settings().json, true);
    }
    if (number_in(*list, "total") > waits.size()) {
        fmt::print(stderr, "concordat: one run covers the oldest {} of {} waits; repeat it\n",
                   waits.size(), cell(*list, "total"));
        return code == ExitCode::ok && !arguments.dry_run ? ExitCode::outcome_unknown : code;
    }
    return code;
}

ExitCode resolve_selection(Session& session, const ResolveArguments& arguments) {
    if (arguments.xid.empty() != arguments.all) {
        fmt::print(stderr, "concordat: give either an XID or --all\n");
        return ExitCode::usage;
    }
    if (!arguments.dry_run) {
        if (arguments.commit == arguments.abort) {
            fmt::print(stderr, "concordat: give either --commit or --abort\n");
            return ExitCode::usage;
        }
        const std::string deed = fmt::format(
            "{} {}, and cannot be undone. If the cause is other_group and you have its backup, "
            "restore it first",
            arguments.commit ? "commits" : "aborts",
            arguments.all ? "all waiting transactions, which --dry-run lists" : arguments.xid);
        if (const auto missing = missing_consent(arguments.consent, deed)) {
            return *missing;
        }
    }
    if (arguments.all) {
        return resolve_all(session, arguments);
    }
    Json results = Json::array();
    const ExitCode code = resolve_one(session, arguments.xid, arguments, results);
    if (!results.empty()) {
        print_resolutions(results, session.settings().json, false);
    }
    return code;
}

} // namespace

void add_wait_commands(CommandLine& line, CLI::App& group) {
    line.on(*group.add_subcommand("waits",
                                  "List blocked transactions, with the commands that resolve them"),
            [](Session& session) { return show(session, {.target = "/v1/waits"}, print_waits); });
    const auto arguments = std::make_shared<ResolveArguments>();
    CLI::App& command = *group.add_subcommand(
        "resolve", "Decide a blocked transaction by hand. If the cause is other_group and you have "
                   "that cluster's backup, restore it first");
    command.add_option("XID", arguments->xid)->check(not_empty);
    command.add_flag("--all", arguments->all, "All for which `txn waits` names this command");
    command.add_flag("--commit", arguments->commit, "Commit");
    command.add_flag("--abort", arguments->abort, "Abort");
    command.add_flag("--all-registered", arguments->all_registered,
                     "You have checked that `participant list` shows all services");
    command
        .add_flag("--force", arguments->force,
                  "Override what the participants report; check their data first")
        ->excludes("--all");
    command
        .add_option("--branch", arguments->branches,
                    "NAME:N, a branch that does not ask this cluster; may be repeated")
        ->allow_extra_args(false)
        ->excludes("--all")
        ->check([](const std::string& text) -> std::string {
            return parse_branch_place(text).is_null() ? "must be NAME:N, such as stock:1" : "";
        });
    command.add_flag("--dry-run", arguments->dry_run, "List what --all covers, and change nothing")
        ->excludes("XID");
    add_consent(command, arguments->consent);
    command.get_option("--reason")->required(false); // a dry run needs none
    line.on(command,
            [arguments](Session& session) { return resolve_selection(session, *arguments); });
}

void add_waits_to(GroupFindings& findings, Settings settings, const std::string& url) {
    settings.timeout_seconds = std::min(settings.timeout_seconds, seconds_for_waits);
    Session session(std::move(settings));
    const auto answer = session.ask(url, {.target = "/v1/waits"});
    const auto list = parse_waits(answer && answer->status == 200 ? answer->body : "");
    if (!list) {
        findings.troubles.push_back("the waits could not be listed: " +
                                    (answer ? describe_problem(*answer) : answer.error()));
        return;
    }
    std::vector<Json> waits = items(*list, "items"); // those that need attention come first
    waits.resize(std::min(waits.size(), most_waits_in_status));
    for (const Json& wait : waits) {
        (cell(wait, "needs_attention") == "true" ? findings.troubles : findings.notes)
            .push_back(fmt::format("{} has waited for {}. {}\n  {}", subject_of_wait(wait),
                                   age_of_wait(wait), cell(wait, "detail"), cell(wait, "command")));
    }
    if (number_in(*list, "total") > waits.size()) {
        findings.notes.push_back(
            fmt::format("there are {} waits; see concordat txn waits", cell(*list, "total")));
    }
}

} // namespace concordat::cli
