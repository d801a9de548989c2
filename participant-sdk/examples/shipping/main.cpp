// shipping-service: makes one shipment of every order that was placed.
//
// It takes no part in the transaction of an order. It reads the event "order.placed", which the
// order service publishes through its outbox inside that transaction: an order that commits is
// shipped, one that aborts never was an event. The event may arrive twice; the inbox makes its
// effect happen once.

#include "participant-sdk/examples/example.hpp"

#include <concordat/inbox.hpp>

#include <fmt/format.h>
#include <pqxx/pqxx>

#include <charconv>
#include <expected>
#include <fstream>
#include <sstream>
#include <stdexcept>
#include <stop_token>
#include <string>

namespace inbox = concordat::inbox;

namespace {

// Nothing here forbids two shipments of one order: it is the inbox that prevents them.
constexpr const char* schema = R"(
CREATE TABLE IF NOT EXISTS shipment (
    number   bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    order_id text NOT NULL,
    customer text NOT NULL,
    sku      text NOT NULL,
    quantity bigint NOT NULL CHECK (quantity > 0)
))";

// The effect of one event, in the transaction that also records the event's id. Whatever it throws
// rolls both back, and the event is tried again.
std::expected<void, inbox::HandlerError> ship(pqxx::transaction_base& transaction,
                                              const inbox::Record& record) {
    if (!record.payload) {
        return std::unexpected(inbox::HandlerError{.detail = "no payload", .retry = false});
    }
    // PostgreSQL reads the JSON: it refuses a text with a NUL, at which libpq would end it
    // silently.
    transaction.exec_params(
        "INSERT INTO shipment (order_id, customer, sku, quantity) "
        "SELECT \"order\", customer, sku, quantity FROM jsonb_to_record($1::jsonb)"
        " AS placed (\"order\" text, customer text, sku text, quantity bigint)",
        std::string(*record.payload));
    return {};
}

void say(const std::string& text) {
    concordat::daemon::print_line("shipping: " + text);
}

void report(const inbox::Event& event) {
    switch (event.kind) {
    case inbox::Event::Kind::assigned:
        return say("reads " + event.detail);
    case inbox::Event::Kind::revoked:
        return say("no longer reads " + event.detail);
    case inbox::Event::Kind::retrying:
        return say("will try again: " + event.detail);
    case inbox::Event::Kind::dead_lettered:
        return say("put aside: " + event.detail);
    case inbox::Event::Kind::trouble:
        return say("trouble: " + event.detail);
    }
}

struct Settings {
    std::string kafka;
    std::string kafka_properties_file;
    std::string topics = "outbox.event.order";
    std::string dead_letter_topic;
    std::string batch = "500";
    std::string session_timeout_ms = "6000";
};

unsigned number(const char* flag, const std::string& text) {
    unsigned value = 0;
    const char* const end = text.data() + text.size();
    if (const auto read = std::from_chars(text.data(), end, value);
        read.ec != std::errc{} || read.ptr != end) {
        throw std::invalid_argument(fmt::format("{} needs a whole number, not '{}'", flag, text));
    }
    return value;
}

// The properties come from a file, because other users can see a password on a command line.
void read_kafka_properties(const std::string& path, inbox::Options& options) {
    std::ifstream file(path);
    for (std::string line; std::getline(file >> std::ws, line);) {
        if (line.starts_with('#')) {
            continue;
        }
        const auto equals = line.find('=');
        if (equals == std::string::npos) {
            throw std::invalid_argument(fmt::format("each line of {} must be NAME=VALUE", path));
        }
        options.kafka_properties[line.substr(0, equals)] = line.substr(equals + 1);
    }
    if (!file.eof()) {
        throw std::invalid_argument(fmt::format("--kafka-properties-file {} cannot be read", path));
    }
}

inbox::Options inbox_options(const concordat::ServiceOptions& service, const Settings& settings) {
    if (settings.kafka.empty()) {
        throw std::invalid_argument("no broker is named: set SERVICE_KAFKA or --kafka");
    }
    inbox::Options options;
    options.consumer = service.name; // part of the identity of what was done: never change it
    options.conninfo = service.postgres.url;
    options.password_file = service.postgres.password_file;
    options.bootstrap_servers = settings.kafka;
    std::istringstream topics(settings.topics);
    for (std::string topic; std::getline(topics, topic, ',');) {
        options.topics.push_back(topic);
    }
    options.batch_records = number("--batch", settings.batch);
    options.on_event = report;
    options.metrics_address = service.server.address; // --listen serves GET /metrics
    options.metrics_port = service.server.port;
    if (!settings.dead_letter_topic.empty()) {
        options.dead_letter_topic = settings.dead_letter_topic;
        options.on_failure = inbox::OnFailure::dead_letter;
    }
    const unsigned session = number("--session-timeout-ms", settings.session_timeout_ms);
    options.kafka_properties["session.timeout.ms"] = std::to_string(session);
    options.kafka_properties["heartbeat.interval.ms"] = std::to_string(session / 4);
    // The topic may be created later than this service starts. The default notices it in 5 minutes.
    options.kafka_properties["topic.metadata.refresh.interval.ms"] = "2000";
    if (!settings.kafka_properties_file.empty()) {
        read_kafka_properties(settings.kafka_properties_file, options);
    }
    return options;
}

void consume(const inbox::Options& options, const std::stop_token& stop) {
    const auto consumer = inbox::Consumer::create(options, ship);
    if (!consumer) {
        throw std::runtime_error(consumer.error().detail);
    }
    say("waits for " + options.topics.front());
    // run() commits what it has in hand and returns.
    const std::stop_callback end(stop, [&consumer] { (*consumer)->stop(); });
    const auto ended = (*consumer)->run();
    const inbox::Statistics counts = (*consumer)->statistics();
    say(fmt::format("{} shipments, {} events had been handled before", counts.handled,
                    counts.duplicates));
    if (!ended) {
        throw std::runtime_error(ended.error().detail);
    }
}

} // namespace

int main(int argc, char** argv) {
    Settings settings;
    inbox::Options options;
    concordat::Service service({.name = "shipping", .tables = schema});
    service.setting("kafka", settings.kafka, "host:port of some brokers, by commas")
        .setting("kafka-properties-file", settings.kafka_properties_file,
                 "properties of librdkafka, e.g. for TLS and SASL: one NAME=VALUE on each line")
        .setting("topic", settings.topics, "Kafka topics of the events, by commas")
        .setting("dead-letter-topic", settings.dead_letter_topic,
                 "where events go that cannot be handled; without it they block their partition")
        .setting("batch", settings.batch, "events handled in one transaction")
        .setting("session-timeout-ms", settings.session_timeout_ms,
                 "time after which other replicas take the partitions of one that died")
        .beside([&options](const std::stop_token& stop) { consume(options, stop); });
    if (const auto status = service.configure(argc, argv)) {
        return *status;
    }
    try {
        options = inbox_options(service.options(), settings);
    } catch (const std::invalid_argument& error) {
        fmt::print(stderr, "{}\n", error.what());
        return 2;
    }
    return example::run(service, argc, argv);
}
