#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/json_members.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <memory>

namespace concordat::cli {
namespace {

std::string path_of(const std::string& name) {
    return "/v1/participants/" + transport::percent_encode(name);
}

/// The participant's registration, or an empty object if it has none.
std::expected<Json, ExitCode> stored_registration(Session& session, const std::string& name) {
    const auto answer = session.send({.target = "/v1/participants"});
    if (!answer) {
        return std::unexpected(answer.error());
    }
    for (const Json& stored : items(parse(answer->body).value_or(Json::object()), "participants")) {
        if (cell(stored, "name") == name) {
            return stored;
        }
    }
    return Json::object();
}

/// A pin leaves the settings that `body` does not name as they are.
ExitCode put_pin(Session& session, const std::string& name, Json body, const Json& stored) {
    for (const char* key :
         {"base_url", "database", "tls_name", "call_timeout", "max_concurrent_calls"}) {
        if (stored.contains(key)) {
            body.emplace(key, stored.at(key));
        }
    }
    const ExitCode code =
        show(session, {.method = "PUT", .target = path_of(name), .body = body.dump()},
             print_participants);
    const std::string before = cell(stored, "database");
    const std::string now = cell(body, "database");
    if (code == ExitCode::ok && !before.empty() && now != before && now != "any") {
        fmt::print(stderr,
                   "concordat: warning: {0} had database {1}. New transactions with it fail unless "
                   "its service has database {2}. If that id is a mistake, run this command again "
                   "with --database {1}\n",
                   name, before, now);
    }
    return code;
}

ExitCode pin_current_database(Session& session, const std::string& name) {
    const auto answer = session.send({.target = path_of(name)});
    if (!answer) {
        return answer.error();
    }
    const Json stored = parse(answer->body).value_or(Json::object());
    const char* obstacle = nullptr;
    if (stored.contains("plain")) {
        obstacle = "it is an external HTTP API, which has no database id and needs no pin";
    } else if (stored.contains("awaited")) { // storing the registration would end that wait
        obstacle = "the restored cluster is waiting for its service. Start the service first";
    } else if (!stored.contains("database")) {
        obstacle = "the cluster has no database id for it. Start its service, and let it register "
                   "itself. Nodes with --dev keep no ids";
    }
    if (obstacle != nullptr) {
        fmt::print(stderr, "concordat: {} cannot be pinned, because {}\n", name, obstacle);
        return ExitCode::refused;
    }
    if (cell(stored, "pinned") == "true") {
        fmt::print(stderr,
                   "concordat: {0} is already pinned to database {1}, and keeps that pin. To move "
                   "it, run `concordat participant set {0} --url URL --database ID`\n",
                   name, cell(stored, "database"));
    }
    return put_pin(session, name, Json::object(), stored);
}

void add_pin(CommandLine& line, CLI::App& group) {
    auto name = std::make_shared<std::string>();
    CLI::App& command = *group.add_subcommand(
        "pin", "Pin a name to its current database, so that no other database can take it");
    command.footer("Example:\n  concordat participant pin inventory");
    command.add_option("NAME", *name)->required()->check(not_empty);
    line.on(command, [name](Session& session) { return pin_current_database(session, *name); });
}

void add_set(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string name;
        ParticipantArguments definition;
        std::vector<std::string> metadata;
        std::string plain_file;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand("set", "Register a participant, or change it");
    command.footer("Example:\n  concordat participant set inventory --url https://inventory:8080");
    command.add_option("NAME", arguments->name)->required();
    command
        .add_option("--url", arguments->definition.base_url,
                    "Base URL of the participant or external HTTP API")
        ->required();
    command.add_option("--tls-name", arguments->definition.tls_name, "Expected certificate name");
    command.add_option("--call-timeout", arguments->definition.call_timeout,
                       "Time limit for one call, e.g. 10s");
    command.add_option("--max-concurrent-calls", arguments->definition.max_concurrent_calls,
                       "Calls in flight at a time");
    command
        .add_option("--metadata", arguments->metadata,
                    "KEY=HEADER: send this metadata of a transaction in this header; repeat")
        ->take_all()
        ->allow_extra_args(false);
    command
        .add_option("--database", arguments->definition.database,
                    "Pin the name to the database with this id; any removes the pin")
        ->check(not_empty);
    command.add_option(
        "--plain", arguments->plain_file,
        "JSON file that describes the calls to an external HTTP API; - is standard input");
    line.on(command, [arguments](Session& session) {
        for (const std::string& text : arguments->metadata) {
            std::string key;
            std::string header;
            if (!split_pair(text, "--metadata", key, header)) {
                return ExitCode::usage;
            }
            arguments->definition.metadata[key] = header;
        }
        if (!arguments->plain_file.empty()) {
            const auto functions = read_all(arguments->plain_file);
            if (!functions || !is_json(*functions, arguments->plain_file)) {
                return ExitCode::usage;
            }
            arguments->definition.plain = *functions;
        }
        const std::string body = participant_body(arguments->definition);
        if (!arguments->definition.database.empty() && arguments->plain_file.empty() &&
            !session.settings().curl) {
            const auto stored = stored_registration(session, arguments->name);
            return stored ? put_pin(session, arguments->name, Json::parse(body), *stored)
                          : stored.error();
        }
        return show(session, {.method = "PUT", .target = path_of(arguments->name), .body = body},
                    print_participants);
    });
}

void add_remove(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string name;
        Consent consent;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand("remove", "Remove a participant's registration");
    command.add_option("NAME", arguments->name)->required();
    add_consent(command, arguments->consent);
    line.on(command, [arguments](Session& session) {
        if (auto missing = missing_consent(arguments->consent, "removes " + arguments->name)) {
            return *missing;
        }
        return carry_out(session,
                         {.method = "DELETE",
                          .target = path_of(arguments->name) + "?reason=" +
                                    transport::percent_encode(arguments->consent.reason),
                          .repeatable = false},
                         fmt::format("{} is removed", arguments->name));
    });
}

/// Adds `pause` or `resume`, which are also the ends of their routes.
void add_pause_switch(CommandLine& line, CLI::App& group, const char* verb, const char* help) {
    struct Arguments {
        std::string name;
        std::string reason;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand(verb, help);
    command.add_option("NAME", arguments->name)->required()->check(not_empty);
    command.add_option("--reason", arguments->reason, "Why, for the audit trail");
    line.on(command, [arguments, verb](Session& session) {
        return show(session,
                    {.method = "POST",
                     .target = path_of(arguments->name) + "/" + verb,
                     .body = reason_body(arguments->reason)},
                    print_participants);
    });
}

/// Of which the secret is made; it stays where the nodes are.
ExitCode print_secret(const std::string& participant, const std::string& group_secret_file) {
    const auto secret = transport::read_secret(group_secret_file);
    if (!secret) {
        fmt::print(stderr, "concordat: {}\n", secret.error());
        return ExitCode::usage;
    }
    fmt::print("{}\n", transport::secret_for(participant, *secret));
    return ExitCode::ok;
}

void add_secret(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string name;
        std::string file;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command = *group.add_subcommand(
        "secret", "Print the secret with which a participant authenticates the nodes");
    command.footer(
        "Example:\n  concordat participant secret inventory --group-secret-file nodes.secret");
    command.add_option("NAME", arguments->name)->required();
    command
        .add_option("--group-secret-file", arguments->file,
                    "The file that participants.secret_file names on the nodes")
        ->required();
    line.on(command,
            [arguments](Session&) { return print_secret(arguments->name, arguments->file); });
}

} // namespace

void add_participant_commands(CommandLine& line) {
    CLI::App& group = *line.parser.add_subcommand("participant", "Manage participants");
    group.require_subcommand(1);
    auto with_health = std::make_shared<bool>(false);
    CLI::App& list = *group.add_subcommand("list", "List the registered participants");
    list.add_flag("--health", *with_health,
                  "Also show whether they answer the leader or have lost commits");
    line.on(list, [with_health](Session& session) {
        return show(session,
                    {.target = *with_health ? "/v1/participants?health=true" : "/v1/participants"},
                    print_participants);
    });
    add_set(line, group);
    add_pin(line, group);
    add_remove(line, group);
    add_pause_switch(line, group, "pause",
                     "Reject new transactions with a participant, and hold its saga steps");
    add_pause_switch(line, group, "resume",
                     "End a pause, or a restored cluster's wait for the service");
    add_participant_recheck(line, group);
    add_participant_repaired(line, group);
    add_secret(line, group);
    add_participant_check(line, group);
}

} // namespace concordat::cli
