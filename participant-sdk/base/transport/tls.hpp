// Certificates and keys for servers and clients.
//
// What: one value names the files; one context, loaded from them, is shared by every server and
// client of a process. TLS 1.2 and 1.3 with OpenSSL's defaults; sessions are resumed.
// Why it looks at the files itself: certificates are renewed while a process runs, and whoever
// renews them (cron, cert-manager) does not know which processes to tell. New connections use what
// the files hold now; those that live go on.
//
// Threading: every member from any thread. Errors: a sentence that names the file and the cause.
#pragma once

#include "participant-sdk/base/transport/certificate_life.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <expected>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace concordat::transport {

namespace detail {
struct TlsState;

// Does a connection that begins with this byte speak TLS?
[[nodiscard]] constexpr bool begins_tls(char first_byte) noexcept {
    return first_byte >= 20 && first_byte <= 23; // the content types of records
}
} // namespace detail

// PEM, with LF or CR LF. Empty names are files that there are not.
struct TlsFiles {
    std::string certificate_file; // the own certificate and those that signed it, in any order
    std::string key_file;         // RSA or EC, without a password; empty: in certificate_file
    std::string ca_file;          // who is trusted; empty: whom the system trusts

    [[nodiscard]] bool operator==(const TlsFiles&) const = default;
    [[nodiscard]] bool empty() const noexcept { return *this == TlsFiles{}; }
};

class TlsContext {
public:
    using Clock = std::chrono::system_clock;

    [[nodiscard]] static std::expected<std::shared_ptr<TlsContext>, std::string>
    load(const TlsFiles& files);
    // Null when no file is named.
    [[nodiscard]] static std::expected<std::shared_ptr<TlsContext>, std::string>
    load_if_any(const TlsFiles& files) {
        return files.empty() ? std::shared_ptr<TlsContext>{} : load(files);
    }
    // For clients: no certificate of their own, and whom the system trusts.
    [[nodiscard]] static std::shared_ptr<TlsContext> of_system();

    // Takes changed files for new connections, as it does by itself every ten seconds when one is
    // made.
    void refresh();
    // Takes what another context has loaded.
    void replace_by(const TlsContext& other);

    [[nodiscard]] bool has_certificate() const;
    // The name under which servers know this process; empty without a certificate.
    [[nodiscard]] std::string own_name() const;
    // When the own certificate expires, if there is one.
    [[nodiscard]] std::optional<Clock::time_point> expiry() const;
    [[nodiscard]] bool expires_soon() const;
    // When the first of the authorities expires that have signed it, as far as the files name them.
    [[nodiscard]] std::optional<Clock::time_point> authority_expiry() const;
    // Why files that have changed are not used; empty when all is well.
    [[nodiscard]] std::string problem() const;

    // For the library's own .cpp files. Looks, now and then, whether the files have changed.
    [[nodiscard]] std::shared_ptr<const detail::TlsState> current();

private:
    // Tells whether a file has changed, also behind a link.
    struct Stamp {
        std::int64_t device = 0, inode = 0, bytes = 0, seconds = 0, nanoseconds = 0;
        [[nodiscard]] bool operator==(const Stamp&) const = default;
    };
    using Stamps = std::array<Stamp, 3>;

    TlsContext(TlsFiles files, Stamps stamps, std::shared_ptr<const detail::TlsState> state);
    [[nodiscard]] static Stamps stamps_of(const TlsFiles& files);

    void look_at_files(); // under the mutex

    mutable std::mutex mutex_;
    TlsFiles files_;
    Stamps stamps_;
    std::shared_ptr<const detail::TlsState> state_;
    std::chrono::steady_clock::time_point look_again_;
    std::string problem_;
};

// When the first of a file's certificates expires. Nothing if it has none or cannot be read.
[[nodiscard]] std::optional<TlsContext::Clock::time_point> expiry_in(const std::string& file);

} // namespace concordat::transport
