#include "participant-sdk/base/transport/server_connection.hpp"

#include "participant-sdk/base/transport/serialiser.hpp"

#include <algorithm>
#include <utility>

namespace concordat::transport::detail {

namespace {

using boost::system::error_code;

constexpr ProtocolError too_many_bytes{ProtocolError::Kind::too_many_bytes, 503,
                                       "too many large requests and answers are on their way"};
constexpr std::size_t empty_line_bytes = 2;

std::string head_is_too_large(const ServerOptions& options) {
    return "the URL and headers of the request have more than " +
           std::to_string(options.header_limit_bytes) + " bytes (" +
           std::string(options.header_limit_name) + ")";
}

std::string body_is_too_large(const ServerShared& shared) {
    return "the request body has more than " + std::to_string(shared.limits.body_bytes.load()) +
           " bytes (" + std::string(shared.options.body_limit_name) + ")";
}

constexpr std::string_view continue_line = "HTTP/1.1 100 Continue\r\n\r\n";

// Leaves the path in the target; the URL's host counts instead of the Host field (RFC 9112 §3.2.2).
void split_url(Request& request, std::size_t origin_bytes) {
    const std::string origin = request.target.substr(0, origin_bytes);
    request.headers.set("Host", origin.substr(origin.find("//") + 2));
    request.target.erase(0, origin_bytes);
    if (!request.target.starts_with('/')) {
        request.target.insert(0, 1, '/');
    }
}

} // namespace

ServerConnection::ServerConnection(std::shared_ptr<ServerShared> shared, IoLoop& loop,
                                   Socket socket, std::string remote_address)
    : shared_(std::move(shared)),
      loop_(loop),
      mailbox_(loop.mailbox()),
      stream_(std::in_place, std::move(socket)),
      remote_address_(std::move(remote_address)),
      in_capacity_(std::max(smallest_buffer_bytes, shared_->options.header_limit_bytes)),
      in_(std::make_unique_for_overwrite<char[]>(in_capacity_)) {}

// A handler may have kept the request until now, also when the peer went away long ago.
ServerConnection::~ServerConnection() {
    let_go();
}

void ServerConnection::start() {
    stream_->prepare();
    shared_->connections[loop_.index()].emplace(this, shared_from_this());
    loop_.deadlines().add(*this);
    if (shared_->stopping) {
        close_now();
    } else if (shared_->options.tls != nullptr) {
        open_tls();
    } else {
        await_requests();
    }
}

void ServerConnection::open_tls() {
    state_ = State::opening;
    loop_.deadlines().set(*this, Clock::now() + shared_->limits.header_timeout.load());
    stream_->accept_tls(*shared_->options.tls, [self = shared_from_this()](Stream::Opened opened,
                                                                           const std::string&) {
        if (self->state_ == State::closed) {
            return;
        }
        if (opened == Stream::Opened::failed) {
            self->shared_->protocol_errors.fetch_add(1, std::memory_order_relaxed);
            self->close_now();
        } else if (opened == Stream::Opened::plain && !self->shared_->options.accepts_plain) {
            self->refuse(Kind::bad_framing, 400, "only TLS is spoken here: use https://");
        } else {
            self->peer_identity_ = self->stream_->peer_name();
            self->peer_certificate_ = self->stream_->peer_certificate();
            self->peer_term_ = self->stream_->peer_term();
            self->await_requests();
        }
    });
}

void ServerConnection::await_requests() {
    await_next_request();
    read();
}

void ServerConnection::await_next_request() {
    state_ = State::reading_head;
    std::chrono::milliseconds time = shared_->limits.idle_timeout;
    if (peer_term_.end) {
        const auto left = *peer_term_.end - TlsContext::Clock::now();
        time = std::min(time, std::chrono::ceil<std::chrono::milliseconds>(left));
    }
    loop_.deadlines().set(*this, Clock::now() + time);
}

bool ServerConnection::is_outdated() const {
    return peer_term_.end && peer_term_.is_over(*shared_->options.tls);
}

// ---- reading ----

void ServerConnection::read() {
    if (read_pending_ || peer_ended_ || state_ == State::closed) {
        return;
    }
    if (in_begin_ == in_end_) {
        in_begin_ = in_end_ = 0;
    } else if (in_end_ == in_capacity_ && in_begin_ > 0) {
        std::copy(in_.get() + in_begin_, in_.get() + in_end_, in_.get());
        in_end_ -= in_begin_;
        in_begin_ = 0;
    }
    if (in_end_ == in_capacity_) {
        return; // pipelined requests beyond the buffer wait in the socket
    }
    read_pending_ = true;
    stream_->async_read_some(
        boost::asio::buffer(in_.get() + in_end_, in_capacity_ - in_end_),
        [self = shared_from_this()](const error_code& error, std::size_t bytes) {
            self->read_pending_ = false;
            self->on_read(bytes, error == boost::asio::error::eof,
                          error && error != boost::asio::error::eof);
        });
}

void ServerConnection::on_read(std::size_t bytes, bool ended, bool broken) {
    if (state_ == State::closed) {
        return;
    }
    if (broken) {
        close_now();
        return;
    }
    if (state_ == State::lingering) {
        go_on_lingering(ended);
        return;
    }
    if (ended) {
        peer_ended_ = true;
        has_hung_up = true;
        // A peer that has ended its side may still wait for an answer, but sends no more requests
        // and does not listen to events.
        const bool answer_due = state_ == State::handling || state_ == State::writing;
        if (!answer_due) {
            close_now();
        }
        return;
    }
    in_end_ += bytes;
    advance();
}

// Takes as many steps as the bytes at hand allow. Answers given inside a handler come back here as
// a changed state, not as a recursion.
void ServerConnection::advance() {
    if (advancing_) {
        return;
    }
    advancing_ = true;
    bool progress = true;
    while (progress) {
        switch (state_) {
        case State::reading_head:
            progress = step_head();
            break;
        case State::reading_body:
            progress = step_body();
            break;
        default:
            progress = false;
        }
    }
    advancing_ = false;
    if (peer_ended_ && state_ == State::reading_head) {
        close_now();
    }
    read();
}

bool ServerConnection::step_head() {
    const std::string_view bytes = unread();
    if (bytes.empty()) {
        return false;
    }
    if (!head_begun_ && begins_tls(bytes.front())) {
        refuse(Kind::bad_framing, 400, "no TLS is spoken here: use http://");
        return false;
    }
    if (!head_begun_ && is_outdated()) {
        close_now(); // as an idle one: the client repeats the request on a new connection
        return false;
    }
    switch (scanner_.scan(bytes)) {
    case HeadScanner::Result::incomplete:
        if (bytes.size() >= shared_->options.header_limit_bytes) {
            refuse(Kind::header_too_large, 431, head_is_too_large(shared_->options));
        } else if (!std::exchange(head_begun_, true)) {
            loop_.deadlines().set(*this, Clock::now() + shared_->limits.header_timeout.load());
        }
        return false;
    case HeadScanner::Result::bad_line_ending:
        refuse(Kind::bad_framing, 400, describe(FramingError::bad_line_ending));
        return false;
    case HeadScanner::Result::complete:
        break;
    }
    if (scanner_.head_size() == empty_line_bytes) { // before a request; RFC 9112 §2.2
        in_begin_ += empty_line_bytes;
        scanner_.reset();
        return true;
    }
    if (scanner_.head_size() > shared_->options.header_limit_bytes) {
        refuse(Kind::header_too_large, 431, head_is_too_large(shared_->options));
        return false;
    }
    return accept_head(bytes.substr(0, scanner_.head_size()));
}

bool ServerConnection::accept_head(std::string_view head) {
    const auto framing = check_framing(head, shared_->options.framing);
    if (!framing && framing.error() == FramingError::too_many_fields) {
        refuse(Kind::bad_framing, 400,
               "the request has more than " + std::to_string(shared_->options.framing.max_fields) +
                   " header fields");
        return false;
    }
    if (!framing) {
        refuse(Kind::bad_framing, 400, describe(framing.error()));
        return false;
    }
    framing_ = *framing;
    if (framing_.content_length > shared_->limits.body_bytes) {
        refuse(Kind::body_too_large, 413, body_is_too_large(*shared_));
        return false;
    }
    parser_.emplace(request_);
    parser_->header_limit(static_cast<std::uint32_t>(head.size() + 1));
    parser_->body_limit(shared_->limits.body_bytes.load());
    request_.headers.reserve(head.size(), 12);
    ParseError error;
    const std::size_t used = parser_->feed(head, error);
    const bool complete_head = parser_->is_header_done() && used == head.size();
    if ((error && error != boost::beast::http::error::need_more) || !complete_head) {
        refuse(Kind::bad_framing, 400, "the request head is malformed");
        return false;
    }
    in_begin_ += head.size();
    request_.is_head = omit_body_ = request_.method == "HEAD";
    if (omit_body_) {
        request_.method = "GET";
    }
    only_reads_ = request_.method == "GET";
    if (framing_.origin_bytes > 0) {
        split_url(request_, framing_.origin_bytes);
    }
    request_.remote_address = remote_address_;
    request_.peer_identity = peer_identity_;
    request_.peer_certificate = peer_certificate_;
    if (parser_->is_done()) {
        call_handler();
    } else if (!is_refused_unread()) {
        begin_body();
    }
    return true;
}

bool ServerConnection::is_refused_unread() {
    const bool is_here =
        !framing_.chunked &&
        framing_.content_length <= std::min(unread().size(), largest_copied_body_bytes);
    if (is_here || !shared_->check) {
        return false; // the handler sees it in a moment
    }
    auto refusal = shared_->check(request_);
    held_for_ = request_.caller;
    if (refusal) {
        refusal->close = true;
        begin_answer(std::move(*refusal));
    }
    return refusal.has_value();
}

void ServerConnection::begin_body() {
    body_begun_ = Clock::now();
    body_bytes_ = 0;
    state_ = State::reading_body;
    loop_.deadlines().set(*this, body_begun_ + shared_->options.body_grace);
    if (framing_.expects_continue && unread().empty()) {
        state_ = State::writing_continue;
        out_ = continue_line;
        out_body_.clear();
        out_sent_ = 0;
        flush();
    }
}

bool ServerConnection::step_body() {
    const std::string_view bytes = unread();
    if (bytes.empty()) {
        return false;
    }
    ParseError error;
    const std::size_t used = parser_->feed(bytes, error);
    in_begin_ += used;
    body_bytes_ += used;
    if (error == boost::beast::http::error::body_limit) {
        refuse(Kind::body_too_large, 413, body_is_too_large(*shared_));
        return false;
    }
    const bool needs_more = error == boost::beast::http::error::need_more;
    // A chunk header or a trailer that fills the whole buffer never ends.
    if ((error && !needs_more) || (needs_more && used == 0 && bytes.size() == in_capacity_)) {
        refuse(Kind::bad_framing, 400, "the chunked body is malformed");
        return false;
    }
    if (request_.body.size() > largest_copied_body_bytes && !hold(request_.body.size())) {
        refuse(too_many_bytes.kind, too_many_bytes.status, too_many_bytes.detail);
        return false;
    }
    if (!parser_->is_done()) {
        return false;
    }
    call_handler();
    return true;
}

bool ServerConnection::hold(std::size_t bytes) noexcept {
    if (bytes == held_bytes_) {
        return true;
    }
    std::size_t limit = shared_->limits.buffered_bytes.load(std::memory_order_relaxed);
    if (!held_for_.empty() && shared_->count_for(held_for_, held_bytes_, bytes) < limit / 16) {
        limit += limit / 8;
    }
    const std::size_t others =
        shared_->buffered.fetch_add(bytes - held_bytes_, std::memory_order_relaxed) - held_bytes_;
    if (bytes > held_bytes_ && others > 0 && others + bytes > limit) {
        shared_->buffered.fetch_sub(bytes - held_bytes_, std::memory_order_relaxed);
        shared_->over_budget.fetch_add(1, std::memory_order_relaxed);
        if (!held_for_.empty()) {
            shared_->count_for(held_for_, bytes, held_bytes_);
        }
        return false;
    }
    held_bytes_ = bytes;
    return true;
}

void ServerConnection::call_handler() {
    state_ = State::handling;
    loop_.deadlines().clear(*this);
    parser_.reset();
    scanner_.reset();
    head_begun_ = false;
    ++number_;
    shared_->requests.fetch_add(1, std::memory_order_relaxed);
    Request request = std::exchange(request_, {});
    try {
        shared_->handler(std::move(request), Responder{shared_from_this(), number_});
    } catch (...) {
        // The Responder died with the stack, or lives on with whoever took it: in the first case
        // the request is answered already. A handler's exception is not the connection's.
        return;
    }
}

// ---- answering ----

void ServerConnection::respond(std::uint64_t number, Response response) {
    dispatch([number, response = std::move(response)](ServerConnection& connection) mutable {
        connection.answer(number, std::move(response));
    });
}

void ServerConnection::abandon(std::uint64_t number) {
    dispatch([number](ServerConnection& connection) {
        if (connection.state_ != State::handling || connection.number_ != number) {
            return;
        }
        connection.shared_->protocol_errors.fetch_add(1, std::memory_order_relaxed);
        connection.answer(number, connection.shared_->render(
                                      {Kind::unanswered, 500, "the request was not answered"}));
    });
}

void ServerConnection::answer(std::uint64_t number, Response response) {
    if (state_ == State::handling && number_ == number) {
        begin_answer(std::move(response));
    }
}

void ServerConnection::refuse(Kind kind, int status, std::string_view detail) {
    request_ = {};
    shared_->protocol_errors.fetch_add(1, std::memory_order_relaxed);
    if (kind == Kind::header_timeout || kind == Kind::body_timeout) {
        shared_->timeouts.fetch_add(1, std::memory_order_relaxed);
    }
    Response response = shared_->render({kind, status, detail});
    response.close = true;
    begin_answer(std::move(response));
}

// In the place of the request, which is done with. Who changed something is always told so.
void ServerConnection::make_room_for(Response& response) {
    let_go();
    const std::size_t bytes = omit_body_ ? 0 : response.body.size();
    if (bytes > largest_copied_body_bytes && only_reads_ && !hold(bytes)) {
        response = shared_->render(too_many_bytes);
    }
}

void ServerConnection::begin_answer(Response response) {
    make_room_for(response);
    state_ = State::writing;
    close_after_ = response.close || !framing_.keep_alive || stopping_ || is_outdated() ||
                   shared_->closes_after_answers || (peer_ended_ && unread().empty());
    const ResponseFraming how{.http11 = framing_.http11,
                              .close = close_after_,
                              .stream = false,
                              .date = loop_.http_date()};
    if (!render_head(out_, response, how)) {
        // The owner put a control character or a bad status into the answer: nothing of it is sent.
        response = shared_->render({Kind::unanswered, 500, "the answer could not be rendered"});
        response.headers.clear();
        if (!render_head(out_, response, how)) {
            close_now();
            return;
        }
    }
    out_body_.clear();
    out_sent_ = 0;
    if (!omit_body_ && !is_bodiless(response.status)) {
        if (response.body.size() <= largest_copied_body_bytes) {
            out_.append(response.body);
        } else {
            out_body_ = std::move(response.body);
        }
    }
    flush();
}

// ---- writing ----

std::array<boost::asio::const_buffer, 2> ServerConnection::unsent() const noexcept {
    const std::size_t of_head = std::min(out_sent_, out_.size());
    const std::size_t of_body = out_sent_ - of_head;
    return {boost::asio::buffer(out_.data() + of_head, out_.size() - of_head),
            boost::asio::buffer(out_body_.data() + of_body, out_body_.size() - of_body)};
}

// True when everything is written or the connection is closed.
bool ServerConnection::flush_at_once() {
    const std::size_t total = out_.size() + out_body_.size();
    while (out_sent_ < total) {
        error_code error;
        out_sent_ += stream_->write_now(unsent(), error);
        if (error == boost::asio::error::would_block) {
            return false;
        }
        if (error) {
            close_now();
            return true;
        }
    }
    return true;
}

void ServerConnection::flush() {
    if (flush_at_once()) {
        if (state_ != State::closed) {
            written();
        }
        return;
    }
    loop_.deadlines().set(*this, Clock::now() + shared_->options.write_timeout);
    write_pending_ = true;
    stream_->async_write_some(
        unsent(), [self = shared_from_this()](const error_code& error, std::size_t bytes) {
            self->write_pending_ = false;
            if (self->state_ == State::closed) {
                return;
            }
            if (error) {
                self->close_now();
                return;
            }
            self->on_written(bytes);
        });
}

void ServerConnection::on_written(std::size_t bytes) {
    out_sent_ += bytes;
    if (out_sent_ < out_.size() + out_body_.size()) {
        flush();
        return;
    }
    written();
    advance();
}

// The out buffer is empty again.
void ServerConnection::written() {
    out_body_ = {};
    if (state_ == State::writing) {
        let_go();
    }
    switch (state_) {
    case State::writing_continue:
        state_ = State::reading_body;
        loop_.deadlines().set(*this, Clock::now() + shared_->options.body_grace);
        advance();
        break;
    case State::streaming:
        loop_.deadlines().clear(*this);
        pump_stream();
        break;
    case State::writing:
        finish_exchange();
        break;
    default:
        break;
    }
}

void ServerConnection::finish_exchange() {
    if (close_after_ || stopping_) {
        linger();
        return;
    }
    omit_body_ = false;
    await_next_request();
    advance();
}

} // namespace concordat::transport::detail
