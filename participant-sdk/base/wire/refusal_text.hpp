#pragma once

// Outcome rows and the decision log store a refusal as one text. Its first line is the reason. A
// second line, the JSON object {"code", "details"}, has what the service tells the client's
// program. The SQL functions write the same.

#include <cstddef>
#include <string>
#include <string_view>

namespace concordat::wire {

inline constexpr std::size_t max_code_characters = 64;
inline constexpr std::size_t max_details_bytes = 16UL << 10;

struct RefusalText {
    std::string reason;
    std::string code{};
    std::string details{}; ///< raw JSON text; "" = absent
};

/// Details that are too long, or no JSON, are left out, and the reason then says so.
[[nodiscard]] std::string join_refusal(const RefusalText& refusal);
/// A text without a valid second line is all reason.
[[nodiscard]] RefusalText split_refusal(std::string_view text);

} // namespace concordat::wire
