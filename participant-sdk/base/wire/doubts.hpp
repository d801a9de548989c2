#pragma once

// Counts and logs the doubts of all parts of the SDK. docs/internals/inner-transactions.md lists
// their kinds.
//
// Threading: any thread.

#include "participant-sdk/base/wire/metric_text.hpp"

#include <concordat/strict.hpp>

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

namespace concordat::wire {

enum class Doubt : std::uint8_t { autocommit, unknown_record, no_receipt, unseen_write };

void count_doubt(Doubt kind) noexcept;
/// Counts the doubt, and logs it once for this place. The error is its text under set_strict().
[[nodiscard]] std::expected<void, std::string> raise_doubt(Doubt kind, std::string_view place,
                                                           std::string_view cause);
void add_doubts(MetricText& text);

} // namespace concordat::wire
