// What all connections of one server share.
#pragma once

#include "participant-sdk/base/transport/server.hpp"

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_set>
#include <vector>

namespace concordat::transport::detail {

// Options that may change while the server runs.
struct ServerLimits {
    explicit ServerLimits(const ServerOptions& options)
        : body_bytes(options.body_limit_bytes),
          buffered_bytes(options.buffered_bytes),
          header_timeout(options.header_timeout),
          idle_timeout(options.idle_timeout),
          max_connections(options.max_connections),
          max_connections_per_address(options.max_connections_per_address) {}

    std::atomic<std::size_t> body_bytes;
    std::atomic<std::size_t> buffered_bytes;
    std::atomic<std::chrono::milliseconds> header_timeout;
    std::atomic<std::chrono::milliseconds> idle_timeout;
    std::atomic<std::size_t> max_connections;
    std::atomic<std::size_t> max_connections_per_address;
};

struct ServerShared {
    ServerShared(ServerOptions server_options, Handler server_handler,
                 ErrorFormatter error_formatter, HeadCheck head_check, std::size_t loops)
        : options(std::move(server_options)),
          limits(options),
          handler(std::move(server_handler)),
          formatter(std::move(error_formatter)),
          check(std::move(head_check)),
          connections(loops) {}

    // Counts a connection in, unless a cap forbids it.
    [[nodiscard]] bool admit(const std::string& address);
    void depart(const std::string& address);
    // One of the caller's bodies changes its size. Returns what its other bodies take.
    std::size_t count_for(const std::string& caller, std::size_t before, std::size_t after);
    // False when the grace was over first.
    [[nodiscard]] bool wait_until_empty(std::chrono::steady_clock::time_point limit);
    void wait_until_empty();

    [[nodiscard]] Response render(const ProtocolError& error) const;

    const ServerOptions options;
    ServerLimits limits;
    const Handler handler;
    const ErrorFormatter formatter;
    const HeadCheck check;

    std::atomic<bool> stopping{false};
    std::atomic<bool> closes_after_answers{false};
    std::atomic<std::uint64_t> accepted{0};
    std::atomic<std::uint64_t> refused{0};
    std::atomic<std::uint64_t> requests{0};
    std::atomic<std::uint64_t> protocol_errors{0};
    std::atomic<std::uint64_t> timeouts{0};
    std::atomic<std::size_t> buffered{0}; // bytes, of all connections
    std::atomic<std::uint64_t> over_budget{0};
    std::mutex callers_mutex;
    std::map<std::string, std::size_t> buffered_by_caller;

    // One registry per loop, touched only on that loop.
    std::vector<std::unordered_set<std::shared_ptr<ServerConnection>>> connections;

    mutable std::mutex mutex;
    std::condition_variable departed;
    std::size_t open = 0;
    std::map<std::string, std::size_t> open_per_address;
};

// One connection's part of ServerOptions::buffered_bytes. A handler may keep a request as long as
// its Responder, also when the peer went away long ago.
class HeldBytes {
public:
    explicit HeldBytes(ServerShared& shared) : shared_(shared) {}
    HeldBytes(const HeldBytes&) = delete;
    HeldBytes& operator=(const HeldBytes&) = delete;
    ~HeldBytes() { let_go(); }

    // See Request::caller. Only while nothing is held.
    void charge_to(const std::string& caller) { caller_ = caller; }
    // Counts so many bytes instead of those before; false: that would be too many.
    bool hold(std::size_t bytes) noexcept;
    void let_go() noexcept {
        hold(0);
        caller_.clear();
    }

private:
    ServerShared& shared_;
    std::size_t bytes_ = 0;
    std::string caller_;
};

} // namespace concordat::transport::detail
