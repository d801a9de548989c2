#pragma once

// The prepares that run here or ended a short time ago. A repetition of one needs no worker: it
// gets the first one's answer.
//
// Why: all workers may wait for a lock that a prepared branch holds. If its vote was lost, or came
// too late for the answer to its batch, the coordinator asks again, and nobody would be left to
// answer: all would wait until the lock's time-out.
//
// It is as if the first answer had been under way for longer, and votes are never taken back. The
// capability tells transactions apart that use one xid after another; without it nothing is joined.
//
// Threading: any thread; answers are called without a lock.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace concordat::participant {

class Repetitions {
public:
    using Answer = std::function<void(const wire::BranchAnswer&)>;

    /// How many votes are remembered.
    explicit Repetitions(std::size_t most_ended) : most_ended_(most_ended) {}

    /// True: the same order runs or has ended, and `answer` gets its result, maybe before join()
    /// returns. Nothing else is to be done.
    [[nodiscard]] bool join(const wire::BranchRequest& order, const Answer& answer);
    /// By the worker that runs the order, unless join() is true. `answer` as in join().
    [[nodiscard]] bool begin(const wire::BranchRequest& order, const Answer& answer);
    void end(const wire::BranchRequest& order, const wire::BranchAnswer& result);
    /// The branch goes on to its next step.
    void forget(const wire::BranchRequest& order);

private:
    using Key = std::pair<std::string, std::uint16_t>; ///< xid, branch
    struct Run {
        std::uint64_t epoch = 0;
        std::string capability;
        std::string use;
        std::optional<wire::BranchAnswer> result; ///< nothing while it runs
        std::vector<Answer> waiting;

        [[nodiscard]] bool is_of(const wire::BranchRequest& order) const {
            return epoch == order.epoch && capability == order.capability && use == order.use;
        }
    };
    bool join(std::unique_lock<std::mutex>& lock, const wire::BranchRequest& order,
              const Answer& answer);

    const std::size_t most_ended_;
    std::mutex mutex_;
    std::map<Key, Run> runs_;
    std::deque<Key> ended_; ///< oldest first; some may be forgotten already
};

} // namespace concordat::participant
