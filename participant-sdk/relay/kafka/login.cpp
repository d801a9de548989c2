#include "participant-sdk/relay/kafka/login.hpp"

#include "participant-sdk/base/wire/text_file.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <initializer_list>
#include <ranges>
#include <utility>

namespace concordat::relay {
namespace {

using Properties = std::map<std::string, std::string>;

constexpr const char* kinit_command = "sasl.kerberos.kinit.cmd";

// Other ways to a token or a ticket, which librdkafka has by itself.
bool has_any(const Options::Kafka& options, std::initializer_list<const char*> properties) {
    return std::ranges::any_of(properties,
                               [&](const char* name) { return options.properties.contains(name); });
}

bool tickets_come_from_others(const Options::Kafka& options) {
    return has_any(options, {kinit_command, "sasl.kerberos.min.time.before.relogin"});
}

bool is_program(std::string_view name) {
    const char* const path = std::getenv("PATH");
    return std::ranges::any_of(
        std::views::split(std::string_view(path != nullptr ? path : ""), ':'),
        [&](const auto& folder) {
            return ::access(fmt::format("{}/{}", std::string_view(folder), name).c_str(), X_OK) ==
                   0;
        });
}

std::expected<Properties, std::string> kerberos_properties(const Options::Kafka& options) {
    Properties properties{{"sasl.kerberos.principal", options.sasl_username}};
    if (options.sasl_keytab_file.empty()) {
        return properties;
    }
    if (::access(options.sasl_keytab_file.c_str(), R_OK) != 0) {
        return std::unexpected(fmt::format("kafka.sasl_keytab_file {}{}", options.sasl_keytab_file,
                                           wire::cannot_be_read));
    }
    if ((options.sasl_keytab_file + options.sasl_username).find('\'') != std::string::npos) {
        return std::unexpected("kafka.sasl_keytab_file and kafka.sasl_username must have no '");
    }
    if (!is_program("kinit")) {
        return std::unexpected("kafka.sasl_mechanism GSSAPI needs the program kinit: install "
                               "krb5-user and libsasl2-modules-gssapi-mit");
    }
    properties["sasl.kerberos.keytab"] = options.sasl_keytab_file;
    // A shell runs it. librdkafka's own command has the principal without quotes, and those of
    // machines end with a dollar sign.
    properties[kinit_command] =
        "kinit -k -t '%{sasl.kerberos.keytab}' '%{sasl.kerberos.principal}'";
    return properties;
}

} // namespace

bool wants_login(const Options::Kafka& options) {
    if (!options.security_protocol.empty()) {
        return options.security_protocol.starts_with("sasl");
    }
    const bool is_in_properties =
        has_any(options, {"security.protocol", "sasl.mechanism", "sasl.mechanisms"});
    return !is_in_properties &&
           !(options.sasl_mechanism + options.sasl_username + options.sasl_password_file +
             options.sasl_token_url + options.sasl_keytab_file)
                .empty();
}

std::vector<std::string_view> missing_for_login(const Options::Kafka& options) {
    std::vector<std::string_view> missing;
    const auto need = [&](std::string_view name, bool is_there) {
        if (!is_there) {
            missing.push_back(name);
        }
    };
    if (options.sasl_mechanism == "OAUTHBEARER") {
        const bool is_from_endpoint = !options.sasl_token_url.starts_with("file:");
        if (!has_any(options,
                     {"sasl.oauthbearer.method", "enable.sasl.oauthbearer.unsecure.jwt"})) {
            need("kafka.sasl_token_url", !options.sasl_token_url.empty());
            need("kafka.sasl_username", !is_from_endpoint || !options.sasl_username.empty());
            need("kafka.sasl_password_file",
                 !is_from_endpoint || !options.sasl_password_file.empty());
        }
    } else if (options.sasl_mechanism == "GSSAPI") {
        const bool is_by_others = tickets_come_from_others(options);
        need("kafka.sasl_username", is_by_others || !options.sasl_username.empty());
        need("kafka.sasl_keytab_file", is_by_others || !options.sasl_keytab_file.empty());
    } else if (options.sasl_mechanism.empty()) {
        need("kafka.sasl_mechanism", false);
    } else {
        need("kafka.sasl_username",
             !options.sasl_username.empty() || has_any(options, {"sasl.username"}));
        need("kafka.sasl_password_file", !options.sasl_password_file.empty());
    }
    return missing;
}

std::expected<Properties, std::string> login_properties(const Options::Kafka& options) {
    Properties properties;
    std::string password;
    if (!options.sasl_password_file.empty()) {
        auto line = wire::read_first_line(options.sasl_password_file);
        if (!line) {
            return std::unexpected(line.error());
        }
        password = std::move(*line);
    }
    if (options.sasl_mechanism == "GSSAPI") {
        auto kerberos = kerberos_properties(options);
        if (!kerberos) {
            return kerberos;
        }
        properties = std::move(*kerberos);
    } else if (options.sasl_mechanism == "OAUTHBEARER" && !options.sasl_token_url.empty()) {
        properties = {{"sasl.oauthbearer.method", "oidc"},
                      {"sasl.oauthbearer.token.endpoint.url", options.sasl_token_url},
                      {"sasl.oauthbearer.client.id", options.sasl_username},
                      {"sasl.oauthbearer.client.secret", std::move(password)},
                      {"sasl.oauthbearer.scope", options.sasl_token_scope},
                      {"sasl.oauthbearer.token.form", options.sasl_token_form},
                      {"https.ca.location", options.sasl_token_ca_file}};
    } else {
        properties = {{"sasl.username", options.sasl_username},
                      {"sasl.password", std::move(password)}};
    }
    properties["sasl.mechanism"] = options.sasl_mechanism;
    std::erase_if(properties, [](const auto& property) { return property.second.empty(); });
    return properties;
}

} // namespace concordat::relay
