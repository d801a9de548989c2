#pragma once

// The credentials of plain services, from participants.headers_directory. It has a file for each,
// named as the participant:
//
//   https://api.pay.example
//   Authorization: Bearer sk_…
//
// The headers go to that origin only, so whoever changes a registration takes no key elsewhere.
//
// Threading: values; reading blocks. Errors: sentences that name file and line, never the content.

#include "participant-sdk/base/transport/uri.hpp"

#include <expected>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace concordat::http::plain {

struct SecretHeaders {
    transport::Origin origin;
    std::vector<std::pair<std::string, std::string>> headers;
    bool operator==(const SecretHeaders&) const = default;
};
/// By participant.
using Secrets = std::map<std::string, SecretHeaders>;

[[nodiscard]] std::expected<Secrets, std::string> read_secret_headers(const std::string& directory);

} // namespace concordat::http::plain
