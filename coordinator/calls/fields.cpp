#include "coordinator/calls/fields.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

namespace concordat::calls {

void read_duration(wire::JsonReader& reader, std::optional<core::Duration>& out) {
    const auto text = reader.string();
    if (!text) {
        return;
    }
    out = wire::parse_duration(*text);
    if (!out || *out == core::Duration::zero()) {
        reader.complain("must be a positive duration such as 250ms, 10s, 5m or 1h");
    }
}

void read_text(wire::JsonReader& reader, std::string& out, std::size_t limit) {
    auto text = reader.string();
    if (!text) {
        return;
    }
    if (wire::count_characters(*text) > limit) {
        reader.complain("must be at most " + std::to_string(limit) + " characters");
    }
    out = std::move(*text);
}

void append_field(std::string& out, std::string_view bytes) {
    wire::append_json_number(out, bytes.size());
    out += ':';
    out += bytes;
}

void append_metadata(std::string& out, const std::map<std::string, std::string>& metadata) {
    out += '{';
    for (const auto& [key, value] : metadata) {
        out += out.back() == '{' ? "" : ",";
        wire::append_json_string(out, key);
        out += ':';
        wire::append_json_string(out, value);
    }
    out += '}';
}

} // namespace concordat::calls
