#pragma once

// The search for the next byte of a JSON string that needs attention. Most strings have none.

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace concordat::wire {

/// How many bytes at the beginning are ASCII from ' ' to `last`, and neither '"' nor '\\'.
template <signed char last>
[[nodiscard]] inline std::size_t count_plain_up_to(std::string_view text) noexcept {
    using Bytes [[gnu::vector_size(16)]] = signed char; // those beyond ASCII are negative
    const auto clean_bytes = [](std::uint64_t marks) {
        return static_cast<std::size_t>(std::endian::native == std::endian::big
                                            ? std::countl_zero(marks)
                                            : std::countr_zero(marks)) /
               8;
    };
    std::size_t count = 0;
    for (Bytes bytes{}; count + sizeof bytes <= text.size(); count += sizeof bytes) {
        std::memcpy(&bytes, text.data() + count, sizeof bytes);
        const auto [first, second] = std::bit_cast<std::array<std::uint64_t, 2>>(
            (bytes < ' ') | (bytes > last) | (bytes == '"') | (bytes == '\\'));
        if ((first | second) != 0) {
            return count + (first != 0 ? clean_bytes(first) : 8 + clean_bytes(second));
        }
    }
    static constexpr auto is_plain = [] {
        std::array<bool, 256> table{};
        std::fill(table.begin() + ' ', table.begin() + last + 1, true);
        table['"'] = table['\\'] = false;
        return table;
    }();
    while (count < text.size() && is_plain[static_cast<unsigned char>(text[count])]) {
        ++count;
    }
    return count;
}

} // namespace concordat::wire
