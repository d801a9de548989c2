#pragma once

// Transactions as asynchronous operations of Boost.Asio, with any completion token.
//
//   auto done = co_await concordat::async_submit(client, order, boost::asio::use_awaitable);
//
// This header is compiled with the service's own Boost, 1.74 or newer. No type of Boost reaches the
// SDK's libraries.
//
// Threading: the handler runs on its associated executor, which counts the operation as work. A
// handler without one runs on the thread of Client::submit_async()'s callbacks.
// Ownership: the executor's context must outlive the client.
// Cancellation (Boost 1.77 or newer): `terminal` and `partial` end the call with the error
// "stopped". `total` is ignored, because it promises that nothing has happened.

#include <concordat/client.hpp>

#include <boost/asio/async_result.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/version.hpp>
#if BOOST_ASIO_VERSION >= 102000
#    include <boost/asio/associated_cancellation_slot.hpp>
#    include <boost/asio/cancellation_type.hpp>
#endif

#include <stop_token>
#include <utility>

namespace concordat {

/// Internal: see docs/reference/stability.md.
namespace asio_detail {

#if BOOST_ASIO_VERSION >= 102000
template <class Handler>
[[nodiscard]] std::stop_token follow_cancellation(const Handler& handler) {
    using Type = boost::asio::cancellation_type;
    auto slot = boost::asio::get_associated_cancellation_slot(handler);
    if (!slot.is_connected()) {
        return {};
    }
    const std::stop_source source;
    slot.assign([source](Type type) {
        if ((type & (Type::terminal | Type::partial)) != Type::none) {
            source.request_stop();
        }
    });
    return source.get_token();
}

template <class Handler>
void forget_cancellation(const Handler& handler) {
    boost::asio::get_associated_cancellation_slot(handler).clear();
}
#else
template <class Handler>
[[nodiscard]] std::stop_token follow_cancellation(const Handler& /*handler*/) {
    return {};
}

template <class Handler>
void forget_cancellation(const Handler& /*handler*/) {}
#endif

struct StartSubmission {
    Client* client;

    template <class Handler>
    void operator()(Handler handler, Submission submission) const {
        std::stop_token stop = follow_cancellation(handler);
        auto work = boost::asio::make_work_guard(handler);
        auto callback = [handler = std::move(handler),
                         work = std::move(work)](ClientResult<TransactionStatus> done) mutable {
            boost::asio::dispatch(work.get_executor(),
                                  [handler = std::move(handler), done = std::move(done)]() mutable {
                                      forget_cancellation(handler);
                                      std::move(handler)(std::move(done));
                                  });
        };
        client->submit_async(std::move(submission), std::move(callback), std::move(stop));
    }
};

} // namespace asio_detail

/// Client::submit_async() with the completion signature `void(ClientResult<TransactionStatus>)`.
template <class Token>
auto async_submit(Client& client, Submission submission, Token&& token) {
    return boost::asio::async_initiate<Token, void(ClientResult<TransactionStatus>)>(
        asio_detail::StartSubmission{&client}, token, std::move(submission));
}

} // namespace concordat
