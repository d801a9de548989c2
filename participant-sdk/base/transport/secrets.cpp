#include "participant-sdk/base/transport/secrets.hpp"

#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/transport/sha256.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <cstdlib>
#include <sstream>
#include <utility>

namespace concordat::transport {

std::expected<std::vector<std::string>, std::string> read_secrets(const std::string& file) {
    const auto text = wire::read_text_file(file, wire::OtherBytes::kept);
    if (!text) {
        return std::unexpected(text.error());
    }
    std::vector<std::string> secrets;
    std::istringstream lines(*text);
    std::string line;
    while (std::getline(lines, line)) {
        const std::string_view secret = wire::trimmed(line);
        if (!secret.empty() && secret.size() < shortest_secret) {
            return std::unexpected(file + " holds a secret of less than " +
                                   std::to_string(shortest_secret) + " characters");
        }
        if (!secret.empty()) {
            secrets.emplace_back(secret);
        }
    }
    if (secrets.empty()) {
        return std::unexpected(file + std::string(wire::is_empty));
    }
    return secrets;
}

std::expected<std::string, std::string> read_secret(const std::string& file) {
    auto secrets = read_secrets(file);
    if (!secrets) {
        return std::unexpected(std::move(secrets.error()));
    }
    if (secrets->size() != 1) {
        return std::unexpected(file + " must hold one secret in one line");
    }
    return std::move(secrets->front());
}

std::string new_secret() {
    std::string bytes(32, '\0');
    // Without a source of randomness nothing that follows would be safe.
    if (RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()),
                   static_cast<int>(bytes.size())) != 1) {
        std::abort();
    }
    return wire::to_hex(bytes);
}

std::string digest_of(std::string_view secret) {
    return wire::to_hex(sha256(secret));
}

std::string secret_for(std::string_view participant, std::string_view group_secret) {
    std::string code(EVP_MAX_MD_SIZE, '\0');
    unsigned length = 0;
    HMAC(EVP_sha256(), group_secret.data(), static_cast<int>(group_secret.size()),
         reinterpret_cast<const unsigned char*>(participant.data()), participant.size(),
         reinterpret_cast<unsigned char*>(code.data()), &length);
    code.resize(length);
    return wire::to_hex(code);
}

std::string_view bearer_of(std::string_view authorization) noexcept {
    constexpr std::string_view scheme = "Bearer ";
    if (!equals_ignoring_case(authorization.substr(0, scheme.size()), scheme)) {
        return {};
    }
    return wire::trimmed(authorization.substr(scheme.size()));
}

} // namespace concordat::transport
