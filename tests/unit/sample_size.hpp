#pragma once

// How many random cases a test tries. Sanitizers make each of them ten times slower, so that a
// fifth has to do there; `scripts/test unit` tries all, without them.

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string_view>

namespace concordat {

inline std::uint64_t sample_of(std::uint64_t all) {
    const char* const sanitized = std::getenv("CONCORDAT_SANITIZED"); // set by scripts/test
    const bool is_slow = sanitized != nullptr && !std::string_view{sanitized}.empty();
    return is_slow ? std::max<std::uint64_t>(all / 5, 2) : all;
}

} // namespace concordat
