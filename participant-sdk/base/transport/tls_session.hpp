// One TLS connection over a socket that somebody else waits for.
//
// What: reads, writes and shakes hands as far as the socket allows now, and says for what to wait.
// Why not an Asio stream: this way a TLS connection is driven as a plain one is, with writes that
// are tried at once beside a pending read, and blocking, callbacks or coroutines are the owner's.
//
// Threading: one thread at a time. Ownership: refers to the descriptor; after that is closed no
// member may be called but the destructor.
#pragma once

#include "participant-sdk/base/transport/certificate_term.hpp"
#include "participant-sdk/base/transport/peer_certificate.hpp"
#include "participant-sdk/base/transport/tls_state.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/system/error_code.hpp>
#include <sys/types.h>

#include <memory>
#include <string>

namespace concordat::transport::detail {

// The error of a read that got an alert about this side's certificate. With TLS 1.3, a client gets
// that alert only after it has finished its own half of the handshake.
inline constexpr auto certificate_refused = boost::asio::error::access_denied;

// The last session with one server, so that the next connection to it is cheaper.
struct TlsMemory {
    std::shared_ptr<const TlsState> state; // it belongs to
    SslSessionPtr session;
};

// Makes connections of this client context fill their TlsMemory.
void remember_sessions(SSL_CTX* client) noexcept;

// The name under which a client with this certificate is known. See TlsSession::peer_name().
[[nodiscard]] std::string name_in(X509* certificate);

// What a server wants to know of its clients.
enum class ClientCertificate : std::uint8_t { if_given, required_of_member };

class TlsSession {
public:
    using Error = boost::system::error_code;

    // The server's end. A client certificate is checked when there are authorities of our own. One
    // for servers only will do: nodes and services show those that they serve with, and public
    // authorities give no others.
    [[nodiscard]] static std::unique_ptr<TlsSession>
    accept(std::shared_ptr<const TlsState> state, int descriptor, ClientCertificate wanted);
    // The client's end. The server's certificate must name `name`, a host name or an IP.
    [[nodiscard]] static std::unique_ptr<TlsSession> connect(std::shared_ptr<const TlsState> state,
                                                             int descriptor,
                                                             const std::string& name,
                                                             std::shared_ptr<TlsMemory> memory);
    ~TlsSession();
    TlsSession(const TlsSession&) = delete;
    TlsSession& operator=(const TlsSession&) = delete;

    // Lets a client also accept a certificate of the system's CAs. Call it before the handshake.
    void trust_public_authorities();

    // Each of these ends with would_block when it has to wait: see waits_for_write().
    void shake_hands(Error& error);
    std::size_t read(boost::asio::mutable_buffer buffer, Error& error);
    std::size_t write(boost::asio::const_buffer buffer, Error& error);
    [[nodiscard]] bool waits_for_write() const noexcept { return waits_for_write_; }
    // Bytes that the owner has taken from the socket; they must stay until read() has used them.
    void take(boost::asio::const_buffer received) noexcept { received_ = received; }
    // Bytes may have been received that read() has not given yet.
    [[nodiscard]] bool has_buffered() const noexcept {
        return received_.size() > 0 || SSL_has_pending(ssl_.get()) == 1;
    }
    // Says goodbye, if that is possible without waiting.
    void end() noexcept;

    // Something has come, and it was TLS.
    [[nodiscard]] bool peer_speaks_tls() const noexcept {
        return first_byte_ != 0 && begins_tls(first_byte_);
    }
    // Why TLS failed: a sentence for people; empty when the connection just broke.
    [[nodiscard]] const std::string& failure() const noexcept { return failure_; }
    // It went on where an earlier connection was.
    [[nodiscard]] bool is_resumed() const noexcept { return SSL_session_reused(ssl_.get()) == 1; }
    // The name in the peer's checked certificate; empty without one. A certificate for servers only
    // proves nothing but the names of its hosts, so it has no other.
    [[nodiscard]] std::string peer_name() const;
    // Null without a checked one.
    [[nodiscard]] std::shared_ptr<const PeerCertificate> peer_certificate() const;
    [[nodiscard]] CertificateTerm peer_term() const;
    // The peer's checked certificate is for this host name or IP.
    [[nodiscard]] bool peer_is(const std::string& host) const;

private:
    TlsSession(std::shared_ptr<const TlsState> state, SSL_CTX* context, int descriptor);
    static BIO_METHOD* descriptor_method();
    ssize_t receive(char* bytes, std::size_t size) noexcept;
    static int remember(SSL* ssl, SSL_SESSION* session);
    friend void remember_sessions(SSL_CTX* client) noexcept;

    std::size_t conclude(int result, std::size_t bytes, Error& error);
    [[nodiscard]] std::string explain(int result) const;
    // Null without one.
    [[nodiscard]] CertificatePtr checked_certificate() const;

    const std::shared_ptr<const TlsState> state_;
    std::shared_ptr<TlsMemory> memory_;
    const int descriptor_;
    std::string name_; // of the server
    std::string failure_;
    boost::asio::const_buffer received_; // before what the socket has
    SslPtr ssl_;
    bool waits_for_write_ = false;
    bool established_ = false;
    char first_byte_ = 0; // received; 0 before there is one
};

} // namespace concordat::transport::detail
