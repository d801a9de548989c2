// What is loaded from the files of a TlsContext, and the OpenSSL types with owners.
#pragma once

#include "participant-sdk/base/transport/tls.hpp"

#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <expected>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace concordat::transport::detail {

template <auto free>
struct OpensslDeleter {
    template <class Object>
    void operator()(Object* object) const noexcept {
        free(object);
    }
};
using BioPtr = std::unique_ptr<BIO, OpensslDeleter<BIO_free_all>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, OpensslDeleter<EVP_PKEY_free>>;
using CertificatePtr = std::unique_ptr<X509, OpensslDeleter<X509_free>>;
using SslContextPtr = std::unique_ptr<SSL_CTX, OpensslDeleter<SSL_CTX_free>>;
using SslPtr = std::unique_ptr<SSL, OpensslDeleter<SSL_free>>;
using SslSessionPtr = std::unique_ptr<SSL_SESSION, OpensslDeleter<SSL_SESSION_free>>;

// Immutable once loaded; connections hold it as long as they live.
struct TlsState {
    SslContextPtr server; // null without a certificate
    SslContextPtr client;
    std::string own_name;
    std::optional<CertificateLife> life;
    std::optional<TlsContext::Clock::time_point> authority_expiry;
    std::string authorities; // fingerprints of those in the file; empty: the system's

    [[nodiscard]] bool has_own_authorities() const noexcept { return !authorities.empty(); }
    // The CAs of the file together with those of the system. They are loaded at the first call,
    // because that takes long and most processes never need them.
    [[nodiscard]] X509_STORE* with_public_authorities() const;

private:
    mutable std::once_flag loads_public_;
    mutable std::shared_ptr<X509_STORE> with_public_;
};

// What one own certificate comes to, with the others of its file.
struct OwnCertificate {
    CertificatePtr certificate;
    std::vector<CertificatePtr> others;
    KeyPtr key;
};

// Errors: a sentence that names the file.
[[nodiscard]] std::expected<OwnCertificate, std::string>
read_own_certificate(const std::string& certificate_file, const std::string& key_file);
[[nodiscard]] std::expected<std::vector<CertificatePtr>, std::string>
read_certificates(const std::string& file);

// Nothing for a null pointer.
[[nodiscard]] std::optional<CertificateLife> life_of(const X509* certificate);

// When the first of those expires that have signed it; nothing when none of them is known here.
[[nodiscard]] std::optional<TlsContext::Clock::time_point>
authority_expiry(const OwnCertificate& own, X509_STORE* known);

// When the first of these expires, from the given one on; nothing when there is none.
[[nodiscard]] std::optional<TlsContext::Clock::time_point>
first_expiry(const STACK_OF(X509) * chain, int from);

// The reason of the oldest error in OpenSSL's queue; empties the queue.
[[nodiscard]] std::string take_openssl_error();

} // namespace concordat::transport::detail
