#include "participant-sdk/base/transport/keep_alive.hpp"

#include "participant-sdk/base/transport/message.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>

namespace concordat::transport::detail {

std::chrono::milliseconds idle_time(std::string_view field,
                                    std::chrono::milliseconds longest) noexcept {
    constexpr std::string_view name = "timeout";
    constexpr std::chrono::milliseconds margin{2000}; // a round trip, and a lost packet
    const auto skip = [&field](std::string_view characters) {
        field.remove_prefix(std::min(field.find_first_not_of(characters), field.size()));
    };
    for (skip(" \t,"); !field.empty(); skip(" \t,")) {
        if (equals_ignoring_case(field.substr(0, name.size()), name)) {
            field.remove_prefix(name.size());
            skip(" \t=\"");
            std::uint32_t seconds = 0;
            if (std::from_chars(field.data(), field.data() + field.size(), seconds).ec ==
                std::errc{}) {
                const std::chrono::milliseconds told = std::chrono::seconds{seconds};
                return std::min(longest, told - std::min(margin, told / 2));
            }
        }
        field.remove_prefix(std::min(field.find(','), field.size()));
    }
    return longest;
}

} // namespace concordat::transport::detail
