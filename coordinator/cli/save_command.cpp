// `concordat cluster save`: fetches a state that is current, checks it, and writes it.

#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/dated_backups.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/written_file.hpp"
#include "coordinator/log/backup_file.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <expected>
#include <memory>
#include <random>
#include <string>
#include <thread>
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

/// An answer with a status below 400, or with the status `also`.
std::expected<ApiAnswer, NoBackup> get_from(Session& session, const std::string& server,
                                            const std::string& target, int also = 0) {
    auto answer = session.ask(server, {.target = target});
    if (!answer) {
        return std::unexpected(NoBackup{ExitCode::unreachable, std::move(answer.error())});
    }
    if (answer->status >= 400 && answer->status != also) {
        return std::unexpected(NoBackup{exit_code_for(answer->status), describe_problem(*answer)});
    }
    return std::move(*answer);
}

std::uint64_t applied_index_in(const ApiAnswer& cluster) {
    return parse(cluster.body).value_or(Json::object()).value("applied_index", std::uint64_t{0});
}

/// Does for a node before 0.5.0 what newer nodes do themselves. A linearizable read makes the
/// leader commit an entry, and the node must get beyond the position that the leader had before.
std::expected<void, NoBackup> confirm_older_node(Session& session, const std::string& server,
                                                 bool stale) {
    auto own = get_from(session, server, "/v1/cluster");
    if (!own) {
        return std::unexpected(own.error());
    }
    const ClusterFacts facts = cluster_facts(own->body).value_or(ClusterFacts{});
    if (!facts.replayed) {
        return std::unexpected(NoBackup{
            .reason = "this node has not replayed its log. To rescue its state, stop it and run "
                      "concordatd --save FILE with its usual settings"});
    }
    if (stale) {
        return {};
    }
    if (!facts.has_leader) {
        return std::unexpected(NoBackup{.reason = "this node knows no leader, so its state may be "
                                                  "old. --stale saves it without confirmation"});
    }
    // Nodes before 0.4.0 do not know this parameter.
    const auto leaders = get_from(session, server, "/v1/cluster?consistency=leader");
    const std::uint64_t before = applied_index_in(leaders ? *leaders : *own);
    std::random_device device;
    const auto read = get_from(
        session, server, fmt::format("/v1/transactions/backup-{}-{}", device(), device()), 404);
    if (!read) {
        return std::unexpected(read.error());
    }
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{10};
    while (own && applied_index_in(*own) <= before) {
        if (std::chrono::steady_clock::now() > deadline) {
            return std::unexpected(NoBackup{.reason = "this node does not follow the leader"});
        }
        std::this_thread::sleep_for(std::chrono::milliseconds{50});
        own = get_from(session, server, "/v1/cluster");
    }
    if (!own) {
        return std::unexpected(own.error());
    }
    return {};
}

std::expected<ApiAnswer, NoBackup> fetch_state(Session& session, const std::string& server,
                                               const SaveArguments& arguments) {
    constexpr int unknown_parameter = 400; // of nodes before 0.5.0
    auto answer = get_from(session, server, arguments.target(), unknown_parameter);
    if (!answer || answer->status != unknown_parameter) {
        return answer;
    }
    if (const auto confirmed = confirm_older_node(session, server, arguments.stale); !confirmed) {
        return std::unexpected(confirmed.error());
    }
    return get_from(session, server, "/v1/node/state");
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
