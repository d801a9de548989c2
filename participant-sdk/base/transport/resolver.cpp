#include "participant-sdk/base/transport/resolver.hpp"

#include <boost/asio/post.hpp>

#include <utility>

namespace concordat::transport::detail {

namespace {

constexpr std::size_t longest_queue = 1024;

Resolver::Result look_up(boost::asio::thread_pool& pool, const std::string& host,
                         std::uint16_t port) {
    using Names = boost::asio::ip::tcp::resolver;
    boost::system::error_code error;
    const auto found =
        Names(pool).resolve(host, std::to_string(port), Names::numeric_service, error);
    if (error || found.empty()) {
        return std::unexpected(
            Resolver::Failure{"\"" + host + "\" cannot be resolved: " + error.message(),
                              error == boost::asio::error::host_not_found});
    }
    return std::vector<Endpoint>(found.begin(), found.end());
}

} // namespace

bool Resolver::resolve(std::string host, std::uint16_t port, Callback callback) {
    const std::lock_guard lock(mutex_);
    if (stopped_ || queued_ >= longest_queue) {
        return false;
    }
    if (pool_ == nullptr) {
        pool_ = std::make_unique<boost::asio::thread_pool>(thread_count_);
    }
    ++queued_;
    boost::asio::post(*pool_, [this, &pool = *pool_, name = std::move(host), port,
                               done = std::move(callback)]() mutable {
        --queued_;
        done(look_up(pool, name, port));
    });
    return true;
}

void Resolver::stop() {
    std::unique_lock lock(mutex_);
    stopped_ = true;
    const auto pool = std::move(pool_); // its destructor stops and joins
    lock.unlock();
}

} // namespace concordat::transport::detail
