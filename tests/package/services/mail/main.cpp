// mail: sends one mail for each event "points.spent" (docs/guides/reservations.md).
//
// The provider is a spool folder. The name of a file is the idempotency key: a mail that is sent
// again replaces itself.

#include <concordat/inbox.hpp>
#include <concordat/service.hpp>

#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <stdexcept>

namespace {

namespace inbox = concordat::inbox;

// The table has no key of the event: only the inbox keeps an event from becoming two mails.
constexpr const char* tables = R"(
CREATE TABLE IF NOT EXISTS mail (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, body text NOT NULL,
    is_sent boolean NOT NULL DEFAULT false))";

std::expected<void, inbox::HandlerError> queue(pqxx::transaction_base& transaction,
                                               const inbox::Record& record) {
    transaction.exec("INSERT INTO mail (body) VALUES (" +
                     transaction.quote(std::string(record.payload.value_or(""))) + ")");
    return {};
}

void consume(const std::string& database, const std::string& brokers, const std::stop_token& stop) {
    const auto consumer = inbox::Consumer::create(
        {.consumer = "mail",
         .bootstrap_servers = brokers,
         .topics = {"outbox.event.points"},
         .conninfo = database,
         .kafka_properties = {{"session.timeout.ms", "2000"}, {"heartbeat.interval.ms", "500"}}},
        queue);
    if (!consumer) {
        throw std::runtime_error(consumer.error().detail);
    }
    const std::stop_callback end(stop, [&consumer] { (*consumer)->stop(); });
    if (const auto ended = (*consumer)->run(); !ended) {
        throw std::runtime_error(ended.error().detail);
    }
}

/// False if no mail waits.
bool send_one(pqxx::connection& database, const std::filesystem::path& spool) {
    pqxx::work transaction(database);
    const pqxx::result rows = transaction.exec(
        "UPDATE mail SET is_sent = true WHERE id = (SELECT id FROM mail WHERE NOT is_sent "
        "ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id, body");
    if (rows.empty()) {
        return false;
    }
    const auto key = rows[0][0].as<std::string>();
    if (!(std::ofstream(spool / (key + ".part")) << rows[0][1].c_str() << std::flush)) {
        throw std::runtime_error("--spool: cannot write to " + spool.string());
    }
    std::filesystem::rename(spool / (key + ".part"), spool / (key + ".mail"));
    transaction.commit();
    return true;
}

void send_all(const std::string& url, const std::string& spool, const std::stop_token& stop) {
    pqxx::connection database(url);
    std::mutex mutex;
    std::condition_variable_any pause;
    std::unique_lock lock(mutex);
    while (!stop.stop_requested()) {
        if (!send_one(database, spool)) {
            pause.wait_for(lock, stop, std::chrono::milliseconds(100), [] { return false; });
        }
    }
}

} // namespace

int main(int argc, char** argv) {
    std::string brokers;
    std::string spool = ".";
    concordat::Service service({.name = "mail", .tables = tables});
    const std::string& database = service.options().postgres.url;
    return service.setting("kafka", brokers, "host:port of the brokers")
        .setting("spool", spool, "folder for the mails")
        .beside([&](const std::stop_token& stop) { consume(database, brokers, stop); })
        .beside([&](const std::stop_token& stop) { send_all(database, spool, stop); })
        .run(argc, argv);
}
