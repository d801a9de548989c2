#include "participant-sdk/base/transport/client_connection.hpp"

#include "participant-sdk/base/transport/dialler.hpp"
#include "participant-sdk/base/transport/keep_alive.hpp"

#include <utility>

namespace concordat::transport::detail {

namespace {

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
      channel_(std::make_shared<Channel>(loop, shared_->options.response_header_limit_bytes)) {}

void ClientConnection::start() {
    ++shared_->connections_open;
    spawn(loop_, run(shared_from_this()));
}

Task<> ClientConnection::run(std::shared_ptr<ClientConnection> self) {
    Channel& channel = *self->channel_;
    Opened opened = co_await self->open();
    if (self->state_ != State::closed && !opened) {
        self->discard();
        self->pool_->on_connect_failed(
            *self, {Kind::connect_failed, Effect::none, std::move(opened.error())});
    } else if (self->state_ != State::closed) {
        self->state_ = State::idle;
        channel.set_deadline(Clock::now() + self->shared_->options.idle_timeout);
        self->pool_->on_connected(*self);
    }
    while (self->state_ != State::closed) {
        if (self->state_ == State::busy) {
            co_await self->read_answer();
        } else if (channel.is_late() || channel.end() || !channel.unread().empty()) {
            self->leave_pool(); // bytes that nobody has asked for could pass for the next answer
        } else {
            co_await channel.change();
        }
    }
    // After the current call stack, which may be in a callback.
    self->loop_.mailbox()->post([self] {
        self->channel_ = nullptr;
        self->shared_->connection_gone();
    });
}

// ---- connecting ----

void ClientConnection::connect(std::vector<Endpoint> endpoints) {
    state_ = State::connecting;
    endpoints_ = std::move(endpoints);
    channel_->wake();
}

Task<ClientConnection::Opened> ClientConnection::open() {
    const Time limit = opened_at_ + shared_->options.connect_timeout;
    // A look-up is late after half of the time. The rest is left to dial the last known addresses.
    channel_->set_deadline(opened_at_ + shared_->options.connect_timeout / 2);
    while (state_ == State::waiting) {
        co_await channel_->change();
        if (state_ == State::waiting && channel_->is_late()) {
            if (Clock::now() >= limit) {
                co_return std::unexpected("the name " + pool_->origin().host +
                                          " was not resolved in time");
            }
            channel_->set_deadline(limit);
            pool_->on_look_up_late();
        }
    }
    channel_->set_deadline(limit);
    Opened opened;
    while (state_ == State::connecting) {
        opened = co_await dial();
        if (!opened || !pool_->origin().tls) {
            break;
        }
        opened = co_await open_tls();
        if (opened || endpoints_.empty() || channel_->is_late()) {
            break; // otherwise the other addresses may be better
        }
    }
    co_return opened;
}

Task<ClientConnection::Opened> ClientConnection::dial() {
    std::optional<Dialler::Result> dialled;
    const auto dialler = std::make_shared<Dialler>(loop_, endpoints_, [&](Dialler::Result result) {
        dialled.emplace(std::move(result));
        channel_->wake();
    });
    dialler->start();
    while (!dialled && state_ == State::connecting && !channel_->is_late()) {
        co_await channel_->change();
    }
    dialler->cancel();
    if (!dialled || !*dialled) {
        co_return std::unexpected(dialler->trouble());
    }
    std::erase(endpoints_, (*dialled)->endpoint);
    channel_->open(std::move((*dialled)->socket));
    co_return Opened{};
}

Task<ClientConnection::Opened> ClientConnection::open_tls() {
    const Origin& origin = pool_->origin();
    const auto context = shared_->options.tls ? shared_->options.tls : TlsContext::of_system();
    auto session =
        TlsSession::connect(context->current(), channel_->descriptor(),
                            origin.certificate_name.empty() ? origin.host : origin.certificate_name,
                            pool_->tls_memory());
    if (origin.may_be_public) {
        session->trust_public_authorities();
    }
    if (const Channel::Error error = co_await channel_->shake_hands(std::move(session))) {
        std::string reason = channel_->is_late() ? "the TLS handshake with " +
                                                       origin.host_header() + " took too long"
                                                 : channel_->explain(error);
        channel_->open(Socket(loop_.context())); // so that nothing is read while it dials again
        co_return std::unexpected(std::move(reason));
    }
    certificate_ = channel_->tls()->peer_term().life;
    co_return Opened{};
}

// ---- one exchange ----

void ClientConnection::begin(Pending pending) {
    pending_ = std::move(pending);
    state_ = State::busy;
    ++exchanges_;
    interim_answers_ = 0;
    channel_->set_deadline(pending_.deadline);
    // If the peer takes no more, it may have said why. So a failed write ends nothing.
    channel_->send(pending_.head, pending_.body);
}

Task<> ClientConnection::read_answer() {
    std::optional<ResponseParser> parser; // once the head has come
    bool has_begun = false;
    while (state_ == State::busy) {
        has_begun = has_begun || !channel_->unread().empty();
        Reading reading = parser ? Reading::complete : read_head(parser);
        if (reading == Reading::complete && parser) {
            reading = read_body(*parser);
        }
        if (reading == Reading::complete && parser) {
            finish(parser->keep_alive());
        } else if (reading == Reading::complete) {
            continue; // an interim answer
        } else if (reading == Reading::incomplete && channel_->end()) {
            on_broken(has_begun);
        } else if (reading == Reading::incomplete && channel_->is_late()) {
            fail(Kind::timed_out,
                 "no answer came from " + pool_->origin().host_header() + " in time");
        } else if (reading == Reading::incomplete) {
            co_await channel_->change();
            continue;
        }
        break; // it may be busy with the next request already
    }
}

Reading ClientConnection::read_head(std::optional<ResponseParser>& parser) {
    const auto refuse = [this](const char* detail) {
        fail(Kind::bad_response, detail);
        return Reading::malformed;
    };
    std::string_view head = channel_->unread();
    if (!head.empty() && !pool_->origin().tls && begins_tls(head.front())) {
        return refuse("the server speaks TLS: use https://");
    }
    switch (channel_->read_head(head)) {
    case Reading::incomplete:
        return Reading::incomplete;
    case Reading::malformed:
        return refuse("a line of the answer does not end in CR LF");
    case Reading::too_large:
        fail(Kind::response_too_large, "the head of the answer is too large");
        return Reading::too_large;
    case Reading::complete:
        break;
    }
    response_ = {};
    parser.emplace(response_).skip(pending_.is_head_request);
    const ParseError error = parser->parse_head(head, shared_->options.response_body_limit_bytes);
    if (error == boost::beast::http::error::body_limit && has_sound_framing()) {
        fail_for_large_body();
        return Reading::too_large;
    }
    if (error || !has_sound_framing()) {
        return refuse("the head of the answer is malformed");
    }
    if (response_.status < 200) {
        parser.reset();
        if (response_.status == 101 || ++interim_answers_ > most_interim_answers) {
            return refuse("an answer that was not asked for");
        }
    }
    return Reading::complete;
}

// What Beast would take in more than one way. It refuses lengths that differ.
bool ClientConnection::has_sound_framing() const {
    const auto encoding = response_.headers.find("transfer-encoding");
    return !encoding || (equals_ignoring_case(*encoding, "chunked") &&
                         response_.headers.count("transfer-encoding") == 1 &&
                         response_.headers.count("content-length") == 0);
}

Reading ClientConnection::read_body(ResponseParser& parser) {
    const Reading reading = channel_->read_body(parser);
    if (reading == Reading::too_large) {
        fail_for_large_body();
    } else if (reading == Reading::malformed) {
        fail(Kind::bad_response, "the chunked body of the answer is malformed");
    } else if (channel_->end() == boost::asio::error::eof && parser.need_eof()) {
        return Reading::complete;
    }
    return reading;
}

// ---- the end of an exchange ----

bool ClientConnection::is_too_old() const {
    const auto age = Clock::now() - opened_at_;
    const auto& is_same_elsewhere = shared_->options.is_same_elsewhere;
    return age >= greatest_age_in_idle_timeouts * shared_->options.idle_timeout ||
           (response_.status >= 500 && age >= greatest_age_after_server_error &&
            !(is_same_elsewhere && is_same_elsewhere(response_)));
}

void ClientConnection::finish(bool is_kept_alive) {
    const auto idle =
        idle_time(response_.headers.find("keep-alive").value_or(""), shared_->options.idle_timeout);
    const bool reusable = shared_->options.keeps_connections && idle.count() > 0 && !is_too_old() &&
                          is_kept_alive && channel_->unread().empty() && channel_->is_sent() &&
                          !channel_->end();
    Response response = std::exchange(response_, {});
    response.close = !reusable;
    response.certificate = certificate_;
    response.content_type = std::string{response.headers.find("content-type").value_or("")};
    Client::Callback callback = std::move(pending_.callback);
    pending_.is_abandoned = nullptr;
    if (reusable) {
        state_ = State::idle;
        channel_->set_deadline(Clock::now() + idle);
        pool_->on_idle(*this);
    } else {
        leave_pool();
    }
    shared_->complete(std::move(callback), std::move(response));
}

void ClientConnection::on_broken(bool has_answer_begun) {
    const std::string host = pool_->origin().host_header();
    const bool is_reused = exchanges_ > 1;
    if (channel_->end() == certificate_refused && !is_reused && !has_answer_begun) {
        fail(Kind::connect_failed,
             host + " requires another client certificate: " + channel_->explain(channel_->end()));
        return;
    }
    const bool surely_unsent = channel_->sent() == 0;
    const bool may_repeat = shared_->options.retry_on_stale_connection && pending_.idempotent;
    if (is_reused && !has_answer_begun && !pending_.retried && (surely_unsent || may_repeat)) {
        leave_pool();
        if (!surely_unsent) {
            pending_.callback = for_repetition(std::move(pending_.callback));
        }
        pool_->resubmit(std::move(pending_));
        return;
    }
    const Channel::Error& cause = channel_->send_error() ? channel_->send_error() : channel_->end();
    fail(Kind::reset, "the connection to " + host + " ended: " + channel_->explain(cause));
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
    // With this kind the server has not finished its handshake, so it has read no request.
    const bool is_unread = channel_->sent() == 0 || kind == Kind::connect_failed;
    leave_pool();
    shared_->complete(
        std::move(pending_.callback),
        std::unexpected(TransportError{kind, is_unread ? Effect::none : Effect::unknown,
                                       std::move(detail), std::move(head)}));
}

void ClientConnection::cancel() {
    if (state_ == State::busy) {
        fail(Kind::stopped, "the client was stopped");
    } else {
        discard();
    }
}

void ClientConnection::cancel_if_abandoned(bool is_pool_full) {
    if (state_ == State::busy && pending_.is_abandoned && pending_.is_abandoned(is_pool_full)) {
        // After an orderly close, the server would keep its end open until it has the answer.
        channel_->reset();
        fail(Kind::stopped, "the request was abandoned");
    }
}

void ClientConnection::leave_pool() {
    discard();
    pool_->on_closed(*this);
}

void ClientConnection::discard() {
    if (std::exchange(state_, State::closed) != State::closed) {
        channel_->close();
        channel_->wake();
    }
}

} // namespace concordat::transport::detail
