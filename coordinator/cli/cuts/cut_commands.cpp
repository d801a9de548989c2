// The arguments of `concordat snapshot` and `concordat restore-point`.

#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/cuts/restore_point.hpp"
#include "coordinator/cli/cuts/snapshot.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string_view>

namespace concordat::cli {
namespace {

struct CutArguments {
    std::vector<std::string> databases;
    CutOptions cut;
    SnapshotOptions snapshot;
    RestorePointOptions point;
};

std::string check_cut_limit(const std::string& text) {
    const auto limit = wire::parse_duration(text);
    return limit && *limit >= std::chrono::milliseconds{1} && *limit <= std::chrono::seconds{2}
               ? ""
               : "must be a duration from 1ms to 2s";
}

void add_cut_options(CLI::App& command, CutArguments& arguments) {
    command
        .add_option(
            "--database", arguments.databases,
            "PARTICIPANT=URL of its PostgreSQL primary; repeat. Put passwords in PGPASSFILE")
        ->required()
        ->take_all()
        ->allow_extra_args(false);
    command
        .add_option("--limit", arguments.cut.limit,
                    "How long an attempt may delay commits, up to 2s")
        ->check(check_cut_limit)
        ->capture_default_str();
    command.add_option("--attempts", arguments.cut.attempts, "Maximum number of attempts")
        ->check(CLI::Range(1, 1000))
        ->capture_default_str();
}

CutResult<Databases> connect_for_cut(const Settings& settings, const CutArguments& arguments) {
    if (settings.curl) {
        return std::unexpected(CutFailure{ExitCode::usage,
                                          "--curl cannot show a command that works in databases",
                                          "See the requests in docs/guides/cuts.md"});
    }
    if (!settings.group.empty()) {
        return std::unexpected(CutFailure{
            ExitCode::usage, "a consistent snapshot must cover every shard", "Leave --group out"});
    }
    return Databases::connect(arguments.databases, settings.timeout_seconds);
}

ExitCode run_snapshot(Session& session, const CutArguments& arguments) {
    auto databases = connect_for_cut(session.settings(), arguments);
    const auto status =
        databases ? run_with_snapshots(session, *databases, arguments.cut, arguments.snapshot)
                  : std::unexpected(databases.error());
    if (!status && report_failure(status.error()) == ExitCode::usage) {
        return ExitCode::usage;
    }
    return static_cast<ExitCode>(status.value_or(exit_no_snapshot));
}

ExitCode run_restore_point(Session& session, const CutArguments& arguments) {
    auto databases = connect_for_cut(session.settings(), arguments);
    if (!databases) {
        return report_failure(databases.error());
    }
    const auto created = create_restore_point(session, *databases, arguments.cut, arguments.point);
    return created ? ExitCode::ok : report_failure(created.error());
}

void add_snapshot(CommandLine& line) {
    const auto arguments = std::make_shared<CutArguments>();
    CLI::App& command = *line.parser.add_subcommand(
        "snapshot", "Run a report or a dump on a consistent snapshot of several databases");
    command
        .add_option(
            "COMMAND", arguments->snapshot.command,
            "The command, after --; it finds the snapshots in CONCORDAT_SNAPSHOT_<PARTICIPANT>")
        ->required();
    add_cut_options(command, *arguments);
    command.add_flag(
        "--with-sagas", arguments->snapshot.accepts_sagas,
        "Accept unfinished sagas; the command must allow for those in CONCORDAT_CUT_SAGAS_FILE");
    line.on(command, [arguments, words = line.arguments](Session& session) {
        // CLI11 reads an argument such as [a,b] as a list, so the command is taken as it was typed.
        const auto mark =
            std::ranges::find_if(words, [](std::string_view word) { return word == "--"; });
        if (words.end() - mark < 2) {
            return report_failure({ExitCode::usage, "put -- before the command"});
        }
        arguments->snapshot.command.assign(mark + 1, words.end());
        return run_snapshot(session, *arguments);
    });
}

void add_restore_point(CommandLine& line) {
    const auto arguments = std::make_shared<CutArguments>();
    RestorePointOptions& point = arguments->point;
    CLI::App& command = *line.parser.add_subcommand(
        "restore-point",
        "Mark a point to which all databases and the cluster can be restored together");
    command.footer("Example:\n  concordat restore-point nightly --state nightly.state --database "
                   "orders=postgresql://backup@db/orders");
    command.add_option("NAME", point.name, "Prefix of the point's name; the full name is printed")
        ->required()
        ->check(check_point_name);
    add_cut_options(command, *arguments);
    command
        .add_option("--state", point.state_file, "A new file for the cluster's state at the point")
        ->required()
        ->check(not_empty);
    command
        .add_option(
            "--keep", point.keep,
            "Add the time to the name of --state, and delete all but the newest N such points")
        ->type_name("N")
        ->check(CLI::Range(1, 1'000'000));
    command.add_option("--without", point.without, "A participant that has no --database; repeat")
        ->take_all()
        ->allow_extra_args(false);
    command
        .add_option("--wait", point.wal.wait_seconds, "Seconds to wait until the WAL is archived")
        ->transform(as_seconds)
        ->check(CLI::Range(1, 86400))
        ->capture_default_str();
    command
        .add_option("--slot", point.wal.slots,
                    "PARTICIPANT=SLOT: wait for pg_receivewal at this slot, and not for the "
                    "archiver; repeat")
        ->take_all()
        ->allow_extra_args(false);
    command
        .add_option("--unchecked", point.wal.unchecked,
                    "A participant whose database needs no id and no archived WAL; repeat")
        ->take_all()
        ->allow_extra_args(false);
    command.add_flag("--strict")
        ->description("Ignored, because a check that is impossible always fails");
    line.on(command,
            [arguments](Session& session) { return run_restore_point(session, *arguments); });
}

} // namespace

void add_cut_commands(CommandLine& line) {
    add_snapshot(line);
    add_restore_point(line);
}

} // namespace concordat::cli
