#include "coordinator/api/overload.hpp"

namespace concordat::api {
namespace {

/// A transaction takes four to five times as long as a probe, beside what others do for it.
constexpr std::chrono::milliseconds slow_probe{50};
/// Bursts, and threads that wait for a processor, pass sooner than that.
constexpr std::chrono::milliseconds longest_burst{100};
/// Afterwards, what was found before says nothing any more.
constexpr std::chrono::seconds memory_of_probes{1};

} // namespace

bool Overload::begin_probe(Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (is_probing_) {
        return false;
    }
    if (now - last_probe_ > memory_of_probes) {
        is_on_ = false;
        slow_since_.reset();
    }
    begun_ = now;
    return is_probing_ = true;
}

void Overload::end_probe(Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    is_probing_ = false;
    last_probe_ = now;
    if (now - begun_ < slow_probe) {
        is_on_ = false;
        slow_since_.reset();
        return;
    }
    slow_since_ = slow_since_.value_or(now);
    is_on_ = now - *slow_since_ >= longest_burst || now - last_on_ < memory_of_probes;
    if (is_on_) {
        last_on_ = now;
    }
}

bool Overload::is_on(Clock::time_point now) const {
    const std::lock_guard lock(mutex_);
    return is_on_ || (is_probing_ && now - begun_ >= longest_burst);
}

} // namespace concordat::api
