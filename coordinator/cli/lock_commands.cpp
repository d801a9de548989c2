#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/lock_run/lock_run.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"

#include <fmt/format.h>

#include <memory>

namespace concordat::cli {
namespace {

void add_rows(std::vector<Row>& rows, const Json& lock) {
    const auto holders = items(lock, "holders");
    for (const Json& holder : holders) {
        const std::string slot = cell(holder, "slot"); // which has a token of its own
        rows.push_back({cell(lock, "name"), cell(holder, "owner"),
                        slot.empty() ? cell(holder, "mode") : "slot " + slot, cell(holder, "since"),
                        cell(slot.empty() ? lock : holder, "token"), cell(lock, "waiting")});
    }
    if (holders.empty()) {
        rows.push_back({cell(lock, "name"), "(free)", "", "", "", cell(lock, "waiting")});
    }
}

void print_locks(const std::string& body, bool json) {
    const auto document = parse(body);
    if (!document || printed_raw(body, json, document)) {
        return;
    }
    std::vector<Row> rows{{"LOCK", "HOLDER", "MODE", "SINCE", "TOKEN", "WAITING"}};
    if (document->contains("name")) {
        add_rows(rows, *document);
    }
    for (const Json& lock : items(*document, "locks")) {
        add_rows(rows, lock);
    }
    if (document->contains("suspended")) {
        fmt::print(stderr, "concordat: the restored cluster grants no lock for 132 seconds, "
                           "because earlier holders may still run\n");
    }
    fmt::print("{}", format_table(rows));
    if (const std::string next = cell(*document, "next_cursor"); !next.empty()) {
        fmt::print(stderr, "more: --cursor {}\n", next);
    }
}

void print_sessions(const std::string& body, bool json) {
    const auto document = parse(body);
    if (!document || printed_raw(body, json, document)) {
        return;
    }
    std::vector<Row> rows{{"OWNER", "OPENED", "TTL", "DELAY", "SESSION", "HOLDS"}};
    for (const Json& session : items(*document, "sessions")) {
        std::string holds;
        for (const Json& lock : items(session, "holds")) {
            holds +=
                (holds.empty() ? "" : ", ") + (lock.is_string() ? lock.get<std::string>() : "");
        }
        rows.push_back({cell(session, "owner"), cell(session, "opened_at"), cell(session, "ttl"),
                        cell(session, "delay"), cell(session, "session"), holds});
    }
    fmt::print("{}", format_table(rows));
    if (const std::string next = cell(*document, "next_cursor"); !next.empty()) {
        fmt::print(stderr, "more: --cursor {}\n", next);
    }
}

std::string lock_path(const std::string& lock) {
    return "/v1/locks/" + transport::percent_encode(lock);
}

CLI::Option* add_duration(CLI::App& command, const std::string& name,
                          std::chrono::milliseconds& out, const std::string& help) {
    return command.add_option_function<std::string>(
        name,
        [&out, name](const std::string& text) {
            const auto duration = wire::parse_duration(text);
            if (!duration) {
                throw CLI::ValidationError(name, "must be a duration such as 500ms, 2.5s or 1m30s");
            }
            out = std::chrono::duration_cast<std::chrono::milliseconds>(*duration);
        },
        help);
}

void add_run(CommandLine& line, CLI::App& group) {
    const auto run = std::make_shared<LockRun>();
    CLI::App& command =
        *group.add_subcommand("run", "Run a command while the lock is held, on one machine at a "
                                     "time");
    command.add_option("LOCK", run->lock)->required();
    command.add_option("COMMAND", run->command, "The command, after --")->required();
    CLI::Option* shared = command.add_flag("--shared", run->shared, "Take the lock in shared mode");
    command
        .add_option("--slots", run->slots,
                    "Run on up to this many machines at a time; the command finds its slot in "
                    "CONCORDAT_LOCK_SLOT")
        ->check(CLI::Range(1, 1000))
        ->excludes(shared);
    command.add_flag("--try", run->only_try, "Exit with 124 if the lock is taken");
    command.add_option("--owner", run->owner,
                       "The holder's name in listings; by default host and process");
    command
        .add_option("--once", run->once,
                    "Skip the command if it has already succeeded under this name, such as "
                    "report-2026-01-31")
        ->check(not_empty);
    command.add_flag("--verbose", run->verbose, "Say when there is nothing to do");
    add_duration(command, "--wait", run->wait,
                 "Exit with 124 after waiting this long; default 24h");
    add_duration(command, "--ttl", run->ttl,
                 "Length of the lease. If it cannot be renewed, the command is killed and loses "
                 "the lock; default 15s");
    add_duration(command, "--delay", run->delay,
                 "Extra time before an expired lock is granted again; default 0s");
    line.on(command, [run, arguments = line.arguments](Session& session) {
        return static_cast<ExitCode>(run_with_lock(session.settings(), *run, arguments));
    });
}

void add_list(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string prefix;
        std::string owner;
        std::string cursor;
    };
    const auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand("list", "Locks that are held or waited for");
    command.add_option("--prefix", arguments->prefix, "Only names with this prefix");
    command.add_option("--owner", arguments->owner, "Only those that this owner holds");
    command.add_option("--cursor", arguments->cursor, "Where the previous page ended");
    line.on(command, [arguments](Session& session) {
        std::string target = "/v1/locks?limit=200";
        for (const auto& [name, value] :
             {std::pair{"name_prefix", &arguments->prefix}, std::pair{"owner", &arguments->owner},
              std::pair{"cursor", &arguments->cursor}}) {
            target += value->empty()
                          ? ""
                          : fmt::format("&{}={}", name, transport::percent_encode(*value));
        }
        return show(session, {.target = target}, print_locks);
    });
}

void add_free(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string lock;
        std::string token;
        Consent consent;
    };
    const auto arguments = std::make_shared<Arguments>();
    CLI::App& command =
        *group.add_subcommand("free", "Release a lock by force; its holder may still be working");
    command.add_option("LOCK", arguments->lock)->required();
    command
        .add_option("--token", arguments->token,
                    "The holder's fencing token, as `lock show` prints it")
        ->required();
    add_consent(command, arguments->consent);
    line.on(command, [arguments](Session& session) {
        if (auto missing = missing_consent(arguments->consent,
                                           "takes " + arguments->lock + " from its holder")) {
            return *missing;
        }
        return carry_out(
            session,
            {.method = "DELETE",
             .target = fmt::format("{}?token={}&reason={}", lock_path(arguments->lock),
                                   transport::percent_encode(arguments->token),
                                   transport::percent_encode(arguments->consent.reason))},
            arguments->lock + " is free, or its next holder's");
    });
}

} // namespace

void add_lock_commands(CommandLine& line) {
    CLI::App& group = *line.parser.add_subcommand("lock", "Use and manage distributed locks");
    group.require_subcommand(1);
    add_run(line, group);
    add_list(line, group);
    const auto lock = std::make_shared<std::string>();
    CLI::App& one = *group.add_subcommand("show", "Show the holders of a lock");
    one.add_option("LOCK", *lock)->required();
    line.on(one, [lock](Session& session) {
        return show(session, {.target = lock_path(*lock)}, print_locks);
    });
    add_lock_watch(line, group);
    add_free(line, group);
    const auto cursor = std::make_shared<std::string>();
    CLI::App& sessions = *group.add_subcommand("sessions", "List the sessions of lock clients");
    sessions.add_option("--cursor", *cursor, "Where the previous page ended");
    line.on(sessions, [cursor](Session& session) {
        const std::string after =
            cursor->empty() ? "" : "&cursor=" + transport::percent_encode(*cursor);
        return show(session, {.target = "/v1/sessions?limit=200" + after}, print_sessions);
    });
}

} // namespace concordat::cli
