#pragma once

// Reads the URL of a database: see MysqlOptions::url.
//
// Threading: pure. Errors: a sentence, which never quotes the password.

#include <concordat/tls.hpp>

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::mysql {

struct Address {
    std::string host; ///< IPv6 without brackets
    std::uint16_t port = 3306;
    std::string socket; ///< used instead of host and port
    std::string user;
    std::string password;
    std::string database;
    std::string time_zone = "+00:00"; ///< safe between quotes; empty: the default of the server
    bool uses_tls = true;             ///< always with verification of the server's certificate
    TlsFiles tls;
    /// At most one of these two is set. It replaces the check of the authority and the name.
    std::string fingerprint;
    std::string fingerprint_file;

    [[nodiscard]] bool has_fingerprint() const {
        return !fingerprint.empty() || !fingerprint_file.empty();
    }
};

[[nodiscard]] std::expected<Address, std::string> parse_address(std::string_view url);
/// For a URL that may list several hosts, separated by commas. Returns at least one.
[[nodiscard]] std::expected<std::vector<Address>, std::string>
parse_addresses(std::string_view url);

} // namespace concordat::mysql
