// A deadline that moves with every request and is hardly ever reached.
//
// Why not a timer for each operation: that costs a heap operation, and often a system call. Here a
// later deadline is only stored, and the timer finds it when it fires.
//
// Threading: one loop's thread. Elsewhere it may be destroyed only after cancel().
#pragma once

#include "participant-sdk/base/transport/io_loop.hpp"
#include "participant-sdk/base/transport/timer.hpp"

#include <functional>
#include <utility>

namespace concordat::transport::detail {

class Deadline {
public:
    Deadline(IoLoop& loop, std::function<void()> passed)
        : timer_(loop), passed_(std::move(passed)) {}

    void set(Time when) {
        when_ = when;
        if (when < armed_for_) {
            armed_for_ = when;
            timer_.start(when - Clock::now(), [this] { fire(); });
        }
    }
    void cancel() {
        when_ = armed_for_ = never;
        timer_.cancel();
    }

private:
    void fire() {
        armed_for_ = never;
        if (Clock::now() < when_) {
            set(when_);
        } else {
            when_ = never;
            std::function{passed_}(); // a copy, because it may destroy this object
        }
    }

    Timer timer_;
    const std::function<void()> passed_;
    Time when_ = never;
    Time armed_for_ = never;
};

} // namespace concordat::transport::detail
