#include "coordinator/log/encoding/crc32c.hpp"

#include <isa-l/crc.h>

#include <climits>

namespace concordat::log {

std::uint32_t crc32c(std::string_view data, std::uint32_t seed) noexcept {
    std::uint32_t state = ~seed;
    while (!data.empty()) {
        const std::string_view part = data.substr(0, INT_MAX / 2);
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): ISA-L only reads the bytes
        auto* const bytes = reinterpret_cast<unsigned char*>(const_cast<char*>(part.data()));
        state = ::crc32_iscsi(bytes, static_cast<int>(part.size()), state);
        data.remove_prefix(part.size());
    }
    return ~state;
}

} // namespace concordat::log
