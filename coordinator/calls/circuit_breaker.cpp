#include "coordinator/calls/circuit_breaker.hpp"

#include <algorithm>

namespace concordat::calls {

bool CircuitBreaker::allow(Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (in_a_row_ < failures_) {
        return true;
    }
    if (now < next_probe_) {
        return false;
    }
    next_probe_ = now + open_time_;
    return true;
}

void CircuitBreaker::succeeded(Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    in_a_row_ = 0;
    answered_ = std::max(answered_, now);
}

void CircuitBreaker::failed(Clock::time_point called, Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (answered_ >= called || in_a_row_ >= failures_) {
        return;
    }
    if (++in_a_row_ == failures_) {
        next_probe_ = now + open_time_;
    }
}

} // namespace concordat::calls
