#include "participant-sdk/base/transport/server.hpp"

#include "participant-sdk/base/transport/descriptors.hpp"
#include "participant-sdk/base/transport/serialiser.hpp"
#include "participant-sdk/base/transport/server_connection.hpp"
#include "participant-sdk/base/transport/server_shared.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/address.hpp>

#include <algorithm>
#include <deque>
#include <future>
#include <utility>

namespace concordat::transport {

namespace detail {

bool ServerShared::admit(const std::string& address) {
    const std::lock_guard lock(mutex);
    std::size_t& here = open_per_address[address];
    if (open >= limits.max_connections || here >= limits.max_connections_per_address) {
        if (here == 0) {
            open_per_address.erase(address);
        }
        refused.fetch_add(1, std::memory_order_relaxed);
        return false;
    }
    ++open;
    ++here;
    accepted.fetch_add(1, std::memory_order_relaxed);
    return true;
}

std::size_t ServerShared::count_for(const std::string& caller, std::size_t before,
                                    std::size_t after) {
    const std::lock_guard lock(callers_mutex);
    const auto place = buffered_by_caller.try_emplace(caller).first;
    const std::size_t others = place->second - before;
    place->second = others + after;
    if (place->second == 0) {
        buffered_by_caller.erase(place);
    }
    return others;
}

bool HeldBytes::hold(std::size_t bytes) noexcept {
    if (bytes == bytes_) {
        return true;
    }
    std::size_t limit = shared_.limits.buffered_bytes.load(std::memory_order_relaxed);
    if (!caller_.empty() && shared_.count_for(caller_, bytes_, bytes) < limit / 16) {
        limit += limit / 8;
    }
    const std::size_t others =
        shared_.buffered.fetch_add(bytes - bytes_, std::memory_order_relaxed) - bytes_;
    if (bytes > bytes_ && others > 0 && others + bytes > limit) {
        shared_.buffered.fetch_sub(bytes - bytes_, std::memory_order_relaxed);
        shared_.over_budget.fetch_add(1, std::memory_order_relaxed);
        if (!caller_.empty()) {
            shared_.count_for(caller_, bytes, bytes_);
        }
        return false;
    }
    bytes_ = bytes;
    return true;
}

void ServerShared::depart(const std::string& address) {
    // Notified under the lock: the waiter may destroy this object as soon as it gets the lock.
    const std::lock_guard lock(mutex);
    --open;
    const auto entry = open_per_address.find(address);
    if (--entry->second == 0) {
        open_per_address.erase(entry);
    }
    departed.notify_all();
}

bool ServerShared::wait_until_empty(std::chrono::steady_clock::time_point limit) {
    std::unique_lock lock(mutex);
    return departed.wait_until(lock, limit, [this] { return open == 0; });
}

void ServerShared::wait_until_empty() {
    std::unique_lock lock(mutex);
    departed.wait(lock, [this] { return open == 0; });
}

Response ServerShared::render(const ProtocolError& error) const {
    Response response;
    if (formatter) {
        response = formatter(error);
    }
    response.status = error.status;
    if (error.status == 503 && !response.headers.contains("Retry-After")) {
        response.headers.add("Retry-After", "1");
    }
    return response;
}

} // namespace detail

using boost::system::error_code;

namespace {

// After running out of file descriptors: long enough for some to be freed, short enough for a
// probe.
constexpr std::chrono::milliseconds accept_pause{50};

// Connections taken in one pass of the loop: one only, and where passes are long clients would wait
// for seconds to be heard.
constexpr std::size_t most_accepted_at_once = 256;

// A connection that is closed while its request is on the way is reset, and the client may never
// read why. So those that are refused stay open for a moment, unread; the newest of them, and few
// where file descriptors are short.
constexpr std::chrono::milliseconds refusal_linger{1000};
constexpr std::size_t most_refusals = 1024;
constexpr std::size_t most_refusals_when_short = 32;

} // namespace

struct Server::State : std::enable_shared_from_this<Server::State> {
    State(IoThreads& io_threads, std::shared_ptr<detail::ServerShared> of_connections)
        : threads(io_threads), shared(std::move(of_connections)) {}

    std::expected<void, std::string> listen();
    void accept();
    void accept_waiting(); // without waiting for more
    void accepted(detail::Socket socket, std::size_t index);
    void refuse(detail::Socket socket, std::string_view why);
    void stop_accepting();
    void on_deadline(detail::Time now);
    void set_deadline();
    // Runs the function on every connection, on its loop. False when the loops have ended.
    template <class Function>
    bool on_each_connection(Function function);

    IoThreads& threads;
    std::shared_ptr<detail::ServerShared> shared;
    std::unique_ptr<detail::Acceptor> acceptor; // on loop 0 once listening
    std::uint16_t port = 0;
    std::size_t turn = 0;
    detail::Time accept_again = detail::never;                   // after a failure
    std::deque<std::pair<detail::Time, detail::Socket>> refused; // and until when they stay
    detail::Deadline deadline{threads.loop(0), [this] { on_deadline(detail::Clock::now()); }};
    bool listening = false;
    std::atomic<bool> stopped{false};
};

std::expected<void, std::string> Server::State::listen() {
    error_code error;
    const auto address = boost::asio::ip::make_address(shared->options.address, error);
    if (error) {
        return std::unexpected("\"" + shared->options.address + "\" is not an IP address");
    }
    const detail::Endpoint endpoint(address, shared->options.port);
    acceptor = std::make_unique<detail::Acceptor>(threads.loop(0).context());
    acceptor->open(endpoint.protocol(), error);
    if (!error) {
        close_on_exec(acceptor->native_handle());
        acceptor->set_option(boost::asio::socket_base::reuse_address(true), error);
    }
    if (!error) {
        acceptor->non_blocking(true, error);
    }
    if (!error) {
        acceptor->bind(endpoint, error);
    }
    if (!error) {
        acceptor->listen(shared->options.backlog, error);
    }
    if (!error) {
        port = acceptor->local_endpoint(error).port();
    }
    if (error) {
        acceptor.reset();
        return std::unexpected("cannot listen on " + shared->options.address + ":" +
                               std::to_string(shared->options.port) + ": " + error.message());
    }
    listening = true;
    threads.post(0, [self = shared_from_this()] { self->accept(); });
    return {};
}

void Server::State::accept() {
    if (acceptor == nullptr) {
        return;
    }
    const std::size_t index = turn++ % threads.size();
    acceptor->async_accept(
        threads.loop(index).context(),
        [self = shared_from_this(), index](const error_code& error, detail::Socket socket) {
            if (self->acceptor == nullptr) {
                return; // stopped meanwhile
            }
            if (!error) {
                self->accepted(std::move(socket), index);
                self->accept_waiting();
                self->accept();
            } else {
                self->accept_again = detail::Clock::now() + accept_pause;
                self->set_deadline();
            }
        });
}

void Server::State::accept_waiting() {
    for (std::size_t count = 1; count < most_accepted_at_once; ++count) {
        const std::size_t index = turn++ % threads.size();
        error_code error;
        detail::Socket socket = acceptor->accept(threads.loop(index).context(), error);
        if (error) {
            return; // there is none, or accept() will find out
        }
        accepted(std::move(socket), index);
    }
}

void Server::State::on_deadline(detail::Time now) {
    while (!refused.empty() && refused.front().first <= now) {
        refused.pop_front();
    }
    if (accept_again <= now) {
        accept_again = detail::never;
        accept();
    }
    set_deadline();
}

void Server::State::set_deadline() {
    const detail::Time first = refused.empty() ? detail::never : refused.front().first;
    deadline.set(std::min(accept_again, first));
}

void Server::State::accepted(detail::Socket socket, std::size_t index) {
    close_on_exec(socket.native_handle());
    error_code error;
    const auto remote = socket.remote_endpoint(error);
    if (error) {
        return; // gone already
    }
    if (is_kept_for_others(socket.native_handle(), DescriptorUse::client)) {
        shared->refused.fetch_add(1, std::memory_order_relaxed);
        refuse(std::move(socket), "too many connections: the process may not open more files");
        return;
    }
    std::string address = remote.address().to_string();
    if (!shared->admit(address)) {
        refuse(std::move(socket), "too many connections");
        return;
    }
    auto connection =
        std::make_shared<detail::ServerConnection>(shared, threads.loop(index), std::move(address));
    if (index == 0) {
        connection->start(std::move(socket));
    } else {
        threads.post(index, [connection, taken = std::move(socket)]() mutable {
            connection->start(std::move(taken));
        });
    }
}

// Best effort: one try to say why. A connection over the cap earns no buffers.
void Server::State::refuse(detail::Socket socket, std::string_view why) {
    Response response = shared->render({ProtocolError::Kind::too_many_connections, 503, why});
    std::string out;
    if (detail::render_head(out, response,
                            {.http11 = true,
                             .close = true,
                             .stream = false,
                             .date = threads.loop(0).http_date()})) {
        error_code ignored;
        out.append(response.body);
        socket.non_blocking(true, ignored);
        socket.write_some(boost::asio::buffer(out), ignored);
        socket.shutdown(detail::Socket::shutdown_send, ignored);
        if (is_kept_for_others(socket.native_handle(), DescriptorUse::call)) {
            return;
        }
        const bool is_short = is_kept_for_others(socket.native_handle(), DescriptorUse::client);
        refused.emplace_back(detail::Clock::now() + refusal_linger, std::move(socket));
        while (refused.size() > (is_short ? most_refusals_when_short : most_refusals)) {
            refused.pop_front();
        }
        set_deadline();
    }
}

void Server::State::stop_accepting() {
    deadline.cancel();
    acceptor.reset();
    refused.clear();
}

template <class Function>
bool Server::State::on_each_connection(Function function) {
    for (std::size_t index = 0; index < threads.size(); ++index) {
        const bool posted = threads.loop(index).mailbox()->post([self = shared, index, function] {
            // A copy: closing changes the registry.
            const auto registry = self->connections[index];
            for (const auto& connection : registry) {
                function(*connection);
            }
        });
        if (!posted) {
            return false;
        }
    }
    return true;
}

Server::Server(IoThreads& threads, ServerOptions options, Handler handler, ErrorFormatter formatter,
               HeadCheck check)
    : state_(std::make_shared<State>(
          threads, std::make_shared<detail::ServerShared>(std::move(options), std::move(handler),
                                                          std::move(formatter), std::move(check),
                                                          threads.size()))) {}

Server::~Server() {
    stop();
}

std::expected<void, std::string> Server::start() {
    return state_->listen();
}

void Server::take_limits(const ServerOptions& wanted) {
    detail::ServerLimits& limits = state_->shared->limits;
    limits.body_bytes = wanted.body_limit_bytes;
    limits.buffered_bytes = wanted.buffered_bytes;
    limits.header_timeout = wanted.header_timeout;
    limits.idle_timeout = wanted.idle_timeout;
    limits.max_connections = wanted.max_connections;
    limits.max_connections_per_address = wanted.max_connections_per_address;
}

std::uint16_t Server::port() const noexcept {
    return state_->port;
}

void Server::stop(std::chrono::milliseconds grace) {
    if (!state_->listening || state_->stopped.exchange(true)) {
        return;
    }
    const auto limit = std::chrono::steady_clock::now() + grace;
    auto accepting_ended = std::make_shared<std::promise<void>>();
    auto ended = accepting_ended->get_future();
    const bool posted = state_->threads.loop(0).mailbox()->post([state = state_, accepting_ended] {
        state->stop_accepting();
        accepting_ended->set_value();
    });
    if (!posted) {
        return; // the loops have ended: nothing runs any more
    }
    ended.wait();
    state_->shared->stopping = true;
    using detail::ServerConnection;
    if (!state_->on_each_connection([](ServerConnection& it) { it.begin_stop(); })) {
        return;
    }
    if (!state_->shared->wait_until_empty(limit)) {
        state_->on_each_connection([](ServerConnection& it) { it.close_now(); });
        state_->shared->wait_until_empty();
    }
}

void Server::close_after_answers() noexcept {
    state_->shared->closes_after_answers = true;
}

ServerStatistics Server::statistics() const noexcept {
    const detail::ServerShared& shared = *state_->shared;
    ServerStatistics statistics{.connections_accepted = shared.accepted,
                                .connections_refused = shared.refused,
                                .connections_open = 0,
                                .requests = shared.requests,
                                .protocol_errors = shared.protocol_errors,
                                .timeouts = shared.timeouts,
                                .over_budget = shared.over_budget};
    const std::lock_guard lock(shared.mutex);
    statistics.connections_open = shared.open;
    return statistics;
}

} // namespace concordat::transport
