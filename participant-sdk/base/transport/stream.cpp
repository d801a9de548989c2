#include "participant-sdk/base/transport/stream.hpp"

#include "participant-sdk/base/transport/tls_session.hpp"

#include <boost/asio/post.hpp>
#include <sys/socket.h>

namespace concordat::transport::detail {

// A TLS session with the socket that it waits for. Pending operations hold it, so that they find
// out when the stream has gone.
class TlsChannel : public std::enable_shared_from_this<TlsChannel> {
public:
    using Error = Stream::Error;

    TlsChannel(Socket& socket, std::unique_ptr<TlsSession> session)
        : socket_(&socket), session_(std::move(session)) {}

    [[nodiscard]] TlsSession& session() noexcept { return *session_; }
    void detach() noexcept { socket_ = nullptr; }

    // Tries `attempt` as soon as the socket is ready, and again as long as it would block.
    // `done(error, result)` is called on the loop, never inside this call.
    template <class Attempt, class Done>
    void when_ready(Socket::wait_type wanted, Attempt attempt, Done done) {
        socket_->async_wait(wanted, [self = shared_from_this(), attempt = std::move(attempt),
                                     done = std::move(done)](const Error& error) mutable {
            self->run(error, std::move(attempt), std::move(done));
        });
    }
    // The same for a read. What has come is taken from the socket here: to wait first would cost a
    // system call more each time.
    template <class Attempt, class Done>
    void when_received(Attempt attempt, Done done) {
        socket_->async_read_some(
            boost::asio::buffer(received_),
            [self = shared_from_this(), attempt = std::move(attempt),
             done = std::move(done)](const Error& error, std::size_t bytes) mutable {
                self->session_->take(boost::asio::buffer(self->received_, bytes));
                // The session has an opinion of its own about an end.
                const bool ended = error == boost::asio::error::eof;
                self->run(ended ? Error{} : error, std::move(attempt), std::move(done));
            });
    }
    // The same without waiting first.
    template <class Attempt, class Done>
    void soon(Attempt attempt, Done done) {
        boost::asio::post(socket_->get_executor(),
                          [self = shared_from_this(), attempt = std::move(attempt),
                           done = std::move(done)]() mutable {
                              self->run({}, std::move(attempt), std::move(done));
                          });
    }

private:
    template <class Attempt, class Done>
    void run(Error error, Attempt attempt, Done done) {
        if (socket_ == nullptr || error) {
            done(socket_ == nullptr ? Error(boost::asio::error::operation_aborted) : error,
                 std::size_t{0});
            return;
        }
        const std::size_t bytes = attempt(*session_, error);
        if (error == boost::asio::error::would_block) {
            when_ready(session_->waits_for_write() ? Socket::wait_write : Socket::wait_read,
                       std::move(attempt), std::move(done));
        } else {
            done(error, bytes);
        }
    }

    // Most requests and answers; what is longer comes with the next call to the socket.
    static constexpr std::size_t received_bytes = 4096;

    Socket* socket_; // null once the stream is closed
    std::array<char, received_bytes> received_;
    const std::unique_ptr<TlsSession> session_;
};

namespace {

std::size_t shake_hands(TlsSession& session, Stream::Error& error) {
    session.shake_hands(error);
    return 0;
}

std::size_t write_first(TlsSession& session, const Stream::Parts& parts, Stream::Error& error) {
    return session.write(parts[0].size() > 0 ? parts[0] : parts[1], error);
}

} // namespace

void Stream::prepare() {
    Error ignored;
    socket_.set_option(boost::asio::ip::tcp::no_delay(true), ignored);
    socket_.non_blocking(true, ignored);
}

void Stream::accept_tls(TlsContext& context, Opening opening) {
    tls_ = std::make_shared<TlsChannel>(socket_, TlsSession::accept(context.current(),
                                                                    socket_.native_handle(),
                                                                    ClientCertificate::if_given));
    auto look = [descriptor = socket_.native_handle(), looked = false](TlsSession& session,
                                                                       Error& error) mutable {
        if (!std::exchange(looked, true)) {
            char first = 0;
            if (::recv(descriptor, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 1 && !begins_tls(first)) {
                return std::size_t{1};
            }
        }
        return shake_hands(session, error);
    };
    tls_->when_ready(Socket::wait_read, std::move(look),
                     [this, channel = tls_,
                      opening = std::move(opening)](const Error& error, std::size_t plain) mutable {
                         if (plain == 1) {
                             tls_.reset();
                             opening(Opened::plain, {});
                         } else if (error) {
                             opening(Opened::failed, channel->session().failure());
                         } else {
                             opening(Opened::tls, {});
                         }
                     });
}

void Stream::connect_tls(TlsContext& context, const Origin& origin,
                         std::shared_ptr<TlsMemory> memory, Opening opening) {
    const std::string& name =
        origin.certificate_name.empty() ? origin.host : origin.certificate_name;
    auto session =
        TlsSession::connect(context.current(), socket_.native_handle(), name, std::move(memory));
    if (origin.may_be_public) {
        session->trust_public_authorities();
    }
    tls_ = std::make_shared<TlsChannel>(socket_, std::move(session));
    tls_->soon(&shake_hands, [channel = tls_, opening = std::move(opening)](
                                 const Error& error, std::size_t /*bytes*/) mutable {
        opening(error ? Opened::failed : Opened::tls, channel->session().failure());
    });
}

std::string Stream::explain(const Error& error) const {
    const std::string reason = tls_ == nullptr ? std::string{} : tls_->session().failure();
    return reason.empty() ? error.message() : reason;
}

std::string Stream::peer_name() const {
    return tls_ == nullptr ? std::string{} : tls_->session().peer_name();
}

std::shared_ptr<const PeerCertificate> Stream::peer_certificate() const {
    return tls_ == nullptr ? nullptr : tls_->session().peer_certificate();
}

CertificateTerm Stream::peer_term() const {
    return tls_ == nullptr ? CertificateTerm{} : tls_->session().peer_term();
}

void Stream::read_tls(boost::asio::mutable_buffer buffer, Transferred done) {
    const auto read = [buffer](TlsSession& session, Error& error) {
        return session.read(buffer, error);
    };
    if (tls_->session().has_buffered()) {
        tls_->soon(read, std::move(done));
    } else {
        tls_->when_received(read, std::move(done));
    }
}

void Stream::write_tls(const Parts& parts, Transferred done) {
    tls_->when_ready(
        Socket::wait_write,
        [parts](TlsSession& session, Error& error) { return write_first(session, parts, error); },
        std::move(done));
}

std::size_t Stream::write_tls_now(const Parts& parts, Error& error) {
    return write_first(tls_->session(), parts, error);
}

void Stream::end_sending() {
    if (tls_ != nullptr) {
        tls_->session().end();
    }
    Error ignored;
    socket_.shutdown(Socket::shutdown_send, ignored);
}

void Stream::close() {
    if (tls_ != nullptr && socket_.is_open()) {
        tls_->session().end();
    }
    detach();
    Error ignored;
    socket_.close(ignored);
}

void Stream::detach() noexcept {
    if (tls_ != nullptr) {
        tls_->detach();
    }
}

} // namespace concordat::transport::detail
