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

/// A pin leaves the settings that the command does not name as they are.
std::expected<std::string, ExitCode> with_stored_settings(Session& session, const std::string& name,
                                                          const std::string& body) {
    const auto answer = session.send({.target = "/v1/participants"});
    if (!answer) {
        return std::unexpected(answer.error());
    }
    Json merged = Json::parse(body);
    for (const Json& stored : items(parse(answer->body).value_or(Json::object()), "participants")) {
        for (const char* key : {"tls_name", "call_timeout", "max_concurrent_calls"}) {
            if (cell(stored, "name") == name && stored.contains(key)) {
                merged.emplace(key, stored.at(key));
            }
        }
    }
    return merged.dump();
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
    command.add_option("NAME", arguments->name)->required();
    command
        .add_option("--url", arguments->definition.base_url,
                    "Base URL of its contract, or of a plain service")
        ->required();
    command.add_option("--tls-name", arguments->definition.tls_name, "Expected certificate name");
    command.add_option("--call-timeout", arguments->definition.call_timeout, "E.g. 10s");
    command.add_option("--max-concurrent-calls", arguments->definition.max_concurrent_calls,
                       "Calls in flight at a time");
    command
        .add_option("--metadata", arguments->metadata,
                    "KEY=HEADER: it gets that metadata of a transaction in that header; repeat")
        ->take_all()
        ->allow_extra_args(false);
    command
        .add_option("--database", arguments->definition.database,
                    "Pin the name to the database with this id; any removes the pin")
        ->check(not_empty);
    command.add_option("--plain", arguments->plain_file,
                       "JSON file with the functions of a plain service; - is standard input");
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
        std::expected<std::string, ExitCode> body = participant_body(arguments->definition);
        if (!arguments->definition.database.empty() && arguments->plain_file.empty() &&
            !session.settings().curl) {
            body = with_stored_settings(session, arguments->name, *body);
        }
        if (!body) {
            return body.error();
        }
        return show(session, {.method = "PUT", .target = path_of(arguments->name), .body = *body},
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
    CLI::App& command =
        *group.add_subcommand("secret", "Print the secret by which a participant knows the nodes");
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
    CLI::App& group = *line.parser.add_subcommand("participant", "Registered participants");
    group.require_subcommand(1);
    auto with_health = std::make_shared<bool>(false);
    CLI::App& list = *group.add_subcommand("list", "List them");
    list.add_flag("--health", *with_health,
                  "And whether they answer or have lost commits, as the leader sees it");
    line.on(list, [with_health](Session& session) {
        return show(session,
                    {.target = *with_health ? "/v1/participants?health=true" : "/v1/participants"},
                    print_participants);
    });
    add_set(line, group);
    add_remove(line, group);
    add_pause_switch(line, group, "pause",
                     "Refuse new transactions with it, and let its steps of sagas wait");
    add_pause_switch(line, group, "resume",
                     "End a pause, or a restored group's wait for the service");
    add_participant_recheck(line, group);
    add_participant_repaired(line, group);
    add_secret(line, group);
    add_participant_check(line, group);
}

} // namespace concordat::cli
