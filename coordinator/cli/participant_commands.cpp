#include "coordinator/cli/arguments.hpp"
#include "coordinator/cli/commands.hpp"
#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/groups/registrations.hpp"
#include "coordinator/cli/json_members.hpp"
#include "coordinator/cli/table.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

namespace concordat::cli {
namespace {

std::string path_of(const std::string& name) {
    return "/v1/participants/" + transport::percent_encode(name);
}

/// The leader's registration, as in Registrations. It is empty for a new name, and for a caller who
/// is no operator, because a service's token may register but not read.
std::expected<Json, ExitCode> stored_registration(Session& session, const std::string& name) {
    const auto caller = session.send({.target = "/v1/caller"});
    if (!caller) {
        return std::unexpected(caller.error());
    }
    if (std::ranges::count(items(parse(caller->body).value_or(Json::object()), "roles"),
                           Json("operator")) == 0) {
        fmt::print(
            stderr,
            "concordat: warning: without the role operator, omitted settings may be reset\n");
        return Json::object();
    }
    const auto all = read_registrations(session);
    if (!all) {
        return std::unexpected(all.error());
    }
    return all->contains(name) ? all->at(name) : Json::object();
}

ExitCode put_registration(Session& session, const std::string& name,
                          const ParticipantArguments& wanted) {
    return show(session,
                {.method = "PUT", .target = path_of(name), .body = participant_body(wanted)},
                print_participants);
}

/// PUT resets what its body omits, except metadata and the pin. So the stored values are sent
/// again.
ExitCode edit_registration(Session& session, const std::string& name, ParticipantArguments wanted) {
    const auto stored = stored_registration(session, name);
    if (!stored) {
        return stored.error();
    }
    const auto keep = [](std::string& field, const std::string& value) {
        field = field.empty() ? value : field;
    };
    keep(wanted.base_url, text_in(*stored, "base_url"));
    keep(wanted.tls_name, text_in(*stored, "tls_name"));
    keep(wanted.call_timeout, text_in(*stored, "call_timeout"));
    keep(wanted.plain, stored->value("plain", ""));
    if (!wanted.max_concurrent_calls && stored->contains("max_concurrent_calls")) {
        wanted.max_concurrent_calls =
            Json::parse(cell(*stored, "max_concurrent_calls")).get<std::uint32_t>();
    }
    wanted.metadata.merge(
        Json::parse(stored->value("metadata", "{}")).get<decltype(wanted.metadata)>());
    if (wanted.base_url.empty()) {
        fmt::print(stderr, "concordat: --url is required to register {}\n", name);
        return ExitCode::usage;
    }
    const ExitCode code = put_registration(session, name, wanted);
    const std::string before = text_in(*stored, "database");
    const std::string& now = wanted.database;
    if (code == ExitCode::ok && !before.empty() && !now.empty() && now != before && now != "any") {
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
    ParticipantArguments pin;
    pin.base_url = cell(stored, "base_url");
    pin.database = cell(stored, "database");
    return edit_registration(session, name, std::move(pin));
}

void print_with_flows(const std::string& body, bool json) {
    print_participants(body, json);
    const Json health = parse(body).value_or(Json::object()).value("health", Json::object());
    std::vector<Row> rows{{"CALLER", "PARTICIPANTS", "PROTOCOL", "TIMEOUT", "RUNNING",
                           "WAITING FOR A TURN", "ABORTS"}};
    for (const Json& flow : items(health, "flows")) {
        std::string names;
        for (const Json& name : items(flow, "participants")) {
            names += (names.empty() ? "" : ",") + cell({{"name", name}}, "name");
        }
        rows.push_back({cell(flow, "caller"), names, cell(flow, "protocol"), cell(flow, "timeout"),
                        cell(flow, "running"), cell(flow, "waiting"), cell(flow, "aborts")});
    }
    if (!json && rows.size() > 1) {
        fmt::print("\n{}", format_table(rows));
    }
}

void add_participant_get(CommandLine& line, CLI::App& group) {
    auto name = std::make_shared<std::string>();
    CLI::App& command = *group.add_subcommand(
        "get", "Show a participant's health, and the largest flows of its transactions");
    command.add_option("NAME", *name, "The participant")->required()->check(not_empty);
    line.on(command, [name](Session& session) {
        return show(session, {.target = path_of(*name) + "?health=true"}, print_with_flows);
    });
}

void add_pin(CommandLine& line, CLI::App& group) {
    auto name = std::make_shared<std::string>();
    CLI::App& command = *group.add_subcommand(
        "pin", "Pin a name to its current database, so that no other database can take it");
    command.footer("Example:\n  concordat participant pin inventory");
    command.add_option("NAME", *name)->required()->check(not_empty);
    line.on(command, [name](Session& session) { return pin_current_database(session, *name); });
}

void add_metadata_keys(CLI::App& command, ParticipantArguments& definition) {
    command
        .add_option_function<std::vector<std::string>>(
            "--metadata-keys",
            [&definition](std::vector<std::string> keys) {
                std::erase(keys, "");
                definition.metadata_keys = std::move(keys);
            },
            "KEY,...: send this metadata in each call's body, and no other; '' sends none")
        ->delimiter(',')
        ->allow_extra_args(false);
}

void add_set(CommandLine& line, CLI::App& group) {
    struct Arguments {
        std::string name;
        ParticipantArguments definition;
        std::vector<std::string> metadata;
        std::string plain_file;
        bool replaces = false;
    };
    auto arguments = std::make_shared<Arguments>();
    CLI::App& command =
        *group.add_subcommand("set", "Register a participant, or change the given settings");
    command.footer("Example:\n  concordat participant set inventory --url https://inventory:8080");
    command.add_option("NAME", arguments->name)->required();
    CLI::Option* url = command
                           .add_option("--url", arguments->definition.base_url,
                                       "Base URL of the participant or external HTTP API")
                           ->check(not_empty);
    command
        .add_flag("--replace", arguments->replaces,
                  "Reset the limits, --tls-name and --plain if they are not given")
        ->needs(url);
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
    add_metadata_keys(command, arguments->definition);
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
        if (session.settings().curl && !arguments->replaces) {
            fmt::print(stderr, "concordat: warning: this request resets the settings that it "
                               "omits, as --replace does\n");
        }
        return arguments->replaces || session.settings().curl
                   ? put_registration(session, arguments->name, arguments->definition)
                   : edit_registration(session, arguments->name, arguments->definition);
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
    add_participant_get(line, group);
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
