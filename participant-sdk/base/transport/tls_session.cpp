#include "participant-sdk/base/transport/tls_session.hpp"

#include "participant-sdk/base/transport/session_tickets.hpp"

#include <boost/asio/error.hpp>
#include <boost/asio/ip/address.hpp>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace concordat::transport::detail {

namespace {

bool is_ip(const std::string& host) {
    boost::system::error_code error;
    boost::asio::ip::make_address(host, error);
    return !error;
}

std::string text_of(const ASN1_STRING* string) {
    unsigned char* bytes = nullptr;
    const int size = ASN1_STRING_to_UTF8(&bytes, string);
    if (size < 0) {
        return {};
    }
    std::string text(reinterpret_cast<const char*>(bytes), static_cast<std::size_t>(size));
    OPENSSL_free(bytes);
    if (text.find('\0') != std::string::npos) {
        text.clear();
    }
    return text;
}

// The last one is the most specific. In CN=ops-1,CN=Users the first is the folder of all users.
std::string common_name_of(const X509* certificate) {
    X509_NAME* const subject = X509_get_subject_name(certificate);
    int index = -1;
    for (int next = -1; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) >= 0;) {
        index = next;
    }
    return index < 0 ? std::string{}
                     : text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
}

// `type` is GEN_DNS or GEN_URI.
std::string first_alternative_name(X509* certificate, int type) {
    const std::unique_ptr<GENERAL_NAMES, OpensslDeleter<GENERAL_NAMES_free>> names(
        static_cast<GENERAL_NAMES*>(
            X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type == type) {
            return text_of(name->d.ia5);
        }
    }
    return {};
}

// A last dot says that a name is complete. Neither certificates nor RFC 6066 §3 know it.
std::string without_last_dot(std::string host) {
    if (host.ends_with('.')) {
        host.pop_back();
    }
    return host;
}

bool names_host(X509* certificate, const std::string& name) {
    const std::string host = without_last_dot(name);
    return is_ip(host) ? X509_check_ip_asc(certificate, host.c_str(), 0) == 1
                       : X509_check_host(certificate, host.data(), host.size(), 0, nullptr) == 1;
}

class CheckedCertificate final : public PeerCertificate {
public:
    explicit CheckedCertificate(CertificatePtr certificate)
        : certificate_(std::move(certificate)) {}
    [[nodiscard]] bool is_for(const std::string& host) const override {
        return names_host(certificate_.get(), host);
    }

private:
    const CertificatePtr certificate_;
};

// Called for each certificate of a client's chain, and for what is wrong with it.
int take_servers_too(int is_right, X509_STORE_CTX* chain) {
    if (is_right == 1 || X509_STORE_CTX_get_error(chain) != X509_V_ERR_INVALID_PURPOSE) {
        return is_right;
    }
    const bool is_authority = X509_STORE_CTX_get_error_depth(chain) > 0;
    if (X509_check_purpose(X509_STORE_CTX_get0_cert(chain), X509_PURPOSE_SSL_SERVER, 0) != 1 ||
        X509_check_purpose(X509_STORE_CTX_get_current_cert(chain), X509_PURPOSE_SSL_SERVER,
                           is_authority ? 1 : 0) != 1) {
        return 0;
    }
    X509_STORE_CTX_set_error(chain, X509_V_OK);
    return 1;
}

bool is_certificate_alert(unsigned long code) {
    const int alert = ERR_GET_REASON(code) - SSL_AD_REASON_OFFSET;
    return ERR_GET_LIB(code) == ERR_LIB_SSL &&
           ((alert >= SSL_AD_BAD_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN) ||
            alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_CERTIFICATE_REQUIRED);
}

} // namespace

void remember_sessions(SSL_CTX* client) noexcept {
    SSL_CTX_set_session_cache_mode(client, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(client, &TlsSession::remember);
}

int TlsSession::remember(SSL* ssl, SSL_SESSION* session) {
    const auto* const self = static_cast<const TlsSession*>(SSL_get_app_data(ssl));
    if (self->memory_ == nullptr) {
        return 0;
    }
    keep_certificate_end(ssl, session);
    self->memory_->state = self->state_;
    self->memory_->session.reset(session);
    return 1;
}

// OpenSSL's own socket BIO writes in a way that ends the process (SIGPIPE) when the peer has gone.
BIO_METHOD* TlsSession::descriptor_method() {
    static BIO_METHOD* const method = [] {
        BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index(), "descriptor");
        BIO_meth_set_read(made, [](BIO* bio, char* bytes, int size) {
            auto* const self = static_cast<TlsSession*>(BIO_get_data(bio));
            BIO_clear_retry_flags(bio);
            const ssize_t count = self->receive(bytes, static_cast<std::size_t>(size));
            if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
                BIO_set_retry_read(bio);
            }
            if (count > 0 && self->first_byte_ == 0) {
                self->first_byte_ = bytes[0];
            }
            return static_cast<int>(count);
        });
        BIO_meth_set_write(made, [](BIO* bio, const char* bytes, int size) {
            const auto* const self = static_cast<const TlsSession*>(BIO_get_data(bio));
            BIO_clear_retry_flags(bio);
            const ssize_t count = ::send(self->descriptor_, bytes, static_cast<std::size_t>(size),
                                         MSG_DONTWAIT | MSG_NOSIGNAL);
            if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
                BIO_set_retry_write(bio);
            }
            return static_cast<int>(count);
        });
        BIO_meth_set_ctrl(made, [](BIO* /*bio*/, int command, long /*number*/, void* /*object*/) {
            return command == BIO_CTRL_FLUSH ? 1L : 0L;
        });
        return made;
    }();
    return method;
}

ssize_t TlsSession::receive(char* bytes, std::size_t size) noexcept {
    if (received_.size() == 0) {
        return ::recv(descriptor_, bytes, size, MSG_DONTWAIT);
    }
    const std::size_t count = std::min(size, received_.size());
    std::memcpy(bytes, received_.data(), count);
    received_ += count;
    return static_cast<ssize_t>(count);
}

TlsSession::TlsSession(std::shared_ptr<const TlsState> state, SSL_CTX* context, int descriptor)
    : state_(std::move(state)), descriptor_(descriptor), ssl_(SSL_new(context)) {
    BIO* const bio = BIO_new(descriptor_method());
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl_.get(), bio, bio);
    SSL_set_app_data(ssl_.get(), this);
}

TlsSession::~TlsSession() {
    // Without this, OpenSSL takes a connection that ended without a goodbye for an attack, and its
    // session can not be resumed.
    SSL_set_shutdown(ssl_.get(), SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
}

std::unique_ptr<TlsSession> TlsSession::accept(std::shared_ptr<const TlsState> state,
                                               int descriptor, ClientCertificate wanted) {
    SSL_CTX* const context = state->server.get();
    const bool checks = state->has_own_authorities();
    std::unique_ptr<TlsSession> session(new TlsSession(std::move(state), context, descriptor));
    SSL* const ssl = session->ssl_.get();
    SSL_set_accept_state(ssl);
    // A session goes on only where the same was asked of the client.
    const auto port = static_cast<unsigned char>(wanted);
    SSL_set_session_id_context(ssl, &port, sizeof port);
    if (wanted == ClientCertificate::required_of_member) {
        SSL_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
        // A member shows the certificate that it serves with.
        SSL_set_purpose(ssl, X509_PURPOSE_SSL_SERVER);
    } else if (checks) {
        SSL_set_verify(ssl, SSL_VERIFY_PEER, &take_servers_too);
    }
    return session;
}

std::unique_ptr<TlsSession> TlsSession::connect(std::shared_ptr<const TlsState> state,
                                                int descriptor, const std::string& name,
                                                std::shared_ptr<TlsMemory> memory) {
    SSL_CTX* const context = state->client.get();
    std::unique_ptr<TlsSession> session(new TlsSession(std::move(state), context, descriptor));
    SSL* const ssl = session->ssl_.get();
    session->name_ = without_last_dot(name);
    const char* const host = session->name_.c_str();
    SSL_set_connect_state(ssl);
    if (is_ip(session->name_)) {
        X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host);
    } else {
        SSL_set1_host(ssl, host);
        SSL_set_tlsext_host_name(ssl, host);
    }
    if (memory != nullptr && memory->session != nullptr && memory->state == session->state_ &&
        !is_over(memory->session.get())) {
        // A resumed session would hide that the server has renewed its certificate.
        const auto life = life_of(SSL_SESSION_get0_peer(memory->session.get()));
        if (life && !life->ends_soon()) {
            SSL_set_session(ssl, memory->session.get());
        }
    }
    session->memory_ = std::move(memory);
    return session;
}

void TlsSession::trust_public_authorities() {
    if (state_->has_own_authorities()) {
        SSL_set1_verify_cert_store(ssl_.get(), state_->with_public_authorities());
    }
}

void TlsSession::shake_hands(Error& error) {
    ERR_clear_error();
    const int result = SSL_do_handshake(ssl_.get());
    if (result != 1) {
        failure_ = explain(result);
    }
    conclude(result, 0, error);
    established_ = !error;
}

std::size_t TlsSession::read(boost::asio::mutable_buffer buffer, Error& error) {
    std::size_t bytes = 0;
    ERR_clear_error();
    const int result = SSL_read_ex(ssl_.get(), buffer.data(), buffer.size(), &bytes);
    return conclude(result, bytes, error);
}

std::size_t TlsSession::write(boost::asio::const_buffer buffer, Error& error) {
    std::size_t bytes = 0;
    ERR_clear_error();
    const int result = SSL_write_ex(ssl_.get(), buffer.data(), buffer.size(), &bytes);
    return conclude(result, bytes, error);
}

std::size_t TlsSession::conclude(int result, std::size_t bytes, Error& error) {
    error.clear();
    if (result > 0) {
        return bytes;
    }
    const int system_error = errno;
    switch (SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_WANT_READ:
        waits_for_write_ = false;
        error = boost::asio::error::would_block;
        break;
    case SSL_ERROR_WANT_WRITE:
        waits_for_write_ = true;
        error = boost::asio::error::would_block;
        break;
    case SSL_ERROR_ZERO_RETURN:
        error = boost::asio::error::eof;
        break;
    case SSL_ERROR_SYSCALL:
        established_ = false;
        error =
            Error(system_error == 0 ? ECONNRESET : system_error, boost::system::system_category());
        break;
    default:
        established_ = false;
        error = is_certificate_alert(ERR_peek_error()) ? certificate_refused
                                                       : boost::asio::error::connection_aborted;
        if (failure_.empty()) { // with TLS 1.3 a server refuses a client after it has begun to talk
            failure_ = "TLS failed: " + take_openssl_error();
        }
    }
    ERR_clear_error();
    return 0;
}

std::string TlsSession::explain(int result) const {
    const int kind = SSL_get_error(ssl_.get(), result);
    if (kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE) {
        return {};
    }
    if (first_byte_ != 0 && !begins_tls(first_byte_)) {
        return "the other side speaks no TLS";
    }
    const long verified = SSL_get_verify_result(ssl_.get());
    if (verified != X509_V_OK) {
        const std::string whose = name_.empty() ? "the client" : name_;
        return "the certificate of " + whose +
               " is refused: " + X509_verify_cert_error_string(verified);
    }
    const unsigned long code = ERR_peek_error();
    const char* const reason = code == 0 ? nullptr : ERR_reason_error_string(code);
    return reason == nullptr ? "the other side ended the TLS handshake"
                             : std::string("the TLS handshake failed: ") + reason;
}

void TlsSession::end() noexcept {
    if (std::exchange(established_, false)) {
        ERR_clear_error();
        SSL_shutdown(ssl_.get());
        ERR_clear_error();
    }
}

CertificatePtr TlsSession::checked_certificate() const {
    CertificatePtr certificate(SSL_get1_peer_certificate(ssl_.get()));
    return SSL_get_verify_result(ssl_.get()) == X509_V_OK ? std::move(certificate) : nullptr;
}

std::string TlsSession::peer_name() const {
    const CertificatePtr certificate = checked_certificate();
    return certificate == nullptr ? std::string{} : name_in(certificate.get());
}

std::string name_in(X509* certificate) {
    const bool is_for_clients = X509_check_purpose(certificate, X509_PURPOSE_SSL_CLIENT, 0) == 1;
    std::string name = common_name_of(certificate);
    if (name.empty() || !(is_for_clients || names_host(certificate, name))) {
        name = first_alternative_name(certificate, GEN_DNS);
    }
    return name.empty() && is_for_clients ? first_alternative_name(certificate, GEN_URI) : name;
}

CertificateTerm TlsSession::peer_term() const {
    return {certificate_end(ssl_.get()), state_, life_of(SSL_get0_peer_certificate(ssl_.get()))};
}

std::shared_ptr<const PeerCertificate> TlsSession::peer_certificate() const {
    CertificatePtr certificate = checked_certificate();
    return certificate == nullptr ? nullptr
                                  : std::make_shared<CheckedCertificate>(std::move(certificate));
}

bool TlsSession::peer_is(const std::string& host) const {
    const CertificatePtr certificate = checked_certificate();
    return certificate != nullptr && names_host(certificate.get(), host);
}

} // namespace concordat::transport::detail
