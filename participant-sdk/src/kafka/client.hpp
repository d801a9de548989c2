// Makes clients of librdkafka from properties, and logs them in by OAuth 2.0.
//
// Why not librdkafka's own sasl.oauthbearer.method=oidc: many builds, Debian 12's among them, lack
// it. Its properties mean the same here; those of other grants are left to it. Only
// sasl.oauthbearer.token.form is an addition.
//
// Threading: any thread. Tokens are fetched on a thread of librdkafka, so that nobody who polls
// waits for an identity provider; rd_kafka_destroy() may wait for one, for token_patience.
// Errors: a sentence that names the property.
#pragma once

#include <librdkafka/rdkafka.h>

#include <expected>
#include <map>
#include <memory>
#include <string>

namespace concordat::kafka {

using Configuration = std::unique_ptr<rd_kafka_conf_t, void (*)(rd_kafka_conf_t*)>;

// Without security.protocol, a login means sasl_ssl, and certificates alone mean ssl. A protocol
// that would ignore the login or the certificates is an error.
[[nodiscard]] std::expected<Configuration, std::string>
make_configuration(std::map<std::string, std::string> properties);

// The caller destroys the client.
[[nodiscard]] std::expected<rd_kafka_t*, std::string> make_client(rd_kafka_type_t type,
                                                                  Configuration configuration);

// Takes an error that librdkafka reports to its callback, and returns its text. If the library's
// version may be the cause, the text also says so and names the remedy. After a refused login, the
// client gets a new token.
[[nodiscard]] std::string handle_error(rd_kafka_t* handle, int code, const char* reason);

} // namespace concordat::kafka
