// concordat_load: puts load on a coordinator and says what it did.
//
// It hosts the two participants itself, registers them as bench-0 and bench-1, or takes those that
// --branch names and that run already. It runs a closed or an
// open loop against the nodes given with --url, and prints a table on standard output, or JSON with
// --json. Exit code: 0 when every transaction committed, 1 when some did not, 2 on wrong usage, 3
// when the coordinator cannot be reached.
#include "participant-sdk/base/command_line/command_line.hpp"
#include "participant-sdk/base/transport/secrets.hpp"
#include "tests/bench/load_generator/driver.hpp"
#include "tests/bench/load_generator/observation.hpp"
#include "tests/bench/load_generator/options.hpp"
#include "tests/bench/load_generator/participants.hpp"
#include "tests/bench/load_generator/report.hpp"

#include <chrono>
#include <cstddef>
#include <expected>
#include <fstream>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

namespace concordat::bench {

namespace {

constexpr std::chrono::seconds leader_deadline{20};

// A cluster that has just started has no leader yet: the first registration waits for one.
std::expected<void, std::string> register_participant(transport::Client& client,
                                                      const std::vector<transport::Origin>& origins,
                                                      const std::string& name,
                                                      const std::string& base_url, bool is_plain) {
    const std::string functions =
        is_plain ? R"("plain":{"do":{"path":"/do","repeats":"Idempotency-Key"},)"
                   R"("undo":{"path":"/undo","repeats":"Idempotency-Key"}},)"
                 : "";
    const auto deadline = std::chrono::steady_clock::now() + leader_deadline;
    std::string last = "no answer";
    for (std::size_t turn = 0; std::chrono::steady_clock::now() < deadline; ++turn) {
        transport::OutboundRequest request;
        request.method = "PUT";
        request.target = "/v1/participants/" + name;
        request.body = "{" + functions;
        request.body += R"("base_url":")" + base_url + R"(","max_concurrent_calls":256})";
        const auto answer = exchange(client, origins[turn % origins.size()], std::move(request));
        if (answer && (answer->status == 200 || answer->status == 201 || answer->status == 204)) {
            return {};
        }
        if (answer && answer->status >= 400 && answer->status < 500) {
            return std::unexpected("participant " + name + " refused: " + answer->body);
        }
        last = answer ? "status " + std::to_string(answer->status) : answer.error();
        std::this_thread::sleep_for(std::chrono::milliseconds{50});
    }
    return std::unexpected("participant " + name + " could not be registered: " + last);
}

std::expected<void, std::string> start(NoopParticipants& participants, transport::Client& client,
                                       const std::vector<transport::Origin>& origins,
                                       bool is_plain) {
    if (const auto started = participants.start(); !started) {
        return std::unexpected("participants cannot listen: " + started.error());
    }
    for (std::size_t index = 0; index < NoopParticipants::count; ++index) {
        auto registered = register_participant(client, origins, "bench-" + std::to_string(index),
                                               participants.base_url(index), is_plain);
        if (!registered) {
            return registered;
        }
    }
    return {};
}

void add_flags(CLI::App& app, Options& options) {
    app.add_option("--url", options.urls, "base URL of a coordinator node; repeatable")->required();
    app.add_option("--pid", options.coordinator_pids,
                   "process whose CPU time is counted, with that of its children");
    app.add_option("--clients", options.clients, "closed loop: clients");
    app.add_option("--rate", options.rate, "open loop: transactions per second");
    app.add_option("--max-outstanding", options.max_outstanding, "open loop: limit in flight");
    app.add_option("--connections", options.connections, "open loop: connections to each node");
    app.add_flag("!--no-retry", options.retry, "a refusal ends a transaction; it is not an error");
    app.add_option("--seconds", options.seconds, "measured window");
    app.add_option("--warm-up", options.warm_up_seconds, "seconds before it");
    app.add_option("--branches", options.branches, "branches per transaction");
    app.add_option("--payload-bytes", options.payload_bytes, "payload per branch");
    app.add_option("--protocol", options.protocol, "2pc, 3pc or saga");
    app.add_option("--branch", options.own_branches,
                   "NAME=PAYLOAD: a branch of each transaction at a participant that runs already; "
                   "{row} becomes a number; repeatable")
        ->allow_extra_args(false);
    app.add_option("--request", options.own_request,
                   "body of a POST to --url, with its path, at a service that begins the "
                   "transactions itself; 200 or 201 is a commit; {row} as above");
    app.add_flag("--idempotency-key", options.sends_key,
                 "with --request: each has a new Idempotency-Key")
        ->needs("--request");
    app.add_option("--transaction", options.own_transaction,
                   "the whole body of each transaction, whose participants run already; {row} as "
                   "above")
        ->excludes("--branch", "--request");
    app.add_option("--lock", options.lock, "a lock that each transaction holds; {row} as above");
    app.add_option("--token-file", options.token_file,
                   "with --branch or --transaction: the file with the client's token");
    app.add_option("--rows", options.rows, "how many numbers {row} takes, in turn");
    app.add_option("--threads", options.threads, "io threads of this program");
    app.add_flag("!--no-batch", options.batch, "participants take single operations only");
    app.add_flag("--plain", options.plain, "with --protocol saga: they are plain HTTP services");
    app.add_option("--certificate", options.tls.certificate_file,
                   "PEM file: participants are behind https");
    app.add_option("--key", options.tls.key_file, "PEM file with its key");
    app.add_option("--ca", options.tls.ca_file,
                   "PEM file: who signs the coordinators' certificates");
    app.add_option("--label", options.label, "name of the run in the report");
    app.add_option("--json", options.json_path, "file for the JSON report; - prints it");
}

bool write_report(const Report& report) {
    const std::string& path = report.options.json_path;
    if (path == "-") {
        std::cout << as_json(report);
        return true;
    }
    std::cout << as_table(report);
    if (path.empty()) {
        return true;
    }
    std::ofstream file(path);
    file << as_json(report);
    return static_cast<bool>(file.flush());
}

transport::ClientOptions client_options(const Options& options,
                                        std::shared_ptr<transport::TlsContext> tls) {
    transport::ClientOptions client;
    client.tls = std::move(tls);
    const std::size_t wanted = options.rate > 0 ? options.max_outstanding : options.clients;
    client.max_connections_per_origin = options.rate > 0 ? options.connections : wanted + 2;
    client.max_queued_per_origin = wanted + 16;
    client.request_timeout = options.request_timeout;
    client.response_body_limit_bytes = std::size_t{8} << 20; // /metrics
    return client;
}

int run(Options options) {
    if (!options.token_file.empty()) {
        const auto token = transport::read_secret(options.token_file);
        if (!token) {
            std::cerr << "concordat_load: --token-file: " << token.error() << '\n';
            return 2;
        }
        options.token = *token;
    }
    const auto origins = validate(options);
    if (!origins) {
        std::cerr << "concordat_load: " << origins.error() << '\n';
        return 2;
    }
    const auto tls = transport::TlsContext::load_if_any(options.tls);
    if (!tls) {
        std::cerr << "concordat_load: " << tls.error() << '\n';
        return 2;
    }
    transport::IoThreads threads(options.threads, "load");
    threads.start();
    NoopParticipants participants(threads, options.batch, *tls);
    transport::Client client(threads, client_options(options, *tls));
    if (options.hosts_participants()) {
        if (const auto ready = start(participants, client, *origins, options.plain); !ready) {
            std::cerr << "concordat_load: " << ready.error() << '\n';
            return 3;
        }
    }
    Report report;
    report.options = options;
    ParticipantCounts calls_before;
    Driver driver(threads, client, options, *origins);
    report.result = driver.run(
        [&] {
            calls_before = participants.counts();
            report.before = read_counters(client, *origins, options.coordinator_pids);
        },
        [&] {
            report.after = read_counters(client, *origins, options.coordinator_pids);
            const ParticipantCounts calls = participants.counts();
            report.participants = {.requests = calls.requests - calls_before.requests,
                                   .operations = calls.operations - calls_before.operations};
        });
    client.stop();
    if (!write_report(report)) {
        std::cerr << "concordat_load: cannot write " << options.json_path << '\n';
        return 1;
    }
    return report.result.errors.empty() && report.result.committed > 0 ? 0 : 1;
}

} // namespace

} // namespace concordat::bench

int main(int argc, char** argv) {
    concordat::bench::Options options;
    CLI::App app{"Load generator for a Concordat coordinator, with two no-op participants"};
    concordat::bench::add_flags(app, options);
    if (const auto parsed = concordat::command_line::parse(app, argc, argv); !parsed) {
        return parsed.error() == 0 ? 0 : 2;
    }
    return concordat::bench::run(options);
}
