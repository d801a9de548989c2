// The bytes of a connection, plain or through TLS: everything above is the same code.
//
// A plain stream is its socket, with one branch more per operation. One read and one write may be
// pending at a time, and write_now() may be tried beside a pending read.
//
// Threading: one loop's thread. Ownership: operations that are pending when the stream is closed
// or destroyed end with operation_aborted; they do not touch it any more.
#pragma once

#include "participant-sdk/base/transport/certificate_term.hpp"
#include "participant-sdk/base/transport/io_loop.hpp"
#include "participant-sdk/base/transport/peer_certificate.hpp"
#include "participant-sdk/base/transport/tls.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace concordat::transport::detail {

class TlsChannel;
struct TlsMemory;

class Stream {
public:
    using Error = boost::system::error_code;
    using Parts = std::array<boost::asio::const_buffer, 2>;
    using Transferred = std::move_only_function<void(const Error&, std::size_t)>;
    enum class Opened : std::uint8_t { tls, plain, failed };
    // With the reason for people when it failed.
    using Opening = std::move_only_function<void(Opened, std::string)>;

    explicit Stream(Socket socket) : socket_(std::move(socket)) {}
    ~Stream() { detach(); }
    Stream(const Stream&) = delete;
    Stream& operator=(const Stream&) = delete;

    [[nodiscard]] Socket& socket() noexcept { return socket_; }
    void prepare();

    // The server's end of TLS. `plain` when the client begins with something else: then the stream
    // is as it was.
    void accept_tls(TlsContext& context, Opening opening);
    // The client's end; the server's certificate must name the origin.
    void connect_tls(TlsContext& context, const Origin& origin, std::shared_ptr<TlsMemory> memory,
                     Opening opening);
    // For people: what TLS has to say about an error, or the system.
    [[nodiscard]] std::string explain(const Error& error) const;
    // The name in the peer's checked certificate, if any.
    [[nodiscard]] std::string peer_name() const;
    [[nodiscard]] std::shared_ptr<const PeerCertificate> peer_certificate() const;
    [[nodiscard]] CertificateTerm peer_term() const;

    template <class Handler>
    void async_read_some(boost::asio::mutable_buffer buffer, Handler handler) {
        if (tls_ == nullptr) {
            socket_.async_read_some(buffer, std::move(handler));
        } else {
            read_tls(buffer, std::move(handler));
        }
    }
    template <class Handler>
    void async_write_some(const Parts& parts, Handler handler) {
        if (tls_ == nullptr) {
            socket_.async_write_some(parts, std::move(handler));
        } else {
            write_tls(parts, std::move(handler));
        }
    }
    // As much as goes at once; would_block when nothing does.
    std::size_t write_now(const Parts& parts, Error& error) {
        if (tls_ != nullptr) {
            return write_tls_now(parts, error);
        }
        // One buffer goes out by send(), which the kernel takes cheaper than the gathering
        // sendmsg().
        return parts[1].size() == 0 ? socket_.write_some(parts[0], error)
                                    : socket_.write_some(parts, error);
    }
    // The peer sees the end of what was written; reading goes on.
    void end_sending();
    void close();

private:
    void read_tls(boost::asio::mutable_buffer buffer, Transferred done);
    void write_tls(const Parts& parts, Transferred done);
    std::size_t write_tls_now(const Parts& parts, Error& error);
    void detach() noexcept;

    Socket socket_;
    std::shared_ptr<TlsChannel> tls_;
};

} // namespace concordat::transport::detail
