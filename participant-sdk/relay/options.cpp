#include "participant-sdk/relay/options.hpp"

#include "participant-sdk/relay/kafka/properties.hpp"
#include "participant-sdk/relay/option_checks.hpp"
#include "participant-sdk/src/mysql/address.hpp"
#include "participant-sdk/src/postgres/libpq/unreadable_string.hpp"

#include <span>
#include <string_view>
#include <utility>

namespace concordat::relay {
namespace {

using daemon::Assigned;
using daemon::duration;
using daemon::parsed;
using daemon::size;
using daemon::text;

constexpr std::string_view property_group = "kafka.properties.";
constexpr std::string_view policy_group = "policy.topics.";

std::expected<RefusalPolicy, std::string> parse_policy(std::string_view text) {
    const auto policy = daemon::parse_choice(text, {"block", "skip"});
    if (!policy) {
        return std::unexpected("must be block or skip");
    }
    return *policy == "block" ? RefusalPolicy::block : RefusalPolicy::skip;
}

std::expected<std::string, std::string> parse_connection_string(std::string_view text) {
    std::string conninfo(text);
    std::string why = why_unreadable(conninfo);
    return why.empty() ? std::expected<std::string, std::string>(std::move(conninfo))
                       : std::unexpected(std::move(why));
}

constexpr daemon::Setting<Options> option_table[] = {
    {"database.conninfo", "",
     "the database with the outbox: a libpq connection string or URI, or a URL that begins with "
     "mysql:// or mariadb://",
     parsed<parse_connection_string, &Options::database, &Options::Database::conninfo>},
    {"database.password_file", "", "file whose first line is the password of the role",
     text<&Options::database, &Options::Database::password_file>},
    {"database.schema", "",
     "PostgreSQL: schema of the outbox tables; empty: the role's search path",
     text<&Options::database, &Options::Database::schema>},
    {"database.timeout", "5s", "limit for connecting and for each statement",
     duration<&Options::database, &Options::Database::timeout>},
    {"database.require_replica", "false",
     "MySQL and MariaDB: events also wait while semi-synchronous replication is disabled",
     parsed<daemon::parse_bool, &Options::database, &Options::Database::require_replica>},
    {"kafka.bootstrap_servers", "", "host:port of some brokers, separated by commas",
     text<&Options::kafka, &Options::Kafka::bootstrap_servers>},
    {"kafka.security_protocol", "",
     "plaintext, ssl, sasl_plaintext or sasl_ssl; empty: sasl_ssl with a SASL login, ssl with only "
     "certificates, else plaintext",
     [](Options& o, std::string_view text) {
         return daemon::store(
             daemon::parse_choice(text, {"", "plaintext", "ssl", "sasl_plaintext", "sasl_ssl"}),
             o.kafka.security_protocol);
     }},
    {"kafka.sasl_mechanism", "", "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI",
     [](Options& o, std::string_view text) {
         return daemon::store(
             daemon::parse_choice(
                 text, {"", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"}),
             o.kafka.sasl_mechanism);
     }},
    {"kafka.sasl_username", "",
     "user name for SASL; with OAUTHBEARER the client's id, with GSSAPI the principal",
     text<&Options::kafka, &Options::Kafka::sasl_username>},
    {"kafka.sasl_password_file", "",
     "file whose first line is the SASL password; with OAUTHBEARER the client's secret",
     text<&Options::kafka, &Options::Kafka::sasl_password_file>},
    {"kafka.sasl_token_url", "",
     "OAUTHBEARER: the token endpoint of the identity provider, or file:///… with a token that "
     "others renew",
     text<&Options::kafka, &Options::Kafka::sasl_token_url>},
    {"kafka.sasl_token_scope", "", "OAUTHBEARER: the scope to ask for",
     text<&Options::kafka, &Options::Kafka::sasl_token_scope>},
    {"kafka.sasl_token_form", "",
     "OAUTHBEARER: further fields of the token request, URL-encoded: audience=kafka&tenant=shop",
     text<&Options::kafka, &Options::Kafka::sasl_token_form>},
    {"kafka.sasl_token_ca_file", "",
     "OAUTHBEARER: certificates that the token endpoint is checked against; empty: the system's",
     text<&Options::kafka, &Options::Kafka::sasl_token_ca_file>},
    {"kafka.sasl_keytab_file", "", "GSSAPI: the keytab of the principal",
     text<&Options::kafka, &Options::Kafka::sasl_keytab_file>},
    {"kafka.ca_file", "", "certificates that brokers are checked against",
     text<&Options::kafka, &Options::Kafka::ca_file>},
    {"kafka.certificate_file", "", "the relay's own certificate",
     text<&Options::kafka, &Options::Kafka::certificate_file>},
    {"kafka.key_file", "", "the key of the relay's own certificate",
     text<&Options::kafka, &Options::Kafka::key_file>},
    {"kafka.compression", "none", "none, gzip, snappy, lz4 or zstd",
     [](Options& o, std::string_view text) {
         return daemon::store(daemon::parse_choice(text, {"none", "gzip", "snappy", "lz4", "zstd"}),
                              o.kafka.compression);
     }},
    {"kafka.linger", "1ms", "how long a record may wait for its batch to fill",
     duration<&Options::kafka, &Options::Kafka::linger>},
    {"kafka.max_message_bytes", "1000000", "larger records are refused without asking the broker",
     size<0, &Options::kafka, &Options::Kafka::max_message_bytes>},
    {"kafka.batch_bytes", "1000000", "largest batch of records sent at once",
     size<0, &Options::kafka, &Options::Kafka::batch_bytes>},
    {"kafka.stall_timeout", "30s",
     "the producer is recreated after this long without any acknowledgement; if only one topic is "
     "silent, its rows wait while one of them tests it",
     duration<&Options::kafka, &Options::Kafka::stall_timeout>},
    {"kafka.accept_unreplicated", "false",
     "publish to topics with one replica, although Kafka has several brokers",
     parsed<daemon::parse_bool, &Options::kafka, &Options::Kafka::accept_unreplicated>},
    {"pipeline.batch_rows", "4000", "rows read at once",
     size<0, &Options::pipeline, &Options::Pipeline::batch_rows>},
    {"pipeline.window_rows", "16000", "rows that may be in memory and not yet acknowledged",
     size<0, &Options::pipeline, &Options::Pipeline::window_rows>},
    {"pipeline.window_bytes", "16MiB",
     "bytes of rows that may be in memory and not yet acknowledged",
     size<0, &Options::pipeline, &Options::Pipeline::window_bytes>},
    {"pipeline.inline_payload_bytes", "4096",
     "larger payloads take a second poll, which reads at most a quarter of the window",
     size<0, &Options::pipeline, &Options::Pipeline::inline_payload_bytes>},
    {"pipeline.poll_min", "1ms", "pause between polls while rows come in",
     duration<&Options::pipeline, &Options::Pipeline::poll_min>},
    {"pipeline.poll_max", "50ms", "longest pause between polls when idle",
     duration<&Options::pipeline, &Options::Pipeline::poll_max>},
    {"pipeline.sweep_interval", "5s",
     "how often the outbox is scanned for rows behind the read position",
     duration<&Options::pipeline, &Options::Pipeline::sweep_interval>},
    {"pipeline.longest_insert", "60s",
     "MySQL and MariaDB: an INSERT into the outbox that runs longer may be published out of order",
     duration<&Options::pipeline, &Options::Pipeline::longest_insert>},
    {"lease.instance", "",
     "name of this instance, unique per database; empty: host name, process id and a random number",
     text<&Options::lease, &Options::Lease::instance>},
    {"lease.duration", "5s", "how long other instances wait before they take over from a dead one",
     duration<&Options::lease, &Options::Lease::duration>},
    {"lease.margin", "1s", "how long before the end of an unrenewed lease publishing stops",
     duration<&Options::lease, &Options::Lease::margin>},
    {"lease.heartbeat", "200ms", "how often the buckets are rebalanced among the instances",
     duration<&Options::lease, &Options::Lease::heartbeat>},
    {"envelope.preset", "debezium", "debezium or cloudevents",
     [](Options& o, std::string_view text) {
         const auto preset = daemon::parse_choice(text, {"debezium", "cloudevents"});
         o.envelope.preset =
             preset == "debezium" ? EnvelopePreset::debezium : EnvelopePreset::cloudevents;
         return preset ? Assigned{} : std::unexpected(preset.error());
     }},
    {"envelope.topic_rule", "",
     "Kafka topic, ${topic} stands for the row's; empty: the preset's own (outbox.event.${topic} "
     "or ${topic})",
     text<&Options::envelope, &EnvelopeOptions::topic_rule>},
    {"envelope.source", "/concordat/outbox", "ce_source of the cloudevents preset",
     text<&Options::envelope, &EnvelopeOptions::source>},
    {"envelope.content_type", "application/json", "content-type of the cloudevents preset",
     text<&Options::envelope, &EnvelopeOptions::content_type>},
    {"envelope.type_header", "",
     "header for the row's type in the debezium preset; empty: none. The names id, ce_id and "
     "outbox-created-at are reserved",
     text<&Options::envelope, &EnvelopeOptions::type_header>},
    {"policy.on_refused", "block",
     "what to do with a row that Kafka rejects permanently: block its key, or skip the row",
     parsed<parse_policy, &Options::policy, &Options::Policy::on_refused>},
    {"http.address", "127.0.0.1", "IP address for metrics, health and outbox routes",
     text<&Options::http, &Options::Http::address>},
    {"http.port", "9464",
     "port for metrics, health and outbox routes; 0: chosen by the system and logged",
     daemon::count<0, 65'535, &Options::http, &Options::Http::port>},
    {"http.admin", "false",
     "offer the routes that change the outbox or show payloads; off loopback it needs "
     "http.token_file",
     parsed<daemon::parse_bool, &Options::http, &Options::Http::admin>},
    {"http.token_file", "",
     "file with the tokens for the lists of keys and the admin routes, one per line",
     text<&Options::http, &Options::Http::token_file>},
    {"http.certificate_file", "",
     "PEM file with the relay's certificate chain; enables TLS for metrics, health and outbox "
     "routes",
     text<&Options::http, &Options::Http::certificate_file>},
    {"http.key_file", "",
     "PEM file with its key, without a password; empty: it is in http.certificate_file",
     text<&Options::http, &Options::Http::key_file>},
    {"tracing.endpoint", "",
     "where spans are sent, by OTLP over HTTP: http://collector:4318; empty: "
     "OTEL_EXPORTER_OTLP_ENDPOINT. Without either, none are sent",
     parsed<daemon::parse_http_url, &Options::tracing, &daemon::TraceOptions::endpoint>},
    {"tracing.ca_file", "", "CAs to trust for an https collector; empty: the system's",
     text<&Options::tracing, &daemon::TraceOptions::ca_file>},
    {"log.level", "info", "trace, debug, info, warning or error",
     parsed<daemon::parse_log_level, &Options::log, &Options::Log::level>, daemon::OnReload::taken},
    {"log.format", "json", "json, text, or auto: text on a terminal",
     parsed<daemon::parse_log_format, &Options::log, &Options::Log::format>},
    {"process.shutdown_timeout", "10s", "how long a shutdown waits for records in flight",
     duration<&Options::shutdown_timeout>},
};

Assigned set_named_by_user(Options& options, std::string_view key, const std::string& text) {
    if (key.starts_with(policy_group)) {
        return daemon::store(parse_policy(text),
                             options.policy.topics[std::string(key.substr(policy_group.size()))]);
    }
    const auto property = key.substr(property_group.size());
    if (is_reserved_property(property)) {
        return std::unexpected("is the relay's own to set");
    }
    options.kafka.properties[std::string(property)] = text;
    return {};
}

} // namespace

bool names_mysql(const std::string& conninfo) {
    return conninfo.starts_with("mysql://") || conninfo.starts_with("mariadb://");
}

std::string why_unreadable(const std::string& conninfo) {
    if (!names_mysql(conninfo)) {
        const std::string why = postgres::why_unreadable(conninfo);
        return why.empty() ? why : why + ". For MySQL, write mysql://user@host:3306/database";
    }
    const auto addresses = mysql::parse_addresses(conninfo);
    return addresses ? std::string() : addresses.error();
}

const daemon::Catalogue& option_catalogue() {
    static const daemon::Catalogue all{
        .settings = daemon::texts_of(std::span<const daemon::Setting<Options>>(option_table)),
        .open = {{property_group, "NAME",
                  "any other librdkafka property; those that the guarantees rest on are refused"},
                 {policy_group, "TOPIC",
                  "policy.on_refused for one topic, named as in the rows or as in Kafka"}},
        .environment_prefix = "CONCORDAT_RELAY_",
        .foreign_prefix = {},
        .list_key = {},
        .list_fields = {}};
    return all;
}

std::expected<daemon::SourcedValues, daemon::Complaints>
collect_options(const daemon::SettingSources& sources, daemon::Complaints* warnings) {
    auto values = daemon::collect(option_catalogue(), sources, warnings);
    if (!values) {
        return values;
    }
    for (auto at = values->lower_bound(property_group);
         at != values->end() && at->first.starts_with(property_group);) {
        const std::string option(option_of_property(at->first.substr(property_group.size())));
        if (option.empty()) {
            ++at;
            continue;
        }
        if (daemon::SourcedValue& value = values->at(option); value.source == "default") {
            value = std::move(at->second);
        }
        at = values->erase(at);
    }
    return values;
}

std::expected<Options, daemon::Complaints> resolve_options(const daemon::SourcedValues& values) {
    Options options;
    auto complaints =
        daemon::assign(std::span<const daemon::Setting<Options>>(option_table), values, options);
    for (const auto& [key, value] : values) {
        if (key.starts_with(property_group) || key.starts_with(policy_group)) {
            if (const auto set = set_named_by_user(options, key, value.text); !set) {
                complaints.push_back(daemon::complaint(key, value, set.error()));
            }
        }
    }
    check_together(options, complaints);
    if (!complaints.empty()) {
        return std::unexpected(std::move(complaints));
    }
    return options;
}

} // namespace concordat::relay
