#include "coordinator/cli/certificates.hpp"

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <string_view>

namespace concordat::cli {
namespace {

template <auto free>
struct Free {
    template <class Object>
    void operator()(Object* object) const noexcept {
        free(object);
    }
};
using Bio = std::unique_ptr<BIO, Free<BIO_free_all>>;
using Key = std::unique_ptr<EVP_PKEY, Free<EVP_PKEY_free>>;
using Certificate = std::unique_ptr<X509, Free<X509_free>>;
using Extension = std::unique_ptr<X509_EXTENSION, Free<X509_EXTENSION_free>>;

std::string text_in(BIO* bio) {
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(bio, &bytes);
    return std::string(bytes, static_cast<std::size_t>(size));
}

Bio reader_of(const std::string& text) {
    return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

void set_serial_and_dates(const Certificate& certificate, Validity validity) {
    std::uint64_t serial = 0;
    RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof serial);
    ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate.get()), serial >> 1U);
    X509_gmtime_adj(X509_getm_notBefore(certificate.get()), validity.from.count());
    X509_gmtime_adj(X509_getm_notAfter(certificate.get()), validity.to.count());
}

Certificate begin(const std::string& name, Validity validity, EVP_PKEY* key) {
    Certificate certificate(X509_new());
    X509_set_version(certificate.get(), X509_VERSION_3);
    set_serial_and_dates(certificate, validity);
    // Strict clients refuse an empty subject. A shortened host must not become the common name,
    // because nodes would take it for the caller's name. Without one, they take the first host.
    const int field = name.size() <= ub_common_name ? NID_commonName : NID_organizationalUnitName;
    const int length = std::min(static_cast<int>(name.size()), ub_common_name);
    X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate.get()), field, MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(name.data()), length, -1, 0);
    X509_set_pubkey(certificate.get(), key);
    return certificate;
}

bool extend(X509* certificate, X509* issuer, int kind, const std::string& value) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
    const Extension extension(X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
    return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
}

Credentials finish(X509* certificate, EVP_PKEY* key, EVP_PKEY* signer) {
    X509_sign(certificate, signer, EVP_sha256());
    const Bio certificate_text(BIO_new(BIO_s_mem()));
    const Bio key_text(BIO_new(BIO_s_mem()));
    PEM_write_bio_X509(certificate_text.get(), certificate);
    PEM_write_bio_PrivateKey(key_text.get(), key, nullptr, nullptr, 0, nullptr, nullptr);
    return {text_in(certificate_text.get()), text_in(key_text.get())};
}

/// "DNS:a,IP:127.0.0.1"; nothing when a name would say more than a name.
std::string alternative_names(const std::vector<std::string>& hosts) {
    std::string names;
    for (const std::string& host : hosts) {
        constexpr std::string_view allowed =
            "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:*";
        if (host.empty() || host.find_first_not_of(allowed) != std::string::npos) {
            return {};
        }
        const bool is_ip = host.find(':') != std::string::npos ||
                           host.find_first_not_of("0123456789.") == std::string::npos;
        names += (names.empty() ? "" : ",") + std::string(is_ip ? "IP:" : "DNS:") + host;
    }
    return names;
}

} // namespace

Credentials make_authority(const std::string& name, Validity validity) {
    const Key key(EVP_EC_gen("P-256"));
    const Certificate certificate = begin(name, validity, key.get());
    X509_set_issuer_name(certificate.get(), X509_get_subject_name(certificate.get()));
    extend(certificate.get(), certificate.get(), NID_basic_constraints, "critical,CA:TRUE");
    extend(certificate.get(), certificate.get(), NID_key_usage, "critical,keyCertSign,cRLSign");
    extend(certificate.get(), certificate.get(), NID_subject_key_identifier, "hash");
    return finish(certificate.get(), key.get(), key.get());
}

Credentials make_certificate(const Credentials& authority, const std::vector<std::string>& hosts,
                             Validity validity, const std::string& purposes) {
    const Certificate issuer(
        PEM_read_bio_X509(reader_of(authority.certificate).get(), nullptr, nullptr, nullptr));
    const Key signer(
        PEM_read_bio_PrivateKey(reader_of(authority.key).get(), nullptr, nullptr, nullptr));
    const std::string names = alternative_names(hosts);
    if (issuer == nullptr || signer == nullptr || names.empty()) {
        return {};
    }
    const Key key(EVP_EC_gen("P-256"));
    const Certificate certificate = begin(hosts.front(), validity, key.get());
    X509_set_issuer_name(certificate.get(), X509_get_subject_name(issuer.get()));
    const auto add = [&](int kind, const std::string& value) {
        return extend(certificate.get(), issuer.get(), kind, value);
    };
    const bool done = add(NID_basic_constraints, "critical,CA:FALSE") &&
                      add(NID_key_usage, "critical,digitalSignature") &&
                      add(NID_ext_key_usage, purposes) && add(NID_subject_key_identifier, "hash") &&
                      add(NID_authority_key_identifier, "keyid") &&
                      add(NID_subject_alt_name, names);
    ERR_clear_error();
    return done ? finish(certificate.get(), key.get(), signer.get()) : Credentials{};
}

std::string renew_certificate(const Credentials& authority, const std::string& old,
                              Validity validity) {
    const Certificate certificate(
        PEM_read_bio_X509(reader_of(old).get(), nullptr, nullptr, nullptr));
    const Key signer(
        PEM_read_bio_PrivateKey(reader_of(authority.key).get(), nullptr, nullptr, nullptr));
    if (certificate == nullptr || signer == nullptr ||
        X509_verify(certificate.get(), signer.get()) != 1) {
        return {};
    }
    set_serial_and_dates(certificate, validity);
    X509_sign(certificate.get(), signer.get(), EVP_sha256());
    const Bio text(BIO_new(BIO_s_mem()));
    PEM_write_bio_X509(text.get(), certificate.get());
    return text_in(text.get());
}

std::optional<std::chrono::days> lifetime_of(const std::string& certificate) {
    const Certificate parsed(
        PEM_read_bio_X509(reader_of(certificate).get(), nullptr, nullptr, nullptr));
    int days = 0;
    int seconds = 0;
    if (parsed == nullptr || ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(parsed.get()),
                                            X509_get0_notAfter(parsed.get())) != 1) {
        return std::nullopt;
    }
    return std::chrono::days{days};
}

} // namespace concordat::cli
