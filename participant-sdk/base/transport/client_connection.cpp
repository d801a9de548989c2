#include "participant-sdk/base/transport/client_connection.hpp"

#include "participant-sdk/base/transport/keep_alive.hpp"
#include "participant-sdk/base/transport/tls_session.hpp"

#include <algorithm>
#include <utility>

namespace concordat::transport::detail {

namespace {

using boost::system::error_code;

constexpr std::size_t most_interim_answers = 8; // 1xx before the real one

// A connection stays with one server. Only a new one follows a changed DNS record, or gets another
// replica from a load balancer. By default, a connection is reused for one minute.
constexpr int greatest_age_in_idle_timeouts = 3;
// Not zero, so that an overloaded server does not pay for a handshake with every refusal.
constexpr std::chrono::seconds greatest_age_after_server_error{1};

// Whatever becomes of a repetition, the first request may have had its effect.
Client::Callback for_repetition(Client::Callback callback) {
    return [callback = std::move(callback)](Client::Result result) mutable {
        if (result) {
            result->is_of_repetition = true;
        } else {
            result.error().effect = Effect::unknown;
        }
        callback(std::move(result));
    };
}

} // namespace

ClientConnection::ClientConnection(std::shared_ptr<ClientShared> shared, IoLoop& loop,
                                   std::shared_ptr<ClientPool> pool)
    : shared_(std::move(shared)),
      loop_(loop),
      pool_(std::move(pool)),
      in_capacity_(std::max(smallest_buffer_bytes, shared_->options.response_header_limit_bytes)),
      in_(std::make_unique_for_overwrite<char[]>(in_capacity_)) {}

ClientConnection::~ClientConnection() = default;

// ---- connecting ----

void ClientConnection::start() {
    shared_->connections_open.fetch_add(1);
    loop_.deadlines().add(*this);
    // A look-up is late after half of the time. The rest is left to dial the last known addresses.
    loop_.deadlines().set(*this, opened_at_ + shared_->options.connect_timeout / 2);
}

void ClientConnection::connect(std::vector<Endpoint> endpoints) {
    state_ = State::connecting;
    loop_.deadlines().set(*this, opened_at_ + shared_->options.connect_timeout);
    endpoints_ = std::move(endpoints);
    dial();
}

void ClientConnection::dial() {
    dialler_ = std::make_shared<Dialler>(
        loop_, endpoints_,
        [self = shared_from_this()](Dialler::Result result) { self->dialled(std::move(result)); });
    dialler_->start();
}

void ClientConnection::dialled(Dialler::Result result) {
    dialler_ = nullptr;
    if (!result) {
        connect_failed(std::move(result.error()));
        return;
    }
    std::erase(endpoints_, result->endpoint);
    stream_.emplace(std::move(result->socket));
    stream_->prepare();
    if (pool_->origin().tls) {
        open_tls();
    } else {
        ready();
    }
}

void ClientConnection::open_tls() {
    const Origin& origin = pool_->origin();
    const auto& context = shared_->options.tls ? shared_->options.tls : TlsContext::of_system();
    stream_->connect_tls(*context, origin, pool_->tls_memory(),
                         [self = shared_from_this()](Stream::Opened opened, std::string reason) {
                             if (self->state_ != State::connecting) {
                                 return;
                             }
                             if (opened == Stream::Opened::tls) {
                                 self->certificate_ = self->stream_->peer_term().life;
                                 self->ready();
                             } else if (self->endpoints_.empty()) {
                                 self->connect_failed(std::move(reason));
                             } else {
                                 self->dial(); // the other addresses may be better
                             }
                         });
}

void ClientConnection::ready() {
    state_ = State::idle;
    loop_.deadlines().set(*this, Clock::now() + shared_->options.idle_timeout);
    read();
    pool_->on_connected(*this);
}

void ClientConnection::connect_failed(std::string detail) {
    const auto self = shared_from_this();
    const auto pool = pool_;
    close();
    pool->on_connect_failed(*this, {Kind::connect_failed, Effect::none, std::move(detail)});
}

// ---- sending ----

void ClientConnection::begin(Pending pending) {
    pending_ = std::move(pending);
    state_ = State::busy;
    sent_ = 0;
    send_failure_.clear();
    reused_ = exchanges_++ > 0;
    answer_begun_ = false;
    interim_answers_ = 0;
    loop_.deadlines().set(*this, pending_.deadline);
    flush();
}

std::array<boost::asio::const_buffer, 2> ClientConnection::unsent() const noexcept {
    const std::size_t of_head = std::min(sent_, pending_.head.size());
    const std::size_t of_body = sent_ - of_head;
    return {boost::asio::buffer(pending_.head.data() + of_head, pending_.head.size() - of_head),
            boost::asio::buffer(pending_.body.data() + of_body, pending_.body.size() - of_body)};
}

// True when there is nothing to wait for: all sent, or broken.
bool ClientConnection::flush_at_once() {
    while (sent_ < request_size()) {
        error_code error;
        sent_ += stream_->write_now(unsent(), error);
        if (error == boost::asio::error::would_block) {
            return false;
        }
        if (error) {
            stop_sending(error);
            return true;
        }
    }
    return true;
}

// The peer takes no more, and may have said why: that comes by the pending read, or the end.
void ClientConnection::stop_sending(const boost::system::error_code& error) {
    send_failure_ = stream_->explain(error);
}

void ClientConnection::flush() {
    if (flush_at_once()) {
        return;
    }
    write_pending_ = true;
    stream_->async_write_some(
        unsent(), [self = shared_from_this()](const error_code& error, std::size_t bytes) {
            self->write_pending_ = false;
            if (self->state_ != State::busy) {
                return;
            }
            self->sent_ += bytes;
            if (error) {
                self->stop_sending(error);
            } else if (self->sent_ < self->request_size()) {
                self->flush();
            }
        });
}

// ---- receiving ----

void ClientConnection::read() {
    if (read_pending_ || state_ == State::closed) {
        return;
    }
    if (in_begin_ == in_end_) {
        in_begin_ = in_end_ = 0;
    } else if (in_end_ == in_capacity_) {
        std::copy(in_.get() + in_begin_, in_.get() + in_end_, in_.get());
        in_end_ -= in_begin_;
        in_begin_ = 0;
    }
    read_pending_ = true;
    stream_->async_read_some(
        boost::asio::buffer(in_.get() + in_end_, in_capacity_ - in_end_),
        [self = shared_from_this()](const error_code& error, std::size_t bytes) {
            self->read_pending_ = false;
            self->on_read(bytes, error);
        });
}

void ClientConnection::on_read(std::size_t bytes, const error_code& error) {
    if (state_ == State::closed) {
        return;
    }
    if (state_ == State::idle) {
        // The peer has ended the connection, or says something that was not asked: both end it.
        const auto pool = pool_;
        close();
        pool->on_closed(*this);
        return;
    }
    if (error) {
        on_broken(error);
        return;
    }
    in_end_ += bytes;
    answer_begun_ = true;
    parse();
    read();
}

void ClientConnection::parse() {
    bool progress = true;
    while (progress && state_ == State::busy) {
        progress = parser_ ? parse_body() : parse_head();
    }
}

bool ClientConnection::parse_head() {
    const std::string_view bytes = unread();
    if (bytes.empty()) {
        return false;
    }
    if (!pool_->origin().tls && begins_tls(bytes.front())) {
        fail(Kind::bad_response, "the server speaks TLS: use https://");
        return false;
    }
    const auto scanned = scanner_.scan(bytes);
    const std::size_t limit = shared_->options.response_header_limit_bytes;
    if (scanned == HeadScanner::Result::bad_line_ending) {
        fail(Kind::bad_response, "a line of the answer does not end in CR LF");
        return false;
    }
    if (scanned == HeadScanner::Result::incomplete ? bytes.size() >= limit
                                                   : scanner_.head_size() > limit) {
        fail(Kind::response_too_large, "the head of the answer is too large");
        return false;
    }
    if (scanned == HeadScanner::Result::incomplete) {
        return false;
    }
    const std::string_view head = bytes.substr(0, scanner_.head_size());
    response_ = {};
    response_.headers.reserve(head.size(), 8);
    parser_.emplace(response_);
    parser_->header_limit(static_cast<std::uint32_t>(head.size() + 1));
    parser_->body_limit(shared_->options.response_body_limit_bytes);
    parser_->skip(pending_.is_head_request);
    ParseError error;
    const std::size_t used = parser_->feed(head, error);
    if (error == boost::beast::http::error::body_limit && has_sound_framing()) {
        fail_for_large_body();
        return false;
    }
    if ((error && error != boost::beast::http::error::need_more) || used != head.size() ||
        !parser_->is_header_done() || !has_sound_framing()) {
        fail(Kind::bad_response, "the head of the answer is malformed");
        return false;
    }
    in_begin_ += used;
    scanner_.reset();
    if (response_.status < 200) {
        if (response_.status == 101 || ++interim_answers_ > most_interim_answers) {
            fail(Kind::bad_response, "an answer that was not asked for");
            return false;
        }
        parser_.reset();
        return true;
    }
    if (parser_->is_done()) {
        finish();
        return false;
    }
    return true;
}

// What Beast would take in more than one way. It refuses lengths that differ.
bool ClientConnection::has_sound_framing() const {
    const auto encoding = response_.headers.find("transfer-encoding");
    return !encoding || (equals_ignoring_case(*encoding, "chunked") &&
                         response_.headers.count("transfer-encoding") == 1 &&
                         response_.headers.count("content-length") == 0);
}

bool ClientConnection::parse_body() {
    const std::string_view bytes = unread();
    if (bytes.empty()) {
        return false;
    }
    ParseError error;
    const std::size_t used = parser_->feed(bytes, error);
    in_begin_ += used;
    const bool needs_more = error == boost::beast::http::error::need_more;
    if (error == boost::beast::http::error::body_limit) {
        fail_for_large_body();
    } else if ((error && !needs_more) ||
               (needs_more && used == 0 && bytes.size() == in_capacity_)) {
        fail(Kind::bad_response, "the chunked body of the answer is malformed");
    } else if (parser_->is_done()) {
        finish();
    }
    return false;
}

void ClientConnection::on_broken(const error_code& cause) {
    const std::string detail = stream_->explain(cause);
    if (cause == certificate_refused && !reused_ && !answer_begun_) {
        sent_ = 0; // the server has not finished its handshake, so it has read no request
        fail(Kind::connect_failed,
             pool_->origin().host_header() + " requires another client certificate: " + detail);
        return;
    }
    if (cause == boost::asio::error::eof && parser_ && parser_->need_eof()) {
        ParseError error;
        parser_->put_eof(error);
        if (!error) {
            finish();
            return;
        }
    }
    const bool surely_unsent = sent_ == 0;
    const bool may_repeat = shared_->options.retry_on_stale_connection && pending_.idempotent;
    if (reused_ && !answer_begun_ && !pending_.retried && (surely_unsent || may_repeat)) {
        const auto self = shared_from_this();
        const auto pool = pool_;
        Pending again = std::move(pending_);
        if (!surely_unsent) {
            again.callback = for_repetition(std::move(again.callback));
        }
        close();
        pool->on_closed(*this);
        pool->resubmit(std::move(again));
        return;
    }
    fail(Kind::reset, "the connection to " + pool_->origin().host_header() +
                          " ended: " + (send_failure_.empty() ? detail : send_failure_));
}

// ---- the end of an exchange ----

bool ClientConnection::is_too_old() const {
    const auto age = Clock::now() - opened_at_;
    const auto& is_same_elsewhere = shared_->options.is_same_elsewhere;
    return age >= greatest_age_in_idle_timeouts * shared_->options.idle_timeout ||
           (response_.status >= 500 && age >= greatest_age_after_server_error &&
            !(is_same_elsewhere && is_same_elsewhere(response_)));
}

void ClientConnection::finish() {
    const auto self = shared_from_this();
    const auto idle =
        idle_time(response_.headers.find("keep-alive").value_or(""), shared_->options.idle_timeout);
    const bool reusable = shared_->options.keeps_connections && idle.count() > 0 && !is_too_old() &&
                          parser_->keep_alive() && unread().empty() && sent_ == request_size();
    parser_.reset();
    Response response = std::exchange(response_, {});
    response.close = !reusable;
    response.certificate = certificate_;
    response.content_type = std::string{response.headers.find("content-type").value_or("")};
    Client::Callback callback = std::move(pending_.callback);
    pending_.is_abandoned = nullptr;
    if (reusable) {
        state_ = State::idle;
        loop_.deadlines().set(*this, Clock::now() + idle);
        read();
        pool_->on_idle(*this);
    } else {
        const auto pool = pool_;
        close();
        pool->on_closed(*this);
    }
    shared_->complete(std::move(callback), std::move(response));
}

void ClientConnection::fail_for_large_body() {
    const std::string limit = std::to_string(shared_->options.response_body_limit_bytes);
    const auto size = response_.headers.find("content-length");
    std::string detail = "the body of the answer is too large: it has " +
                         (size ? std::string(*size) : "more than " + limit) +
                         " bytes, and the limit is " + limit;
    auto head = std::make_shared<Response>();
    head->status = response_.status;
    head->headers = std::move(response_.headers);
    head->content_type = head->headers.find("content-type").value_or("");
    fail(Kind::response_too_large, std::move(detail), std::move(head));
}

void ClientConnection::fail(Kind kind, std::string detail, std::shared_ptr<const Response> head) {
    const auto self = shared_from_this();
    const auto pool = pool_;
    const Effect effect = sent_ == 0 ? Effect::none : Effect::unknown;
    Client::Callback callback = std::move(pending_.callback);
    close();
    pool->on_closed(*this);
    shared_->complete(std::move(callback), std::unexpected(TransportError{
                                               kind, effect, std::move(detail), std::move(head)}));
}

void ClientConnection::on_deadline(Time now) {
    switch (state_) {
    case State::waiting:
        if (const Time limit = opened_at_ + shared_->options.connect_timeout; now < limit) {
            loop_.deadlines().set(*this, limit);
            pool_->on_look_up_late();
        } else {
            connect_failed("the name " + pool_->origin().host + " was not resolved in time");
        }
        break;
    case State::connecting:
        connect_failed(dialler_ ? dialler_->trouble()
                                : "the TLS handshake with " + pool_->origin().host_header() +
                                      " took too long");
        break;
    case State::idle: {
        const auto self = shared_from_this();
        const auto pool = pool_;
        close();
        pool->on_closed(*this);
        break;
    }
    case State::busy:
        fail(Kind::timed_out, "no answer came from " + pool_->origin().host_header() + " in time");
        break;
    case State::closed:
        break;
    }
}

void ClientConnection::cancel() {
    const auto self = shared_from_this();
    const bool busy = state_ == State::busy;
    const Effect effect = sent_ == 0 ? Effect::none : Effect::unknown;
    Client::Callback callback = std::move(pending_.callback);
    close();
    if (busy) {
        shared_->complete(
            std::move(callback),
            std::unexpected(TransportError{Kind::stopped, effect, "the client was stopped"}));
    }
}

void ClientConnection::cancel_if_abandoned(bool is_pool_full) {
    if (state_ != State::busy || !stream_ || !pending_.is_abandoned ||
        !pending_.is_abandoned(is_pool_full)) {
        return;
    }
    // After an orderly close, the server would keep its end open until it has the answer.
    error_code ignored;
    stream_->socket().set_option(boost::asio::socket_base::linger(true, 0), ignored);
    stream_->socket().close(ignored);
    fail(Kind::stopped, "the request was abandoned");
}

void ClientConnection::discard() {
    close();
}

void ClientConnection::close() {
    if (state_ == State::closed) {
        return;
    }
    state_ = State::closed;
    loop_.deadlines().remove(*this);
    if (const auto dialler = std::exchange(dialler_, nullptr)) {
        dialler->cancel();
    }
    if (stream_) {
        stream_->close();
    }
    pool_ = nullptr;
    // After the current call stack; see ServerConnection::close_now().
    loop_.mailbox()->post([self = shared_from_this()] {
        self->stream_.reset();
        self->shared_->connection_gone();
    });
}

} // namespace concordat::transport::detail
