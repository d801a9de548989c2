#include "coordinator/api/locks/lock_replies.hpp"

#include "coordinator/api/reply_text.hpp"
#include "participant-sdk/base/wire/duration_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace concordat::api {
namespace {

std::string_view mode_of(bool is_shared) {
    return is_shared ? "shared" : "exclusive";
}

void write_claim(std::string& out, wire::ObjectWriter& writer, const core::ClaimView& claim) {
    writer.text("claim", claim.id);
    writer.text("state", claim.is_held ? "held" : "waiting");
    append_grants(out, writer, claim.locks);
}

void write_session(std::string& out, wire::ObjectWriter& writer, const core::SessionView& session) {
    writer.text("owner", session.owner);
    writer.text("ttl", wire::format_duration(session.ttl));
    writer.text("delay", wire::format_duration(session.delay));
    if (!session.metadata.empty()) {
        writer.key("metadata");
        append_metadata(out, session.metadata);
    }
    writer.key("opened_at");
    append_time(out, session.opened_at);
}

void append_held(std::string& out, wire::ObjectWriter& writer, const core::SessionView& session) {
    std::vector<std::string_view> names;
    for (const core::ClaimView& claim : session.claims) {
        if (claim.is_held) {
            std::ranges::transform(claim.locks, std::back_inserter(names), &core::LockGrant::name);
        }
    }
    append_list(out, writer, "holds", names,
                [&out](std::string_view name) { wire::append_json_string(out, name); });
}

void append_lock(std::string& out, const core::LockView& lock) {
    wire::ObjectWriter writer(out);
    writer.text("name", lock.name);
    writer.text("state", lock.token == 0 ? "free" : "held");
    writer.number("token", lock.token);
    writer.text("version", fmt::format("{:016x}", lock.version));
    if (lock.slots > 0) {
        writer.number("slots", lock.slots);
    }
    const auto append_holder = [&out](const core::HolderView& holder) {
        wire::ObjectWriter row(out);
        row.text("owner", holder.owner);
        if (holder.is_transaction) {
            row.text("transaction", holder.owner);
        }
        row.text("mode", mode_of(holder.is_shared));
        if (holder.slot > 0) {
            row.number("slot", holder.slot);
            row.number("token", holder.token);
        }
        if (!holder.metadata.empty()) {
            row.key("metadata");
            append_metadata(out, holder.metadata);
        }
        row.key("since");
        append_time(out, holder.since);
        row.end();
    };
    append_list(out, writer, "holders", lock.holders, append_holder);
    writer.number("waiting", lock.waiting);
    if (!lock.waiters.empty()) {
        append_list(out, writer, "waiters", lock.waiters, append_holder);
    }
    writer.end();
}

} // namespace

void append_grants(std::string& out, wire::ObjectWriter& object,
                   const std::vector<core::LockGrant>& locks) {
    append_list(out, object, "locks", locks, [&out](const core::LockGrant& lock) {
        wire::ObjectWriter writer(out);
        writer.text("name", lock.name);
        writer.text("mode", mode_of(lock.is_shared));
        if (lock.slots > 0) {
            writer.number("slots", lock.slots);
        }
        if (lock.slot > 0) {
            writer.number("slot", lock.slot);
        }
        if (lock.token != 0) {
            writer.number("token", lock.token);
        }
        writer.end();
    });
}

transport::Response render_session(const core::SessionReply& reply) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    writer.text("session", reply.session.id.value());
    write_session(response.body, writer, reply.session);
    append_list(response.body, writer, "claims", reply.session.claims,
                [&response](const core::ClaimView& claim) {
                    wire::ObjectWriter row(response.body);
                    write_claim(response.body, row, claim);
                    row.end();
                });
    writer.end();
    return response;
}

transport::Response render_claim(const core::ClaimReply& reply) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    writer.text("session", reply.session.value());
    writer.text("ttl", wire::format_duration(reply.ttl));
    write_claim(response.body, writer, reply.claim);
    if (!reply.claim.is_held) {
        writer.number("place", reply.place);
        response.status = 202;
        response.headers.add("Retry-After", "1");
    }
    writer.end();
    return response;
}

transport::Response render_lock(const core::LockReply& reply) {
    transport::Response response;
    append_lock(response.body, reply.lock);
    return response;
}

transport::Response render_done(const core::DoneReply& reply) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    writer.text("lock", reply.lock);
    writer.text("name", reply.name);
    writer.boolean("done", reply.done_at.has_value());
    if (reply.done_at) {
        writer.key("done_at");
        append_time(response.body, *reply.done_at);
    }
    writer.end();
    return response;
}

transport::Response render_locks(const core::LockPage& page) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    append_list(response.body, writer, "locks", page.items,
                [&response](const core::LockView& lock) { append_lock(response.body, lock); });
    if (page.is_suspended) {
        writer.boolean("suspended", true);
    }
    if (!page.next_after.empty()) {
        writer.text("next_cursor", page.next_after);
    }
    writer.end();
    return response;
}

transport::Response render_sessions(const core::SessionPage& page, bool with_ids) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    append_list(response.body, writer, "sessions", page.items,
                [&response, with_ids](const core::SessionView& session) {
                    wire::ObjectWriter row(response.body);
                    if (with_ids) {
                        row.text("session", session.id.value());
                    }
                    write_session(response.body, row, session);
                    append_held(response.body, row, session);
                    row.end();
                });
    if (!page.next_after.empty()) {
        // An id is the credential of its session, so the cursor has only its first 64 random bits.
        // The 'z' sorts behind the remaining hexadecimal digits.
        constexpr std::size_t half_of_an_id = 18;
        const std::string& last = page.next_after;
        writer.text("next_cursor",
                    last.starts_with("s-") ? last.substr(0, half_of_an_id) + 'z' : last);
    }
    writer.end();
    return response;
}

} // namespace concordat::api
