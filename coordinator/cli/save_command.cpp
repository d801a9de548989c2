// `concordat cluster save`: fetches a state that is current, checks it, and writes it.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/dated_backups.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/written_file.hpp"
#include "coordinator/log/backup_file.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstring>
#include <expected>
#include <memory>
#include <string>
#include <utility>

namespace concordat::cli {
namespace {

struct SaveArguments {
    std::string file;
    bool stale = false;
    std::size_t keep = 0; ///< 0: no dated backups

    [[nodiscard]] std::string target() const {
        return fmt::format("/v1/node/state?consistency={}", stale ? "stale" : "linearizable");
    }
};

struct NoBackup {
    ExitCode code = ExitCode::unhealthy;
    std::string reason;
};

std::expected<ApiAnswer, NoBackup> fetch_state(Session& session, const std::string& server,
                                               const SaveArguments& arguments) {
    auto answer = session.ask(server, {.target = arguments.target()});
    if (!answer) {
        return std::unexpected(NoBackup{ExitCode::unreachable, std::move(answer.error())});
    }
    if (answer->status >= 400) {
        return std::unexpected(NoBackup{exit_code_for(answer->status), describe_problem(*answer)});
    }
    return std::move(*answer);
}

ExitCode store_state(const ApiAnswer& state, const log::BackupFacts& facts,
                     const SaveArguments& arguments) {
    const std::string file = arguments.file == "-" ? "/dev/fd/1" : arguments.file;
    const std::string name = arguments.file == "-" ? "standard output" : file;
    if (is_replaced_when_written(file)) {
        const auto warning = log::keep_former_backup(file, facts);
        if (!warning) {
            fmt::print(stderr, "concordat: {}\n", warning.error());
            return ExitCode::refused;
        }
        if (!warning->empty()) {
            fmt::print(stderr, "concordat: warning: {}\n", *warning);
        }
    }
    // A full volume recovers when `keep` is lowered.
    if (arguments.keep > 0 && !prune_dated_backups(file, arguments.keep)) {
        return ExitCode::refused;
    }
    constexpr mode_t of_state = 0600; // it holds what services have sent
    if (!write_whole_file(file, state.body, of_state)) {
        fmt::print(stderr, "concordat: {} cannot be written: {}\n", name, std::strerror(errno));
        return ExitCode::refused;
    }
    fmt::print(stderr, "concordat: {} has {} bytes, from {}\nconcordat: {}\n", name,
               state.body.size(), state.server, log::describe(facts));
    if (arguments.keep > 0 && !add_dated_backup(file, state.body, of_state, arguments.keep)) {
        return ExitCode::refused;
    }
    if (arguments.stale) {
        fmt::print(stderr,
                   "concordat: warning: no leader has confirmed this state. It may be old\n");
    }
    return ExitCode::ok;
}

ExitCode save_state(Session& session, const SaveArguments& arguments) {
    if (arguments.file.empty()) {
        fmt::print(stderr, "concordat: FILE must not be empty\n");
        return ExitCode::usage;
    }
    if (arguments.keep > 0 &&
        (arguments.file == "-" || !is_replaced_when_written(arguments.file))) {
        fmt::print(stderr, "concordat: --keep needs a plain file\n");
        return ExitCode::usage;
    }
    if (session.settings().curl) {
        return session.send({.target = arguments.target()}).error();
    }
    ExitCode code = ExitCode::unreachable;
    for (const std::string& server : session.settings().servers) {
        const auto state = fetch_state(session, server, arguments);
        const auto facts = log::check_backup(state ? std::string_view(state->body) : "");
        if (state && facts) {
            return store_state(*state, *facts, arguments);
        }
        const NoBackup failure =
            state ? NoBackup{.reason = "the answer is not saved: " + facts.error()} : state.error();
        fmt::print(stderr, "concordat: {}: {}\n", transport::without_user(server), failure.reason);
        code = failure.code == ExitCode::unreachable ? code : failure.code;
    }
    return code;
}

} // namespace

void add_save_command(CommandLine& line, CLI::App& group) {
    const auto arguments = std::make_shared<SaveArguments>();
    CLI::App& command = *group.add_subcommand(
        "save", "Save a backup of the cluster's state, for concordatd --restore");
    command.footer("Example:\n  concordat cluster save cluster.backup");
    command
        .add_option("FILE", arguments->file,
                    "Output file, which is replaced if it exists; - is standard output")
        ->required();
    command.add_flag("--stale", arguments->stale,
                     "Save what the node has, even without a leader; the state may be old");
    command
        .add_option(
            "--keep", arguments->keep,
            "Also keep the backup as NAME-TIME.state, and delete all but the newest N of these")
        ->type_name("N")
        ->check(CLI::Range(1, 1'000'000));
    line.on(command, [arguments](Session& session) { return save_state(session, *arguments); });
}

} // namespace concordat::cli
