#include "coordinator/api/leader_wait.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace concordat::api {
namespace {

constexpr std::chrono::milliseconds look_interval{5};
constexpr std::size_t most_doublings = 4;

/// A leader that this node takes for alive may answer the next time. Often it is the new one
/// already, which was not ready yet, or of which the try came too early to know.
std::chrono::milliseconds pause_after(std::size_t tries) {
    return look_interval * (1 << std::min(tries, most_doublings));
}

} // namespace

LeaderWait::LeaderWait(const Gateway& gateway, transport::IoThreads& threads,
                       std::chrono::milliseconds patience, std::size_t max_kept)
    : gateway_(gateway), patience_(patience), max_kept_(max_kept), timer_(threads, 0) {}

LeaderWait::Picture LeaderWait::look() const {
    const ClusterView view = gateway_.cluster();
    return {view.leader, view.term, view.leader != view.self || view.leader_is_serving};
}

bool LeaderWait::keep(Again again, std::size_t tries) {
    const Picture picture = look();
    const auto now = Clock::now();
    const std::lock_guard lock(mutex_);
    if (!is_missing_.exchange(true)) {
        missing_since_ = now;
    }
    if (stopped_ || now - missing_since_ >= patience_ || kept_.size() >= max_kept_) {
        return false;
    }
    kept_.push_back({std::move(again), picture, now + pause_after(tries)});
    if (kept_.size() == 1) {
        look_later();
    }
    return true;
}

void LeaderWait::look_later() {
    timer_.start(look_interval, [weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->look_again();
        }
    });
}

void LeaderWait::look_again() {
    const Picture picture = look();
    const bool may_answer = picture.leader.has_value() && picture.serves;
    std::vector<Kept> ready;
    {
        const std::lock_guard lock(mutex_);
        const auto now = Clock::now();
        const auto rest = std::partition(kept_.begin(), kept_.end(), [&](const Kept& one) {
            return now < one.until && (!may_answer || one.before == picture);
        });
        ready.assign(std::make_move_iterator(rest), std::make_move_iterator(kept_.end()));
        kept_.erase(rest, kept_.end());
        if (!kept_.empty() && !stopped_) {
            look_later();
        }
    }
    for (Kept& one : ready) {
        one.again();
    }
}

void LeaderWait::answered() {
    if (!is_missing_.load(std::memory_order_relaxed)) {
        return;
    }
    const ClusterView view = gateway_.cluster();
    if (view.leader || view.has_left) { // who has left never hears of one, others answer for it
        is_missing_.store(false);
    }
}

void LeaderWait::stop() {
    std::vector<Kept> dropped;
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    timer_.cancel();
    dropped.swap(kept_);
}

} // namespace concordat::api
