#include "coordinator/api/body_reading.hpp"

#include "participant-sdk/base/wire/characters.hpp"

namespace concordat::api {

std::string_view or_empty_object(std::string_view body) {
    const bool is_absent = body.empty() || body == wire::byte_order_mark || body == "null";
    return is_absent ? std::string_view("{}") : body;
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

} // namespace concordat::api
