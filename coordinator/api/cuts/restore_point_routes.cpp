// The newest restore point: its request, reply and routes.

#include "coordinator/api/api.hpp"
#include "coordinator/api/body_reading.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "coordinator/api/reply_text.hpp"
#include "coordinator/core/command_declarations.hpp"

#include <array>
#include <span>
#include <utility>

namespace concordat::api {
namespace {

constexpr std::size_t max_point_name_length = 128;
constexpr std::size_t max_position_length = 32;
/// It must fit into one entry of the log.
constexpr std::size_t max_point_bytes = 256UL << 10;

void read_place(wire::JsonReader& reader, core::RestorePoint::Database& out) {
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "participants") {
            read_participants(reader, out.participants);
        } else if (key == "system") {
            read_text(reader, out.system, max_position_length);
        } else if (key == "timeline") {
            out.timeline = static_cast<std::uint32_t>(reader.integer(1, UINT32_MAX).value_or(0));
        } else if (key == "lsn") {
            read_text(reader, out.lsn, max_position_length);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && out.participants.empty()) {
        reader.complain_about("participants", "must name a participant");
    }
}

Decoded<core::RestorePoint> decode_restore_point(std::string_view body) {
    wire::JsonReader reader(or_empty_object(body));
    core::RestorePoint out;
    reader.object([&](std::string_view key) {
        if (key == "name") {
            read_text(reader, out.name, max_point_name_length);
        } else if (key == "databases") {
            reader.array([&](std::size_t) { read_place(reader, out.databases.emplace_back()); });
        } else if (key == "without") {
            read_participants(reader, out.without);
        } else {
            reader.unknown_member();
        }
    });
    if (out.name.empty()) {
        reader.complain_about("name", "is required");
    }
    if (out.databases.empty()) {
        reader.complain_about("databases", "must name a database");
    } else if (core::size_of(out) > max_point_bytes) {
        reader.complain("takes more than 256 KiB in the log");
    }
    return finished(reader, std::move(out));
}

void append_participant_names(std::string& out, wire::ObjectWriter& writer, std::string_view member,
                              const std::vector<core::ParticipantName>& names) {
    append_list(out, writer, member, names,
                [&out](const auto& name) { wire::append_json_string(out, name.value()); });
}

transport::Response render_restore_point(const core::RestorePointReply& reply) {
    if (!reply.point) {
        return render({.code = ProblemCode::route_not_found,
                       .detail = "the cluster has recorded no restore point"});
    }
    transport::Response response;
    std::string& out = response.body;
    wire::ObjectWriter writer(out);
    writer.text("name", reply.point->name);
    writer.key("at");
    append_time(out, reply.point->at);
    append_list(out, writer, "databases", reply.point->databases, [&out](const auto& database) {
        wire::ObjectWriter place(out);
        append_participant_names(out, place, "participants", database.participants);
        if (!database.system.empty()) {
            place.text("system", database.system);
        }
        if (database.timeline != 0) {
            place.number("timeline", database.timeline);
        }
        if (!database.lsn.empty()) {
            place.text("lsn", database.lsn);
        }
        place.end();
    });
    append_participant_names(out, writer, "without", reply.point->without);
    writer.end();
    return response;
}

void handle_put_restore_point(Api& api, const ExchangePtr& exchange) {
    auto point = decode_restore_point(exchange->request.body);
    if (point) {
        api.ask<render_restore_point>(
            exchange, core::PutRestorePointRequest{std::move(*point), exchange->caller.name});
    } else {
        api.refuse(*exchange, std::move(point.error()));
    }
}

void handle_get_restore_point(Api& api, const ExchangePtr& exchange) {
    api.ask<render_restore_point>(exchange, core::GetRestorePointRequest{});
}

constexpr std::array restore_point_table{
    Route{"PUT", "/v1/restore-point", operators, handle_put_restore_point, Repeat::safe, Waits::no,
          Reach::all_groups, false, groups::change_all},
    Route{"GET", "/v1/restore-point", observers, handle_get_restore_point, Repeat::safe, Waits::no,
          Reach::one_group},
};

} // namespace

std::span<const Route> restore_point_routes() noexcept {
    return restore_point_table;
}

} // namespace concordat::api
