#include "coordinator/calls/gathering.hpp"

#include <algorithm>
#include <utility>

namespace concordat::calls {

void Gathering::note_sent(std::size_t calls) {
    const std::lock_guard lock(mutex_);
    in_flight_ += calls;
}

bool Gathering::note_answered(std::size_t calls, Duration took) {
    const std::lock_guard lock(mutex_);
    in_flight_ -= calls;
    last_answer_ = took;
    return in_flight_ < busy_calls && !held_.empty();
}

void Gathering::note_waiting(Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    paused_until_ = now + pause;
}

std::optional<Gathering::Duration> Gathering::hold(std::vector<core::ParticipantCall*>& calls,
                                                   BatchForm form, Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (in_flight_ < busy_calls || now < paused_until_) {
        return std::nullopt;
    }
    const bool is_first = held_.empty();
    std::erase_if(calls, [&](core::ParticipantCall* call) {
        const bool is_new_work = may_wait(call->key) && !call->joined; // joined work holds its rows
        if (!is_new_work || travels_alone(*call, form)) {
            return false;
        }
        held_.push_back(std::move(*call));
        return true;
    });
    if (!is_first || held_.empty()) {
        return std::nullopt;
    }
    return std::min<Duration>(last_answer_ / parts, longest);
}

std::vector<core::ParticipantCall> Gathering::release() {
    const std::lock_guard lock(mutex_);
    return std::exchange(held_, {});
}

} // namespace concordat::calls
