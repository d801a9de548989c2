// The relay's settings: their table and what they mean together.
//
// How they are read, ranked and printed: participant-sdk/base/daemon/settings.hpp. The environment
// has CONCORDAT_RELAY_SECTION__KEY, flags are --section.key=value.
//
// Threading: values. Errors: a list of sentences, each naming the setting and where its value came
// from.
#pragma once

#include "participant-sdk/base/daemon/settings.hpp"
#include "participant-sdk/base/daemon/trace_export.hpp"
#include "participant-sdk/relay/kafka/envelope.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <map>
#include <string>

namespace concordat::relay {

enum class RefusalPolicy : std::uint8_t {
    block, // park the key: its rows wait, in order, for the operator
    skip,  // move the refused row to the dead rows and go on with the key
};

struct Options {
    struct Database {
        std::string conninfo;
        std::string password_file;
        std::string schema;
        std::chrono::milliseconds timeout{5000};
        bool require_replica = false; // also while semi-synchronous replication is disabled
    } database;

    struct Kafka {
        std::string bootstrap_servers;
        std::string security_protocol; // empty: kafka::make_configuration() derives it
        std::string sasl_mechanism;
        std::string sasl_username;
        std::string sasl_password_file;
        std::string sasl_token_url;
        std::string sasl_token_scope;
        std::string sasl_token_form;
        std::string sasl_token_ca_file;
        std::string sasl_keytab_file;
        std::string ca_file;
        std::string certificate_file;
        std::string key_file;
        std::string compression = "none";
        std::chrono::milliseconds linger{1};
        std::size_t max_message_bytes = 1'000'000;
        std::size_t batch_bytes = 1'000'000;
        std::chrono::milliseconds stall_timeout{30'000};
        bool accept_unreplicated = false;
        // Passed to librdkafka as they are; what the relay's guarantees rest on is refused.
        std::map<std::string, std::string> properties;
    } kafka;

    struct Pipeline {
        std::size_t batch_rows = 4000;
        std::size_t window_rows = 16'000;
        std::size_t window_bytes = 16U << 20U;
        std::size_t inline_payload_bytes = 4096;
        std::chrono::milliseconds poll_min{1};
        std::chrono::milliseconds poll_max{50};
        std::chrono::milliseconds sweep_interval{5000};
        std::chrono::milliseconds longest_insert{60'000};

        // What one poll should read, so that several batches fit into the window.
        [[nodiscard]] std::size_t batch_bytes() const noexcept { return window_bytes / 4; }
    } pipeline;

    struct Lease {
        std::string instance; // empty: host name and process id
        std::chrono::milliseconds duration{5000};
        std::chrono::milliseconds margin{1000};
        std::chrono::milliseconds heartbeat{200};
    } lease;

    EnvelopeOptions envelope;

    struct Policy {
        RefusalPolicy on_refused = RefusalPolicy::block;
        std::map<std::string, RefusalPolicy> topics; // by the row's topic, or by Kafka's
    } policy;

    struct Http {
        std::string address = "127.0.0.1";
        std::uint16_t port = 9464;
        bool admin = false; // the routes that change something
        std::string token_file;
        std::string certificate_file;
        std::string key_file;
    } http;

    struct Log {
        std::string level = "info";
        std::string format = "json";
    } log;

    daemon::TraceOptions tracing;

    std::chrono::milliseconds shutdown_timeout{10'000};
};

// Whether database.conninfo names MySQL or MariaDB. Anything else is for PostgreSQL.
[[nodiscard]] bool names_mysql(const std::string& conninfo);
// Why it cannot be read; never quotes it. Empty: it can.
[[nodiscard]] std::string why_unreadable(const std::string& conninfo);

[[nodiscard]] const daemon::Catalogue& option_catalogue();

// The text of every setting. Properties of librdkafka that mean the same as a setting stand for it,
// unless it is given as well.
[[nodiscard]] std::expected<daemon::SourcedValues, daemon::Complaints>
collect_options(const daemon::SettingSources& sources, daemon::Complaints* warnings = nullptr);

// Values are checked one by one and together.
[[nodiscard]] std::expected<Options, daemon::Complaints>
resolve_options(const daemon::SourcedValues& values);

} // namespace concordat::relay
