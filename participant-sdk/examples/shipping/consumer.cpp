#include <concordat/inbox.hpp>
#include <concordat/pqxx.hpp>

#include <nlohmann/json.hpp>

#include <csignal>
#include <cstdlib>
#include <iostream>

namespace inbox = concordat::inbox;

static std::expected<void, inbox::HandlerError> ship(pqxx::transaction_base& transaction,
                                                     const inbox::Record& record) {
    const std::string order = nlohmann::json::parse(record.payload.value_or("")).at("order");
    transaction.exec_params("INSERT INTO shipment (order_id) VALUES ($1)", order);
    return {};
}

static std::string setting(const char* name, const char* otherwise = "") {
    const char* const value = std::getenv(name);
    return value != nullptr ? value : otherwise;
}

int main() {
    const std::string start = setting("START", "earliest");
    const auto attempts = static_cast<unsigned>(std::stoi(setting("MAX_ATTEMPTS", "0")));
    static const auto consumer = inbox::Consumer::create(
        {.consumer = setting("CONSUMER", "shipping"),
         .bootstrap_servers = setting("KAFKA_BROKERS"),
         .topics = {"outbox.event.order"},
         .conninfo = setting("DATABASE_URL"),
         .kafka_properties = {{"session.timeout.ms", "10000"}, {"auto.offset.reset", start}},
         .longest_retry = std::chrono::seconds(5),
         .on_failure = attempts > 0 ? inbox::OnFailure::park : inbox::OnFailure::block,
         .max_attempts = attempts},
        ship);
    if (consumer) {
        std::signal(SIGTERM, [](int /*signal*/) { (*consumer)->stop(); });
    }
    const auto ended = consumer ? (*consumer)->run() : std::unexpected(consumer.error());
    if (!ended) {
        std::cerr << ended.error().detail << '\n';
    }
    return ended ? 0 : 1;
}
