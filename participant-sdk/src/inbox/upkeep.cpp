#include "participant-sdk/src/inbox/upkeep.hpp"

namespace concordat::inbox {
namespace {

constexpr std::chrono::seconds health_interval{5};
constexpr std::chrono::seconds failures_retry{5};
constexpr std::chrono::minutes trim_interval{1};
constexpr std::chrono::minutes maintenance_interval{60};
constexpr std::chrono::minutes maintenance_retry{1};

} // namespace

void Upkeep::run() {
    every(failures_retry, next_failures_, [this] {
        for (const auto& [partition, failure] : std::exchange(failures_, {})) {
            functions_.fail(partition, failure);
        }
        next_failures_ = {};
    });
    every(health_interval, next_health_, [this] {
        const auto read = functions_.health();
        const std::lock_guard lock(mutex_);
        health_ = read;
    });
    every(trim_interval, next_trim_, [this] {
        if (functions_.trim()) {
            next_trim_ = {};
        }
    });
    every(maintenance_retry, next_maintenance_, [this] { maintain(); });
}

std::optional<Health> Upkeep::health() const {
    const std::lock_guard lock(mutex_);
    return health_;
}

void Upkeep::every(Clock::duration interval, Clock::time_point& due,
                   const std::function<void()>& task) {
    if (Clock::now() < due || !store_.is_open()) {
        return;
    }
    due = Clock::now() + interval;
    try {
        task();
    } catch (const std::exception& error) {
        store_.close();
        complain(error.what());
    }
}

void Upkeep::maintain() {
    // The retention is read again, because an outdated one would expire ids too early.
    const Maintenance done = store_.maintain(functions_.health().retention);
    if (done.has_more) {
        next_maintenance_ = {};
    } else if (done.complaint.empty()) {
        next_maintenance_ = Clock::now() + maintenance_interval;
    } else {
        complain(done.complaint);
    }
}

void Upkeep::complain(const std::string& text) const {
    options_.on_event({.kind = Event::Kind::trouble, .detail = "inbox maintenance: " + text});
}

} // namespace concordat::inbox
