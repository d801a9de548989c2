// `concordat check`: says which guarantees hold. The leader judges: coordinator/api/check.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/group_findings.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

namespace concordat::cli {
namespace {

constexpr std::size_t most_subjects = 5;
/// The leader needs five seconds at most.
constexpr double seconds_for_a_check = 9;
/// Services register every five seconds, and an attempt takes some time.
constexpr std::chrono::seconds time_to_register{8};

std::string subjects_of(const Json& finding) {
    const std::vector<Json> all = items(finding, "subjects");
    std::vector<std::string> names;
    for (const Json& subject : all) {
        if (subject.is_string() && names.size() < most_subjects) {
            names.push_back(wire::plain_text(subject.get<std::string>(), std::string::npos));
        }
    }
    const std::size_t more = all.size() - names.size();
    return names.empty() ? ""
                         : fmt::format("{}{}: ", fmt::join(names, ", "),
                                       more == 0 ? "" : fmt::format(" and {} more", more));
}

void print_finding(const Json& finding, std::string_view label) {
    fmt::print("\n{}{}\n  cause:  {}{}\n  remedy: {}\n", cell(finding, "condition"), label,
               subjects_of(finding), cell(finding, "cause"), cell(finding, "remedy"));
}

/// A silent service makes six guarantees unknown. Its finding is printed once.
void print_check(const Json& check) {
    std::vector<Row> rows{{"GUARANTEE", "VERDICT", "DETAIL"}};
    std::vector<Json> findings;
    for (const Json& guarantee : items(check, "guarantees")) {
        std::vector<std::string> conditions;
        for (const Json& finding : items(guarantee, "findings")) {
            if (std::ranges::count(conditions, cell(finding, "condition")) == 0) {
                conditions.push_back(cell(finding, "condition"));
            }
            if (cell(finding, "verdict") != "accepted" &&
                std::ranges::count(findings, finding) == 0) {
                findings.push_back(finding);
            }
        }
        rows.push_back({cell(guarantee, "name"), cell(guarantee, "verdict"),
                        conditions.empty() ? cell(guarantee, "detail")
                                           : fmt::to_string(fmt::join(conditions, ", "))});
    }
    fmt::print("{}", format_table(rows));
    for (const Json& finding : findings) {
        print_finding(finding, "");
    }
    for (const Json& advice : items(check, "advice")) {
        print_finding(advice, " (advice)");
    }
}

ExitCode exit_code_of_check(const Json& check) {
    const std::string verdict = cell(check, "verdict");
    if (verdict == "holds" || verdict == "accepted") {
        return ExitCode::ok;
    }
    return verdict == "fails" ? ExitCode::refused : ExitCode::outcome_unknown;
}

bool has_cut_off_service(const ApiAnswer& answer) {
    const auto is_cut_off = [](const Json& finding) {
        return cell(finding, "condition") == "cannot-reach-nodes" &&
               cell(finding, "verdict") == "fails";
    };
    return std::ranges::any_of(items(parse(answer.body).value_or(Json::object()), "guarantees"),
                               [&](const Json& guarantee) {
                                   return std::ranges::any_of(items(guarantee, "findings"),
                                                              is_cut_off);
                               });
}

/// A service reports its last attempt to register, which may date from an outage that has ended.
/// Such a failure counts only if it outlasts the next attempt.
std::expected<ApiAnswer, ExitCode> fetch_report(Session& session, const ApiRequest& request) {
    auto answer = session.send(request);
    auto asked_at = std::chrono::steady_clock::now();
    const auto deadline = asked_at + time_to_register;
    while (answer && has_cut_off_service(*answer) && asked_at < deadline) {
        std::this_thread::sleep_for(std::chrono::seconds{1});
        asked_at = std::chrono::steady_clock::now();
        answer = session.send(request);
    }
    return answer;
}

ExitCode check_guarantees(const Settings& given, const std::vector<std::string>& accepted) {
    Settings settings = given;
    settings.timeout_seconds = std::min(settings.timeout_seconds, seconds_for_a_check);
    Session session(settings);
    ApiRequest request{.target = "/v1/check"};
    if (!accepted.empty()) {
        request.target +=
            "?accept=" + transport::percent_encode(fmt::to_string(fmt::join(accepted, ",")));
    }
    if (settings.curl) {
        const auto printed = session.send(request);
        return printed ? ExitCode::ok : printed.error();
    }
    // No node knows of a second group, but this command may have been given its address.
    Survey survey;
    std::jthread surveyor([&] {
        pthread_setname_np(pthread_self(), "survey");
        survey = survey_group(settings);
    });
    const auto answer = fetch_report(session, request);
    surveyor.join();
    if (const std::string split = describe_other_groups(survey); !split.empty()) {
        fmt::print(stderr, "concordat: {}\n", split);
        return ExitCode::unhealthy;
    }
    if (!answer) {
        return answer.error();
    }
    const auto check = parse(answer->body);
    if (!printed_raw(answer->body, settings.json, check) && check) {
        print_check(*check);
    }
    return exit_code_of_check(check.value_or(Json::object()));
}

} // namespace

void add_check_command(CommandLine& line) {
    const auto accepted = std::make_shared<std::vector<std::string>>();
    CLI::App& command = *line.parser.add_subcommand(
        "check",
        "Report which guarantees hold; exits with 1 if one fails, and 6 if one is unknown");
    command.footer(
        "Example:\n  concordat check --server https://node-1:8700 --ca ca.crt --token-file token");
    command.add_option("--accept", *accepted, "Guarantees or conditions whose failure you accept")
        ->delimiter(',');
    line.on(command, [accepted](Session& session) {
        return check_guarantees(session.settings(), *accepted);
    });
}

} // namespace concordat::cli
