#include "coordinator/api/registry/registry_replies.hpp"

#include "coordinator/api/registry/registry_requests.hpp"
#include "coordinator/api/reply_text.hpp"
#include "coordinator/calls/plain/warnings.hpp"
#include "coordinator/core/transactions/saga/plan.hpp"
#include "coordinator/core/transactions/views.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"

#include <array>

namespace concordat::api {
namespace {

std::string_view name_of(core::ParticipantHealth::State state) {
    constexpr std::array names{"unused", "ok", "refusing", "silent", "failing"};
    return names.at(static_cast<std::size_t>(state));
}

void append_flow(std::string& out, const core::FlowHealth& flow) {
    wire::ObjectWriter writer(out);
    if (!flow.caller.empty()) {
        writer.text("caller", flow.caller);
    }
    append_list(out, writer, "participants", flow.participants,
                [&out](const auto& name) { wire::append_json_string(out, name.value()); });
    writer.text("protocol", concordat::name_of(flow.protocol));
    writer.text("timeout", wire::format_duration(flow.timeout));
    writer.number("running", flow.running);
    writer.number("waiting", flow.waiting);
    writer.number("aborts", flow.recent.conflicts + flow.recent.deadlines);
    writer.end();
}

void append_health(std::string& out, const core::ParticipantHealth& health) {
    wire::ObjectWriter writer(out);
    writer.text("state", name_of(health.state));
    if (health.state != core::ParticipantHealth::State::unused) {
        writer.key("since");
        append_time(out, health.since);
        writer.key("last_call_at");
        append_time(out, health.last_call_at);
    }
    if (!health.last_error.empty()) {
        writer.text("last_error", health.last_error);
    }
    writer.number("calls", health.in_flight);
    writer.number("queued", health.queued);
    writer.number("waiting", health.waiting);
    if (health.recent.answers > 0) {
        writer.number("latency_ms", static_cast<std::uint64_t>(health.recent.latency().count()));
    }
    if (health.lost > 0) {
        writer.number("lost", health.lost);
    }
    if (!health.flows.empty()) {
        append_list(out, writer, "flows", health.flows,
                    [&out](const auto& flow) { append_flow(out, flow); });
    }
    writer.end();
}

void append_plain(std::string& out, const core::PlainService& service) {
    wire::ObjectWriter writer(out);
    writer.key("do");
    out += service.action.text;
    if (service.undo) {
        writer.key("undo");
        out += service.undo->text;
    }
    if (!service.hooks_url.empty()) {
        writer.text("hooks_url", service.hooks_url);
    }
    writer.end();
}

void append_participant(std::string& out, const core::ParticipantName& name,
                        const core::ParticipantDefinition& definition,
                        const core::ParticipantHealth* health) {
    wire::ObjectWriter writer(out);
    writer.text("name", name.value());
    writer.text("base_url", definition.base_url);
    if (!definition.tls_name.empty()) {
        writer.text("tls_name", definition.tls_name);
    }
    writer.text("call_timeout", wire::format_duration(definition.call_timeout));
    writer.number("max_concurrent_calls", definition.max_concurrent_calls);
    if (definition.database != core::DatabaseId{}) {
        writer.text("database", core::to_text(definition.database));
        writer.boolean("pinned", definition.pinned);
    }
    if (definition.awaited) {
        writer.boolean("awaited", true);
    }
    if (definition.paused) {
        writer.boolean("paused", true);
    }
    if (definition.pause_cause != core::PauseCause::none) {
        writer.text("pause_cause", concordat::name_of(definition.pause_cause));
    }
    if (!definition.metadata_headers.empty()) {
        writer.key("metadata");
        append_metadata(out, definition.metadata_headers);
    }
    if (!definition.metadata_keys.empty()) {
        append_list(out, writer, "metadata_keys", definition.metadata_keys,
                    [&out](const std::string& key) { wire::append_json_string(out, key); });
    }
    if (definition.plain) {
        writer.key("plain");
        append_plain(out, *definition.plain);
        if (const auto warnings = calls::plain::warnings_about(*definition.plain);
            !warnings.empty()) {
            append_list(out, writer, "warnings", warnings,
                        [&out](const std::string& text) { wire::append_json_string(out, text); });
        }
    }
    if (health != nullptr) {
        writer.key("health");
        append_health(out, *health);
    }
    writer.end();
}

} // namespace

transport::Response render_participants(const core::ParticipantsReply& reply) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    append_list(response.body, writer, "participants", reply.items, [&](const auto& item) {
        const auto health = reply.health.find(item.first);
        append_participant(response.body, item.first, item.second,
                           health == reply.health.end() ? nullptr : &health->second);
    });
    writer.key("recheck_since");
    append_time(response.body, reply.recheck_since);
    writer.boolean("recheck_is_short", reply.recheck_is_short);
    writer.end();
    return response;
}

transport::Response render_participant(const core::ParticipantName& name,
                                       const core::ParticipantDefinition& definition,
                                       const core::ParticipantHealth* health) {
    transport::Response response;
    append_participant(response.body, name, definition, health);
    return response;
}

transport::Response render_with_secret(const core::ParticipantName& name,
                                       const core::ParticipantDefinition& definition) {
    transport::Response response = render_participant(name, definition);
    if (!definition.secret.empty()) {
        response.body.back() = ',';
        response.body += "\"secrets\":[";
        wire::append_json_string(response.body, definition.secret);
        response.body += "]}";
    }
    return response;
}

transport::Response render_recheck(const core::RecheckReply& reply) {
    transport::Response response;
    std::string& out = response.body;
    wire::ObjectWriter writer(out);
    writer.text("participant", reply.participant.value());
    if (reply.complete_since) {
        writer.text("state", reply.remaining > 0 ? "running" : "finished");
        writer.key("complete_since");
        append_time(out, *reply.complete_since);
        if (reply.remaining == 0) {
            writer.boolean("reaches_back", reply.reaches_back);
        }
    } else {
        writer.text("state", "none");
    }
    writer.number("checked", reply.checked);
    writer.number("remaining", reply.remaining);
    if (!reply.last_error.empty()) {
        writer.text("last_error", reply.last_error);
    }
    writer.number("lost_count", reply.lost_count);
    if (reply.repaired_count > 0) {
        writer.number("repaired_count", reply.repaired_count);
    }
    append_list(out, writer, "lost", reply.lost, [&out](const core::CommittedBranch& commit) {
        wire::ObjectWriter row(out);
        row.text("xid", commit.xid.value());
        row.number("branch", commit.branch.value());
        if (!commit.step.empty()) {
            row.text("step", commit.step);
        }
        if (core::step_run_of(commit.branch).undo) {
            row.boolean("undo", true);
        }
        row.key("decided_at");
        append_time(out, commit.decided_at);
        row.end();
    });
    writer.end();
    return response;
}

transport::Response render_audit(const core::AuditPage& page, bool is_stale) {
    transport::Response response;
    std::string& out = response.body;
    wire::ObjectWriter writer(out);
    append_list(out, writer, "actions", page.items, [&out](const auto& item) {
        const core::OperatorAction& action = item.second;
        wire::ObjectWriter row(out);
        row.key("at");
        append_time(out, action.at);
        row.text("who", action.who);
        row.text("action", action.action);
        row.text("object", action.object);
        row.text("reason", action.why);
        row.number("log_index", item.first.value());
        row.end();
    });
    if (page.next) {
        writer.text("next_cursor", make_audit_cursor(*page.next));
    }
    if (is_stale) {
        writer.boolean("stale", true);
    }
    writer.end();
    return response;
}

} // namespace concordat::api
