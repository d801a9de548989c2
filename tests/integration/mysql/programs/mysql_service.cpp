// A participant whose work is written in the payload:
//   {"steps": […], "confirm": […], "release": […], "vote": "yes"|"no"|"read_only", "result":
//   "JSON"}
// A step is SQL for add(), or an object with "values" and one of these members:
//   add, run, require    SQL for that function; require() refuses with "nothing matched"
//   swallow              SQL for run(), whose exception is dropped
//   show                 SQL for run(), whose rows become the reason of a no
//   later                milliseconds for TryLater
//   hooks                a word that the hooks print, as in "hook XID WORD committed"
//   fence                a token of the lock "invoices"
//   publish              an event as in event_vectors.py; prints "published ID"
//   throw                the text of an exception
// A value is JSON, or {"bytes": [numbers]}, {"decimal": "1.5"} or {"size": N}.
// Each call of a function prints a line, such as "release XID".
//
//   mysql_service SETTINGS      a JSON object: see main()
//
// With "measure": N it prints the median times of N transactions, and ends.

#include "participant-sdk/src/mysql/session.hpp"

#include <concordat/joining.hpp>
#include <concordat/mysql.hpp>
#include <concordat/mysql_outbox.hpp>
#include <concordat/participant.hpp>

#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>

namespace {

using concordat::MysqlBranch;
using Json = nlohmann::json;
using Opened = std::expected<std::shared_ptr<concordat::Resource>, concordat::MysqlError>;

void say(const std::string& line) {
    fmt::print("{}\n", line);
    std::fflush(stdout);
}

concordat::MysqlValue value_of(const Json& value) {
    if (value.is_number_unsigned()) {
        return value.get<std::uint64_t>();
    }
    if (value.is_number_integer()) {
        return value.get<std::int64_t>();
    }
    if (value.is_number()) {
        return value.get<double>();
    }
    if (value.is_string()) {
        return value.get<std::string>();
    }
    if (value.contains("bytes")) {
        const auto bytes = value["bytes"].get<std::vector<unsigned char>>();
        return concordat::MysqlBytes{{bytes.begin(), bytes.end()}};
    }
    if (value.contains("decimal")) {
        return concordat::MysqlDecimal{value["decimal"].get<std::string>()};
    }
    if (value.contains("size")) {
        return std::string(value["size"].get<std::size_t>(), 'x');
    }
    return nullptr;
}

std::string bytes_of(const Json& value) {
    const auto part = value.at("of").at("bytes").get<std::vector<unsigned char>>();
    std::string all;
    for (auto left = value.at("repeat").get<std::size_t>(); left > 0; --left) {
        all.append(part.begin(), part.end());
    }
    return all;
}

void publish(const Json& event, const MysqlBranch& branch) {
    concordat::outbox::Message message;
    event.at("topic").get_to(message.topic);
    event.at("headers").get_to(message.headers);
    event.at("event_id").get_to(message.event_id);
    if (event.contains("key")) {
        message.key = bytes_of(event["key"]);
    }
    if (event.contains("payload")) {
        message.payload = bytes_of(event["payload"]);
    }
    const auto id = concordat::outbox::publish(branch, message);
    if (!id) {
        throw std::runtime_error("invalid: " + id.error().detail);
    }
    say("published " + *id);
}

/// Runs the statement through a pool of the application.
void run_beside(const Json& step) {
    concordat::MysqlDatabase pool({.url = step.at("url").get<std::string>()});
    const concordat::MysqlStatement statement{step.at("beside").get<std::string>()};
    std::optional<concordat::TransactionScope> scope;
    if (step.contains("outside")) {
        scope.emplace(concordat::TransactionContext::outside());
    }
    const auto check = [](const auto& done) {
        if (!done) {
            throw std::runtime_error(done.error().detail);
        }
    };
    if (step.contains("in_transaction")) {
        check(pool.transaction([&](auto& local) { local.add(statement); }));
    } else {
        check(pool.run(statement));
    }
}

void run_step(const Json& step, const MysqlBranch& branch) {
    const auto statement = [&step](const char* name) {
        concordat::MysqlStatement made{step.at(name).get<std::string>()};
        for (const Json& value : step.value("values", Json::array())) {
            made.values.push_back(value_of(value));
        }
        return made;
    };
    if (step.is_string()) {
        branch.add({step.get<std::string>()});
    } else if (step.contains("add")) {
        branch.add(statement("add"));
    } else if (step.contains("run")) {
        static_cast<void>(branch.run(statement("run")));
    } else if (step.contains("require")) {
        branch.require(statement("require"), "nothing matched");
    } else if (step.contains("swallow")) {
        try {
            static_cast<void>(branch.run(statement("swallow")));
        } catch (const concordat::MysqlException& error) {
            say(fmt::format("swallowed {}", error.code()));
        }
    } else if (step.contains("hooks")) {
        const std::string line =
            fmt::format("hook {} {}", branch.key().xid.value(), step["hooks"].get<std::string>());
        branch.after_commit([line] { say(line + " committed"); });
        branch.after_abort([line] { say(line + " aborted"); });
    } else if (step.contains("fence")) {
        concordat::fence(branch, "invoices", step["fence"].get<std::uint64_t>());
    } else if (step.contains("publish")) {
        publish(step["publish"], branch);
    } else if (step.contains("beside")) {
        run_beside(step);
    } else if (step.contains("later")) {
        throw concordat::TryLater(std::chrono::milliseconds(step["later"].get<long>()));
    } else if (step.contains("show")) {
        Json cells = Json::array();
        for (const auto& row : branch.run(statement("show")).rows) {
            for (const auto& cell : row) {
                cells.push_back(cell ? Json(*cell) : Json());
            }
        }
        throw std::runtime_error(cells.dump());
    } else {
        throw std::runtime_error(step.at("throw").get<std::string>());
    }
}

/// The function `name`, which runs the steps in the payload's `member`.
concordat::MysqlWork function(const char* name, const char* member) {
    return [name, member](const MysqlBranch& branch) {
        say(fmt::format("{} {} {}", name, branch.key().xid.value(), branch.result()));
        const Json payload = Json::parse(branch.payload());
        for (const Json& step : payload.value(member, Json::array())) {
            run_step(step, branch);
        }
        const std::string vote = payload.value("vote", "yes");
        return vote == "no"          ? concordat::vote_no("the payload says no")
               : vote == "read_only" ? concordat::vote_read_only()
                                     : concordat::vote_yes(payload.value("result", ""));
    };
}

Opened open_resource(const Json& settings, const concordat::MysqlOptions& options,
                     const concordat::MysqlWork& work) {
    const auto undo = settings.value("undo", true) ? concordat::MysqlWork(function("undo", "steps"))
                                                   : concordat::MysqlWork();
    if (settings.at("style") == "xa") {
        return concordat::MysqlResource::open(options, work, undo);
    }
    concordat::MysqlReservationWork functions{.reserve = work,
                                              .release = function("release", "release"),
                                              .undo = undo,
                                              .release_when_begun =
                                                  settings.value("release_when_begun", false)};
    if (settings.value("confirms", true)) {
        functions.confirm = function("confirm", "confirm");
    }
    return concordat::MysqlReservationResource::open(options, std::move(functions));
}

/// The ways take turns, so that a busy machine slows all of them alike.
int measure(const Json& settings, const concordat::MysqlOptions& options) {
    const std::string update = "UPDATE stock SET quantity = quantity - 1 WHERE sku = 'lamp'";
    const std::string insert = "INSERT INTO item (name) VALUES ('measured')";
    const auto resource = open_resource(settings, options, [&](const MysqlBranch& branch) {
        branch.require({update}, "out of stock");
        branch.add({insert});
        return concordat::vote_yes();
    });
    const auto session = concordat::mysql::Session::open(options);
    std::map<std::string, std::vector<double>> times;
    bool is_right = resource && session;
    const auto time = [&](const char* way, const auto& act) {
        const concordat::PrepareOrder order{
            .key = {concordat::Xid::random(), 0},
            .epoch = 1,
            .payload = R"({"sku": "lamp", "quantity": 1})",
            .context = {
                .participant = "stock",
                .peers = {{0, "stock", "http://stock:8080"}, {1, "shop", "http://shop:8080"}},
                .capability = std::string(32, 'c'),
                .coordinators = {"http://coordinator:8700"}}};
        const auto began = std::chrono::steady_clock::now();
        is_right = is_right && act(order);
        const std::chrono::duration<double, std::milli> taken =
            std::chrono::steady_clock::now() - began;
        times[way].push_back(taken.count());
    };
    for (int round = 0; round < settings.value("measure", 0); ++round) {
        time("alone", [&](const auto&) {
            return (*session)
                ->ask({{"START TRANSACTION"}, {update}, {insert}, {"COMMIT"}})
                .has_value();
        });
        time("one_phase", [&](const auto& order) {
            const auto done = (*resource)->commit_one_phase(order);
            return done && done->outcome == concordat::Outcome::committed;
        });
        time("two_phases", [&](const auto& order) {
            return (*resource)->prepare(order) && (*resource)->commit(order.key);
        });
    }
    Json medians;
    for (auto& [way, taken] : times) {
        std::ranges::sort(taken);
        medians[way] = taken[taken.size() / 2];
    }
    say(medians.dump());
    return is_right ? 0 : 1;
}

} // namespace

int main(int argc, char** argv) {
    if (argc != 2) {
        return 2;
    }
    const Json settings = Json::parse(argv[1]);
    const concordat::MysqlOptions options{
        .url = settings.at("url").get<std::string>(),
        .password_file = settings.value("password_file", ""),
        .lock_timeout = std::chrono::seconds(settings.value("lock_timeout", 30)),
        .answer_timeout = std::chrono::seconds(settings.value("answer_timeout", 120)),
        .outcome_retention = std::chrono::days(settings.value("keep_days", 30)),
        .make_tables = settings.value("make_tables", true),
        .ignored_tables = settings.value("ignored_tables", std::vector<std::string>())};
    if (settings.contains("measure")) {
        return measure(settings, options);
    }
    const auto resource = open_resource(settings, options, function("work", "steps"));
    if (!resource) {
        say(fmt::format("{}: {}", resource.error().may_pass ? "later" : "refused",
                        resource.error().detail));
        return 1;
    }
    if (settings.contains("forget")) {
        const auto count = (*resource)->forget_finished();
        say(count ? fmt::format("forgot {}", *count) : count.error().reason);
        return 0;
    }
    concordat::ParticipantOptions participant_options;
    participant_options.secret_file = settings.value("secret_file", "");
    participant_options.recovery.interval =
        std::chrono::milliseconds(settings.value("interval_ms", 3'600'000));
    participant_options.recovery.grace =
        std::chrono::milliseconds(settings.value("grace_ms", 3'600'000));
    concordat::Participant participant(*resource, participant_options);
    concordat::ParticipantServer server(participant,
                                        {.port = settings.at("port").get<std::uint16_t>()});
    if (const auto started = server.start(); !started) {
        say(started.error());
        return 1;
    }
    while (true) { // until a signal ends the process
        pause();
    }
}
