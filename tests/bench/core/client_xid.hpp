#pragma once

// Real clients name their transactions, which takes another path than an xid of the leader does.

#include "coordinator/core/ids.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace concordat::bench {

/// Returns 32 hex digits, like the SDK's random xids. They are scattered, but depend only on
/// `number`, so every run counts the same instructions.
[[nodiscard]] inline core::Xid client_xid(std::uint64_t number) {
    constexpr std::string_view digits = "0123456789abcdef";
    constexpr std::uint64_t odd_factor = 0x9E3779B97F4A7C15; // no two numbers get the same product
    std::uint64_t bits = number * odd_factor;
    std::string text(32, '0');
    for (char& digit : text) {
        digit = digits[bits % digits.size()];
        bits /= digits.size();
    }
    return core::Xid{std::move(text)};
}

} // namespace concordat::bench
