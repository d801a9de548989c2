// A participant whose work is written in the payload, so that a test can make every trap happen:
//   {"steps": ["SQL", …], "vote": "yes"|"no"|"read_only"}
// A step {"swallow": "SQL"} drops the error of its statement, {"prepared": "SQL"} goes through a
// prepared statement of libpqxx, {"run": "SQL", "values": […]} through PostgresBranch::run(), which
// must give one row with a true, {"add": "SQL", "values": […]} through add(), {"require": "SQL",
// "values": […], "reason": "text"} through require(), {"stubborn": "SQL"} through run() however
// often it throws, {"if_step": "SQL"} is for steps of sagas alone, {"fence": "lock",
// "token": N} through fence(), {"throw": "text"} and {"throw_bytes": [numbers]} throw. A step
// {"publish":
// {"topic", "key", "payload", "type", "headers", "event_id"}} goes through the outbox; all but the
// topic may be missing, a text may be
// {"bytes": [numbers]}, {"size": N} or {"repeat": N, "of": text}, headers are pairs. "url"
// names a connection of its own, which runs the SQL in "first".
// It throws what publish() says. In the
// reservation style `confirm` and `release` hold the steps of the second phase. `result` is what a
// step of a saga gives; the work is also its undo. With `--undo true` the undo has a function of
// its own, which notes it as an item, and with `--undo none` there is none.
// {"later": ms} throws TryLater. {"hooks": "name"} adds hooks that print a line, and one that
// throws. {"stream": "table", "pause_ms": N} reads a table of one text column, and pauses after
// each row.
// --try PAYLOAD tells how the work votes in a test of its own, and ends.

#include "participant-sdk/base/command_line/command_line.hpp"

#include <concordat/fence.hpp>
#include <concordat/outbox.hpp>
#include <concordat/participant.hpp>
#include <concordat/postgres.hpp>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <expected>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

namespace {

using Json = nlohmann::json;

std::string text_of(const Json& value) {
    if (value.is_string()) {
        return value.get<std::string>();
    }
    if (value.contains("size")) {
        return std::string(value["size"].get<std::size_t>(), 'x');
    }
    if (value.contains("repeat")) {
        const std::string part = text_of(value.at("of"));
        std::string all;
        for (auto left = value["repeat"].get<std::size_t>(); left > 0; --left) {
            all += part;
        }
        return all;
    }
    const auto bytes = value.at("bytes").get<std::vector<unsigned char>>();
    return {bytes.begin(), bytes.end()};
}

void publish(const Json& step, concordat::PostgresBranch& branch) {
    concordat::outbox::Message message;
    message.topic = text_of(step.at("topic"));
    if (step.contains("key")) {
        message.key = text_of(step["key"]);
    }
    if (step.contains("payload")) {
        message.payload = text_of(step["payload"]);
    }
    message.type = text_of(step.value("type", Json("")));
    for (const Json& header : step.value("headers", Json::array())) {
        message.headers.emplace_back(text_of(header.at(0)), text_of(header.at(1)));
    }
    message.event_id = step.value("event_id", "");
    const auto send = concordat::outbox::publish;
    const auto send_apart = [&] {
        pqxx::connection connection(step["url"].get<std::string>());
        pqxx::nontransaction work(connection);
        work.exec(step.value("first", "SELECT 1"));
        return send(work, message);
    };
    const auto published =
        step.contains("url") ? send_apart() : send(branch.transaction(), message);
    if (!published) {
        const bool refused =
            published.error().kind == concordat::outbox::PublishError::Kind::invalid_message;
        throw std::runtime_error((refused ? "invalid: " : "database: ") + published.error().detail);
    }
    fmt::print("published {}\n", *published);
}

concordat::Statement statement_of(const Json& step, const char* name) {
    concordat::Statement statement{step.at(name).get<std::string>()};
    for (const Json& value : step.value("values", Json::array())) {
        statement.values.push_back(value.is_null() ? std::nullopt : std::optional(text_of(value)));
    }
    return statement;
}

void stream(const Json& step, concordat::PostgresBranch& branch) {
    const auto table = step["stream"].get<std::string>();
    const std::chrono::milliseconds pause(step["pause_ms"].get<long>());
#if PQXX_VERSION_MAJOR < 7
    pqxx::stream_from rows(branch.transaction(), table);
    for (std::tuple<std::string> row; rows >> row;) {
        std::this_thread::sleep_for(pause);
    }
#else
    for ([[maybe_unused]] auto row : branch.transaction().stream<std::string>("TABLE " + table)) {
        std::this_thread::sleep_for(pause);
    }
#endif
}

void run_steps(const Json& payload, const char* name, concordat::PostgresBranch& branch) {
    for (const Json& step : payload.value(name, Json::array())) {
        if (step.is_string()) {
            branch.transaction().exec(step.get<std::string>());
        } else if (step.contains("run")) {
            const auto done = branch.run(statement_of(step, "run"));
            if (done.affected_rows != 1 || done.rows != decltype(done.rows){{"t"}}) {
                throw std::runtime_error("another result");
            }
        } else if (step.contains("add")) {
            branch.add(statement_of(step, "add"));
        } else if (step.contains("require")) {
            branch.require(statement_of(step, "require"), step["reason"].get<std::string>());
        } else if (step.contains("stubborn")) {
            for (int attempt = 0; attempt < 2; ++attempt) {
                try {
                    (void)branch.run(statement_of(step, "stubborn"));
                } catch (...) { // NOLINT(bugprone-empty-catch): this is what the step is for
                }
            }
        } else if (step.contains("if_step")) {
            if (branch.is_step()) {
                branch.transaction().exec(step["if_step"].get<std::string>());
            }
        } else if (step.contains("stream")) {
            stream(step, branch);
        } else if (step.contains("fence")) {
            concordat::fence(branch, step["fence"].get<std::string>(),
                             step["token"].get<std::uint64_t>());
        } else if (step.contains("publish")) {
            publish(step["publish"], branch);
        } else if (step.contains("prepared")) {
            branch.transaction().conn().prepare("mine", step["prepared"].get<std::string>());
            branch.transaction().exec_prepared("mine");
        } else if (step.contains("throw_bytes")) {
            const auto bytes = step["throw_bytes"].get<std::vector<unsigned char>>();
            throw std::runtime_error(std::string(bytes.begin(), bytes.end()));
        } else if (step.contains("later")) {
            throw concordat::TryLater(std::chrono::milliseconds(step["later"].get<long>()));
        } else if (step.contains("hooks")) {
            const std::string hook = branch.key().xid.value() + " " + text_of(step["hooks"]);
            branch.after_commit([] { throw std::runtime_error("told to"); });
            branch.after_commit([hook] { fmt::print("hook {} committed\n", hook); });
            branch.after_abort([hook] { fmt::print("hook {} aborted\n", hook); });
        } else if (step.contains("throw")) {
            throw std::runtime_error(step["throw"].get<std::string>());
        } else {
            try {
                branch.transaction().exec(step.at("swallow").get<std::string>());
            } catch (const std::exception& error) {
                fmt::print("swallowed: {}\n", error.what());
            }
        }
    }
}

concordat::VoteCast work(concordat::PostgresBranch& branch) {
    const Json payload = Json::parse(branch.payload());
    run_steps(payload, "steps", branch);
    const auto vote = payload.value("vote", "yes");
    return vote == "no"                 ? concordat::vote_no(payload.value("reason", "told to"))
           : vote == "read_only"        ? concordat::vote_read_only()
           : payload.contains("result") ? concordat::vote_yes(payload["result"].get<std::string>())
                                        : concordat::vote_yes();
}

concordat::VoteCast undo(concordat::PostgresBranch& branch) {
    run_steps(Json::parse(branch.payload()), "steps", branch);
    branch.transaction().exec("INSERT INTO item VALUES ('undone', " + std::string(branch.result()) +
                              ")");
    return concordat::vote_yes();
}

concordat::PostgresWork undo_for(const std::string& option) {
    if (option == "none") {
        return {};
    }
    return option.empty() ? work : undo;
}

int try_work(const std::string& database, const std::string& payload) {
    pqxx::connection connection(database);
    pqxx::work transaction(connection);
    concordat::PostgresBranch branch({*concordat::Xid::parse("test"), 0}, payload, transaction);
    const concordat::VoteCast vote = concordat::vote_of(work, branch);
    fmt::print("{} {}\n", name_of(vote.vote), vote.reason);
    return 0;
}

struct Arguments {
    std::string payload_to_try;
    std::string database;
    std::string decision_database;
    std::string password_file;
    std::string secret_file;
    std::string style = "prepared";
    std::string isolation = "read_committed";
    std::string after_commit;    ///< wake, throw, or nothing
    std::string schema = "made"; ///< or "there"
    std::string prefix = "concordat";
    std::string release_when_begun; ///< "true", or nothing
    std::string undo;
    std::uint16_t port = 0;
    std::int64_t interval_ms = 100'000;
    std::int64_t grace_ms = 100'000;
    std::int64_t alarm_age_ms = 100'000;
    std::int64_t lock_timeout_ms = 5000;
    std::int64_t statement_timeout_ms = concordat::PostgresOptions().statement_timeout.count();
    std::int64_t batch_patience_ms = concordat::ParticipantOptions().batch_patience.count();
    std::size_t connections = 18;
    std::vector<std::string> coordinators;
    std::vector<std::string> metadata;
    std::string setting; ///< gets the metadata `tenant`
};

Arguments read_arguments(int argc, char** argv) {
    Arguments arguments;
    CLI::App app("A participant whose work is written in the payload.");
    app.add_option("--try", arguments.payload_to_try);
    app.add_option("--database", arguments.database)->required();
    app.add_option("--decision-database", arguments.decision_database);
    app.add_option("--password-file", arguments.password_file);
    app.add_option("--secret-file", arguments.secret_file);
    app.add_option("--style", arguments.style);
    app.add_option("--isolation", arguments.isolation);
    app.add_option("--after-commit", arguments.after_commit);
    app.add_option("--schema", arguments.schema);
    app.add_option("--prefix", arguments.prefix);
    app.add_option("--release-when-begun", arguments.release_when_begun);
    app.add_option("--undo", arguments.undo);
    app.add_option("--port", arguments.port);
    app.add_option("--interval-ms", arguments.interval_ms);
    app.add_option("--grace-ms", arguments.grace_ms);
    app.add_option("--alarm-age-ms", arguments.alarm_age_ms);
    app.add_option("--lock-timeout-ms", arguments.lock_timeout_ms);
    app.add_option("--statement-timeout-ms", arguments.statement_timeout_ms);
    app.add_option("--batch-patience-ms", arguments.batch_patience_ms);
    app.add_option("--connections", arguments.connections);
    app.add_option("--coordinator", arguments.coordinators);
    app.add_option("--metadata", arguments.metadata);
    app.add_option("--setting", arguments.setting);
    if (const auto parsed = concordat::command_line::parse(app, argc, argv); !parsed) {
        std::exit(parsed.error());
    }
    return arguments;
}

std::expected<std::shared_ptr<concordat::Resource>, concordat::PostgresError>
open_resource(const Arguments& arguments) {
    concordat::PostgresOptions options{.url = arguments.database};
    options.decision_url = arguments.decision_database;
    options.statement_timeout = std::chrono::milliseconds(arguments.statement_timeout_ms);
    options.password_file = arguments.password_file;
    options.max_connections = arguments.connections;
    options.gid_prefix = arguments.prefix;
    if (!arguments.setting.empty()) {
        options.settings[arguments.setting] = "tenant";
    }
    options.on_error = [](const concordat::BranchKey& key, const std::string& error) {
        fmt::print("error {}: {}\n", key.xid.value(), error);
    };
    options.lock_timeout = std::chrono::milliseconds(arguments.lock_timeout_ms);
    if (arguments.isolation == "serializable") {
        options.isolation = concordat::Isolation::serializable;
    }
    if (arguments.after_commit == "wake") {
        options.after_commit = concordat::outbox::wake;
    } else if (arguments.after_commit == "throw") {
        options.after_commit = [](concordat::PqxxConnection&) {
            fmt::print("after commit\n");
            throw std::runtime_error("told to");
        };
    }
    if (arguments.style == "reservation") {
        return concordat::ReservationResource::open(
            options, {.reserve = work,
                      .confirm =
                          [](concordat::PostgresBranch& branch) {
                              run_steps(Json::parse(branch.payload()), "confirm", branch);
                          },
                      .release =
                          [](concordat::PostgresBranch& branch) {
                              run_steps(Json::parse(branch.payload()), "release", branch);
                          },
                      .release_when_begun = !arguments.release_when_begun.empty(),
                      .undo = undo_for(arguments.undo)});
    }
    return concordat::PostgresResource::open(options, work, undo_for(arguments.undo));
}

} // namespace

int main(int argc, char** argv) {
    const Arguments arguments = read_arguments(argc, argv);
    if (!arguments.payload_to_try.empty()) {
        return try_work(arguments.database, arguments.payload_to_try);
    }
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    std::setvbuf(stdout, nullptr, _IOLBF, 0);

    if (arguments.schema == "made") {
        const std::string& url =
            arguments.decision_database.empty() ? arguments.database : arguments.decision_database;
        if (auto applied = concordat::apply_participant_schema(url, arguments.password_file);
            !applied) {
            fmt::print(stderr, "{}\n", applied.error().detail);
            return 1;
        }
    }
    auto resource = open_resource(arguments);
    if (!resource) {
        fmt::print(stderr, "{}\n", resource.error().detail);
        return 1;
    }
    concordat::ParticipantOptions options;
    options.recovery.interval = std::chrono::milliseconds(arguments.interval_ms);
    options.recovery.grace = std::chrono::milliseconds(arguments.grace_ms);
    options.recovery.alarm_age = std::chrono::milliseconds(arguments.alarm_age_ms);
    options.recovery.call_timeout = std::chrono::milliseconds(500);
    options.recovery.coordinators = arguments.coordinators;
    options.batch_patience = std::chrono::milliseconds(arguments.batch_patience_ms);
    options.secret_file = arguments.secret_file;
    options.metadata = arguments.metadata;
    options.on_alarm = [](const concordat::Alarm& alarm) {
        fmt::print("alarm {}: {}\n", name_of(alarm.kind), alarm.detail);
    };
    concordat::Participant participant(*resource, options);
    concordat::ParticipantServerOptions server_options;
    server_options.port = arguments.port;
    concordat::ParticipantServer server(participant, server_options);
    if (auto started = server.start(); !started) {
        fmt::print(stderr, "{}\n", started.error());
        return 1;
    }
    fmt::print("listening {}\n", server.port());
    int signal = 0;
    sigwait(&signals, &signal);
    server.stop();
    participant.stop();
    fmt::print("{}", participant.metrics());
    return 0;
}
