// Reading PEM files as people have them, and saying what is wrong with those that do not serve.
#include "participant-sdk/base/transport/passing_trouble.hpp"
#include "participant-sdk/base/transport/tls_state.hpp"
#include "participant-sdk/base/wire/text_file.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace concordat::transport::detail {

namespace {

using Text = std::expected<std::string, std::string>;
using Times = TlsContext::Clock;

constexpr std::size_t largest_file_bytes = 8UL << 20; // the system's authorities: 0.2 MiB

std::unexpected<std::string> wrong(const std::string& file, const std::string& what) {
    return std::unexpected(file + " " + what);
}

Text read_text(const std::string& file) {
    auto text = wire::read_text_file(file, wire::OtherBytes::kept, largest_file_bytes);
    if (!text) {
        return text;
    }
    if (text->find_first_not_of(" \t\n") == std::string::npos) {
        return std::unexpected(file + std::string(wire::is_empty));
    }
    const std::size_t last_begin = text->rfind("-----BEGIN ");
    if (last_begin == std::string::npos) {
        return wrong(file, "is not PEM: no line starts with -----BEGIN");
    }
    if (text->find("-----END ", last_begin) == std::string::npos) {
        return wrong(file, std::string(is_cut_off) + "its last block does not end");
    }
    return text;
}

bool holds_key(std::string_view text) {
    return text.find("PRIVATE KEY-----") != std::string_view::npos;
}

BioPtr memory_of(const std::string& text) {
    return BioPtr(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::expected<std::vector<CertificatePtr>, std::string>
parse_certificates(const std::string& file, const std::string& text) {
    std::vector<CertificatePtr> certificates;
    const BioPtr memory = memory_of(text);
    ERR_clear_error();
    while (X509* const next = PEM_read_bio_X509(memory.get(), nullptr, nullptr, nullptr)) {
        certificates.emplace_back(next);
    }
    const bool at_the_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    const std::string reason = take_openssl_error();
    if (!at_the_end) {
        return wrong(file, "is damaged: " + reason +
                               ". Each -----BEGIN and -----END needs a line of its own");
    }
    if (certificates.empty() && holds_key(text)) {
        return wrong(file, "holds a private key and no certificate; are the two files exchanged?");
    }
    if (certificates.empty()) {
        return wrong(file, "holds no certificate");
    }
    return certificates;
}

// OpenSSL asks here for the password of a key that has one.
int note_password(char* /*buffer*/, int /*size*/, int /*writing*/, void* asked) {
    *static_cast<bool*>(asked) = true;
    return -1;
}

std::expected<KeyPtr, std::string> parse_key(const std::string& file, const std::string& text) {
    const BioPtr memory = memory_of(text);
    bool has_password = false;
    ERR_clear_error();
    KeyPtr key(PEM_read_bio_PrivateKey(memory.get(), nullptr, &note_password, &has_password));
    const std::string reason = take_openssl_error();
    if (key != nullptr) {
        return key;
    }
    if (has_password) {
        return wrong(file, "is protected by a password; the key is needed without one "
                           "(openssl pkey -in FILE -out NEW)");
    }
    if (holds_key(text)) {
        return wrong(file, "is damaged: " + reason);
    }
    if (text.find("-----BEGIN CERTIFICATE-----") != std::string::npos) {
        return wrong(file, "holds a certificate and no private key; are the two files exchanged?");
    }
    return wrong(file, "holds no private key");
}

Times::time_point time_of(const ASN1_TIME* time) {
    std::tm utc{};
    ASN1_TIME_to_tm(time, &utc);
    // The clock ends in 2262, and a certificate without an end names the year 9999.
    return Times::from_time_t(
        std::clamp<std::time_t>(::timegm(&utc), 0, Times::to_time_t(Times::time_point::max())));
}

std::string date_of(const ASN1_TIME* time) {
    std::tm utc{};
    ASN1_TIME_to_tm(time, &utc);
    std::array<char, 32> text{};
    std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S UTC", &utc);
    return text.data();
}

} // namespace

std::string take_openssl_error() {
    const unsigned long code = ERR_get_error();
    ERR_clear_error();
    const char* const reason = code == 0 ? nullptr : ERR_reason_error_string(code);
    return reason == nullptr ? "unknown reason" : reason;
}

std::expected<std::vector<CertificatePtr>, std::string> read_certificates(const std::string& file) {
    const auto text = read_text(file);
    return text ? parse_certificates(file, *text) : std::unexpected(text.error());
}

std::expected<OwnCertificate, std::string> read_own_certificate(const std::string& certificate_file,
                                                                const std::string& key_file) {
    auto certificates = read_certificates(certificate_file);
    if (!certificates) {
        return std::unexpected(std::move(certificates.error()));
    }
    const std::string& file_of_key = key_file.empty() ? certificate_file : key_file;
    const auto text = read_text(file_of_key);
    if (!text) {
        return std::unexpected(text.error());
    }
    if (key_file.empty() && !holds_key(*text)) {
        return wrong(certificate_file, "holds no private key, and no file is named that does");
    }
    OwnCertificate own;
    auto key = parse_key(file_of_key, *text);
    if (!key) {
        return std::unexpected(std::move(key.error()));
    }
    own.key = std::move(*key);
    const auto found = std::ranges::find_if(*certificates, [&](const CertificatePtr& one) {
        return X509_check_private_key(one.get(), own.key.get()) == 1;
    });
    ERR_clear_error();
    if (found == certificates->end()) {
        return wrong(file_of_key, std::string(not_a_pair) + certificate_file);
    }
    own.certificate = std::move(*found);
    certificates->erase(found);
    own.others = std::move(*certificates);
    const ASN1_TIME* const first = X509_get0_notBefore(own.certificate.get());
    const ASN1_TIME* const last = X509_get0_notAfter(own.certificate.get());
    if (X509_cmp_current_time(first) > 0) {
        return wrong(certificate_file, std::string(not_valid_yet) + date_of(first));
    }
    if (X509_cmp_current_time(last) < 0) {
        return wrong(certificate_file, std::string(not_valid_any_more) + date_of(last));
    }
    return own;
}

std::optional<CertificateLife> life_of(const X509* certificate) {
    if (certificate == nullptr) {
        return std::nullopt;
    }
    return CertificateLife{time_of(X509_get0_notBefore(certificate)),
                           time_of(X509_get0_notAfter(certificate))};
}

std::optional<Times::time_point> authority_expiry(const OwnCertificate& own, X509_STORE* known) {
    const std::unique_ptr<STACK_OF(X509), decltype([](STACK_OF(X509) * all) { sk_X509_free(all); })>
        others(sk_X509_new_null());
    for (const CertificatePtr& other : own.others) {
        sk_X509_push(others.get(), other.get());
    }
    const std::unique_ptr<X509_STORE_CTX, OpensslDeleter<X509_STORE_CTX_free>> search(
        X509_STORE_CTX_new());
    if (X509_STORE_CTX_init(search.get(), known, own.certificate.get(), others.get()) != 1) {
        return std::nullopt;
    }
    // Whether all of it is valid does not matter here: what was found stands in the chain.
    X509_verify_cert(search.get());
    ERR_clear_error();
    return first_expiry(X509_STORE_CTX_get0_chain(search.get()), 1);
}

std::optional<Times::time_point> first_expiry(const STACK_OF(X509) * chain, int from) {
    std::optional<Times::time_point> first;
    for (int i = from; i < sk_X509_num(chain); ++i) {
        const auto end = time_of(X509_get0_notAfter(sk_X509_value(chain, i)));
        first = std::min(first.value_or(end), end);
    }
    return first;
}

} // namespace concordat::transport::detail
