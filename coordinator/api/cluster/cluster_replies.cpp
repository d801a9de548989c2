#include "coordinator/api/cluster/cluster_replies.hpp"

#include "coordinator/api/access.hpp"
#include "coordinator/api/reply_text.hpp"
#include "coordinator/core/levels.hpp"

#include <fmt/format.h>

namespace concordat::api {
namespace {

void append_node(std::string& out, const NodeView& node) {
    wire::ObjectWriter writer(out);
    writer.number("id", node.id.value());
    if (!node.api_url.empty()) {
        writer.text("api_url", node.api_url);
    }
    if (!node.peer_address.empty()) {
        writer.text("peer_address", node.peer_address);
    }
    if (node.disk) {
        writer.text("disk", fmt::format("{:016x}", *node.disk));
    }
    writer.boolean("is_self", node.is_self);
    writer.boolean("is_leader", node.is_leader);
    if (node.match_index) {
        writer.number("match_index", node.match_index->value());
    }
    if (!node.votes) {
        writer.boolean("votes", false);
    }
    if (node.connected) {
        writer.boolean("connected", *node.connected);
    }
    if (node.last_contact) {
        writer.number("last_contact_ms", static_cast<std::uint64_t>(node.last_contact->count()));
    }
    if (node.lag) {
        writer.number("lag", *node.lag);
    }
    if (!node.trouble.empty()) {
        writer.text("trouble", node.trouble);
    }
    if (node.level) {
        writer.number("level", *node.level);
    }
    writer.end();
}

void append_version_and_level(wire::ObjectWriter& writer, const ClusterView& view) {
    writer.text("version", view.version);
    writer.number("level", view.level);
    writer.number("newest_level", core::known_level());
    if (!view.stamp.empty()) {
        writer.text("stamp", core::to_text(view.stamp));
    }
    if (view.is_dev) {
        writer.boolean("is_dev", true);
    }
}

} // namespace

transport::Response render_caller(const Identity& caller) {
    transport::Response response;
    std::vector<std::string_view> roles;
    for (const Role role : vocabulary::all<Role>) {
        if (holds(caller.roles, role)) {
            roles.push_back(name_of(role));
        }
    }
    wire::ObjectWriter writer(response.body);
    writer.text("name", caller.name);
    append_list(response.body, writer, "roles", roles, [&response](std::string_view role) {
        wire::append_json_string(response.body, role);
    });
    writer.end();
    return response;
}

transport::Response render_cluster(const ClusterView& view, int status) {
    transport::Response response;
    response.status = status;
    std::string& out = response.body;
    wire::ObjectWriter writer(out);
    writer.text("cluster", view.cluster_name);
    if (view.group != core::GroupId{}) {
        writer.text("group_id", core::to_text(view.group));
    }
    writer.number("node_id", view.self.value());
    writer.text("role", view.role);
    if (view.leader) {
        writer.number("leader_id", view.leader->value());
    }
    writer.boolean("serving", view.leader_is_serving);
    writer.number("term", view.term);
    writer.number("epoch", view.epoch.value());
    writer.number("last_index", view.last_index.value());
    writer.number("commit_index", view.commit_index.value());
    writer.number("applied_index", view.applied_index.value());
    writer.number("snapshot_index", view.snapshot_index.value());
    writer.boolean("replayed", view.replayed);
    writer.boolean("draining", view.draining);
    if (view.free_disk_bytes) {
        writer.number("disk_free_bytes", *view.free_disk_bytes);
    }
    if (!view.refuses.empty()) {
        writer.text("refuses", view.refuses);
    }
    if (!view.trouble.empty()) {
        writer.text("trouble", view.trouble);
    }
    if (view.is_founding) {
        writer.boolean("is_new", true);
    }
    if (view.has_left) {
        writer.boolean("has_left", true);
    }
    append_list(out, writer, "voters", view.voters, [&out](const core::NodeId& voter) {
        wire::append_json_number(out, voter.value());
    });
    if (!view.advice.empty()) {
        writer.text("advice", view.advice);
    }
    append_version_and_level(writer, view);
    append_list(out, writer, "nodes", view.nodes,
                [&out](const NodeView& node) { append_node(out, node); });
    if (!view.strangers.empty()) {
        append_list(out, writer, "strangers", view.strangers, [&out](const core::NodeId& stranger) {
            wire::append_json_number(out, stranger.value());
        });
    }
    if (!view.newcomers.empty()) {
        append_list(out, writer, "newcomers", view.newcomers, [&out](const core::NodeId& newcomer) {
            wire::append_json_number(out, newcomer.value());
        });
    }
    writer.end();
    return response;
}

} // namespace concordat::api
