#include "coordinator/http/body_reading.hpp"

#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

namespace concordat::http {

std::string_view or_empty_object(std::string_view body) {
    const bool is_absent = body.empty() || body == wire::byte_order_mark || body == "null";
    return is_absent ? std::string_view("{}") : body;
}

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

void read_participants(wire::JsonReader& reader, std::vector<core::ParticipantName>& out) {
    reader.array([&](auto&&...) {
        const auto text = reader.string();
        if (auto name = core::parse_participant_name(text.value_or(""))) {
            out.push_back(std::move(*name));
        } else if (text) {
            reader.complain("must match [a-z0-9-]{1,63}");
        }
    });
}

void read_metadata(wire::JsonReader& reader, core::Metadata& out) {
    reader.object([&](std::string_view key) {
        std::string value;
        read_text(reader, value, max_metadata_value_length);
        if (key.empty() || wire::count_characters(key) > max_metadata_key_length) {
            reader.complain("the name must be 1 to 64 characters");
        }
        out.insert_or_assign(std::string(key), std::move(value));
    });
    if (out.size() > core::max_metadata_entries) {
        reader.complain("must have at most 32 entries");
    }
}

void append_field(std::string& out, std::string_view bytes) {
    wire::append_json_number(out, bytes.size());
    out += ':';
    out += bytes;
}

Decoded<std::string> decode_reason(std::string_view body) {
    wire::JsonReader reader(or_empty_object(body));
    std::string reason;
    reader.object([&](std::string_view key) {
        if (key == "reason") {
            read_text(reader, reason, max_reason_length);
        } else {
            reader.unknown_member();
        }
    });
    return finished(reader, std::move(reason));
}

} // namespace concordat::http
