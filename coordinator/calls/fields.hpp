#pragma once

// Fields that the calls and the API read and write alike.
//
// Threading: pure functions.

#include "coordinator/core/ids.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"

#include <charconv>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::calls {

inline constexpr std::size_t max_metadata_key_length = 64; ///< characters

void read_duration(wire::JsonReader& reader, std::optional<core::Duration>& out);
/// `limit` in characters.
void read_text(wire::JsonReader& reader, std::string& out, std::size_t limit);

/// For digests: its length stands before it, so that other fields never look the same together.
void append_field(std::string& out, std::string_view bytes);

/// The names are a client's own: they get escapes too.
void append_metadata(std::string& out, const std::map<std::string, std::string>& metadata);

/// Nothing unless the whole text is a number.
template <class Number>
[[nodiscard]] std::optional<Number> parse_number(std::string_view text) {
    Number value{};
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || end != text.data() + text.size()) {
        return std::nullopt;
    }
    return value;
}

} // namespace concordat::calls
