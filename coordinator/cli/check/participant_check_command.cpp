// `concordat participant check`: does a service keep to the participants' contract?

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/check/contract_check.hpp"
#include "coordinator/cli/commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

namespace concordat::cli {
namespace {

constexpr double seconds_for_a_call = 10;

std::string_view name_of(Finding::Verdict verdict) {
    switch (verdict) {
    case Finding::Verdict::right:
        return "right";
    case Finding::Verdict::wrong:
        return "wrong";
    case Finding::Verdict::skipped:
        return "skipped";
    }
    return "";
}

void print(const std::vector<Finding>& findings, bool json) {
    Json all = Json::array();
    std::size_t wrong = 0;
    std::size_t skipped = 0;
    for (const Finding& finding : findings) {
        wrong += finding.verdict == Finding::Verdict::wrong ? 1U : 0U;
        skipped += finding.verdict == Finding::Verdict::skipped ? 1U : 0U;
        all.push_back({{"check", finding.name},
                       {"sentence", finding.sentence},
                       {"verdict", name_of(finding.verdict)},
                       {"why", finding.why}});
        if (!json && finding.verdict != Finding::Verdict::right) {
            fmt::print("{:<8} {}: {}\n         {}\n", name_of(finding.verdict), finding.name,
                       finding.sentence, finding.why);
        }
    }
    if (json) {
        fmt::print("{}\n", all.dump(2, ' ', false, Json::error_handler_t::replace));
    } else {
        fmt::print("{} checks: {} right, {} wrong, {} skipped\n", findings.size(),
                   findings.size() - wrong - skipped, wrong, skipped);
    }
}

ExitCode check(const Session& session, const ContractCheckOptions& options,
               const std::string& secret_file) {
    const std::string& undo = options.undo.empty() ? options.yes : options.undo;
    for (const std::string* payload : {&options.yes, &options.no, &undo}) {
        if (Json::parse(*payload, nullptr, false).is_discarded()) {
            fmt::print(stderr, "concordat: {} is no JSON\n", *payload);
            return ExitCode::usage;
        }
    }
    Settings settings = session.settings();
    settings.token_file = secret_file;
    settings.timeout_seconds = std::min(settings.timeout_seconds, seconds_for_a_call);
    ContractCheck contract(options, std::move(settings));
    const auto findings = contract.run();
    if (!findings) {
        fmt::print(stderr, "concordat: {}\n", findings.error());
        return ExitCode::usage;
    }
    print(*findings, session.settings().json);
    const bool is_any_wrong = std::ranges::any_of(*findings, [](const Finding& finding) {
        return finding.verdict == Finding::Verdict::wrong;
    });
    return is_any_wrong ? ExitCode::refused : ExitCode::ok;
}

} // namespace

void add_participant_check(CommandLine& line, CLI::App& group) {
    struct Arguments {
        ContractCheckOptions options;
        std::string secret_file;
        std::vector<std::string> metadata;
    };
    const auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand(
        "check",
        "Test a running service against the participant contract, by acting as its coordinator");
    ContractCheckOptions& options = arguments->options;
    command
        .add_option("URL", options.url,
                    "The service's base URL. Use a test system, because the checks change data")
        ->required();
    command
        .add_option("--yes", options.yes,
                    "Payload that the service accepts; $id in it becomes a new name each time")
        ->required();
    command.add_option("--no", options.no, "Payload that the service rejects")->required();
    CLI::Option* const steps =
        command.add_flag("--steps", options.steps, "Check only how it handles saga steps");
    command
        .add_option("--undo", options.undo,
                    "With --steps: payload that undoes --yes; by default the same payload")
        ->needs(steps);
    command.add_option("--participant", options.participant,
                       "The participant's name, if the service has several");
    command
        .add_option("--metadata", arguments->metadata,
                    "KEY=VALUE for a service that declares metadata; repeat")
        ->take_all()
        ->allow_extra_args(false);
    command.add_option("--count", options.count,
                       "Command that prints how many effects the name in $1 has had");
    command.add_option("--restart", options.restart,
                       "Command that kills the service (kill -9) and starts it again");
    command.add_option(
        "--secret-file", arguments->secret_file,
        "The service's secret file. A service of the SDK needs one for this command");
    command.add_option("--listen", options.listen,
                       "Address at which the service can reach this command");
    command.add_option("--only", options.only, "Run only the checks whose names contain this text");
    line.on(command, [arguments](Session& session) {
        for (const std::string& text : arguments->metadata) {
            std::string key;
            std::string value;
            if (!split_pair(text, "--metadata", key, value)) {
                return ExitCode::usage;
            }
            arguments->options.metadata[key] = value;
        }
        return check(session, arguments->options, arguments->secret_file);
    });
}

} // namespace concordat::cli
