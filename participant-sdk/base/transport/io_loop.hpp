// One event loop: an Asio context for one thread, and its inbox.
//
// Private to this library, as are all headers that name Asio's types.
#pragma once

#include "participant-sdk/base/transport/mailbox.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>

#include <chrono>
#include <ctime>
#include <memory>
#include <string>
#include <string_view>

namespace concordat::transport::detail {

using Clock = std::chrono::steady_clock;
using Time = Clock::time_point;
inline constexpr Time never = Time::max();

// The concrete executor instead of any_executor: no type-erased call per operation.
using Executor = boost::asio::io_context::executor_type;
using Socket = boost::asio::basic_stream_socket<boost::asio::ip::tcp, Executor>;
using Acceptor = boost::asio::basic_socket_acceptor<boost::asio::ip::tcp, Executor>;
using Endpoint = boost::asio::ip::tcp::endpoint;

class IoLoop {
public:
    explicit IoLoop(std::size_t index);
    ~IoLoop();
    IoLoop(const IoLoop&) = delete;
    IoLoop& operator=(const IoLoop&) = delete;

    [[nodiscard]] std::size_t index() const noexcept { return index_; }
    [[nodiscard]] boost::asio::io_context& context() noexcept { return context_; }
    [[nodiscard]] const std::shared_ptr<Mailbox>& mailbox() const noexcept { return mailbox_; }
    // The loop that runs on the calling thread, if any.
    [[nodiscard]] static IoLoop* current() noexcept;
    // The value of a Date field, rendered once per second.
    [[nodiscard]] std::string_view http_date();

    void run(); // on its thread, until stop()
    void stop();
    // Its thread has ended. Destroys all that waits.
    void drop_work();

private:
    struct Context : boost::asio::io_context {
        Context() : io_context(1) {}
        using io_context::shutdown;
    };

    std::size_t index_;
    Context context_;
    boost::asio::executor_work_guard<Executor> work_{context_.get_executor()};
    std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>(context_);
    std::string date_;
    std::time_t date_second_ = 0;
};

} // namespace concordat::transport::detail
