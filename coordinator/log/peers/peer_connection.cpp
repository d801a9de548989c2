#include "coordinator/log/peers/peer_connection.hpp"

#include "coordinator/log/encoding/crc32c.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace concordat::log {
namespace {

/// Cleared before each read, so it is small. The rest of a larger frame is read at once.
constexpr std::size_t read_block_bytes = 16UL << 10;
constexpr std::size_t max_write_bytes = 1UL << 20;
/// Larger messages would hold the sender's thread up.
constexpr std::size_t max_direct_bytes = 64UL << 10;
constexpr std::size_t snapshot_piece_bytes = 64UL << 10;
/// What the operating system keeps beyond what is on its way: heartbeats wait behind it.
constexpr std::size_t max_unsent_bytes = 64UL << 10;

} // namespace

// ---------------------------------------------------------------- connection

void PeerConnection::prepare() {
    if (std::exchange(prepared_, true)) {
        return;
    }
    boost::system::error_code ignored;
    socket_.set_option(tcp::no_delay(true), ignored);
    socket_.set_option(asio::socket_base::keep_alive(true), ignored);
    const auto set = [&](int option, int value) {
        static_cast<void>(
            ::setsockopt(socket_.native_handle(), IPPROTO_TCP, option, &value, sizeof value));
    };
    set(TCP_KEEPIDLE, 1); // seconds
    set(TCP_KEEPINTVL, 1);
    set(TCP_USER_TIMEOUT, static_cast<int>(silence_limit_.count()));
    set(TCP_NOTSENT_LOWAT, static_cast<int>(max_unsent_bytes));
}

/// The first reason counts; what follows from closing it does not.
void PeerConnection::ended(const boost::system::error_code& error) {
    if (!end_.empty() || error == asio::error::operation_aborted) {
        return;
    }
    if (tls_ && !tls_->failure().empty()) {
        end_ = tls_->failure();
    } else {
        end_ = error == asio::error::eof ? "closed by the peer" : error.message();
    }
}

template <class Step>
asio::awaitable<std::tuple<boost::system::error_code, std::size_t>>
PeerConnection::finish(Step step) {
    boost::system::error_code error;
    while (true) {
        const std::size_t bytes = step(error);
        if (error != asio::error::would_block) {
            co_return std::tuple{error, bytes};
        }
        std::tie(error) = co_await socket_.async_wait(
            tls_->waits_for_write() ? tcp::socket::wait_write : tcp::socket::wait_read, no_throw);
        if (error || !socket_.is_open()) {
            co_return std::tuple{error ? error : asio::error::operation_aborted, std::size_t{0}};
        }
    }
}

asio::awaitable<PeerConnection::Opened> PeerConnection::shake_hands() {
    const auto [error, nothing] = co_await finish([this](boost::system::error_code& failed) {
        tls_->shake_hands(failed);
        return std::size_t{0};
    });
    if (!error) {
        co_return Opened::tls;
    }
    ended(error);
    co_return tls_->peer_speaks_tls() ? Opened::failed : Opened::plain;
}

asio::awaitable<PeerConnection::Opened> PeerConnection::accept_tls(transport::TlsContext& context) {
    const auto [error] = co_await socket_.async_wait(tcp::socket::wait_read, no_throw);
    char first = 0;
    if (error || ::recv(socket_.native_handle(), &first, 1, MSG_PEEK | MSG_DONTWAIT) != 1) {
        co_return Opened::failed;
    }
    if (!transport::detail::begins_tls(first)) {
        co_return Opened::plain;
    }
    tls_ = transport::detail::TlsSession::accept(
        context.current(), socket_.native_handle(),
        transport::detail::ClientCertificate::required_of_member);
    co_return co_await shake_hands();
}

asio::awaitable<PeerConnection::Opened> PeerConnection::dial_tls(transport::TlsContext& context,
                                                                 const std::string& host) {
    tls_ = transport::detail::TlsSession::connect(context.current(), socket_.native_handle(), host,
                                                  nullptr);
    co_return co_await shake_hands();
}

/// Bytes left unread would reset the connection, and the answer with it.
asio::awaitable<void> PeerConnection::answer_unread(const std::string& bytes) {
    buffer_.resize(max_handshake_bytes);
    co_await socket_.async_read_some(asio::buffer(buffer_), no_throw);
    buffer_.clear();
    co_await write(bytes);
}

asio::awaitable<std::tuple<boost::system::error_code, std::size_t>>
PeerConnection::read_some(asio::mutable_buffer buffer) {
    if (!tls_) {
        co_return co_await socket_.async_read_some(buffer, no_throw);
    }
    co_return co_await finish(
        [this, buffer](boost::system::error_code& error) { return tls_->read(buffer, error); });
}

asio::awaitable<bool> PeerConnection::write(const std::string& bytes) {
    prepare();
    boost::system::error_code error;
    if (!tls_) {
        std::tie(error, std::ignore) =
            co_await asio::async_write(socket_, asio::buffer(bytes), no_throw);
    }
    for (std::size_t sent = 0; tls_ && !error && sent < bytes.size();) {
        const auto rest = asio::buffer(bytes.data() + sent, bytes.size() - sent);
        const auto [failed, count] = co_await finish(
            [this, rest](boost::system::error_code& now) { return tls_->write(rest, now); });
        error = failed;
        sent += count;
    }
    if (error) {
        ended(error);
    }
    co_return !error;
}

std::size_t PeerConnection::write_now(std::string_view bytes) {
    const std::lock_guard lock{closing_};
    const ssize_t count = socket_.is_open() ? ::send(socket_.native_handle(), bytes.data(),
                                                     bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL)
                                            : 0;
    return count > 0 ? static_cast<std::size_t>(count) : 0;
}

asio::awaitable<std::optional<PeerFrame>>
PeerConnection::read_frame(std::size_t max_payload_bytes) {
    std::size_t wanted = frame_header_bytes;
    std::optional<FrameHeader> header;
    while (true) {
        if (buffer_.size() >= wanted && !header) {
            header = decode_frame_header(buffer_, max_payload_bytes);
            if (!header) {
                co_return std::nullopt;
            }
            wanted += header->payload_bytes;
        }
        if (header && buffer_.size() >= wanted) {
            break;
        }
        const std::size_t had = buffer_.size();
        const std::size_t block = std::max(read_block_bytes, wanted - std::min(wanted, had));
        buffer_.resize(had + block);
        const auto [error, count] = co_await read_some(asio::buffer(buffer_.data() + had, block));
        buffer_.resize(had + count);
        if (error) {
            ended(error);
            co_return std::nullopt;
        }
    }
    auto frame = decode_frame(
        *header, std::string_view{buffer_}.substr(frame_header_bytes, header->payload_bytes));
    buffer_.erase(0, wanted);
    if (!frame) {
        co_return std::nullopt;
    }
    co_return std::move(*frame);
}

void PeerConnection::close() {
    if (tls_ && socket_.is_open()) {
        tls_->end();
    }
    const std::lock_guard lock{closing_};
    boost::system::error_code ignored;
    socket_.shutdown(tcp::socket::shutdown_both, ignored);
    socket_.close(ignored);
}

Deadline::Deadline(PeerConnection& connection, std::chrono::milliseconds limit)
    : timer_(std::make_shared<asio::steady_timer>(connection.socket().get_executor(), limit)) {
    timer_->async_wait([timer = timer_, weak = connection.weak_from_this()](
                           const boost::system::error_code& error) {
        const auto late = weak.lock();
        if (!error && late) {
            late->close();
        }
    });
}

// ---------------------------------------------------------------- queue

void SendQueue::push(Message message) {
    const std::size_t bytes = approximate_bytes(message);
    bool wake = false;
    {
        const std::lock_guard lock{mutex_};
        if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
            drop_what_repeats(*append);
        }
        auto* install = std::get_if<InstallSnapshot>(&message.body);
        if (!open_ || (install == nullptr && waiting_bytes_ + bytes > max_bytes_)) {
            return;
        }
        if (install != nullptr) {
            next_snapshot_ = std::move(*install);
            holds_snapshot_ = true;
        } else if (writer_waits_ && plain_connection_ && bytes <= max_direct_bytes) {
            if (send_now(std::move(message))) {
                return;
            }
        } else {
            waiting_bytes_ += bytes;
            messages_.push_back(std::move(message));
        }
        wake = std::exchange(writer_waits_, false);
    }
    if (wake) {
        this->wake();
    }
}

bool SendQueue::send_now(Message message) {
    encode_frame(std::move(message), unsent_);
    unsent_.erase(0, plain_connection_->write_now(unsent_));
    return unsent_.empty();
}

void SendQueue::say(std::string condition) {
    put([&] { condition_ = std::move(condition); });
}

void SendQueue::say_leaving() {
    put([this] { leaving_ = true; });
}

void SendQueue::put(const std::function<void()>& change) {
    bool wake = false;
    {
        const std::lock_guard lock{mutex_};
        if (!open_) {
            return;
        }
        change();
        wake = std::exchange(writer_waits_, false);
    }
    if (wake) {
        this->wake();
    }
}

void SendQueue::wake() {
    asio::post(context_, [this] { wake_.cancel(); });
}

/// Until a peer has answered, the engine sends it the same entries with every heartbeat. On a slow
/// connection they would wait in many copies, and everything else behind them.
void SendQueue::drop_what_repeats(const AppendEntries& next) {
    const Index through = next.previous_index + next.entries.size();
    if (next.previous_index < appended_through_) {
        std::erase_if(messages_, [&](const Message& waiting) {
            const auto* append = std::get_if<AppendEntries>(&waiting.body);
            const bool repeats = append != nullptr &&
                                 append->previous_index >= next.previous_index &&
                                 append->previous_index + append->entries.size() <= through;
            waiting_bytes_ -= repeats ? approximate_bytes(waiting) : 0;
            return repeats;
        });
    }
    appended_through_ = through;
}

void SendQueue::open(std::shared_ptr<PeerConnection> connection) {
    const std::lock_guard lock{mutex_};
    plain_connection_ = connection->has_tls() ? nullptr : std::move(connection);
    ++openings_;
    open_ = true;
}

void SendQueue::close() {
    const std::lock_guard lock{mutex_};
    open_ = false;
    plain_connection_.reset();
    unsent_.clear();
    messages_.clear();
    waiting_bytes_ = 0;
    condition_.reset();
    leaving_ = false;
    next_snapshot_.reset();
    snapshot_.reset();
    holds_snapshot_ = false;
    wake_.cancel();
}

asio::awaitable<std::string> SendQueue::next() {
    std::string bytes;
    while (open_) {
        if (take(bytes)) {
            co_return bytes;
        }
        // The timer never expires; a push or close cancels the wait. Both happen on this thread
        // after writer_waits_ was set, so no wake-up is lost.
        wake_.expires_at(asio::steady_timer::time_point::max());
        co_await wake_.async_wait(no_throw);
    }
    co_return bytes;
}

/// True when something was taken; otherwise the next push wakes the writer.
bool SendQueue::take(std::string& bytes) {
    std::deque<Message> taken;
    {
        const std::lock_guard lock{mutex_};
        bytes += unsent_;
        unsent_.clear();
        if (condition_) {
            encode_frame(Condition{*std::exchange(condition_, std::nullopt)}, bytes);
        }
        if (std::exchange(leaving_, false)) {
            encode_frame(Leaving{}, bytes);
        }
        std::size_t total = 0;
        while (!messages_.empty() && total < max_write_bytes) {
            const std::size_t size = approximate_bytes(messages_.front());
            total += size;
            waiting_bytes_ -= size;
            taken.push_back(std::move(messages_.front()));
            messages_.pop_front();
        }
        if (next_snapshot_) {
            snapshot_ = OutgoingSnapshot{std::move(*next_snapshot_)};
            next_snapshot_.reset();
        }
        if (taken.empty() && !snapshot_ && bytes.empty()) {
            writer_waits_ = true;
            return false;
        }
    }
    for (Message& message : taken) {
        encode_frame(std::move(message), bytes);
    }
    if (snapshot_) {
        take_snapshot_piece(bytes);
    }
    return true;
}

void SendQueue::take_snapshot_piece(std::string& bytes) {
    const std::string& data = *snapshot_->install.data;
    if (!snapshot_->announced) {
        snapshot_->announced = true;
        encode_frame(SnapshotStart{snapshot_->install.term, snapshot_->install.metadata,
                                   data.size(), crc32c(data)},
                     bytes);
    }
    const std::string piece = data.substr(snapshot_->sent_bytes, snapshot_piece_bytes);
    if (!piece.empty()) {
        encode_frame(SnapshotPiece{snapshot_->sent_bytes, piece}, bytes);
        snapshot_->sent_bytes += piece.size();
    }
    if (snapshot_->sent_bytes == data.size()) {
        snapshot_.reset();
        const std::lock_guard lock{mutex_};
        holds_snapshot_ = next_snapshot_.has_value();
    }
}

// ---------------------------------------------------------------- assembly

bool SnapshotAssembly::start(SnapshotStart announcement) {
    if (announcement.data_bytes > max_bytes_) {
        return false;
    }
    announcement_ = std::move(announcement);
    data_.clear(); // grows with what really arrives, not with what was announced
    return true;
}

bool SnapshotAssembly::add(const SnapshotPiece& piece) {
    if (!announcement_ || piece.offset != data_.size() || piece.bytes.empty() ||
        piece.bytes.size() > announcement_->data_bytes - data_.size()) {
        return false;
    }
    data_ += piece.bytes;
    return true;
}

bool SnapshotAssembly::is_complete() const {
    return announcement_ && data_.size() == announcement_->data_bytes;
}

std::optional<SnapshotProgress> SnapshotAssembly::progress() const {
    return announcement_ ? std::optional{SnapshotProgress{data_.size(), announcement_->data_bytes}}
                         : std::nullopt;
}

std::optional<InstallSnapshot> SnapshotAssembly::take() {
    const SnapshotStart announcement = std::move(*announcement_);
    announcement_.reset();
    if (crc32c(data_) != announcement.checksum) {
        return std::nullopt;
    }
    return InstallSnapshot{announcement.term, announcement.metadata,
                           std::make_shared<const std::string>(std::exchange(data_, {}))};
}

} // namespace concordat::log
