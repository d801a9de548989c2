#include "participant-sdk/relay/engine/lease_keeper.hpp"
#include "participant-sdk/relay/options.hpp"
#include "tests/source_file.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

namespace concordat::relay {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using Flags = std::vector<std::pair<std::string, std::string>>;

std::expected<daemon::SourcedValues, daemon::Complaints> collected(Flags flags) {
    flags.emplace_back("kafka.bootstrap_servers", "b:9092");
    return collect_options({.flags = std::move(flags)});
}

std::expected<Options, daemon::Complaints> resolved(Flags flags) {
    const auto values = collected(std::move(flags));
    return values ? resolve_options(*values) : std::unexpected(values.error());
}

std::string complaint(const std::string& key, const std::string& text) {
    const auto options = resolved({{key, text}});
    return options ? "" : options.error().front();
}

TEST(RelayOptions, what_the_guarantees_rest_on_cannot_be_set) {
    // O5, O11: a message time-out makes holes, Kafka transactions are not used.
    for (const char* name : {"message.timeout.ms", "transactional.id", "enable.idempotence",
                             "enable.gapless.guarantee", "acks", "partitioner", "retries"}) {
        EXPECT_THAT(complaint(std::string("kafka.properties.") + name, "1"),
                    HasSubstr("is the relay's own to set"))
            << name;
    }
    EXPECT_EQ(resolved({{"kafka.properties.client.rack", "a"}})->kafka.properties,
              (std::map<std::string, std::string>{{"client.rack", "a"}}));
}

TEST(RelayOptions, properties_stand_for_the_options_that_mean_the_same) {
    // Settings are copied from other producers; none may be ignored.
    const std::pair<std::string, std::string> codec{"kafka.properties.compression.codec", "zstd"};
    const Flags copied{codec, {"kafka.properties.message.max.bytes", "2000000"}};
    const auto options = resolved(copied);
    ASSERT_TRUE(options);
    EXPECT_EQ(options->kafka.compression, "zstd");
    EXPECT_EQ(options->kafka.max_message_bytes, 2'000'000U);
    EXPECT_TRUE(options->kafka.properties.empty());
    EXPECT_THAT(daemon::print_settings(option_catalogue(), *collected(copied)),
                HasSubstr("# from flag\n  compression: \"zstd\""));
    EXPECT_EQ(resolved({{"kafka.compression", "lz4"}, codec})->kafka.compression, "lz4")
        << "the relay's own option wins";
    EXPECT_EQ(complaint("kafka.properties.batch.size", "many"),
              "kafka.batch_bytes (flag): is not a size such as 512, 64KiB, 64MiB or 1GiB");
}

TEST(RelayOptions, bad_values_name_what_is_expected) {
    // Each complaint says what would have been right.
    EXPECT_THAT(complaint("kafka.linger", "5"), HasSubstr("a duration"));
    EXPECT_THAT(complaint("pipeline.window_bytes", "5XB"), HasSubstr("a size"));
    EXPECT_THAT(complaint("http.port", "70000"), HasSubstr("between 0 and 65535"));
    EXPECT_THAT(complaint("policy.on_refused", "drop"), HasSubstr("block or skip"));
    EXPECT_THAT(complaint("policy.topics.order.placed", "drop"), HasSubstr("block or skip"));
    EXPECT_THAT(complaint("lease.margin", "4s"), HasSubstr("half of lease.duration"));
    EXPECT_THAT(complaint("envelope.type_header", "id"), HasSubstr("another header"));
    EXPECT_THAT(complaint("envelope.preset", "avro"), HasSubstr("debezium, cloudevents"));
}

TEST(RelayOptions, a_topic_rule_must_be_able_to_name_a_topic) {
    for (const char* rule : {"outbox.event.${routedByValue}", "${topic}.${topic}", "a b", ".."}) {
        EXPECT_THAT(complaint("envelope.topic_rule", rule), HasSubstr("no valid topic")) << rule;
    }
    EXPECT_NE(complaint("envelope.topic_rule", std::string(249, 'x') + "${topic}"), "");
    EXPECT_EQ(complaint("envelope.topic_rule", std::string(248, 'x') + "${topic}"), "");
    EXPECT_EQ(complaint("envelope.topic_rule", "everything"), "");
}

TEST(RelayOptions, settings_of_mysql_are_checked) {
    EXPECT_THAT(complaint("database.conninfo", "jdbc:mysql://db/d"), HasSubstr("mysql://user@"));
    EXPECT_EQ(complaint("database.conninfo", "mysql://u:a,@b@one:1,[::1]/d?ca=a,b"), "");
    EXPECT_THAT(complaint("database.conninfo", "mysql://u@one,/d"), HasSubstr("no valid host"));
    EXPECT_THAT(complaint("database.conninfo", "mysql://one,two/d"), HasSubstr("names no user"));
    EXPECT_THAT(complaint("database.require_replica", "true"), HasSubstr("only for MySQL"));
}

TEST(RelayOptions, admin_routes_off_loopback_need_a_token) {
    Flags flags{{"http.admin", "true"}};
    EXPECT_TRUE(resolved(flags));
    flags.emplace_back("http.address", "0.0.0.0");
    ASSERT_FALSE(resolved(flags));
    EXPECT_THAT(resolved(flags).error(), ElementsAre(HasSubstr("set http.token_file")));
    flags.emplace_back("http.token_file", "token");
    EXPECT_TRUE(resolved(flags));
}

TEST(RelayOptions, half_a_login_is_refused_without_a_protocol_too) {
    EXPECT_THAT(complaint("kafka.sasl_token_url", "file:///token"),
                HasSubstr("kafka.sasl_mechanism is needed"));
    EXPECT_THAT(complaint("kafka.sasl_mechanism", "PLAIN"),
                HasSubstr("kafka.sasl_username is needed"));
    EXPECT_TRUE(resolved({{"kafka.properties.sasl.mechanism", "PLAIN"},
                          {"kafka.properties.sasl.username", "relay"},
                          {"kafka.sasl_password_file", "password"}}));
}

TEST(RelayOptions, all_complaints_come_at_once) {
    // One run of --check-config is enough.
    const auto values = collect_options({.flags = {{"http.admin", "y"}, {"http.port", "y"}}});
    ASSERT_TRUE(values);
    EXPECT_THAT(resolve_options(*values).error(),
                ElementsAre(HasSubstr("http.port"), HasSubstr("http.admin"),
                            "kafka.bootstrap_servers is needed"));
}

TEST(RelayOptions, defaults_are_those_of_the_parts) {
    // Parts are tested and measured with their own defaults: they must be what a user gets.
    const auto options = resolved({});
    ASSERT_TRUE(options) << options.error().front();
    const Options parts;
    EXPECT_EQ(options->kafka.linger, parts.kafka.linger);
    EXPECT_EQ(options->kafka.batch_bytes, parts.kafka.batch_bytes);
    EXPECT_EQ(options->kafka.max_message_bytes, parts.kafka.max_message_bytes);
    EXPECT_EQ(options->kafka.stall_timeout, parts.kafka.stall_timeout);
    EXPECT_EQ(options->pipeline.window_bytes, parts.pipeline.window_bytes);
    EXPECT_EQ(options->pipeline.sweep_interval, parts.pipeline.sweep_interval);
    EXPECT_EQ(options->lease.duration, parts.lease.duration);
    EXPECT_EQ(options->envelope.source, parts.envelope.source);
    EXPECT_EQ(options->shutdown_timeout, parts.shutdown_timeout);
}

TEST(RelayOptions, reference_page_lists_every_option_with_its_default) {
    // The table in the documentation and the one in the program must not drift apart.
    std::ifstream file(test::source_file("docs/reference/relay-configuration.md"));
    const std::string page((std::istreambuf_iterator<char>(file)),
                           std::istreambuf_iterator<char>());
    EXPECT_THAT(page, HasSubstr(daemon::settings_reference(option_catalogue())));
}

TEST(LeaseShare, is_fair_and_covers_every_bucket) {
    // With any number of instances all buckets find an owner.
    for (std::size_t instances = 1; instances <= 100; ++instances) {
        EXPECT_GE(fair_share(instances) * instances, bucket_count);
        EXPECT_LE(fair_share(instances), bucket_count / instances + 1);
    }
}

} // namespace
} // namespace concordat::relay
