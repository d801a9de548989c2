#pragma once

// Counts and logs the doubts of all parts of the SDK. docs/internals/inner-transactions.md lists
// their kinds.
//
// Threading: any thread.

#include "participant-sdk/base/wire/metric_text.hpp"

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

namespace concordat::wire {

enum class Doubt : std::uint8_t {
    autocommit,
    unknown_record,
    no_receipt,
    unseen_write,
    bypass,
    once
};

/// What set_strict() has asked for.
inline std::atomic<bool> all_clients_reserve_xids{false};
inline constexpr const char* strict_stays_on =
    "cannot be turned off: put work that must survive an abort into a TransactionScope with "
    "TransactionContext::outside()";

void count_doubt(Doubt kind) noexcept;
/// Counts the doubt, and logs it once for this place. Returns the text of its error.
[[nodiscard]] std::string raise_doubt(Doubt kind, std::string_view place, std::string_view cause);
/// Raises the doubt for a write that `function` was to commit beside a branch.
[[nodiscard]] std::string raise_bypass(std::string_view function);
void add_doubts(MetricText& text);

} // namespace concordat::wire
