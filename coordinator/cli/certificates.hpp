#pragma once

// Creates a CA, and the certificates that it signs.
//
// Threading: pure functions. Errors: an empty text when OpenSSL refuses, which only a host that is
// no host can cause.

#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace concordat::cli {

/// A certificate and its key, as PEM text; the key is for P-256.
struct Credentials {
    std::string certificate;
    std::string key;
};

struct Validity {
    std::chrono::seconds from; ///< from now
    std::chrono::seconds to;
};

inline constexpr std::chrono::days authority_lifetime{3650};
/// As long as those of the chart. A shorter default would stop installations that nobody renews.
inline constexpr unsigned usual_certificate_days = 3650;

/// It begins an hour ago, because clocks differ.
[[nodiscard]] constexpr Validity valid_for(std::chrono::days days) {
    return {-std::chrono::hours{1}, days};
}

[[nodiscard]] Credentials make_authority(const std::string& name, Validity validity);
/// Serves the hosts (names and IP addresses), and shows a client for them, unless `purposes` (as
/// OpenSSL names them) are fewer.
[[nodiscard]] Credentials make_certificate(const Credentials& authority,
                                           const std::vector<std::string>& hosts, Validity validity,
                                           const std::string& purposes = "serverAuth,clientAuth");
/// Returns the certificate with a new validity, and the same names and key. Empty: it is not one
/// that this authority has signed.
[[nodiscard]] std::string renew_certificate(const Credentials& authority, const std::string& old,
                                            Validity validity);
/// Returns the whole days for which a certificate was issued, or nothing if the text is none.
[[nodiscard]] std::optional<std::chrono::days> lifetime_of(const std::string& certificate);

} // namespace concordat::cli
