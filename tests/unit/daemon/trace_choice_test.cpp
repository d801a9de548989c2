#include "participant-sdk/base/daemon/trace_choice.hpp"

#include <gtest/gtest.h>

#include <map>

namespace concordat::daemon {
namespace {

TraceChoice choose(const std::map<std::string, std::string>& variables,
                   const TraceOptions& options = {}) {
    return choose_traces(options, [&variables](const char* name) -> std::string_view {
        const auto found = variables.find(name);
        return found == variables.end() ? std::string_view{} : std::string_view(found->second);
    });
}

TEST(TraceChoice, finds_the_collector_with_and_without_a_last_slash) {
    // Purpose: "http://c:4318//v1/traces" is no address that collectors know.
    const std::string url = "http://c:4318/v1/traces";
    for (const char* written : {"http://c:4318", "http://c:4318/", "http://c:4318/v1/traces"}) {
        EXPECT_EQ(choose({{"OTEL_EXPORTER_OTLP_ENDPOINT", written}}).url, url) << written;
        EXPECT_EQ(choose({}, {.endpoint = written}).url, url) << written;
    }
    EXPECT_EQ(choose({{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "http://c/own"}}).url, "");
}

TEST(TraceChoice, is_off_when_somebody_says_so) {
    // Purpose: variables that switch all programs of a machine off switch this one off, too.
    const TraceOptions wanted{.endpoint = "http://c:4318"};
    EXPECT_FALSE(choose({}).is_on);
    EXPECT_TRUE(choose({}, wanted).is_on);
    EXPECT_TRUE(choose({{"OTEL_SDK_DISABLED", "false"}}, wanted).is_on);
    EXPECT_FALSE(choose({{"OTEL_SDK_DISABLED", "True"}}, wanted).is_on);
    EXPECT_FALSE(choose({{"OTEL_TRACES_EXPORTER", "none"}}, wanted).is_on);
}

TEST(TraceChoice, samples_as_the_variables_say_unless_the_setting_does) {
    // Purpose: what the specification defines works here as it does elsewhere.
    const auto sampled = [](const char* sampler, const char* argument, double share = 1) {
        return choose({{"OTEL_TRACES_SAMPLER", sampler}, {"OTEL_TRACES_SAMPLER_ARG", argument}},
                      {.share = share});
    };
    EXPECT_EQ(sampled("parentbased_traceidratio", "0.25").share, 0.25);
    EXPECT_TRUE(sampled("parentbased_traceidratio", "0.25").follows_parent);
    EXPECT_EQ(sampled("always_off", "").share, 0);
    EXPECT_FALSE(sampled("always_off", "").follows_parent);
    EXPECT_EQ(sampled("traceidratio", "2 %").share, 1);
    EXPECT_EQ(sampled("always_off", "", 0.5).share, 0.5);
    EXPECT_TRUE(choose({}).follows_parent);
}

TEST(TraceChoice, trusts_whom_the_variable_names) {
    // Purpose: the collector's authority need not be the group's.
    const TraceOptions options{.endpoint = "https://c", .ca_file = "group.pem"};
    EXPECT_EQ(choose({}, options).ca_file, "group.pem");
    EXPECT_EQ(choose({{"OTEL_EXPORTER_OTLP_CERTIFICATE", "own.pem"}}, options).ca_file, "");
    EXPECT_EQ(choose({{"SSL_CERT_FILE", "system.pem"}}, options).ca_file, "group.pem");
    EXPECT_EQ(choose({{"SSL_CERT_FILE", "system.pem"}}).ca_file, "system.pem");
}

} // namespace
} // namespace concordat::daemon
