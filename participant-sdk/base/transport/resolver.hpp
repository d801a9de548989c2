// Host names to addresses, on threads of its own.
//
// Why not Asio's async_resolve: it has one hidden thread per context, where one name server that
// does not answer delays every other name. Here a few threads share a bounded queue, and each pool
// of the client has at most one name under way.
//
// Threading: resolve() from any thread; the callback runs on a resolver thread and hands over at
// once. Ownership: stop() joins the threads; it waits for system look-ups under way, which cannot
// be cancelled. Waiting ones are dropped uncalled: their owners are stopped too.
#pragma once

#include "participant-sdk/base/transport/io_loop.hpp"

#include <boost/asio/thread_pool.hpp>

#include <atomic>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace concordat::transport::detail {

class Resolver {
public:
    struct Failure {
        std::string detail;
        bool is_name_unknown = false; // the name server has answered that there is no address
    };
    using Result = std::expected<std::vector<Endpoint>, Failure>;
    using Callback = std::move_only_function<void(Result)>;

    explicit Resolver(std::size_t threads) : thread_count_(threads == 0 ? 1 : threads) {}
    ~Resolver() { stop(); }
    Resolver(const Resolver&) = delete;
    Resolver& operator=(const Resolver&) = delete;

    // False when too many names wait or after stop(): the callback is dropped.
    [[nodiscard]] bool resolve(std::string host, std::uint16_t port, Callback callback);
    void stop();

private:
    const std::size_t thread_count_;
    std::mutex mutex_;
    bool stopped_ = false;
    std::atomic<std::size_t> queued_ = 0;
    std::unique_ptr<boost::asio::thread_pool> pool_; // started by the first name
};

} // namespace concordat::transport::detail
