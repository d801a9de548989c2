#include "tests/bench/load_generator/driver.hpp"

#include "participant-sdk/base/transport/timer.hpp"

#include <algorithm>
#include <charconv>
#include <thread>
#include <utility>

namespace concordat::bench {

namespace {

constexpr std::chrono::milliseconds longest_pause{500};
constexpr std::chrono::milliseconds shortest_pause{10};
// Arrivals that are due within this time leave together: at high rates a wake-up for each would
// cost more than the request.
constexpr std::chrono::microseconds tick{200};

std::chrono::nanoseconds from_seconds(double seconds) {
    return std::chrono::duration_cast<std::chrono::nanoseconds>(
        std::chrono::duration<double>(seconds));
}

// Retry-After in seconds is all the coordinator sends for short waits, and too coarse for a load
// generator: the pause is capped.
std::chrono::milliseconds pause_of(const transport::Response& response) {
    unsigned seconds = 0;
    if (const auto value = response.headers.find("Retry-After")) {
        std::from_chars(value->data(), value->data() + value->size(), seconds);
    }
    const std::chrono::milliseconds asked{std::chrono::seconds{seconds}};
    return std::clamp(asked, shortest_pause, longest_pause);
}

} // namespace

bool says_committed(const Options& options, int status, std::string_view body) {
    if (!options.own_request.empty()) {
        return status == 200 || status == 201; // the shop's 202 leaves the outcome open
    }
    return status == 200 && (body.contains(R"("outcome":"committed")") ||
                             body.contains(R"("outcome": "committed")"));
}

// One transaction on its way. In the closed loop a client re-uses its object for the next one.
struct Driver::Attempt {
    Attempt(transport::IoThreads& threads, std::size_t number)
        : origin(number), pause(threads, number % threads.size()) {}

    std::size_t origin; // modulo the number of origins
    Clock::time_point due{};
    Clock::time_point tried{}; // when the current try was due
    bool repeats = false;      // closed loop
    transport::Timer pause;
};

Driver::Driver(transport::IoThreads& threads, transport::Client& client, const Options& options,
               std::vector<transport::Origin> origins)
    : threads_(threads),
      client_(client),
      options_(options),
      origins_(std::move(origins)),
      bodies_(options_),
      target_(target_of(options_)) {}

Driver::~Driver() = default;

DriverResult Driver::run(const std::function<void()>& at_start,
                         const std::function<void()>& at_end) {
    const Clock::time_point origin = Clock::now();
    const Clock::time_point window_start = origin + from_seconds(options_.warm_up_seconds);
    double due_seconds = 0;
    if (options_.rate > 0) {
        pace_until(window_start, due_seconds, origin);
    } else {
        start_closed_loop();
        std::this_thread::sleep_until(window_start);
    }
    at_start();
    begin_window();
    const Clock::time_point window_end = Clock::now() + from_seconds(options_.seconds);
    if (options_.rate > 0) {
        pace_until(window_end, due_seconds, origin);
    } else {
        std::this_thread::sleep_until(window_end);
    }
    end_window();
    at_end();
    std::unique_lock lock(mutex_);
    idle_.wait(lock, [this] { return outstanding_ == 0; });
    return result_;
}

void Driver::begin_window() {
    const std::scoped_lock lock(mutex_);
    measuring_ = true;
    window_start_ = Clock::now();
}

void Driver::end_window() {
    const std::scoped_lock lock(mutex_);
    measuring_ = false;
    stopping_ = true;
    result_.window = Clock::now() - window_start_;
}

void Driver::start_closed_loop() {
    for (std::size_t number = 0; number < options_.clients; ++number) {
        auto attempt = std::make_shared<Attempt>(threads_, number);
        attempt->repeats = true;
        attempt->due = attempt->tried = Clock::now();
        {
            const std::scoped_lock lock(mutex_);
            ++outstanding_;
        }
        start_transaction(std::move(attempt));
    }
}

// Sends what is due until `end`. The timetable depends on nothing but the rate: a late wake-up
// sends what it missed at once.
void Driver::pace_until(Clock::time_point end, double& due_seconds, Clock::time_point origin) {
    Clock::time_point next_wake_up{};
    for (;;) {
        const Clock::time_point due = origin + from_seconds(due_seconds);
        if (due >= end) {
            std::this_thread::sleep_until(end);
            return;
        }
        if (due > Clock::now()) {
            std::this_thread::sleep_until(std::max(due, next_wake_up));
            next_wake_up = Clock::now() + tick;
        }
        due_seconds += 1.0 / options_.rate;
        std::shared_ptr<Attempt> attempt;
        {
            const std::scoped_lock lock(mutex_);
            if (outstanding_ >= options_.max_outstanding) {
                result_.not_sent += measuring_ ? 1 : 0;
                continue;
            }
            ++outstanding_;
            attempt = std::make_shared<Attempt>(threads_, next_origin_++);
        }
        attempt->due = attempt->tried = due;
        start_transaction(std::move(attempt));
    }
}

void Driver::start_transaction(std::shared_ptr<Attempt> attempt) {
    transport::OutboundRequest request;
    request.target = target_;
    request.idempotent = options_.own_request.empty(); // a service would run its request twice
    if (request.idempotent) {
        request.method = "PUT";
        request.target += random_xid();
    }
    if (options_.sends_key) {
        request.headers.set("Idempotency-Key", random_xid());
    }
    if (!options_.token.empty()) {
        request.headers.set("Authorization", "Bearer " + options_.token);
    }
    request.body = bodies_.next();
    request.timeout = options_.request_timeout;
    const transport::Origin& origin = origins_[attempt->origin % origins_.size()];
    client_.send(origin, std::move(request),
                 [this, attempt = std::move(attempt)](transport::Client::Result result) {
                     finished(attempt, std::move(result));
                 });
}

void Driver::finished(const std::shared_ptr<Attempt>& attempt, transport::Client::Result result) {
    if (!result) {
        const bool may_retry = result.error().effect == Effect::none;
        if (may_retry && options_.retry) {
            {
                const std::scoped_lock lock(mutex_);
                result_.unreached += measuring_ ? 1 : 0;
            }
            try_again(attempt, shortest_pause * 5);
        } else {
            ended(attempt, std::string(transport::name(result.error().kind)));
        }
    } else if (result->status == 429 || result->status == 503) {
        refused(attempt, *result);
    } else if (says_committed(options_, result->status, result->body)) {
        ended(attempt, "");
    } else {
        ended(attempt,
              result->status == 200 ? "aborted" : "status " + std::to_string(result->status));
    }
}

void Driver::refused(const std::shared_ptr<Attempt>& attempt, const transport::Response& answer) {
    {
        const std::scoped_lock lock(mutex_);
        if (measuring_) {
            result_.refusals.record(Clock::now() - attempt->tried);
        }
    }
    if (!answer.headers.contains("Retry-After")) {
        ended(attempt, "refused without Retry-After");
    } else if (options_.retry) {
        try_again(attempt, pause_of(answer));
    } else {
        go_on(attempt, pause_of(answer));
    }
}

void Driver::try_again(const std::shared_ptr<Attempt>& attempt, std::chrono::milliseconds delay) {
    {
        const std::scoped_lock lock(mutex_);
        if (stopping_) {
            --outstanding_;
            idle_.notify_all();
            return;
        }
    }
    ++attempt->origin;
    attempt->tried = Clock::now() + delay;
    // The timer belongs to the attempt that it keeps alive; running it breaks the circle.
    attempt->pause.start(delay, [this, attempt] { start_transaction(attempt); });
}

void Driver::ended(const std::shared_ptr<Attempt>& attempt, const std::string& error) {
    {
        const std::scoped_lock lock(mutex_);
        if (measuring_ && error.empty()) {
            result_.latency.record(Clock::now() - attempt->due);
            ++result_.committed;
        } else if (measuring_) {
            ++result_.errors[error];
        }
    }
    go_on(attempt, error.empty() ? std::chrono::milliseconds{0} : shortest_pause);
}

// The next transaction of a client in the closed loop.
void Driver::go_on(const std::shared_ptr<Attempt>& attempt, std::chrono::milliseconds pause) {
    {
        const std::scoped_lock lock(mutex_);
        if (stopping_ || !attempt->repeats) {
            --outstanding_;
            idle_.notify_all();
            return;
        }
    }
    attempt->due = attempt->tried = Clock::now() + pause;
    if (pause.count() == 0) {
        start_transaction(attempt);
    } else {
        attempt->pause.start(pause, [this, attempt] { start_transaction(attempt); });
    }
}

} // namespace concordat::bench
