#include "participant-sdk/base/transport/channel.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>

#include <algorithm>
#include <array>
#include <exception>
#include <utility>

namespace concordat::transport::detail {
namespace {

namespace asio = boost::asio;

constexpr asio::use_awaitable_t<Executor> as_task;
// Most requests and answers. TLS takes what is longer from the socket itself.
constexpr std::size_t encrypted_bytes = 4096;

} // namespace

void spawn(IoLoop& loop, Task<> task) {
    asio::co_spawn(loop.context().get_executor(), std::move(task),
                   [](const std::exception_ptr& thrown) {
                       if (thrown) {
                           std::rethrow_exception(thrown);
                       }
                   });
}

Channel::Channel(IoLoop& loop, std::size_t head_limit_bytes)
    : socket_(loop.context()),
      deadline_(loop,
                [this] {
                    is_late_ = true;
                    if (Error ignored; is_opening_) {
                        socket_.cancel(ignored);
                    }
                    wake();
                }),
      head_limit_bytes_(head_limit_bytes),
      in_(std::max(smallest_buffer_bytes, head_limit_bytes)) {}

void Channel::open(Socket socket) {
    tls_ = nullptr;
    socket_ = std::move(socket);
    Error ignored;
    socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
    socket_.non_blocking(true, ignored);
}

// ---- TLS ----

Task<Channel::Error> Channel::wait_for(Socket::wait_type readiness) {
    Error error;
    is_opening_ = true;
    co_await socket_.async_wait(readiness, asio::redirect_error(as_task, error));
    is_opening_ = false;
    co_return is_closed_ || is_late_ ? Error(asio::error::operation_aborted) : error;
}

Task<char> Channel::peek() {
    char first = 0;
    // The wait may end early, by an event for an earlier socket that has just closed.
    for (Error error = asio::error::would_block; error == asio::error::would_block;) {
        error = co_await wait_for(Socket::wait_read);
        if (!error) {
            socket_.receive(asio::buffer(&first, 1), Socket::message_peek, error);
        }
    }
    co_return first;
}

Task<Channel::Error> Channel::shake_hands(std::unique_ptr<TlsSession> session) {
    tls_ = std::move(session);
    encrypted_.resize(encrypted_bytes);
    for (Error error;;) {
        tls_->shake_hands(error);
        if (error != asio::error::would_block) {
            co_return error;
        }
        error = co_await wait_for(tls_->waits_for_write() ? Socket::wait_write : Socket::wait_read);
        if (error) {
            co_return error;
        }
    }
}

std::string Channel::explain(const Error& error) const {
    return tls_ == nullptr || tls_->failure().empty() ? error.message() : tls_->failure();
}

// ---- waiting ----

Task<> Channel::change() {
    receive();
    return asio::async_initiate<const asio::use_awaitable_t<Executor>&, void()>(
        [this](auto resume) { waiting_ = std::move(resume); }, as_task);
}

void Channel::wake() {
    if (auto resume = std::exchange(waiting_, nullptr)) {
        resume();
    }
}

void Channel::set_deadline(Time when) {
    is_late_ = false;
    deadline_.set(is_closed_ ? never : when);
}

// ---- reading ----

void Channel::receive() {
    if (is_receiving_ || end_ || !socket_.is_open()) {
        return;
    }
    in_.consume(std::exchange(used_, 0));
    if (in_.size() == in_.max_size()) {
        return; // pipelined requests beyond the buffer wait in the socket
    }
    is_receiving_ = true;
    const asio::mutable_buffer room =
        in_.prepare(std::min(read_bytes_, in_.max_size() - in_.size()));
    auto done = [self = shared_from_this(), room](const Error& error = {}, std::size_t bytes = 0) {
        self->received(room, error, bytes);
    };
    if (tls_ != nullptr && tls_->has_buffered() && !needs_record_) {
        asio::post(socket_.get_executor(), std::move(done));
    } else {
        socket_.async_read_some(tls_ == nullptr ? room : asio::buffer(encrypted_), std::move(done));
    }
}

void Channel::received(asio::mutable_buffer room, Error error, std::size_t bytes) {
    is_receiving_ = false;
    if (is_closed_) {
        return;
    }
    // Whether an end is orderly is for the session to say.
    if (tls_ != nullptr && (!error || error == asio::error::eof)) {
        if (bytes > 0) {
            tls_->take(asio::buffer(encrypted_, bytes));
        }
        bytes = tls_->read(room, error);
        needs_record_ = error == asio::error::would_block;
    }
    in_.commit(bytes);
    if (bytes == room.size()) {
        read_bytes_ = in_.max_size();
    }
    end_ = error == asio::error::would_block ? Error{} : error;
    wake();
}

Reading Channel::read_head(std::string_view& head) {
    switch (scanner_.scan(unread())) {
    case HeadScanner::Result::incomplete:
        return unread().size() >= head_limit_bytes_ ? Reading::too_large : Reading::incomplete;
    case HeadScanner::Result::bad_line_ending:
        return Reading::malformed;
    case HeadScanner::Result::complete:
        break;
    }
    head = unread().substr(0, std::exchange(scanner_, {}).head_size());
    used_ += head.size();
    return head.size() > head_limit_bytes_ ? Reading::too_large : Reading::complete;
}

// ---- writing ----

void Channel::send(std::string_view head, std::string_view body) {
    head_ = head;
    body_ = body;
    sent_ = 0;
    flush();
}

void Channel::flush() {
    while (is_sending()) {
        const std::size_t of_head = std::min(sent_, head_.size());
        const std::array parts{asio::buffer(head_.substr(of_head)),
                               asio::buffer(body_.substr(sent_ - of_head))};
        Error error;
        if (tls_ != nullptr) {
            sent_ += tls_->write(parts[0].size() > 0 ? parts[0] : parts[1], error);
        } else { // one buffer goes out by send(), which is cheaper than sendmsg()
            sent_ += body_.empty() ? socket_.write_some(parts[0], error)
                                   : socket_.write_some(parts, error);
        }
        if (error == asio::error::would_block) {
            socket_.async_wait(Socket::wait_write,
                               [self = shared_from_this()](const Error& failed) {
                                   self->send_error_ = failed;
                                   self->flush();
                                   self->wake();
                               });
            return;
        }
        send_error_ = error;
    }
}

void Channel::end_sending() {
    if (tls_ != nullptr) {
        tls_->end();
    }
    Error ignored;
    socket_.shutdown(Socket::shutdown_send, ignored);
}

void Channel::reset() {
    Error ignored;
    socket_.set_option(asio::socket_base::linger(true, 0), ignored);
    socket_.close(ignored); // before TLS says goodbye
    close();
}

void Channel::close() {
    if (tls_ != nullptr && socket_.is_open()) {
        tls_->end();
    }
    is_closed_ = true;
    deadline_.cancel();
    Error ignored;
    socket_.close(ignored);
}

} // namespace concordat::transport::detail
