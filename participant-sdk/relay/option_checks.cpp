#include "participant-sdk/relay/option_checks.hpp"

#include "participant-sdk/base/transport/addresses.hpp"
#include "participant-sdk/relay/kafka/login.hpp"
#include "participant-sdk/src/outbox/record_headers.hpp"

#include <fmt/format.h>

#include <string_view>

namespace concordat::relay {

void check_together(const Options& o, std::vector<std::string>& complaints) {
    const auto require = [&](bool holds, std::string_view sentence) {
        if (!holds) {
            complaints.emplace_back(sentence);
        }
    };
    require(!o.kafka.bootstrap_servers.empty(), "kafka.bootstrap_servers is needed");
    require(o.pipeline.batch_rows >= 16 && o.pipeline.batch_rows <= 20'000,
            "pipeline.batch_rows must be 16 to 20000");
    require(o.pipeline.window_rows >= o.pipeline.batch_rows && o.pipeline.window_rows <= 80'000,
            "pipeline.window_rows must be at least pipeline.batch_rows and at most 80000");
    require(o.pipeline.window_bytes >= 1U << 20U, "pipeline.window_bytes must be at least 1MiB");
    require(o.pipeline.inline_payload_bytes <= 65'536,
            "pipeline.inline_payload_bytes must be at most 64KiB");
    require(o.pipeline.poll_min.count() >= 1 && o.pipeline.poll_min <= o.pipeline.poll_max,
            "pipeline.poll_min must be at least 1ms and at most pipeline.poll_max");
    require(o.pipeline.sweep_interval.count() >= 100,
            "pipeline.sweep_interval must be at least 100ms");
    require(o.pipeline.longest_insert >= std::chrono::seconds(1) &&
                o.pipeline.longest_insert <= std::chrono::days(1),
            "pipeline.longest_insert must be 1s to 24h");
    require(o.lease.heartbeat.count() >= 20 && o.lease.heartbeat * 3 <= o.lease.duration,
            "lease.heartbeat must be at least 20ms and at most a third of lease.duration");
    require(o.lease.margin.count() >= 100 && o.lease.margin * 2 <= o.lease.duration,
            "lease.margin must be at least 100ms and at most half of lease.duration");
    require(o.lease.instance.size() <= 200, "lease.instance must have at most 200 bytes");
    require(o.database.timeout.count() >= 1000, "database.timeout must be at least 1s");
    require(o.kafka.stall_timeout.count() >= 1000, "kafka.stall_timeout must be at least 1s");
    require(o.kafka.linger.count() <= 1000, "kafka.linger must be at most 1s");
    require(o.kafka.max_message_bytes >= 1000 && o.kafka.max_message_bytes <= 1'000'000'000,
            "kafka.max_message_bytes must be 1000 to 1000000000");
    require(o.kafka.batch_bytes >= 16'384 && o.kafka.batch_bytes <= 1U << 30U,
            "kafka.batch_bytes must be 16KiB to 1GiB");
    if (wants_login(o.kafka)) {
        for (const std::string_view name : missing_for_login(o.kafka)) {
            complaints.push_back(o.kafka.sasl_mechanism.empty()
                                     ? fmt::format("{} is needed for a SASL login", name)
                                     : fmt::format("{} is needed with kafka.sasl_mechanism {}",
                                                   name, o.kafka.sasl_mechanism));
        }
    }
    require(!o.database.require_replica || names_mysql(o.database.conninfo),
            "database.require_replica is only for MySQL and MariaDB");
    require(is_topic_name(Envelope(o.envelope).topic("a")),
            "envelope.topic_rule names no valid topic: use at most 249 letters, digits, '.', '_' "
            "and '-', and ${topic} once, which replaces Debezium's ${routedByValue}");
    require(!outbox::identifies_message(o.envelope.type_header),
            "envelope.type_header must be another header than those that identify a message");
    require(!o.http.admin || !o.http.token_file.empty() || transport::is_loopback(o.http.address),
            "http.admin would let anybody who reaches http.address change the outbox: set "
            "http.token_file, or listen on 127.0.0.1");
}

} // namespace concordat::relay
