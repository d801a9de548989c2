#include "participant-sdk/src/inbox/metrics.hpp"

#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/base/wire/metric_text.hpp"

namespace concordat::inbox {

std::string write_metrics(const std::string& consumer, const Statistics& now,
                          const std::optional<Health>& health) {
    wire::MetricText text("consumer", consumer);
    text.counters("concordat_inbox_records_total", "Records, by what became of them.", "result",
                  {{"handled", now.handled},
                   {"duplicate", now.duplicates},
                   {"failed", now.failures},
                   {"dead_lettered", now.dead_lettered},
                   {"parked", now.parked},
                   {"unknown", now.unknown}});
    text.counter("concordat_inbox_batches_total", "Transactions that have committed.", now.batches);
    text.counter("concordat_inbox_rewinds_total",
                 "Partitions that were read again because the database had lost commits.",
                 now.rewinds);
    text.counter("concordat_inbox_id_conflicts_total",
                 "Skipped records that differ from the one that was handled under their id.",
                 now.id_conflicts);
    if (health) {
        text.gauge("concordat_inbox_parked_records", "Parked records that wait for an operator.",
                   health->parked);
        text.gauge("concordat_inbox_blocked_seconds",
                   "The longest time for which a partition has been failing.",
                   health->blocked_seconds);
        text.gauge("concordat_inbox_lost_offsets",
                   "Offsets that Kafka deleted before they were read.", health->lost_offsets);
    }
    return text.take();
}

std::expected<void, Error>
serve_metrics_during(const Options& options, const std::function<std::string()>& metrics,
                     const std::function<std::expected<void, Error>()>& work) {
    if (options.metrics_port == 0) {
        return work();
    }
    const auto answer = [&](transport::Request&& request, transport::Responder respond) {
        transport::Response response;
        if (request.path() == "/metrics") {
            response.content_type = "text/plain; version=0.0.4";
            response.body = metrics();
        } else {
            response.status = 404;
        }
        respond(std::move(response));
    };
    transport::ServerOptions listen;
    listen.address = options.metrics_address;
    listen.port = options.metrics_port;
    transport::IoThreads threads(1);
    threads.start();
    transport::Server server(threads, listen, answer);
    if (const auto started = server.start(); !started) {
        return std::unexpected(Error{.detail = "cannot serve metrics: " + started.error()});
    }
    return work();
}

} // namespace concordat::inbox
