#include "participant-sdk/src/kafka/client.hpp"

#include "participant-sdk/base/transport/tls.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/passwords.hpp"
#include "participant-sdk/src/kafka/access_token.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>
#include <initializer_list>
#include <mutex>
#include <ranges>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace concordat::kafka {
namespace {

using Properties = std::map<std::string, std::string>;

// librdkafka asks for a token with a text of ours and a pointer that is its user's. So the text
// names the source, and they are kept here.
class Sources {
public:
    // The source's name. One with another secret takes the place of the earlier one. A new client
    // often replaces one that brokers have refused, so it distrusts the token.
    std::string add(TokenRequest request) {
        std::string name =
            fmt::format("{} {} {} {} {} {}", request.url, request.client_id, request.scope,
                        request.ca_file, request.extensions, request.form);
        const std::lock_guard lock(mutex_);
        std::shared_ptr<TokenSource>& source = sources_[name];
        if (source == nullptr || source->request() != request) {
            source = std::make_shared<TokenSource>(std::move(request));
        }
        source->distrust();
        return name;
    }
    // Null for a client that logs in another way.
    std::shared_ptr<TokenSource> find(const std::string& name) {
        const std::lock_guard lock(mutex_);
        const auto found = sources_.find(name);
        return found == sources_.end() ? nullptr : found->second;
    }

private:
    std::mutex mutex_;
    std::map<std::string, std::shared_ptr<TokenSource>> sources_;
};

Sources& sources() {
    static Sources all;
    return all;
}

// Names and values in turn, as librdkafka takes them.
std::vector<std::string> names_and_values(const std::string& extensions) {
    std::vector<std::string> out;
    for (const auto& part : std::views::split(std::string_view(extensions), ',')) {
        const std::string_view extension(part);
        const auto equals = std::min(extension.find('='), extension.size());
        out.emplace_back(extension.substr(0, equals));
        out.emplace_back(extension.substr(std::min(equals + 1, extension.size())));
    }
    return out;
}

void renew_token(rd_kafka_t* handle, const char* name, void*) {
    const auto source = sources().find(name);
    const auto token = source->get();
    std::array<char, 512> reason{};
    if (!token) {
        rd_kafka_oauthbearer_set_token_failure(handle, token.error().c_str());
        return;
    }
    const std::vector<std::string> texts = names_and_values(source->request().extensions);
    std::vector<const char*> extensions;
    extensions.reserve(texts.size());
    for (const std::string& text : texts) {
        extensions.push_back(text.c_str());
    }
    const auto expiry =
        std::chrono::floor<std::chrono::milliseconds>(token->expiry.time_since_epoch());
    // The name is for librdkafka's own log; brokers read it from the token.
    if (rd_kafka_oauthbearer_set_token(handle, token->value.c_str(), expiry.count(), "client",
                                       extensions.data(), extensions.size(), reason.data(),
                                       reason.size()) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        rd_kafka_oauthbearer_set_token_failure(handle, reason.data());
    }
}

// librdkafka's own way waits for whoever reads stderr, on the thread that talks to a broker.
void print_if_read(const rd_kafka_t* handle, int level, const char* facility, const char* text) {
    pollfd reader{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
    if (::poll(&reader, 1, 0) == 1) {
        rd_kafka_log_print(handle, level, facility, wire::without_passwords(text).c_str());
    }
}

std::string take(Properties& properties, const char* name) {
    const auto found = properties.find(name);
    if (found == properties.end()) {
        return {};
    }
    std::string value = std::move(found->second);
    properties.erase(found);
    return value;
}

std::string value_of(const rd_kafka_conf_t* configuration, const char* property) {
    std::array<char, 4096> value{};
    std::size_t size = value.size();
    return rd_kafka_conf_get(configuration, property, value.data(), &size) == RD_KAFKA_CONF_OK
               ? std::string(value.data())
               : std::string{};
}

// The first property that has a value and one of these beginnings; empty without one.
std::string first_of(const Properties& properties,
                     std::initializer_list<std::string_view> beginnings) {
    for (const auto& [name, value] : properties) {
        for (const std::string_view beginning : beginnings) {
            if (!value.empty() && name.starts_with(beginning)) {
                return name;
            }
        }
    }
    return {};
}

// librdkafka's default is plaintext, with which it ignores certificates and logins. A login gets
// TLS too, so that no password travels in the clear unless the user asks for that.
std::expected<void, std::string> settle_protocol(Properties& properties) {
    const std::string certificate =
        first_of(properties, {"ssl.ca.", "ssl.certificate.", "ssl.key"});
    const std::string login = first_of(properties, {"sasl."});
    const char* const derived = !login.empty()         ? "sasl_ssl"
                                : !certificate.empty() ? "ssl"
                                                       : "plaintext";
    const std::string protocol =
        wire::in_lower_case(properties.try_emplace("security.protocol", derived).first->second);
    const bool drops_certificate = !certificate.empty() && protocol.ends_with("plaintext");
    if (drops_certificate || (!login.empty() && (protocol == "plaintext" || protocol == "ssl"))) {
        return std::unexpected(fmt::format(
            "Kafka's security protocol {} would ignore {} ({}): set the protocol to {}, or remove "
            "those settings",
            protocol, drops_certificate ? "the certificates" : "the login",
            drops_certificate ? certificate : login, derived));
    }
    return {};
}

// librdkafka names only the property and a number of OpenSSL's.
std::string trouble_with_certificates(const rd_kafka_conf_t* configuration) {
    transport::TlsFiles files{.certificate_file =
                                  value_of(configuration, "ssl.certificate.location"),
                              .key_file = value_of(configuration, "ssl.key.location"),
                              .ca_file = value_of(configuration, "ssl.ca.location")};
    std::error_code ignored;
    if (files.ca_file == "probe" || std::filesystem::is_directory(files.ca_file, ignored)) {
        files.ca_file.clear();
    }
    if (files.key_file.empty() || !value_of(configuration, "ssl.key.password").empty()) {
        files = {.certificate_file = {}, .key_file = {}, .ca_file = files.ca_file};
    }
    const auto loaded = transport::TlsContext::load_if_any(files);
    return loaded ? std::string{} : loaded.error();
}

} // namespace

std::expected<Configuration, std::string> make_configuration(Properties properties) {
    if (auto settled = settle_protocol(properties); !settled) {
        return std::unexpected(std::move(settled.error()));
    }
    Configuration configuration(rd_kafka_conf_new(), rd_kafka_conf_destroy);
    rd_kafka_conf_set_log_cb(configuration.get(), print_if_read);
    constexpr std::array<std::string_view, 7> known{
        "sasl.oauthbearer.method",    "sasl.oauthbearer.token.endpoint.url",
        "sasl.oauthbearer.client.id", "sasl.oauthbearer.client.secret",
        "sasl.oauthbearer.scope",     "sasl.oauthbearer.extensions",
        "sasl.oauthbearer.token.form"};
    const auto method = properties.find("sasl.oauthbearer.method");
    const bool is_ours = method != properties.end() && method->second == "oidc" &&
                         std::ranges::none_of(properties, [&](const auto& property) {
                             return property.first.starts_with("sasl.oauthbearer.") &&
                                    std::ranges::find(known, property.first) == known.end();
                         });
    if (is_ours) {
        properties.erase(method);
        TokenRequest request{.url = take(properties, "sasl.oauthbearer.token.endpoint.url"),
                             .client_id = take(properties, "sasl.oauthbearer.client.id"),
                             .client_secret = take(properties, "sasl.oauthbearer.client.secret"),
                             .scope = take(properties, "sasl.oauthbearer.scope"),
                             .ca_file = take(properties, "https.ca.location"),
                             .extensions = take(properties, "sasl.oauthbearer.extensions"),
                             .form = take(properties, "sasl.oauthbearer.token.form")};
        if (request.url.empty()) {
            return std::unexpected("kafka property sasl.oauthbearer.token.endpoint.url is needed");
        }
        properties["sasl.oauthbearer.config"] = sources().add(std::move(request));
        rd_kafka_conf_set_oauthbearer_token_refresh_cb(configuration.get(), renew_token);
        rd_kafka_conf_enable_sasl_queue(configuration.get(), 1);
    }
    std::array<char, 512> reason{};
    for (const auto& [name, value] : properties) {
        // librdkafka would take it for the host, and repeat it in each error about that.
        if ((name == "bootstrap.servers" || name == "metadata.broker.list") &&
            value.find('@') != std::string::npos) {
            return std::unexpected(fmt::format(
                "kafka property {} names a user: brokers take it from sasl.username and "
                "sasl.password",
                name));
        }
        if (rd_kafka_conf_set(configuration.get(), name.c_str(), value.c_str(), reason.data(),
                              reason.size()) != RD_KAFKA_CONF_OK) {
            return std::unexpected(fmt::format("kafka property {}: {}", name, reason.data()));
        }
    }
    return configuration;
}

std::expected<rd_kafka_t*, std::string> make_client(rd_kafka_type_t type,
                                                    Configuration configuration) {
    std::array<char, 512> reason{};
    rd_kafka_t* const handle =
        rd_kafka_new(type, configuration.get(), reason.data(), reason.size());
    if (handle == nullptr) {
        const std::string_view told = reason.data();
        const std::string trouble =
            told.starts_with("ssl.") ? trouble_with_certificates(configuration.get()) : "";
        return std::unexpected(fmt::format("{}{}{}", told, trouble.empty() ? "" : ": ", trouble));
    }
    std::ignore = configuration.release(); // the client owns it now
    // Without a login of ours there is no such queue, which is the only error.
    if (rd_kafka_error_t* const error = rd_kafka_sasl_background_callbacks_enable(handle)) {
        rd_kafka_error_destroy(error);
    }
    return handle;
}

std::string handle_error(rd_kafka_t* handle, int code, const char* reason) {
    if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION) {
        if (const auto source =
                sources().find(value_of(rd_kafka_conf(handle), "sasl.oauthbearer.config"))) {
            source->distrust();
        }
    }
    // Earlier versions repeat their nonce, which Kafka 4 answers with "invalid credentials".
    constexpr int first_with_correct_scram = 0x02'06'01'00;
    std::string text = reason == nullptr ? "" : reason;
    if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION &&
        rd_kafka_version() < first_with_correct_scram &&
        value_of(rd_kafka_conf(handle), "sasl.mechanisms").starts_with("SCRAM")) {
        text += fmt::format(
            ". The password may be correct: this program uses librdkafka {}, and SCRAM with "
            "Kafka 4 needs 2.6.1 or newer. Debian 13 has such a version, and so do Concordat's "
            "images, archive and wheel",
            rd_kafka_version_str());
    }
    // librdkafka blames the version of a broker that accepts a connection and then stays silent.
    if (const auto guess = text.find("Timed out: probably due to broker version");
        guess != std::string::npos) {
        text.replace(guess, std::string::npos, "Timed out: check the broker and the network path");
    }
    return text;
}

} // namespace concordat::kafka
