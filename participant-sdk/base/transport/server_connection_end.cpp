// How connections end: after their last answer, in time, and when the server stops.
#include "participant-sdk/base/transport/server_connection.hpp"

#include <algorithm>

namespace concordat::transport::detail {

namespace {

// After the last answer: how long the peer may be silent, and how long it may go on sending, before
// it is cut off. Closing at once would reset the connection and could destroy the answer on its
// way, and many clients read no answer before they have sent everything.
constexpr std::chrono::milliseconds linger_time{2000};
constexpr std::chrono::milliseconds longest_linger{30000};

} // namespace

void ServerConnection::linger() {
    if (peer_ended_ || !stream_) {
        close_now();
        return;
    }
    state_ = State::lingering;
    stream_->end_sending();
    linger_end_ = Clock::now() + longest_linger;
    loop_.deadlines().set(*this, Clock::now() + linger_time);
    in_begin_ = in_end_ = 0;
    // While a read is pending into the old place, its bytes are counted and dropped.
    read();
}

void ServerConnection::go_on_lingering(bool ended) {
    if (ended) {
        close_now();
        return;
    }
    if (!stopping_) {
        loop_.deadlines().set(*this, std::min(Clock::now() + linger_time, linger_end_));
    }
    read();
}

// ---- deadlines ----

void ServerConnection::on_deadline(Time now) {
    switch (state_) {
    case State::opening:
        shared_->timeouts.fetch_add(1, std::memory_order_relaxed);
        close_now();
        break;
    case State::reading_head:
        if (head_begun_) {
            refuse(Kind::header_timeout, 408, "the request head did not arrive in time");
        } else {
            close_now(); // idle: no request, so no answer
        }
        break;
    case State::reading_body:
        check_body_rate(now);
        break;
    case State::handling:
        break;
    case State::writing_continue:
    case State::writing:
    case State::streaming:
        shared_->timeouts.fetch_add(1, std::memory_order_relaxed);
        close_now();
        break;
    case State::lingering:
    case State::closed:
        close_now();
        break;
    }
}

void ServerConnection::check_body_rate(Time now) {
    const std::size_t rate =
        std::max<std::size_t>(shared_->options.body_minimum_bytes_per_second, 1);
    const std::size_t received = body_bytes_ + unread().size();
    const Time due = body_begun_ + shared_->options.body_grace +
                     std::chrono::milliseconds(received * 1000 / rate);
    if (due > now) {
        loop_.deadlines().set(*this, due);
    } else {
        refuse(Kind::body_timeout, 408, "the request body did not arrive in time");
    }
}

void ServerConnection::begin_stop() {
    stopping_ = true;
    switch (state_) {
    case State::opening:
        close_now();
        break;
    case State::reading_head:
        if (!head_begun_) {
            close_now();
        }
        break;
    case State::streaming:
        if (!write_pending_) {
            pump_stream();
        }
        break;
    default:
        break;
    }
}

void ServerConnection::close_now() {
    if (state_ == State::closed) {
        return;
    }
    state_ = State::closed;
    closed_ = true;
    has_hung_up = true;
    loop_.deadlines().remove(*this);
    if (stream_) {
        stream_->close();
    }
    end_stream();
    // After the current call stack: a handler that is running now has returned when the server
    // believes this connection gone. The stream goes with it, also when a Responder is kept longer.
    mailbox_->post([self = shared_from_this()] {
        self->stream_.reset();
        self->shared_->connections[self->loop_.index()].erase(self.get());
        self->shared_->depart(self->remote_address_);
    });
}

} // namespace concordat::transport::detail
