#pragma once

// When a server that is silent counts as one that hangs.
//
// PostgreSQL ends by itself what lasts longer than statement_timeout, and says so. It counts for
// each statement of a message, and answers when the last one has ended. Who gives up earlier calls
// undone what is committed a moment later.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace concordat::postgres {

/// Nothing: it may take for ever, as where the server's limit is zero.
[[nodiscard]] inline std::optional<std::chrono::milliseconds>
answer_limit(std::size_t statements, std::chrono::milliseconds statement_timeout) {
    if (statement_timeout.count() == 0) {
        return std::nullopt;
    }
    constexpr std::chrono::seconds margin{5};
    constexpr std::size_t most = 1000; // of longer limits a clock could not hold the end
    return static_cast<std::int64_t>(std::min(statements, most)) * statement_timeout + margin;
}

/// A semicolon within a literal makes the limit longer than need be, never shorter.
[[nodiscard]] inline std::optional<std::chrono::milliseconds>
answer_limit(std::string_view statements, std::chrono::milliseconds statement_timeout) {
    return answer_limit(1 + static_cast<std::size_t>(std::ranges::count(statements, ';')),
                        statement_timeout);
}

} // namespace concordat::postgres
