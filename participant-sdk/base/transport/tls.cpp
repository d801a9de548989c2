#include "participant-sdk/base/transport/tls.hpp"

#include "participant-sdk/base/transport/session_tickets.hpp"
#include "participant-sdk/base/transport/tls_session.hpp"
#include "participant-sdk/base/transport/tls_state.hpp"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <utility>

namespace concordat::transport {

namespace {

using detail::SslContextPtr;
using detail::TlsState;

// Between two looks at the files.
constexpr std::chrono::seconds look_interval{10};

using State = std::expected<std::shared_ptr<const TlsState>, std::string>;

using Store = std::shared_ptr<X509_STORE>;

struct Authorities {
    Store store;
    std::string fingerprints; // empty: the system's
};

Store make_store() {
    Store store(X509_STORE_new(), &X509_STORE_free);
    // Whoever is named is trusted, be it a root, an intermediate or a server's own certificate.
    X509_STORE_set_flags(store.get(), X509_V_FLAG_PARTIAL_CHAIN);
    return store;
}

std::expected<Authorities, std::string> load_authorities(const std::string& file) {
    if (file.empty()) {
        // More than a hundred certificates: read once for all contexts.
        static const Store of_system = [] {
            Store store = make_store();
            X509_STORE_set_default_paths(store.get());
            return store;
        }();
        return Authorities{of_system, {}};
    }
    Authorities own{make_store(), {}};
    const auto certificates = detail::read_certificates(file);
    if (!certificates) {
        return std::unexpected(certificates.error());
    }
    for (const auto& certificate : *certificates) {
        // Decodes the extensions now. Otherwise the first handshakes do, and OpenSSL orders them by
        // an atomic flag that ThreadSanitizer cannot see.
        X509_check_purpose(certificate.get(), -1, 0);
        ERR_clear_error();
        X509_STORE_add_cert(own.store.get(), certificate.get());
        std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
        unsigned size = 0;
        X509_digest(certificate.get(), EVP_sha256(), digest.data(), &size);
        own.fingerprints.append(digest.begin(), digest.begin() + size);
    }
    return own;
}

SslContextPtr make_context(X509_STORE* authorities) {
    SslContextPtr context(SSL_CTX_new(TLS_method()));
    SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
    SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION);
    // The last of these gives back 34 KiB of each connection that is idle.
    SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE |
                                        SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                        SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_read_ahead(context.get(), 1);
    SSL_CTX_set1_cert_store(context.get(), authorities);
    return context;
}

// Empty, or why OpenSSL refuses it: a key that is too short, for one.
std::string show(const detail::OwnCertificate& own, SSL_CTX* context) {
    bool taken = SSL_CTX_use_certificate(context, own.certificate.get()) == 1 &&
                 SSL_CTX_use_PrivateKey(context, own.key.get()) == 1;
    for (const auto& other : own.others) {
        taken = taken && SSL_CTX_add1_chain_cert(context, other.get()) == 1;
    }
    return taken ? std::string{} : detail::take_openssl_error();
}

State load_state(const TlsFiles& files) {
    auto state = std::make_shared<TlsState>();
    const auto authorities = load_authorities(files.ca_file);
    if (!authorities) {
        return std::unexpected(authorities.error());
    }
    state->authorities = authorities->fingerprints;
    X509_STORE* const store = authorities->store.get();
    state->client = make_context(store);
    SSL_CTX_set_verify(state->client.get(), SSL_VERIFY_PEER, nullptr);
    detail::remember_sessions(state->client.get());
    if (files.certificate_file.empty()) {
        if (!files.key_file.empty()) {
            return std::unexpected(files.key_file + " is a key without a certificate file");
        }
        return state;
    }
    const auto own = detail::read_own_certificate(files.certificate_file, files.key_file);
    if (!own) {
        return std::unexpected(own.error());
    }
    state->server = make_context(store);
    detail::limit_tickets(state->server.get());
    // Suites that authenticate what they encrypt, as scanners ask for; TLS 1.3 has no others.
    SSL_CTX_set_cipher_list(state->server.get(), "ECDHE+AESGCM:ECDHE+CHACHA20");
    SSL_CTX_set1_groups_list(state->server.get(), "X25519:P-256:P-384");
    for (SSL_CTX* const context : {state->server.get(), state->client.get()}) {
        if (const std::string reason = show(*own, context); !reason.empty()) {
            return std::unexpected(files.certificate_file + " cannot be used: " + reason);
        }
    }
    state->own_name = detail::name_in(own->certificate.get());
    state->life = detail::life_of(own->certificate.get());
    state->authority_expiry = detail::authority_expiry(*own, store);
    return state;
}

} // namespace

X509_STORE* TlsState::with_public_authorities() const {
    std::call_once(loads_public_, [this] {
        with_public_ = make_store();
        X509_STORE_set_default_paths(with_public_.get());
        auto* const own = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(client.get()));
        while (const detail::CertificatePtr authority{sk_X509_pop(own)}) {
            X509_STORE_add_cert(with_public_.get(), authority.get());
        }
        sk_X509_free(own);
    });
    return with_public_.get();
}

TlsContext::TlsContext(TlsFiles files, Stamps stamps, std::shared_ptr<const TlsState> state)
    : files_(std::move(files)),
      stamps_(stamps),
      state_(std::move(state)),
      look_again_(std::chrono::steady_clock::now() + look_interval) {}

TlsContext::Stamps TlsContext::stamps_of(const TlsFiles& files) {
    const auto stamp_of = [](const std::string& file) {
        struct stat found{};
        if (file.empty() || ::stat(file.c_str(), &found) != 0) {
            return Stamp{};
        }
        return Stamp{static_cast<std::int64_t>(found.st_dev),
                     static_cast<std::int64_t>(found.st_ino), found.st_size, found.st_mtim.tv_sec,
                     found.st_mtim.tv_nsec};
    };
    return {stamp_of(files.certificate_file), stamp_of(files.key_file), stamp_of(files.ca_file)};
}

std::expected<std::shared_ptr<TlsContext>, std::string> TlsContext::load(const TlsFiles& files) {
    const Stamps stamps = stamps_of(files); // before reading: what changes meanwhile is seen later
    auto state = load_state(files);
    if (!state) {
        return std::unexpected(std::move(state.error()));
    }
    return std::shared_ptr<TlsContext>(new TlsContext(files, stamps, std::move(*state)));
}

std::shared_ptr<TlsContext> TlsContext::of_system() {
    static const std::shared_ptr<TlsContext> context = load({}).value();
    return context;
}

void TlsContext::replace_by(const TlsContext& other) {
    if (&other == this) {
        return;
    }
    const std::scoped_lock lock(mutex_, other.mutex_);
    files_ = other.files_;
    stamps_ = other.stamps_;
    state_ = other.state_;
    problem_ = other.problem_;
}

bool TlsContext::has_certificate() const {
    const std::lock_guard lock(mutex_);
    return state_->server != nullptr;
}

std::optional<TlsContext::Clock::time_point> TlsContext::expiry() const {
    const std::lock_guard lock(mutex_);
    return state_->life.transform([](const CertificateLife& life) { return life.end; });
}

std::optional<TlsContext::Clock::time_point> expiry_in(const std::string& file) {
    std::optional<TlsContext::Clock::time_point> first;
    if (const auto certificates = detail::read_certificates(file)) {
        for (const auto& certificate : *certificates) {
            if (const auto life = detail::life_of(certificate.get())) {
                first = std::min(first.value_or(life->end), life->end);
            }
        }
    }
    return first;
}

bool TlsContext::expires_soon() const {
    const std::lock_guard lock(mutex_);
    return state_->life.transform(&CertificateLife::ends_soon).value_or(false);
}

std::optional<TlsContext::Clock::time_point> TlsContext::authority_expiry() const {
    const std::lock_guard lock(mutex_);
    return state_->authority_expiry;
}

std::string TlsContext::own_name() const {
    const std::lock_guard lock(mutex_);
    return state_->own_name;
}

std::string TlsContext::problem() const {
    const std::lock_guard lock(mutex_);
    return problem_;
}

std::shared_ptr<const TlsState> TlsContext::current() {
    const std::lock_guard lock(mutex_);
    if (const auto now = std::chrono::steady_clock::now(); now >= look_again_) {
        look_again_ = now + look_interval;
        look_at_files();
    }
    return state_;
}

void TlsContext::refresh() {
    const std::lock_guard lock(mutex_);
    look_at_files();
}

void TlsContext::look_at_files() {
    const Stamps stamps = stamps_of(files_);
    if (stamps == stamps_) {
        return;
    }
    // While one of two files is new they do not fit: the next look tries again.
    if (auto state = load_state(files_)) {
        state_ = std::move(*state);
        stamps_ = stamps;
        problem_.clear();
    } else {
        problem_ = std::move(state.error());
    }
}

} // namespace concordat::transport
