#include "participant-sdk/base/transport/server_connection.hpp"

#include "participant-sdk/base/transport/serialiser.hpp"

#include <algorithm>
#include <utility>

namespace concordat::transport::detail {

namespace {

constexpr ProtocolError too_many_bytes{ProtocolError::Kind::too_many_bytes, 503,
                                       "too many large requests and answers are on their way"};

// After the last answer: how long the peer may be silent, and how long it may go on sending, before
// it is cut off. Closing at once would reset the connection and could destroy the answer on its
// way, and many clients read no answer before they have sent everything.
constexpr std::chrono::milliseconds linger_time{2000};
constexpr std::chrono::milliseconds longest_linger{30000};

std::string head_is_too_large(const ServerOptions& options) {
    return "the URL and headers of the request have more than " +
           std::to_string(options.header_limit_bytes) + " bytes (" +
           std::string(options.header_limit_name) + ")";
}

std::string body_is_too_large(const ServerShared& shared) {
    return "the request body has more than " + std::to_string(shared.limits.body_bytes.load()) +
           " bytes (" + std::string(shared.options.body_limit_name) + ")";
}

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
                                   std::string remote_address)
    : shared_(std::move(shared)),
      loop_(loop),
      mailbox_(loop.mailbox()),
      remote_address_(std::move(remote_address)),
      held_(*shared_) {}

void ServerConnection::start(Socket socket) {
    channel_ = std::make_shared<Channel>(loop_, shared_->options.header_limit_bytes);
    channel_->open(std::move(socket));
    if (shared_->stopping) {
        channel_->close();
    }
    shared_->connections[loop_.index()].insert(shared_from_this());
    spawn(loop_, serve(shared_from_this()));
}

Task<> ServerConnection::serve(std::shared_ptr<ServerConnection> self) {
    if (self->shared_->options.tls != nullptr && self->is_open()) {
        co_await self->open_tls();
    }
    while (self->is_open() && !self->close_after_) {
        if (!self->answer_) {
            co_await self->take_request();
        }
        if (self->answer_ && self->is_open() && self->event_stream_) {
            co_await self->write_stream(*self->answer_);
        } else if (self->answer_ && self->is_open()) {
            self->send_answer(*self->answer_);
            if (self->channel_->is_sending()) {
                co_await self->finish_sending();
            }
            self->held_.let_go();
        }
        self->answer_.reset();
        self->close_after_ = self->close_after_ || self->stopping_;
    }
    co_await self->linger();
    self->channel_->close();
    self->has_hung_up = true;
    self->end_stream();
    // After the current call stack: a handler that is running now has returned when the server
    // believes this connection gone.
    self->mailbox_->post([self] {
        self->channel_ = nullptr;
        self->shared_->connections[self->loop_.index()].erase(self);
        self->shared_->depart(self->remote_address_);
    });
}

Task<> ServerConnection::open_tls() {
    const ServerOptions& options = shared_->options;
    is_opening_ = true;
    channel_->set_deadline(Clock::now() + shared_->limits.header_timeout.load());
    const char first = co_await channel_->peek();
    Channel::Error error;
    if (begins_tls(first)) {
        error = co_await channel_->shake_hands(TlsSession::accept(
            options.tls->current(), channel_->descriptor(), ClientCertificate::if_given));
    }
    is_opening_ = false;
    if (channel_->is_closed()) {
        co_return; // the server stops
    }
    if (channel_->is_late()) {
        give_up();
    } else if (error || first == 0) {
        ++shared_->protocol_errors;
        channel_->close();
    } else if (const TlsSession* const tls = channel_->tls()) {
        peer_identity_ = tls->peer_name();
        peer_certificate_ = tls->peer_certificate();
        peer_term_ = tls->peer_term();
    } else if (!options.accepts_plain) {
        refuse(Kind::bad_framing, 400, "only TLS is spoken here: use https://");
    }
}

bool ServerConnection::is_open() {
    const Channel::Error& end = channel_->end();
    if (channel_->send_error() || (end && end != boost::asio::error::eof)) {
        channel_->close();
    }
    if (end) {
        has_hung_up = true;
    }
    return !channel_->is_closed();
}

bool ServerConnection::is_outdated() const {
    return peer_term_.end && peer_term_.is_over(*shared_->options.tls);
}

bool ServerConnection::refuse(Kind kind, int status, std::string_view detail) {
    request_ = {};
    ++shared_->protocol_errors;
    if (kind == Kind::header_timeout || kind == Kind::body_timeout) {
        ++shared_->timeouts;
    }
    answer_ = shared_->render({kind, status, detail});
    answer_->close = true;
    return false;
}

void ServerConnection::give_up() {
    ++shared_->timeouts;
    channel_->close();
}

// ---- reading ----

Task<> ServerConnection::take_request() {
    omit_body_ = false;
    std::string_view head;
    bool is_read = co_await read_head(head);
    RequestParser parser(request_);
    is_read = is_read && accept_head(head, parser);
    if (is_read && !parser.is_done()) {
        is_read = co_await read_body(parser);
    }
    if (!is_read) {
        co_return;
    }
    channel_->set_deadline(never);
    shared_->requests.fetch_add(1, std::memory_order_relaxed);
    try {
        shared_->handler(std::exchange(request_, {}), Responder{shared_from_this()});
    } catch (...) { // NOLINT(bugprone-empty-catch): a handler's exception is not the connection's
        // The Responder died with the stack and has answered, or lives on with whoever took it.
    }
    while (is_open() && !answer_) {
        co_await channel_->change();
    }
}

Task<bool> ServerConnection::read_head(std::string_view& head) {
    std::chrono::milliseconds idle = shared_->limits.idle_timeout;
    if (peer_term_.end) {
        const auto left = *peer_term_.end - TlsContext::Clock::now();
        idle = std::min(idle, std::chrono::ceil<std::chrono::milliseconds>(left));
    }
    channel_->set_deadline(Clock::now() + idle);
    for (bool has_begun = false; is_open();) {
        const bool begins = !has_begun && !channel_->unread().empty();
        if (begins && begins_tls(channel_->unread().front())) {
            co_return refuse(Kind::bad_framing, 400, "no TLS is spoken here: use http://");
        }
        if (begins && is_outdated()) {
            break; // as an idle one: the client repeats the request on a new connection
        }
        switch (channel_->read_head(head)) {
        case Reading::complete:
            if (head == "\r\n") { // before a request; RFC 9112 §2.2
                continue;
            }
            co_return true;
        case Reading::too_large:
            co_return refuse(Kind::header_too_large, 431, head_is_too_large(shared_->options));
        case Reading::malformed:
            co_return refuse(Kind::bad_framing, 400, describe(FramingError::bad_line_ending));
        case Reading::incomplete:
            break;
        }
        if (begins) {
            has_begun = true;
            channel_->set_deadline(Clock::now() + shared_->limits.header_timeout.load());
        }
        if (channel_->end() || (!has_begun && (stopping_ || channel_->is_late()))) {
            break; // no request, so no answer
        }
        if (channel_->is_late()) {
            co_return refuse(Kind::header_timeout, 408, "the request head did not arrive in time");
        }
        co_await channel_->change();
    }
    channel_->close();
    co_return false;
}

bool ServerConnection::accept_head(std::string_view head, RequestParser& parser) {
    const auto framing = check_framing(head, shared_->options.framing);
    if (!framing && framing.error() == FramingError::too_many_fields) {
        return refuse(Kind::bad_framing, 400,
                      "the request has more than " +
                          std::to_string(shared_->options.framing.max_fields) + " header fields");
    }
    if (!framing) {
        return refuse(Kind::bad_framing, 400, describe(framing.error()));
    }
    framing_ = *framing;
    if (framing_.content_length > shared_->limits.body_bytes) {
        return refuse(Kind::body_too_large, 413, body_is_too_large(*shared_));
    }
    if (parser.parse_head(head, shared_->limits.body_bytes)) {
        return refuse(Kind::bad_framing, 400, "the request head is malformed");
    }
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
    return parser.is_done() || passes_check();
}

bool ServerConnection::passes_check() {
    const bool is_here =
        !framing_.chunked &&
        framing_.content_length <= std::min(channel_->unread().size(), largest_copied_body_bytes);
    if (is_here || !shared_->check) {
        return true; // the handler sees it in a moment
    }
    answer_ = shared_->check(request_);
    held_.charge_to(request_.caller);
    if (answer_) {
        answer_->close = true;
    }
    return !answer_;
}

Task<bool> ServerConnection::read_body(RequestParser& parser) {
    const ServerOptions& options = shared_->options;
    if (framing_.expects_continue && channel_->unread().empty()) {
        channel_->send("HTTP/1.1 100 Continue\r\n\r\n", {});
        co_await finish_sending();
    }
    const Time grace_end = Clock::now() + options.body_grace;
    while (is_open()) {
        const Reading reading = channel_->read_body(parser);
        if (reading == Reading::too_large) {
            co_return refuse(Kind::body_too_large, 413, body_is_too_large(*shared_));
        }
        if (reading == Reading::malformed) {
            co_return refuse(Kind::bad_framing, 400, "the chunked body is malformed");
        }
        const std::size_t bytes = request_.body.size();
        if (bytes > largest_copied_body_bytes && !held_.hold(bytes)) {
            co_return refuse(too_many_bytes.kind, too_many_bytes.status, too_many_bytes.detail);
        }
        if (reading == Reading::complete) {
            co_return true;
        }
        const std::size_t rate = std::max<std::size_t>(options.body_minimum_bytes_per_second, 1);
        const Time due = grace_end + std::chrono::milliseconds(bytes * 1000 / rate);
        if (channel_->end()) {
            break;
        }
        if (channel_->is_late() && due <= Clock::now()) {
            co_return refuse(Kind::body_timeout, 408, "the request body did not arrive in time");
        }
        channel_->set_deadline(due);
        co_await channel_->change();
    }
    channel_->close();
    co_return false;
}

// ---- what others say ----

template <class Function>
bool ServerConnection::tell(Function function) {
    auto run = [self = shared_from_this(), function = std::move(function)]() mutable {
        function();
        if (self->channel_ != nullptr) {
            self->channel_->wake();
        }
    };
    if (IoLoop::current() != &loop_) {
        return mailbox_->post(std::move(run));
    }
    run();
    return true;
}

void ServerConnection::respond(Response response) {
    tell([this, response = std::move(response)]() mutable { answer_ = std::move(response); });
}

void ServerConnection::abandon() {
    tell([this] {
        if (channel_ != nullptr && !channel_->is_closed()) {
            ++shared_->protocol_errors;
            answer_ = shared_->render({Kind::unanswered, 500, "the request was not answered"});
        }
    });
}

std::shared_ptr<StreamState> ServerConnection::open_stream(Response head) {
    auto stream = std::make_shared<StreamState>();
    stream->limit_bytes = shared_->options.stream_buffer_bytes;
    stream->connection = shared_from_this();
    const bool is_told = tell([this, stream, head = std::move(head)]() mutable {
        event_stream_ = stream;
        answer_ = std::move(head);
        if (channel_ == nullptr || channel_->is_closed()) {
            end_stream();
        }
    });
    if (!is_told) {
        stream->closed = true;
    }
    return stream;
}

void ServerConnection::stream_ready() {
    tell([] {});
}

void ServerConnection::begin_stop() {
    stopping_ = true;
    if (is_opening_) {
        channel_->close();
    }
    channel_->wake();
}

void ServerConnection::close_now() {
    channel_->close();
    channel_->wake();
}

// ---- writing ----

void ServerConnection::send_answer(Response& response) {
    // In the place of the request, which is done with. Who changed something is always told so.
    held_.let_go();
    const std::size_t bytes = omit_body_ ? 0 : response.body.size();
    if (bytes > largest_copied_body_bytes && only_reads_ && !held_.hold(bytes)) {
        response = shared_->render(too_many_bytes);
    }
    close_after_ = response.close || !framing_.keep_alive || stopping_ || is_outdated() ||
                   shared_->closes_after_answers || (channel_->end() && channel_->unread().empty());
    const ResponseFraming how{.http11 = framing_.http11,
                              .close = close_after_,
                              .stream = false,
                              .date = loop_.http_date()};
    if (!render_head(out_, response, how)) {
        // The owner put a control character or a bad status into the answer: nothing of it is sent.
        response = shared_->render({Kind::unanswered, 500, "the answer could not be rendered"});
        response.headers.clear();
        if (!render_head(out_, response, how)) {
            channel_->close();
        }
    }
    std::string_view body = response.body;
    if (omit_body_ || is_bodiless(response.status)) {
        body = {};
    } else if (body.size() <= largest_copied_body_bytes) {
        out_.append(std::exchange(body, {}));
    }
    channel_->send(out_, body);
}

Task<> ServerConnection::write_stream(const Response& head) {
    close_after_ = head.close || !framing_.keep_alive || !framing_.http11;
    const ResponseFraming how{.http11 = framing_.http11,
                              .close = close_after_,
                              .stream = true,
                              .date = loop_.http_date()};
    held_.let_go();
    std::string out;
    if (stopping_ || !render_head(out, head, how)) {
        channel_->close();
    }
    // A peer that ends its side from now on does not listen to events any more.
    const bool had_ended = channel_->end().failed();
    bool is_last = omit_body_;
    while (!is_last && is_open()) {
        if (out.empty()) {
            co_await channel_->change();
        } else {
            channel_->send(out, {});
            co_await finish_sending();
        }
        is_last = take_from_stream(out);
        if (channel_->end() && !had_ended) {
            channel_->close();
        }
    }
    end_stream();
    channel_->send(out, {});
    co_await finish_sending();
}

// Puts what waits into `out` as one chunk. At the end it adds the last chunk, and returns true.
bool ServerConnection::take_from_stream(std::string& out) {
    out.clear();
    bool is_last = stopping_ || is_outdated();
    {
        const std::lock_guard lock(event_stream_->mutex);
        out.swap(event_stream_->pending);
        is_last = is_last || event_stream_->finished;
        event_stream_->announced = false;
    }
    if (framing_.http11) {
        out = (out.empty() ? "" : as_chunk(out)) + (is_last ? as_chunk("") : "");
    }
    return is_last;
}

void ServerConnection::end_stream() noexcept {
    const std::shared_ptr<StreamState> stream = std::exchange(event_stream_, nullptr);
    if (stream == nullptr) {
        return;
    }
    std::shared_ptr<ServerConnection> released;
    std::move_only_function<void()> told;
    {
        const std::lock_guard lock(stream->mutex);
        stream->closed = true;
        released = std::exchange(stream->connection, nullptr);
        told = std::exchange(stream->on_closed, nullptr);
    }
    if (told) {
        told();
    }
}

Task<> ServerConnection::finish_sending() {
    for (std::size_t sent = SIZE_MAX; is_open() && channel_->is_sending();) {
        if (std::exchange(sent, channel_->sent()) != channel_->sent()) {
            channel_->set_deadline(Clock::now() + shared_->options.write_timeout);
        } else if (channel_->is_late()) {
            give_up();
            break;
        }
        co_await channel_->change();
    }
    channel_->set_deadline(never);
}

Task<> ServerConnection::linger() {
    if (!is_open()) {
        co_return;
    }
    channel_->end_sending();
    const Time last = Clock::now() + longest_linger;
    channel_->set_deadline(Clock::now() + linger_time);
    while (is_open() && !channel_->end() && !channel_->is_late()) {
        if (!channel_->unread().empty() && !stopping_) {
            channel_->set_deadline(std::min(Clock::now() + linger_time, last));
        }
        channel_->discard_unread();
        co_await channel_->change();
    }
}

} // namespace concordat::transport::detail
