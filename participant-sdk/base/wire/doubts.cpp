#include "participant-sdk/base/wire/doubts.hpp"

#include "participant-sdk/base/wire/log_lines.hpp"

#include <concordat/strict.hpp>

#include <array>
#include <mutex>
#include <set>
#include <stdexcept>
#include <utility>

namespace concordat {
namespace {

constexpr std::size_t most_places = 1000;
constexpr std::array<std::string_view, 6> doubt_names{
    "autocommit", "unknown-record", "no-receipt", "unseen-write", "bypass", "once"};

struct Doubts {
    std::array<std::atomic<std::uint64_t>, doubt_names.size()> counts{};
    std::mutex mutex;
    std::set<std::pair<wire::Doubt, std::string>> logged;
};

// Threads of the SDK may still work when the program ends, so it is never destroyed.
Doubts& doubts() noexcept {
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory,bugprone-unhandled-exception-at-new)
    static Doubts& only = *new Doubts;
    return only;
}

bool is_new_doubt(wire::Doubt kind, std::string_view place) {
    const std::lock_guard lock(doubts().mutex);
    return doubts().logged.size() < most_places && doubts().logged.emplace(kind, place).second;
}

} // namespace

void set_strict(bool is_strict) {
    if (!is_strict) {
        throw std::invalid_argument(std::string("strict ") + wire::strict_stays_on);
    }
    wire::all_clients_reserve_xids = true;
}

namespace wire {

void count_doubt(Doubt kind) noexcept {
    ++doubts().counts[std::to_underlying(kind)];
}

std::string raise_doubt(Doubt kind, std::string_view place, std::string_view cause) {
    count_doubt(kind);
    std::string text(doubt_names[std::to_underlying(kind)]);
    text.append(": ").append(cause);
    if (is_new_doubt(kind, place)) {
        log({.level = LogLevel::warning, .event = "doubt", .detail = text});
    }
    return text;
}

std::string raise_bypass(std::string_view function) {
    return raise_doubt(Doubt::bypass, function,
                       "a write through " + std::string(function) +
                           " would stay after an abort: write through the branch, or in a "
                           "TransactionScope with TransactionContext::outside()");
}

void add_doubts(MetricText& text) {
    constexpr std::string_view name = "concordat_doubts_total";
    text.describe(name, "Doubts that work does what it would do alone.", "counter");
    for (std::size_t kind = 0; kind < doubt_names.size(); ++kind) {
        text.add(name, {{"kind", doubt_names[kind]}}, std::to_string(doubts().counts[kind]));
    }
}

} // namespace wire
} // namespace concordat
