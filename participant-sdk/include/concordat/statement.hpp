#pragma once

// One SQL statement of a service, and what it gives: for PostgresBranch and the outbox.

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

namespace concordat {

/// Values go beside the text, so that the server reads, checks and plans it once for each session.
struct Statement {
    std::string sql;                                  ///< with $1, $2, … for the values
    std::vector<std::optional<std::string>> values{}; ///< as text without NUL; nothing: NULL
};

struct StatementResult {
    std::uint64_t affected_rows = 0; ///< written; of a SELECT those that it returned
    std::vector<std::vector<std::optional<std::string>>> rows{}; ///< nothing: NULL
    std::vector<std::string> columns{};                          ///< their names

    /// @cond
    // `auto [affected_rows, rows] = run(…)` binds these two members.
    template <std::size_t Index>
    [[nodiscard]] auto& get() & {
        return std::get<Index>(std::tie(affected_rows, rows));
    }
    template <std::size_t Index>
    [[nodiscard]] const auto& get() const& {
        return std::get<Index>(std::tie(affected_rows, rows));
    }
    template <std::size_t Index>
    [[nodiscard]] auto&& get() && {
        return std::move(get<Index>());
    }
    /// @endcond
};

} // namespace concordat

/// @cond
template <>
struct std::tuple_size<concordat::StatementResult> : std::integral_constant<std::size_t, 2> {};
template <std::size_t Index>
struct std::tuple_element<Index, concordat::StatementResult>
    : std::conditional<Index == 0, std::uint64_t, decltype(concordat::StatementResult::rows)> {};
/// @endcond
