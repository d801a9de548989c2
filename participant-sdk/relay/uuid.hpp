// Event ids.
#pragma once

#include "participant-sdk/base/wire/hex.hpp"

#include <array>
#include <cstddef>
#include <string>
#include <string_view>

namespace concordat::relay {

// The 16 bytes of a UUID, in the order in which they are written.
using Uuid = std::array<char, 16>;

// The usual text form of those bytes.
[[nodiscard]] inline std::string format_uuid(std::string_view bytes) {
    std::string text = wire::to_hex(bytes);
    for (const std::size_t at : {20UL, 16UL, 12UL, 8UL}) {
        if (at < text.size()) {
            text.insert(at, 1, '-');
        }
    }
    return text;
}

} // namespace concordat::relay
