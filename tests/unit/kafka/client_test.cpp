#include "participant-sdk/src/kafka/client.hpp"
#include "tests/unit/transport/tls_fixture.hpp"

#include <gtest/gtest.h>

#include <array>

namespace concordat::kafka {
namespace {

std::string complaint(std::map<std::string, std::string> properties) {
    const auto made = make_configuration(std::move(properties));
    return made ? "" : made.error();
}

TEST(KafkaClient, takes_logins_that_librdkafka_may_lack) {
    // Debian 12's refuses the first of these properties.
    std::map<std::string, std::string> login{
        {"security.protocol", "sasl_plaintext"},
        {"sasl.mechanism", "OAUTHBEARER"},
        {"sasl.oauthbearer.method", "oidc"},
        {"sasl.oauthbearer.client.id", "relay"},
        {"sasl.oauthbearer.client.secret", "secret"},
        {"sasl.oauthbearer.token.endpoint.url", "http://127.0.0.1:1/token"},
        {"sasl.oauthbearer.scope", "publish"},
        {"sasl.oauthbearer.extensions", "tenant=shop"},
        {"https.ca.location", "/ca.pem"}};
    EXPECT_EQ(complaint(login), "");
    login.erase("sasl.oauthbearer.token.endpoint.url");
    EXPECT_EQ(complaint(login), "kafka property sasl.oauthbearer.token.endpoint.url is needed");
}

std::string protocol_of(std::map<std::string, std::string> properties) {
    const auto made = make_configuration(std::move(properties));
    if (!made) {
        return made.error();
    }
    std::array<char, 32> value{};
    std::size_t size = value.size();
    rd_kafka_conf_get(made->get(), "security.protocol", value.data(), &size);
    return value.data();
}

TEST(KafkaClient, derives_the_protocol_from_certificates_and_logins) {
    EXPECT_EQ(protocol_of({}), "plaintext");
    EXPECT_EQ(protocol_of({{"ssl.ca.location", ""}}), "plaintext");
    for (const char* name :
         {"ssl.ca.location", "ssl.certificate.location", "ssl.key.pem", "ssl.keystore.location"}) {
        EXPECT_EQ(protocol_of({{name, "file"}}), "ssl") << name;
    }
    EXPECT_EQ(protocol_of({{"sasl.username", "relay"}}), "sasl_ssl");
    EXPECT_EQ(protocol_of({{"sasl.username", "relay"}, {"security.protocol", "SASL_PLAINTEXT"}}),
              "sasl_plaintext");
}

TEST(KafkaClient, refuses_a_protocol_that_would_ignore_them) {
    for (const char* protocol : {"plaintext", "SASL_PLAINTEXT"}) {
        EXPECT_TRUE(complaint({{"security.protocol", protocol}, {"ssl.ca.location", "file"}})
                        .contains("would ignore the certificates (ssl.ca.location)"));
    }
    for (const char* protocol : {"plaintext", "SSL"}) {
        EXPECT_TRUE(complaint({{"security.protocol", protocol}, {"sasl.username", "relay"}})
                        .contains("the login (sasl.username): set the protocol to sasl_ssl"));
    }
}

TEST(KafkaClient, names_a_property_that_is_wrong) {
    EXPECT_NE(complaint({{"no.such.property", "1"}}).find("no.such.property"), std::string::npos);
    EXPECT_NE(complaint({{"sasl.oauthbearer.no.such", "1"}}).find("no.such"), std::string::npos);
}

// librdkafka would look for a host "relay:topsecret@broker", and tell the log.
TEST(KafkaClient, takes_no_password_among_the_brokers) {
    const std::string refused =
        complaint({{"bootstrap.servers", "sasl_ssl://relay:topsecret@broker:9093"}});
    EXPECT_NE(refused.find("names a user"), std::string::npos) << refused;
    EXPECT_EQ(refused.find("topsecret"), std::string::npos) << refused;
}

// librdkafka says "ssl.ca.location failed: error:05880009:x509 certificate routines::PEM lib".
TEST(KafkaClient, names_the_certificate_file_and_what_is_wrong_with_it) {
    const transport::test::Certificates made;
    const transport::TlsFiles files = made.issue("relay", {"localhost"});
    const auto complaint = [](std::map<std::string, std::string> properties) {
        properties.emplace("security.protocol", "ssl");
        const auto client =
            make_client(RD_KAFKA_PRODUCER, std::move(*make_configuration(std::move(properties))));
        return client ? "" : client.error();
    };
    const std::string missing = made.path("missing");
    EXPECT_TRUE(complaint({{"ssl.ca.location", missing}})
                    .ends_with(": " + missing + " cannot be read: No such file or directory"));
    EXPECT_TRUE(complaint({{"ssl.ca.location", files.key_file}}).ends_with("exchanged?"));
    EXPECT_NE(complaint({{"ssl.certificate.location", files.certificate_file},
                         {"ssl.key.location", files.certificate_file}})
                  .find(": " + files.certificate_file + " holds a certificate and no private key"),
              std::string::npos);
    std::string text = made.authority.certificate;
    text.pop_back();
    const std::string joined = made.write("joined", text + text);
    EXPECT_NE(
        complaint({{"ssl.ca.location", joined}}).find(": " + joined + " is damaged: bad end line"),
        std::string::npos);
}

} // namespace
} // namespace concordat::kafka
