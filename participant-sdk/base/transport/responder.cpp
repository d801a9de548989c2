#include "participant-sdk/base/transport/server_connection.hpp"

#include <cstdio>
#include <cstdlib>
#include <utility>

namespace concordat::transport {

namespace {

void require_unused(bool unused) noexcept {
    if (!unused) {
        std::fputs("bug: a request was answered twice\n", stderr);
        std::abort();
    }
}

} // namespace

Responder::Responder(std::shared_ptr<detail::ServerConnection> connection) noexcept
    : connection_(std::move(connection)) {}

Responder& Responder::operator=(Responder&& other) noexcept {
    Responder dropped = std::move(*this);
    connection_ = std::move(other.connection_);
    return *this;
}

Responder::~Responder() {
    if (connection_ != nullptr) {
        connection_->abandon();
    }
}

void Responder::operator()(Response response) {
    require_unused(connection_ != nullptr);
    std::exchange(connection_, nullptr)->respond(std::move(response));
}

StreamWriter Responder::stream(Response response) {
    require_unused(connection_ != nullptr);
    return StreamWriter{std::exchange(connection_, nullptr)->open_stream(std::move(response))};
}

std::shared_ptr<const std::atomic<bool>> Responder::hang_up_flag() const {
    return {connection_, connection_ ? &connection_->has_hung_up : nullptr};
}

StreamWriter::StreamWriter(std::shared_ptr<detail::StreamState> state) noexcept
    : state_(std::move(state)) {}

StreamWriter& StreamWriter::operator=(StreamWriter&& other) noexcept {
    StreamWriter dropped = std::move(*this);
    state_ = std::move(other.state_);
    return *this;
}

StreamWriter::~StreamWriter() {
    close();
}

StreamWriter::Result StreamWriter::write(std::string_view bytes) {
    if (state_ == nullptr) {
        return Result::closed;
    }
    std::shared_ptr<detail::ServerConnection> told;
    {
        const std::lock_guard lock(state_->mutex);
        if (state_->closed || state_->finished) {
            return Result::closed;
        }
        if (bytes.size() > state_->limit_bytes - state_->pending.size()) {
            return Result::full;
        }
        state_->pending.append(bytes);
        if (!std::exchange(state_->announced, true)) {
            told = state_->connection;
        }
    }
    if (told != nullptr) {
        told->stream_ready();
    }
    return Result::accepted;
}

void StreamWriter::close() {
    if (state_ == nullptr) {
        return;
    }
    const std::shared_ptr<detail::StreamState> state = std::move(state_);
    std::shared_ptr<detail::ServerConnection> told;
    std::move_only_function<void()> dropped;
    {
        const std::lock_guard lock(state->mutex);
        dropped = std::exchange(state->on_closed, nullptr);
        if (!state->closed && !std::exchange(state->finished, true)) {
            told = std::exchange(state->connection, nullptr);
        }
    }
    if (told != nullptr) {
        told->stream_ready();
    }
}

bool StreamWriter::closed() const {
    if (state_ == nullptr) {
        return true;
    }
    const std::lock_guard lock(state_->mutex);
    return state_->closed;
}

void StreamWriter::on_closed(std::move_only_function<void()> callback) {
    if (state_ != nullptr) {
        const std::lock_guard lock(state_->mutex);
        if (!state_->closed) {
            state_->on_closed = std::move(callback);
            return;
        }
    }
    callback();
}

} // namespace concordat::transport
