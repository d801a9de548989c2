// What the connections of server and client share: the bytes, plain or through TLS, a deadline,
// and the reading of heads and bodies.
//
// One coroutine owns a channel. It looks at its state, and awaits change() when it can do nothing.
// A read is pending while it waits, whatever it waits for. So it sees the peer's end, or an early
// answer, at once. Writes are tried at once, and go on by themselves.
// Why not beast::tcp_stream and asio::ssl: see ADR 0017.
//
// Threading: one loop's thread. Ownership: pending operations hold it.
#pragma once

#include "participant-sdk/base/transport/deadline.hpp"
#include "participant-sdk/base/transport/head_scanner.hpp"
#include "participant-sdk/base/transport/message_parser.hpp"
#include "participant-sdk/base/transport/tls_session.hpp"

#include <boost/asio/awaitable.hpp>
#include <boost/beast/core/flat_buffer.hpp>

#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace concordat::transport::detail {

template <class Value = void>
using Task = boost::asio::awaitable<Value, Executor>;

// May begin the task inside this call. An exception from it stops the process.
void spawn(IoLoop& loop, Task<> task);

enum class Reading : std::uint8_t { incomplete, complete, too_large, malformed };

class Channel : public std::enable_shared_from_this<Channel> {
public:
    using Error = boost::system::error_code;

    Channel(IoLoop& loop, std::size_t head_limit_bytes);

    // Also in the place of a socket whose handshake has failed.
    void open(Socket socket);
    // The first byte that the peer sends, which stays unread. 0 if none comes by the deadline.
    Task<char> peek();
    // Gives up at the deadline. explain() tells why it has failed.
    Task<Error> shake_hands(std::unique_ptr<TlsSession> session);
    // Null for a plain connection.
    [[nodiscard]] const TlsSession* tls() const noexcept { return tls_.get(); }
    [[nodiscard]] int descriptor() { return socket_.native_handle(); }
    // For people: what TLS has to say about an error, or the system.
    [[nodiscard]] std::string explain(const Error& error) const;

    // Ends when bytes came or went, the connection has ended, the deadline has passed, or by
    // wake().
    Task<> change();
    // The coroutine goes on inside this call, if it waits.
    void wake();
    void set_deadline(Time when);
    [[nodiscard]] bool is_late() const noexcept { return is_late_; }

    [[nodiscard]] std::string_view unread() const noexcept {
        return std::string_view(static_cast<const char*>(in_.data().data()), in_.size())
            .substr(used_);
    }
    void discard_unread() noexcept { used_ = in_.size(); }
    // Why nothing more will come behind unread(); eof if the peer has only ended its side.
    [[nodiscard]] const Error& end() const noexcept { return end_; }
    // Takes a complete head from unread(). The view is valid until change().
    Reading read_head(std::string_view& head);
    // Gives the parser what it takes of unread().
    template <bool is_request>
    Reading read_body(BodyParser<is_request>& parser);

    // Both must stay until nothing is being sent any more.
    void send(std::string_view head, std::string_view body);
    [[nodiscard]] bool is_sending() const noexcept {
        return !is_closed_ && !send_error_ && !is_sent();
    }
    [[nodiscard]] bool is_sent() const noexcept { return sent_ == head_.size() + body_.size(); }
    [[nodiscard]] std::size_t sent() const noexcept { return sent_; }
    [[nodiscard]] const Error& send_error() const noexcept { return send_error_; }
    // The peer sees the end of what was sent; reading goes on.
    void end_sending();

    // The same as close(), but the peer gets a reset.
    void reset();
    // Wakes nobody.
    void close();
    [[nodiscard]] bool is_closed() const noexcept { return is_closed_; }

private:
    Task<Error> wait_for(Socket::wait_type readiness);
    void receive();
    void received(boost::asio::mutable_buffer room, Error error, std::size_t bytes);
    void flush();

    Socket socket_;
    std::unique_ptr<TlsSession> tls_;
    Deadline deadline_;
    std::move_only_function<void()> waiting_; // the coroutine
    bool is_late_ = false;
    bool is_opening_ = false; // the coroutine waits for the socket itself
    bool is_closed_ = false;

    const std::size_t head_limit_bytes_;
    boost::beast::flat_buffer in_;
    std::size_t used_ = 0;          // of in_, which must not move under a pending read
    std::size_t read_bytes_ = 2048; // the whole buffer once a read has needed more
    std::string encrypted_;
    HeadScanner scanner_;
    bool is_receiving_ = false;
    bool needs_record_ = false; // what TLS has buffered is less than a record
    Error end_;

    std::string_view head_;
    std::string_view body_;
    std::size_t sent_ = 0; // of both together
    Error send_error_;
};

template <bool is_request>
Reading Channel::read_body(BodyParser<is_request>& parser) {
    namespace http = boost::beast::http;
    ParseError error;
    if (!parser.is_done() && !unread().empty()) {
        used_ += parser.feed(unread(), error);
    }
    if (error == http::error::body_limit) {
        return Reading::too_large;
    }
    // A chunk header or a trailer that fills the whole buffer never ends.
    if (error && (error != http::error::need_more || unread().size() == in_.max_size())) {
        return Reading::malformed;
    }
    return parser.is_done() ? Reading::complete : Reading::incomplete;
}

} // namespace concordat::transport::detail
