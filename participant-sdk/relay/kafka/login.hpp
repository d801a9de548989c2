// How the relay logs in at the brokers, as properties of librdkafka.
//
// Threading: any; the files are read in each call. Errors: a sentence that names the file or the
// program that is missing.
#pragma once

#include "participant-sdk/relay/options.hpp"

#include <expected>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::relay {

// Whether the options ask for SASL, by the protocol or, without one, by any option of a login.
[[nodiscard]] bool wants_login(const Options::Kafka& options);

// The options without which the chosen mechanism cannot work.
[[nodiscard]] std::vector<std::string_view> missing_for_login(const Options::Kafka& options);

[[nodiscard]] std::expected<std::map<std::string, std::string>, std::string>
login_properties(const Options::Kafka& options);

} // namespace concordat::relay
