#pragma once

// Connections outside a pool, for a statement that may wait for a decision. Threading: any thread.

#include <chrono>
#include <cstddef>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace concordat::store {

/// A connection serves further calls only in its first second, because nothing watches it while it
/// is idle. So it does not outlive a fail-over for long.
template <class Connection>
class SpareConnections {
public:
    /// `open()` returns a new connection. `job(connection)` returns whether that can serve again.
    /// Both may throw. `is_alive(connection)` tells whether an idle one is still open.
    void use(const auto& open, const auto& is_alive, const auto& job) {
        Spare spare = take();
        if (!spare.connection || !is_alive(*spare.connection)) {
            spare = {open(), Clock::now() + lifetime};
        }
        if (job(*spare.connection)) {
            const std::scoped_lock lock(mutex_);
            if (idle_.size() < most_idle) {
                idle_.push_back(std::move(spare));
            }
        }
    }

private:
    using Clock = std::chrono::steady_clock;
    struct Spare {
        std::unique_ptr<Connection> connection;
        Clock::time_point until;
    };
    static constexpr std::chrono::seconds lifetime{1};
    static constexpr std::size_t most_idle = 2;

    Spare take() {
        const std::scoped_lock lock(mutex_);
        std::erase_if(idle_, [](const Spare& one) { return one.until < Clock::now(); });
        if (idle_.empty()) {
            return {};
        }
        Spare spare = std::move(idle_.back());
        idle_.pop_back();
        return spare;
    }

    std::mutex mutex_;
    std::vector<Spare> idle_;
};

} // namespace concordat::store
