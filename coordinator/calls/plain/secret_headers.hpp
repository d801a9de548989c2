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
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace concordat::calls::plain {

struct SecretHeaders {
    transport::Origin origin;
    std::vector<std::pair<std::string, std::string>> headers;
    bool operator==(const SecretHeaders&) const = default;
};

struct SecretFile {
    std::expected<SecretHeaders, std::string> content;
    bool ends_its_line = false; ///< false: a writer may be in the middle of the last line
    bool is_stray = false;      ///< it has another name than the participant
    bool operator==(const SecretFile&) const = default;
};

/// What one reading of the directory has found.
struct SecretDirectory {
    std::string path; ///< empty: none is set
    /// By participant. One that has only a file such as "cards.txt" is listed with that error.
    std::map<std::string, SecretFile> files;
    std::set<std::string> problems; ///< of broken files, and of those with other names
};

/// A service may quote the key in its refusal. Replaces the last word of each header's value in
/// `text`, unless that word is too short to be a key.
void mask_secrets(std::string& text, const SecretHeaders& secret);

/// Fails only if the directory itself cannot be read.
[[nodiscard]] std::expected<SecretDirectory, std::string>
read_secret_headers(const std::string& directory);

} // namespace concordat::calls::plain
