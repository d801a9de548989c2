#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/hex.hpp"
#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/base/wire/submitted_xid.hpp"

#include <concordat/identifiers.hpp>

#include <array>
#include <bit>
#include <chrono>
#include <cstdio>
#include <random>
#include <stdexcept>

namespace concordat {
namespace {

thread_local bool has_rejected_an_xid = false;

} // namespace

Xid wire::xid_to_submit(const std::optional<Xid>& given) {
    if (given) {
        return *given; // a batch may have its invalid id in a later submission
    }
    if (std::exchange(has_rejected_an_xid, false)) {
        log({LogLevel::warning, "xid_missing",
             "Xid::parse() rejected an id, and the same thread then submitted a transaction "
             "without one. It gets a random id, so a retry would run it twice. Use Xid::of(), "
             "which throws for an invalid id"});
    }
    return ordered_xid();
}

Xid wire::ordered_xid() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    std::array<char, 17> time{};
    static_cast<void>(
        std::snprintf(time.data(), time.size(), "%012llx",
                      static_cast<unsigned long long>(now / std::chrono::milliseconds(1))));
    return Xid::of(time.data() + Xid::random().value().substr(12));
}

Xid Xid::of(std::string_view text) {
    if (!wire::is_xid(text)) {
        constexpr std::size_t most_shown = 80;
        throw std::invalid_argument("'" + wire::plain_text(text, most_shown) +
                                    "' is not a valid transaction id: use 1 to 64 characters of "
                                    "A-Z, a-z, 0-9, '.', '_' and '-'");
    }
    return Xid(std::string(text));
}

std::optional<Xid> Xid::parse(std::string_view text) {
    if (!wire::is_xid(text)) {
        has_rejected_an_xid |= !text.empty(); // an empty text is a usual way to ask for a random id
        return std::nullopt;
    }
    return Xid(std::string(text));
}

Xid Xid::random() {
    // Each call asks the system: a process that was forked or restored must not repeat itself.
    std::random_device source;
    const std::array<std::uint32_t, 4> words{source(), source(), source(), source()};
    const auto bytes = std::bit_cast<std::array<char, sizeof words>>(words);
    return Xid(wire::to_hex({bytes.data(), bytes.size()}));
}

std::optional<ParticipantName> ParticipantName::parse(std::string_view text) {
    if (!wire::is_participant_name(text)) {
        return std::nullopt;
    }
    return ParticipantName(std::string(text));
}

} // namespace concordat
