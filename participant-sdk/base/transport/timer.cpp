#include "participant-sdk/base/transport/timer.hpp"

#include "participant-sdk/base/transport/io_loop.hpp"

#include <boost/asio/steady_timer.hpp>

#include <mutex>
#include <utility>

namespace concordat::transport {

// The number of a start tells a late instruction from another thread apart from the newest one.
struct Timer::State {
    using Function = std::move_only_function<void()>;

    // One start. Only Asio's pending wait owns it, so no timer of Asio outlives its loop.
    struct Wait {
        Wait(std::shared_ptr<State> of, std::uint64_t number, detail::Time when)
            : state(std::move(of)), start(number), timer(state->loop.context(), when) {}
        Wait(const Wait&) = delete;
        Wait& operator=(const Wait&) = delete;
        ~Wait() { state->take(start); }

        const std::shared_ptr<State> state;
        const std::uint64_t start;
        boost::asio::steady_timer timer;
    };

    explicit State(detail::IoLoop& owner) : loop(owner), mailbox(owner.mailbox()) {}

    // Nothing if that start has been replaced.
    Function take(std::uint64_t start) {
        const std::lock_guard lock(mutex);
        return start == starts ? std::exchange(function, nullptr) : nullptr;
    }

    static void arm(const std::shared_ptr<State>& state, std::uint64_t start, detail::Time when) {
        const std::lock_guard lock(state->mutex);
        if (start != state->starts) {
            return;
        }
        if (const auto earlier = std::exchange(state->waiting, {}).lock()) {
            earlier->timer.cancel();
        }
        if (state->function) {
            const auto wait = std::make_shared<Wait>(state, start, when);
            state->waiting = wait;
            wait->timer.async_wait([wait](const boost::system::error_code&) {
                if (Function due = wait->state->take(wait->start)) {
                    due();
                }
            });
        }
    }

    detail::IoLoop& loop;
    const std::shared_ptr<detail::Mailbox> mailbox;
    std::mutex mutex;
    Function function;
    std::uint64_t starts = 0;
    std::weak_ptr<Wait> waiting;
};

Timer::Timer(IoThreads& threads, std::size_t index) : Timer(threads.loop(index)) {}

Timer::Timer(detail::IoLoop& loop) : state_(std::make_shared<State>(loop)) {}

Timer::~Timer() {
    cancel();
}

void Timer::start(std::chrono::nanoseconds delay, std::move_only_function<void()> function) {
    const std::shared_ptr<State> state = state_; // the replaced function may own this timer
    const detail::Time when = detail::Clock::now() + delay;
    std::uint64_t start = 0;
    {
        const std::lock_guard lock(state->mutex);
        if (!function && !state->function) {
            return;
        }
        std::swap(state->function, function);
        start = ++state->starts;
    }
    if (detail::IoLoop::current() == &state->loop) {
        State::arm(state, start, when);
    } else {
        state->mailbox->post([state, start, when] { State::arm(state, start, when); });
    }
}

void Timer::cancel() {
    start({}, nullptr);
}

} // namespace concordat::transport
