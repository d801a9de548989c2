// Consistent cuts: their requests, replies and routes.

#include "coordinator/api/api.hpp"
#include "coordinator/api/body_reading.hpp"
#include "coordinator/api/groups/all_groups.hpp"
#include "coordinator/api/reply_text.hpp"

#include <array>
#include <span>
#include <utility>

namespace concordat::api {
namespace {

Decoded<core::BeginCutRequest> decode_cut(std::string_view body) {
    wire::JsonReader reader(or_empty_object(body));
    core::BeginCutRequest out;
    reader.object([&](std::string_view key) {
        if (key == "participants") {
            read_participants(reader, out.participants);
        } else if (key == "limit") {
            std::optional<core::Duration> limit;
            read_duration(reader, limit);
            out.limit = limit.value_or(out.limit);
            if (out.limit > core::max_cut_limit) {
                reader.complain("must be at most 2s");
            }
        } else if (key == "save") {
            out.saves = reader.boolean().value_or(false);
        } else {
            reader.unknown_member();
        }
    });
    if (out.saves && !out.participants.empty()) {
        reader.complain_about("participants", "must be left out with \"save\", which cuts all");
    }
    return finished(reader, std::move(out));
}

transport::Response render_open_cut(const core::CutReply& reply) {
    transport::Response response;
    response.status = 201;
    response.headers.add("Location", "/v1/cuts/" + reply.cut);
    wire::ObjectWriter writer(response.body);
    writer.text("cut", reply.cut);
    append_list(response.body, writer, "sagas", reply.sagas, [&](const core::Xid& xid) {
        wire::append_json_string(response.body, xid.value());
    });
    writer.boolean("restored", reply.restored);
    writer.end();
    return response;
}

transport::Response render_confirmed_cut(const core::CutReply& reply) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    writer.text("cut", reply.cut);
    const auto held = std::chrono::ceil<std::chrono::milliseconds>(reply.held);
    writer.number("held_ms", static_cast<std::uint64_t>(held.count()));
    writer.end();
    return response;
}

void handle_begin_cut(Api& api, const ExchangePtr& exchange) {
    auto request = decode_cut(exchange->request.body);
    if (!request) {
        api.refuse(*exchange, std::move(request.error()));
    } else if (request->saves && !holds(exchange->caller.roles, Role::operations)) {
        api.refuse(*exchange,
                   {.code = ProblemCode::forbidden, .detail = "\"save\" needs the role operator"});
    } else {
        exchange->wait = core::max_cut_wait + request->limit;
        request->caller = exchange->caller.listed_name();
        api.ask<render_open_cut>(exchange, std::move(*request));
    }
}

void handle_end_cut(Api& api, const ExchangePtr& exchange) {
    api.ask<render_confirmed_cut>(
        exchange, core::EndCutRequest{exchange->parameter, exchange->caller.listed_name(),
                                      holds(exchange->caller.roles, Role::operations),
                                      exchange->group_count()});
}

void handle_cut_state(Api& api, const ExchangePtr& exchange) {
    api.gateway.save_cut(
        exchange->parameter, exchange->caller.name,
        [api = api.shared_from_this(), exchange](std::expected<std::ifstream, std::string> file) {
            if (file) {
                api->download(*exchange, std::move(*file));
            } else {
                api->refuse(*exchange,
                            {.code = ProblemCode::cut_broken, .detail = std::move(file.error())});
            }
        });
}

constexpr std::array cut_table{
    Route{"POST", "/v1/cuts", cutters, handle_begin_cut, Repeat::safe, Waits::no, Reach::always_all,
          false, groups::open_cuts},
    Route{"DELETE", "/v1/cuts/{cut}", cutters, handle_end_cut, Repeat::safe, Waits::no,
          Reach::always_all, false, groups::close_cuts},
    Route{"GET", "/v1/cuts/{cut}/state", operators, handle_cut_state, Repeat::safe, Waits::no,
          Reach::one_group},
};

} // namespace

std::span<const Route> cut_routes() noexcept {
    return cut_table;
}

} // namespace concordat::api
