// The list of groups, and the lookups of other groups: their requests, replies and routes.

#include "coordinator/api/api.hpp"
#include "coordinator/api/body_reading.hpp"
#include "coordinator/api/groups/search.hpp"
#include "coordinator/api/query_reading.hpp"
#include "coordinator/api/reply_text.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>
#include <array>
#include <ranges>
#include <span>
#include <utility>

namespace concordat::api {
namespace {

using ListedGroup = core::GroupList::Group;

constexpr std::size_t max_group_urls = 9;
constexpr std::size_t max_group_url_length = 300;
constexpr std::size_t max_looked_up_xids = 8;

void read_group_urls(wire::JsonReader& reader, std::vector<std::string>& urls) {
    reader.array([&](std::size_t) {
        read_text(reader, urls.emplace_back(), max_group_url_length);
        if (const auto url = transport::parse_base_url(urls.back());
            !url && !reader.broken() && reader.complaints().empty()) {
            reader.complain(url.error());
        }
    });
}

ListedGroup read_listed_group(wire::JsonReader& reader) {
    ListedGroup group{};
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "name") {
            group.name = reader.string().value_or("");
        } else if (key == "id") {
            const auto id = core::parse_database_id(reader.string().value_or("")); // the same form
            group.id = core::GroupId{id.value_or(core::DatabaseId{}).value()};
        } else if (key == "urls") {
            read_group_urls(reader, group.urls);
        } else if (key == "remembers_from") {
            group.remembers_from =
                static_cast<std::uint32_t>(reader.integer(0, core::max_groups).value_or(0));
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !groups::is_group_name(group.name)) {
        reader.complain_about("name", "must match [a-z0-9-]{1,16}");
    }
    if (is_object && group.id == core::GroupId{}) {
        reader.complain_about("id", "must be the id that GET /v1/groups gives at that shard");
    }
    if (is_object && (group.urls.empty() || group.urls.size() > max_group_urls)) {
        reader.complain_about("urls", "must name 1 to 9 nodes");
    }
    return group;
}

Decoded<core::PutGroupsRequest> decode_group_list(std::string_view body) {
    wire::JsonReader reader(body);
    core::PutGroupsRequest out;
    const auto read_next = [&](std::size_t index) {
        ListedGroup group = read_listed_group(reader);
        if (std::ranges::any_of(out.groups, [&group](const ListedGroup& other) {
                return other.name == group.name || other.id == group.id;
            })) {
            reader.complain("has the name or the id of another shard");
        }
        if (index <= core::max_groups) {
            out.groups.push_back(std::move(group));
        }
    };
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "groups") {
            reader.array(read_next);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && (out.groups.size() < 2 || out.groups.size() > core::max_groups)) {
        reader.complain_about("groups", "must list 2 to 64 shards");
    }
    return finished(reader, std::move(out));
}

transport::Response render_group_list(const core::GroupsReply& reply) {
    transport::Response response;
    std::string& out = response.body;
    wire::ObjectWriter writer(out);
    if (reply.id != core::GroupId{}) {
        writer.text("id", core::to_text(reply.id));
    }
    writer.number("xid_number", reply.xid_number);
    const std::span<const ListedGroup> listed =
        reply.list ? reply.list->groups : std::span<const ListedGroup>{};
    append_list(out, writer, "groups", listed, [&out](const ListedGroup& group) {
        wire::ObjectWriter item(out);
        item.text("name", group.name);
        item.text("id", core::to_text(group.id));
        append_list(out, item, "urls", group.urls,
                    [&out](const std::string& url) { wire::append_json_string(out, url); });
        item.number("remembers_from", group.remembers_from);
        item.end();
    });
    writer.end();
    return response;
}

transport::Response render_lookup(const core::LookupReply& reply) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    writer.text("found", vocabulary::name_of(reply.found));
    if (!reply.xid.empty()) {
        writer.text("xid", reply.xid.value());
    }
    writer.number("remembers_from", reply.remembers_from);
    writer.end();
    return response;
}

std::string lookup_parameter(core::LookupRequest& request, const std::string& name,
                             const std::string& value) {
    if (name == "key") {
        request.idempotency_key = value;
    } else if (name == "home") {
        request.is_home = value == "true";
        return request.is_home || value == "false" ? "" : "must be true or false";
    } else if (name == "xids") {
        for (const auto text : std::views::split(value, ',')) {
            auto xid = core::parse_xid(std::string_view(text));
            if (!xid || request.xids.size() == max_looked_up_xids) {
                return "must be up to 8 xids, separated by commas";
            }
            request.xids.push_back(std::move(*xid));
        }
    } else {
        return unknown_parameter;
    }
    return {};
}

void handle_get_groups(Api& api, const ExchangePtr& exchange) {
    api.ask<render_group_list>(exchange, core::GetGroupsRequest{});
}

void handle_put_groups(Api& api, const ExchangePtr& exchange) {
    auto request = decode_group_list(exchange->request.body);
    if (!request) {
        api.refuse(*exchange, std::move(request.error()));
        return;
    }
    request->who = exchange->caller.name;
    api.ask<render_group_list>(exchange, std::move(*request));
}

void handle_lookup(Api& api, const ExchangePtr& exchange) {
    core::LookupRequest request;
    std::vector<Complaint> complaints;
    for_each_parameter(exchange->request.query(), complaints,
                       [&request](const std::string& name, const std::string& value) {
                           return lookup_parameter(request, name, value);
                       });
    if (!request.idempotency_key.empty() && !have_common(writers, exchange->caller.roles)) {
        api.refuse(*exchange, {.code = ProblemCode::forbidden,
                               .detail = "only callers that may submit can look a key up"});
    } else if (complaints.empty()) {
        api.ask<render_lookup>(exchange, std::move(request));
    } else {
        api.refuse(*exchange, std::move(complaints));
    }
}

constexpr std::array group_table{
    Route{"GET", "/v1/groups", readers, handle_get_groups, Repeat::safe, Waits::no,
          Reach::one_group},
    Route{"PUT", "/v1/groups", operators, handle_put_groups, Repeat::safe, Waits::no,
          Reach::one_group},
    Route{"GET", "/v1/groups/lookup", readers | Role::participant, handle_lookup, Repeat::safe,
          Waits::no, Reach::one_group, true},
};

} // namespace

std::span<const Route> group_routes() noexcept {
    return group_table;
}

} // namespace concordat::api
