// concordat: the operator's command line. It speaks only the public HTTP APIs of coordinators and
// relays. Inbox and tables of participants have no server: it finds them in their database.

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/groups/listed_groups.hpp"
#include "participant-sdk/base/command_line/command_line.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <exception>
#include <string>
#include <vector>

namespace {

using concordat::cli::CommandLine;
using concordat::cli::ExitCode;

void add_global_options(CommandLine& line) {
    CLI::App& parser = line.parser;
    parser
        .add_option("-s,--server", line.settings.servers,
                    "Base URL of a coordinator node; repeat to add fallbacks")
        ->envname("CONCORDAT_SERVER")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->default_str(line.settings.servers.front());
    parser
        .add_option("--relay", line.settings.relays,
                    "Base URL of a concordat-relay; repeat to add others")
        ->envname("CONCORDAT_RELAY")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->default_str(line.settings.relays.front());
    parser
        .add_option_function<std::string>(
            "-o,--output",
            [&line](const std::string& form) { line.settings.json = form == "json"; },
            "table or json")
        ->check(CLI::IsMember({"table", "json"}));
    parser.add_option("--token-file", line.settings.token_file, "File with a bearer token")
        ->envname("CONCORDAT_TOKEN_FILE");
    parser
        .add_option("--relay-token-file", line.settings.relay_token_file,
                    "File with the token for a relay's lists and repairs")
        ->envname("CONCORDAT_RELAY_TOKEN_FILE");
    parser
        .add_option("--ca", line.settings.tls.ca_file,
                    "PEM file with the CAs to trust; by default the system's")
        ->envname("CONCORDAT_CA");
    parser
        .add_option("--certificate", line.settings.tls.certificate_file,
                    "PEM file with a client certificate, for mutual TLS")
        ->envname("CONCORDAT_CERTIFICATE");
    parser.add_option("--key", line.settings.tls.key_file, "PEM file with the certificate's key")
        ->envname("CONCORDAT_KEY");
    parser.add_option("--group", line.settings.group,
                      "With sharding, work only with this shard, through its own nodes");
    parser
        .add_option("--timeout", line.settings.timeout_seconds,
                    "Seconds for one request, or a duration such as 2m")
        ->transform(concordat::cli::as_seconds)
        ->check(CLI::Range(0.1, 3600.0));
    parser.add_flag("--curl", line.settings.curl, "Print the request as a curl command instead");
}

/// Also if an earlier flush has failed. A reader that has gone, such as `head`, has what it wanted.
bool is_output_lost() {
    struct stat output{};
    const bool has_reader = ::fstat(STDOUT_FILENO, &output) == 0 &&
                            (S_ISFIFO(output.st_mode) || S_ISSOCK(output.st_mode));
    return (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) && !has_reader;
}

int run(int argc, char** argv) {
    CLI::App parser("Operates a Concordat cluster.", "concordat");
    parser.set_version_flag("--version", CONCORDAT_VERSION);
    parser.require_subcommand(1);
    parser.fallthrough();
    CommandLine line{parser, {}, {}, {argv, static_cast<std::size_t>(argc)}};
    add_global_options(line);
    concordat::cli::add_init_command(line);
    concordat::cli::add_transaction_commands(line);
    concordat::cli::add_participant_commands(line);
    concordat::cli::add_cluster_commands(line);
    concordat::cli::add_group_commands(line);
    concordat::cli::add_cut_commands(line);
    concordat::cli::add_audit_command(line);
    concordat::cli::add_lock_commands(line);
    concordat::cli::add_outbox_commands(line);
    concordat::cli::add_inbox_commands(line);
    concordat::cli::add_schema_command(line);
    concordat::cli::add_check_command(line);
    concordat::cli::add_selftest_command(line);
    concordat::cli::add_access_command(line);
    concordat::cli::add_tls_command(line);
    concordat::cli::add_completion_command(line);
    if (const auto parsed = concordat::command_line::parse(parser, argc, argv); !parsed) {
        return parsed.error() == 0 ? 0 : static_cast<int>(ExitCode::usage);
    }
    if (!line.settings.group.empty()) {
        auto settings = concordat::cli::settings_for(line.settings, line.settings.group);
        if (!settings) {
            return static_cast<int>(settings.error());
        }
        line.settings = std::move(*settings);
        fmt::print(stderr, "concordat: this concerns only shard {}\n", line.settings.group);
    }
    concordat::cli::Session session(line.settings);
    const ExitCode code = line.action(session);
    if (code == ExitCode::ok && is_output_lost()) {
        fmt::print(stderr, "concordat: the output cannot be written. Check its file and disk\n");
        return static_cast<int>(ExitCode::unhealthy);
    }
    return static_cast<int>(code);
}

} // namespace

int main(int argc, char** argv) {
    std::signal(SIGPIPE, SIG_IGN);
    try {
        return run(argc, argv);
    } catch (const std::exception& error) {
        fmt::print(stderr, "concordat: {}\n", error.what());
        return static_cast<int>(ExitCode::unhealthy);
    }
}
