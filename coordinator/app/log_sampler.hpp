#pragma once

// Lets through what a log should say of events that can come by the thousand: the first of each
// kind at once, then one after each pause.
//
// Threading: one thread at a time.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

namespace concordat::app {

class LogSampler {
public:
    using Clock = std::chrono::steady_clock;

    explicit LogSampler(Clock::duration pause = std::chrono::seconds{10}) : pause_(pause) {}

    /// To be said: how many of its kind were not, since the last one was. Nothing: not to be said.
    [[nodiscard]] std::optional<std::uint64_t> admit(const std::string& kind,
                                                     Clock::time_point now) {
        constexpr std::size_t most_kinds = 1'000;
        if (kinds_.size() >= most_kinds && !kinds_.contains(kind)) {
            kinds_.clear();
        }
        const auto [place, is_new] = kinds_.try_emplace(kind, Kind{now});
        Kind& known = place->second;
        if (!is_new && now - known.said < pause_) {
            ++known.unsaid;
            return std::nullopt;
        }
        const std::uint64_t others = known.unsaid;
        known = Kind{now};
        return others;
    }

private:
    struct Kind {
        Clock::time_point said;
        std::uint64_t unsaid = 0;
    };
    Clock::duration pause_;
    std::unordered_map<std::string, Kind> kinds_;
};

} // namespace concordat::app
