// A service that consumes through the SDK's inbox: every record becomes one row in "effect".
//
//   inbox_worker --bootstrap B --url URL --topic T... [--consumer NAME] [--fail-value V]
//                [--fail-times N] [--no-retry] [--dead-letter TOPIC] [--attempts N] [--batch N]
//                [--retry-ms MS] [--catch] [--password-file FILE] [--park] [--swallow]
//                [--takes-no-events] [--instance ID] [--group NAME] [--property NAME=VALUE]...
//                [--id-is-key] [--metrics-port PORT] [--obey] [--accept-unreplicated]
//
// A record whose value is V fails N times (with an exception, after it has written its effect) and
// succeeds then; with N below 0 it fails for ever. With --catch the handler makes an error of its
// own of what the database throws, and forbids another attempt. Runs until SIGTERM, then prints its
// counts as JSON. Events go to stderr as "kind detail" lines, unless they are left to the SDK.
// With --obey the first attempt throws the error that the value names, or runs the value as SQL.
// The value "STATUS CODE" names an error of the client.
// Table (made by the test): effect (consumer, message_id, topic, part, off, key, value, at).

#include "participant-sdk/base/command_line/command_line.hpp"

#include <concordat/client.hpp>
#include <concordat/inbox.hpp>
#include <concordat/mysql_inbox.hpp>
#include <concordat/votes.hpp>

#include <fmt/format.h>
#include <pqxx/pqxx>
#include <signal.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <expected>
#include <map>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace {

struct Plan {
    std::string fail_value;
    std::string fail_prefix;
    int fail_times = 0;
    bool no_retry = false;
    bool obeys = false;
    bool catches = false;
    bool swallows = false; // the errors of the database
};

class Effect {
public:
    explicit Effect(Plan plan, std::string consumer)
        : plan_(std::move(plan)), consumer_(std::move(consumer)) {}

    std::expected<void, concordat::inbox::HandlerError>
    operator()(auto& work, const concordat::inbox::Record& record) {
        const std::string value(record.payload.value_or(""));
        if (plan_.obeys && obeyed_.insert(value).second) {
            obey(work, value);
        }
        try {
            write(work, record, value);
        } catch (const std::exception& error) {
            if (plan_.swallows) {
                return {};
            }
            if (!plan_.catches) {
                throw;
            }
            return std::unexpected(
                concordat::inbox::HandlerError{.detail = error.what(), .retry = false});
        }
        const bool hit = (!plan_.fail_value.empty() && value == plan_.fail_value) ||
                         (!plan_.fail_prefix.empty() && value.starts_with(plan_.fail_prefix));
        if (hit && plan_.fail_times != 0) {
            if (plan_.no_retry) {
                return std::unexpected(
                    concordat::inbox::HandlerError{.detail = "will never work", .retry = false});
            }
            if (plan_.fail_times > 0) {
                --plan_.fail_times;
            }
            throw std::runtime_error("told to fail");
        }
        return {};
    }

private:
    static void obey(auto& work, const std::string& value) {
        if (value == "TryLater") {
            throw concordat::TryLater(std::chrono::seconds(1));
        }
        if (value == "Refused") {
            throw std::runtime_error("no");
        }
        if (value == "OutcomeUnknown") {
            concordat::TransactionResult<void>(std::unexpect).value();
        }
        concordat::ClientError error;
        error.effect = concordat::Effect::none;
        if (std::istringstream(value) >> error.http_status >> error.code) {
            concordat::ClientResult<void>(std::unexpect, error).value();
        }
        if constexpr (requires { work.exec(value); }) {
            work.exec(value);
        } else {
            static_cast<void>(work.run({value}));
        }
    }

    void write(pqxx::transaction_base& work, const concordat::inbox::Record& record,
               const std::string& value) const {
        work.exec_params("INSERT INTO effect (consumer, message_id, topic, part, off, key, value) "
                         "VALUES ($1, $2, $3, $4, $5, $6, $7)",
                         consumer_, record.message_id, std::string(record.topic), record.partition,
                         record.offset, std::string(record.key.value_or("")), value);
    }

    void write(concordat::MysqlTransaction& work, const concordat::inbox::Record& record,
               const std::string& value) const {
        static_cast<void>(
            work.run({"INSERT INTO effect (consumer, message_id, topic, part, off, `key`, value) "
                      "VALUES (?, ?, ?, ?, ?, ?, ?)",
                      {consumer_, record.message_id, record.topic, record.partition, record.offset,
                       record.key, value}}));
    }

    Plan plan_;
    std::set<std::string> obeyed_;
    std::string consumer_;
};

void report(const concordat::inbox::Event& event) {
    static constexpr std::array names{"assigned", "revoked", "retrying", "dead_lettered",
                                      "trouble"};
    fmt::print(stderr, "{} {}\n", names.at(static_cast<std::size_t>(event.kind)), event.detail);
    std::fflush(stderr);
}

std::map<std::string, std::string> by_name(const std::vector<std::string>& properties) {
    std::map<std::string, std::string> out;
    for (const std::string& property : properties) {
        const auto equals = property.find('=');
        out[property.substr(0, equals)] = property.substr(equals + 1);
    }
    return out;
}

void print_counts(const concordat::inbox::Statistics& counts) {
    fmt::print("{{\"handled\":{},\"duplicates\":{},\"failures\":{},\"dead_lettered\":{},"
               "\"rewinds\":{},\"parked\":{},\"unknown\":{}}}\n",
               counts.handled, counts.duplicates, counts.failures, counts.dead_lettered,
               counts.rewinds, counts.parked, counts.unknown);
}

void add_plan(CLI::App& app, Plan& plan) {
    app.add_option("--fail-value", plan.fail_value);
    app.add_option("--fail-prefix", plan.fail_prefix);
    app.add_option("--fail-times", plan.fail_times);
    app.add_flag("--no-retry", plan.no_retry);
    app.add_flag("--obey", plan.obeys);
    app.add_flag("--catch", plan.catches);
    app.add_flag("--swallow", plan.swallows);
}

std::string key_of(const concordat::inbox::Record& record) {
    if (!record.key) {
        throw std::runtime_error("the record has no key");
    }
    return std::string(*record.key);
}

auto create(const concordat::inbox::Options& options, const Effect& effect) {
    const std::string& url = options.conninfo;
    return url.starts_with("mysql:") || url.starts_with("mariadb:")
               ? concordat::inbox::create_on_mysql(options, {.url = url}, effect)
               : concordat::inbox::Consumer::create(options, effect);
}

} // namespace

int main(int argc, char** argv) {
    concordat::inbox::Options options;
    options.consumer = "worker";
    options.first_retry = std::chrono::milliseconds(50);
    options.longest_retry = std::chrono::milliseconds(500);
    options.on_event = report;
    Plan plan;
    CLI::App app{"Consumes through the inbox."};
    app.add_option("--bootstrap", options.bootstrap_servers)->required();
    app.add_option("--url", options.conninfo)->required();
    app.add_option("--topic", options.topics)->required();
    app.add_option("--consumer", options.consumer);
    add_plan(app, plan);
    app.add_flag_callback("--park",
                          [&] { options.on_failure = concordat::inbox::OnFailure::park; });
    app.add_option("--password-file", options.password_file);
    app.add_flag_callback("--takes-no-events", [&] { options.on_event = nullptr; });
    app.add_flag_callback("--id-is-key", [&] { options.id_of = key_of; });
    app.add_option("--metrics-port", options.metrics_port);
    std::string instance;
    app.add_option("--instance", instance);
    app.add_option("--group", options.group);
    app.add_option("--dead-letter", options.dead_letter_topic);
    app.add_flag("--accept-unreplicated", options.accept_unreplicated);
    app.add_option("--attempts", options.max_attempts);
    app.add_option("--batch", options.batch_records);
    int retry_ms = 0;
    app.add_option("--retry-ms", retry_ms);
    std::vector<std::string> properties;
    app.add_option("--property", properties);
    if (const auto parsed = concordat::command_line::parse(app, argc, argv); !parsed) {
        return parsed.error();
    }
    if (!options.dead_letter_topic.empty()) {
        options.on_failure = concordat::inbox::OnFailure::dead_letter;
    }
    options.kafka_properties = by_name(properties);
    options.kafka_properties["session.timeout.ms"] = "6000";
    if (!instance.empty()) {
        options.kafka_properties["group.instance.id"] = instance;
    }
    if (retry_ms > 0) {
        options.first_retry = options.longest_retry = std::chrono::milliseconds(retry_ms);
    }

    sigset_t signals;
    ::sigemptyset(&signals);
    ::sigaddset(&signals, SIGTERM);
    ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);

    auto consumer = create(options, Effect(plan, options.consumer));
    if (!consumer) {
        fmt::print(stderr, "{}\n", consumer.error().detail);
        return 2;
    }
    std::thread watch([&] {
        int received = 0;
        ::sigwait(&signals, &received);
        (*consumer)->stop();
    });
    const auto done = (*consumer)->run();
    if (!done) {
        fmt::print(stderr, "{}\n", done.error().detail);
        ::pthread_kill(watch.native_handle(), SIGTERM);
    }
    watch.join();
    print_counts((*consumer)->statistics());
    return done ? 0 : 1;
}
