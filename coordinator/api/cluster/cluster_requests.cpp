#include "coordinator/api/cluster/cluster_requests.hpp"

#include "coordinator/core/levels.hpp"

#include <utility>

namespace concordat::api {
namespace {

constexpr std::uint64_t highest_node_id = 1'000'000'000; // as node.id

} // namespace

Decoded<TransferBody> decode_transfer(std::string_view body) {
    wire::JsonReader reader(or_empty_object(body));
    TransferBody out;
    reader.object([&](std::string_view key) {
        if (key == "to") {
            if (const auto id = reader.integer(1, INT64_MAX)) {
                out.to = core::NodeId{*id};
            }
        } else if (key == "reason") {
            read_text(reader, out.reason, max_reason_length);
        } else {
            reader.unknown_member();
        }
    });
    return finished(reader, std::move(out));
}

Decoded<MemberBody> decode_member(std::string_view body) {
    wire::JsonReader reader(body);
    MemberBody out;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "id") {
            out.id = core::NodeId{reader.integer(1, highest_node_id).value_or(1)};
        } else if (key == "reason") {
            read_text(reader, out.reason, max_reason_length);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && out.id == core::NodeId{}) {
        reader.complain_about("id", "is missing");
    }
    return finished(reader, std::move(out));
}

Decoded<std::string> decode_level(std::string_view body) {
    wire::JsonReader reader(body);
    std::string reason;
    bool has_level = false;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "level") {
            has_level = true;
            const auto level = reader.integer(0, UINT32_MAX);
            if (level && *level != core::base_level) {
                reader.complain("must be 6, which each cluster of this version has");
            }
        } else if (key == "reason") {
            read_text(reader, reason, max_reason_length);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !has_level) {
        reader.complain_about("level", "is missing");
    }
    return finished(reader, std::move(reason));
}

} // namespace concordat::api
