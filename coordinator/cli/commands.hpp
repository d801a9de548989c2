#pragma once

// The commands of `concordat`. Each group adds its subcommands to the parser; the chosen one leaves
// an action behind, which main runs when parsing succeeded.
//
// Threading: one thread. Errors: exit codes; data on stdout, talk on stderr.

#include "coordinator/cli/exit_code.hpp"
#include "coordinator/cli/session.hpp"

#include <CLI/CLI.hpp>

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>

namespace concordat::cli {

struct CommandLine {
    CLI::App& parser;
    Settings settings;
    std::function<ExitCode(Session&)> action; ///< of the chosen command
    std::span<char*> arguments;               ///< argv of main()

    void on(CLI::App& command, std::function<ExitCode(Session&)> deed) {
        command.callback([this, deed = std::move(deed)] { action = deed; });
    }
};

void add_transaction_commands(CommandLine& line);
void add_transaction_list(CommandLine& line, CLI::App& group);  ///< of `txn`
void add_transaction_watch(CommandLine& line, CLI::App& group); ///< of `txn`
void add_save_command(CommandLine& line, CLI::App& group);      ///< of `cluster`
void add_participant_commands(CommandLine& line);
void add_participant_check(CommandLine& line, CLI::App& group);    ///< of `participant`
void add_participant_recheck(CommandLine& line, CLI::App& group);  ///< of `participant`
void add_participant_repaired(CommandLine& line, CLI::App& group); ///< of `participant`
void add_cut_commands(CommandLine& line);
void add_cluster_commands(CommandLine& line);
void add_group_commands(CommandLine& line);
void add_resize_command(CommandLine& line, CLI::App& group); ///< of `cluster`
void add_member_removal(CommandLine& line, CLI::App& group); ///< of `member`
void add_nodes_commands(CommandLine& line, CLI::App& group); ///< of `cluster`
void add_audit_command(CommandLine& line);
void add_lock_commands(CommandLine& line);
void add_lock_watch(CommandLine& line, CLI::App& group); ///< of `lock`
void add_outbox_commands(CommandLine& line);
void add_inbox_commands(CommandLine& line);
void add_schema_command(CommandLine& line);
void add_check_command(CommandLine& line);
void add_selftest_command(CommandLine& line);
void add_access_command(CommandLine& line);
void add_secrets_command(CommandLine& line, CLI::App& group); ///< of `access`
void add_init_command(CommandLine& line);
void add_tls_command(CommandLine& line);
void add_completion_command(CommandLine& line);

/// The exit code for a transaction's decision, or for its absence; talks unless it is committed.
[[nodiscard]] ExitCode report_outcome(const std::string& body, bool asked_to_wait);

/// --yes and --reason of dangerous commands.
struct Consent {
    bool yes = false;
    std::string reason;
};
void add_consent(CLI::App& command, Consent& consent);
/// Talks and yields ExitCode::usage when --yes is missing.
[[nodiscard]] std::optional<ExitCode> missing_consent(const Consent& consent,
                                                      const std::string& deed);

} // namespace concordat::cli
