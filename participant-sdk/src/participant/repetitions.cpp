#include "participant-sdk/src/participant/repetitions.hpp"

#include <chrono>

namespace concordat::participant {
namespace {

/// Of one prepare. All are the coordinator's, who has given up the older ones.
constexpr std::size_t most_waiting = 4;

wire::BranchAnswer later() {
    wire::BranchAnswer answer;
    answer.status = 503;
    answer.reason = "still running";
    answer.retry_after = std::chrono::milliseconds(0);
    return answer;
}

} // namespace

bool Repetitions::join(const wire::BranchRequest& order, const Answer& answer) {
    std::unique_lock lock(mutex_);
    return join(lock, order, answer);
}

bool Repetitions::join(std::unique_lock<std::mutex>& lock, const wire::BranchRequest& order,
                       const Answer& answer) {
    const auto found = runs_.find({order.xid, order.branch});
    if (found == runs_.end() || !found->second.is_of(order)) {
        return false;
    }
    if (!found->second.result) {
        std::vector<Answer>& waiting = found->second.waiting;
        waiting.push_back(answer);
        if (waiting.size() > most_waiting) {
            const Answer oldest = std::move(waiting.front());
            waiting.erase(waiting.begin());
            lock.unlock();
            oldest(later());
        }
        return true;
    }
    const wire::BranchAnswer result = *found->second.result;
    lock.unlock();
    answer(result);
    return true;
}

bool Repetitions::begin(const wire::BranchRequest& order, const Answer& answer) {
    std::unique_lock lock(mutex_);
    if (order.capability.empty()) {
        return true;
    }
    if (join(lock, order, answer)) {
        return false;
    }
    const auto [run, is_new] = runs_.try_emplace({order.xid, order.branch});
    if (is_new || run->second.result) {
        run->second = {order.epoch, order.capability, order.use, std::nullopt, {}};
    }
    return true;
}

void Repetitions::end(const wire::BranchRequest& order, const wire::BranchAnswer& result) {
    std::vector<Answer> waiting;
    {
        const std::lock_guard lock(mutex_);
        const auto found = runs_.find({order.xid, order.branch});
        if (found == runs_.end() || !found->second.is_of(order) || found->second.result) {
            return;
        }
        waiting.swap(found->second.waiting);
        if (result.vote) {
            found->second.result = result;
            ended_.push_back(found->first);
        } else {
            runs_.erase(found);
        }
        if (ended_.size() > most_ended_) {
            const auto oldest = runs_.find(ended_.front());
            if (oldest != runs_.end() && oldest->second.result) {
                runs_.erase(oldest);
            }
            ended_.pop_front();
        }
    }
    for (const Answer& answer : waiting) {
        answer(result);
    }
}

void Repetitions::forget(const wire::BranchRequest& order) {
    const std::lock_guard lock(mutex_);
    const auto found = runs_.find({order.xid, order.branch});
    if (found != runs_.end() && found->second.result) {
        runs_.erase(found);
    }
}

} // namespace concordat::participant
