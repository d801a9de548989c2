#pragma once

// Which prepare or step may begin now, by the rules of docs/internals/places.md. It knows neither
// threads nor clocks, so the simulator runs it too.
//
// Threading: one at a time.

#include <concordat/resource.hpp>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

namespace concordat::participant {

class Places {
public:
    using Time = std::chrono::steady_clock::time_point;
    using Task = std::move_only_function<void()>;

    /// No call passes a single place, because the service may rely on one function at a time.
    Places(std::size_t count, bool holds_locks);

    /// With those that pass.
    [[nodiscard]] std::size_t most_running() const noexcept { return most_running_; }
    [[nodiscard]] std::size_t running() const noexcept { return running_; }
    [[nodiscard]] std::size_t waiting() const noexcept { return calls_.size(); }

    void add(std::string_view xid, Task task);
    [[nodiscard]] bool has_next() const { return find_next() != calls_.end(); }
    /// Needs has_next(). The task counts as running until leave().
    [[nodiscard]] Task next(Time now);
    void leave(Time now);
    /// This process has prepared a branch of the transaction.
    void note_prepared(std::string_view xid);

    /// When to ask the store for blockers. Nothing: no call waits.
    [[nodiscard]] std::optional<Time> question_due() const;
    void hear(const Blockers& blockers, Time now);

private:
    enum class Rank : std::uint8_t { ordinary, holder, blocker };
    struct Call {
        std::size_t xid = 0; ///< a hash: a collision only lets a call pass
        Rank rank = Rank::ordinary;
        Task task;
    };
    using Calls = std::deque<Call>;

    [[nodiscard]] Rank rank_of(std::size_t xid) const;
    [[nodiscard]] Calls::const_iterator find_next() const;
    void note_progress(Time now);

    const std::size_t count_;
    const std::size_t most_running_;
    std::size_t running_ = 0;
    Calls calls_;
    std::array<std::size_t, 64> prepared_{}; ///< a ring of the latest xids
    std::size_t last_prepared_ = 0;
    std::vector<std::size_t> named_; ///< by the store's latest answer, sorted
    Rank rank_of_named_ = Rank::ordinary;
    std::chrono::milliseconds pause_{0};
    Time question_due_{};
};

} // namespace concordat::participant
