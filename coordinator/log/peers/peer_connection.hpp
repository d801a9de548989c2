#pragma once

// The pieces of the peer transport that touch a socket: one connection, the queue of what is to be
// sent on it, and the assembly of a snapshot that arrives in pieces. Internal to the transport; the
// only header of this module with Boost in it.
//
// TLS is between PeerConnection and its socket: the frames above know nothing of it.
//
// Threading: the io thread, except PeerConnection::write_now, SendQueue::push and the queue's const
// functions.

#include "coordinator/log/log_types.hpp"
#include "coordinator/log/peers/peer_codec.hpp"
#include "coordinator/log/peers/peer_health.hpp"
#include "participant-sdk/base/transport/tls_session.hpp"

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

namespace concordat::log {

namespace asio = boost::asio;
using tcp = asio::ip::tcp;

/// Completion token: errors come as the first element of a tuple instead of exceptions.
inline constexpr auto no_throw = asio::as_tuple(asio::use_awaitable);

class PeerConnection : public std::enable_shared_from_this<PeerConnection> {
public:
    /// A peer that confirms nothing for `silence_limit`, neither data nor the question whether it
    /// is still there, ends the connection. The question is asked every second, by the operating
    /// system at both ends, whatever version the peer has.
    PeerConnection(tcp::socket socket, std::chrono::milliseconds silence_limit)
        : socket_(std::move(socket)), silence_limit_(silence_limit) {}

    [[nodiscard]] tcp::socket& socket() noexcept { return socket_; }
    /// Before the first frame. `plain`: the peer speaks no TLS; end() says why it failed.
    enum class Opened : std::uint8_t { tls, plain, failed };
    /// As the one that was dialled. After `plain` nothing has been read.
    asio::awaitable<Opened> accept_tls(transport::TlsContext& context);
    /// As the one that dialled this host, for which the peer's certificate must be.
    asio::awaitable<Opened> dial_tls(transport::TlsContext& context, const std::string& host);
    /// False when the peer has shown a certificate for other hosts.
    [[nodiscard]] bool may_be_at(const std::string& host) const {
        return tls_ == nullptr || tls_->peer_is(host);
    }
    /// The peer has ended the connection for a reason of TLS, which end() tells.
    [[nodiscard]] bool is_refused_by_tls() const { return tls_ && !tls_->failure().empty(); }
    /// The first and last word to a peer whose own first word is not looked at.
    asio::awaitable<void> answer_unread(const std::string& bytes);
    /// False when the connection is gone.
    asio::awaitable<bool> write(const std::string& bytes);
    /// Any thread, without TLS, and not during write(). How much the socket takes at once; write()
    /// finds out about errors.
    [[nodiscard]] std::size_t write_now(std::string_view bytes);
    [[nodiscard]] bool has_tls() const noexcept { return tls_ != nullptr; }
    /// Nothing when the connection is gone or sent what does not decode.
    asio::awaitable<std::optional<PeerFrame>> read_frame(std::size_t max_payload_bytes);
    void close();
    /// For people: what ended it. Without an error it was what the peer sent.
    [[nodiscard]] std::string end() const { return end_.empty() ? "nonsense was sent" : end_; }

private:
    void prepare();
    void ended(const boost::system::error_code& error);
    asio::awaitable<Opened> shake_hands();
    /// Repeats a step of TLS until it need not wait. `step(error)` yields a number of bytes.
    template <class Step>
    asio::awaitable<std::tuple<boost::system::error_code, std::size_t>> finish(Step step);
    asio::awaitable<std::tuple<boost::system::error_code, std::size_t>>
    read_some(asio::mutable_buffer buffer);

    tcp::socket socket_;
    std::mutex closing_; ///< write_now() must not meet a descriptor that names another file by now
    std::unique_ptr<transport::detail::TlsSession> tls_; ///< null: plain
    std::chrono::milliseconds silence_limit_;
    bool prepared_ = false;
    std::string buffer_; ///< read and not yet taken
    std::string end_;
};

/// Closes a connection that is not ready in time.
class Deadline {
public:
    Deadline(PeerConnection& connection, std::chrono::milliseconds limit);
    ~Deadline() { met(); }
    Deadline(const Deadline&) = delete;
    Deadline& operator=(const Deadline&) = delete;
    void met() const { timer_->cancel(); }
    [[nodiscard]] bool is_missed() const {
        return timer_->expiry() <= std::chrono::steady_clock::now();
    }

private:
    std::shared_ptr<asio::steady_timer> timer_;
};

/// Messages to one peer, bounded in bytes; what does not fit is dropped.
class SendQueue {
public:
    SendQueue(asio::io_context& context, std::size_t max_bytes)
        : context_(context), wake_(context), max_bytes_(max_bytes) {}

    /// Any thread. Nothing is kept while the connection is down. A small message to an idle
    /// connection leaves in this call: to wake the io thread would cost more than to send it.
    void push(Message message);
    /// The same, for the newest word about this node, which replaces one that waits.
    void say(std::string condition);
    void say_leaving();
    [[nodiscard]] bool is_open() const noexcept { return open_; }
    /// How often it was opened.
    [[nodiscard]] std::uint64_t openings() const noexcept { return openings_; }
    /// A snapshot waits or is being sent.
    [[nodiscard]] bool holds_snapshot() const noexcept { return holds_snapshot_; }
    void open(std::shared_ptr<PeerConnection> connection);
    void close();
    /// Frames of everything that waits (bounded), waiting for something; empty when closed.
    asio::awaitable<std::string> next();

private:
    struct OutgoingSnapshot {
        InstallSnapshot install;
        bool announced = false;
        std::uint64_t sent_bytes = 0;
    };

    /// Changes what waits, unless the connection is down, and wakes the writer.
    void put(const std::function<void()>& change);
    void wake();
    /// False: the writer has to send the rest.
    [[nodiscard]] bool send_now(Message message);
    void drop_what_repeats(const AppendEntries& next);
    bool take(std::string& bytes);
    void take_snapshot_piece(std::string& bytes);

    asio::io_context& context_;
    asio::steady_timer wake_;
    std::size_t max_bytes_;
    std::atomic<bool> open_ = false;
    std::atomic<std::uint64_t> openings_ = 0;
    std::atomic<bool> holds_snapshot_ = false;
    std::mutex mutex_;
    std::shared_ptr<PeerConnection> plain_connection_; ///< null with TLS
    std::string unsent_; ///< the rest of a frame of send_now(), which goes first
    std::deque<Message> messages_;
    std::size_t waiting_bytes_ = 0;
    Index appended_through_ = 0; ///< last entry of the newest AppendEntries that was pushed
    bool writer_waits_ = false;
    std::optional<std::string> condition_;
    bool leaving_ = false;
    std::optional<InstallSnapshot> next_snapshot_;
    std::optional<OutgoingSnapshot> snapshot_; ///< io thread only
};

/// Puts a snapshot together; checks order, sizes and the checksum of the whole.
class SnapshotAssembly {
public:
    explicit SnapshotAssembly(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}

    bool start(SnapshotStart announcement);
    bool add(const SnapshotPiece& piece);
    [[nodiscard]] bool is_complete() const;
    /// Nothing between two snapshots.
    [[nodiscard]] std::optional<SnapshotProgress> progress() const;
    /// Nothing when the checksum is wrong.
    std::optional<InstallSnapshot> take();

private:
    std::uint64_t max_bytes_;
    std::optional<SnapshotStart> announcement_;
    std::string data_;
};

} // namespace concordat::log
