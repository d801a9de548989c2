// A consumer of events. Define ship(), and link concordat::service and concordat::inbox.

#include <concordat/inbox.hpp>
#include <concordat/service.hpp>

#include <stdexcept>

namespace inbox = concordat::inbox;

std::expected<void, inbox::HandlerError> ship(pqxx::transaction_base& transaction,
                                              const inbox::Record& record);

int main(int argc, char** argv) {
    std::string brokers = "localhost:9092";
    concordat::Service service(
        {.name = "shipping", .tables = "CREATE TABLE IF NOT EXISTS shipment (order_id text)"});
    service.setting("kafka", brokers, "host:port of the brokers")
        .beside([&](const std::stop_token& stop) {
            const auto consumer =
                inbox::Consumer::create({.consumer = "shipping",
                                         .bootstrap_servers = brokers,
                                         .topics = {"outbox.event.order"},
                                         .conninfo = service.options().postgres.url},
                                        ship);
            if (!consumer) {
                throw std::runtime_error(consumer.error().detail);
            }
            const std::stop_callback end(stop, [&consumer] { (*consumer)->stop(); });
            if (const auto ended = (*consumer)->run(); !ended) {
                throw std::runtime_error(ended.error().detail);
            }
        });
    return service.run(argc, argv);
}
