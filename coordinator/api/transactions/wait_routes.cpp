// The waits of a group that cannot know an outcome, and the resolution by an operator.

#include "coordinator/api/api.hpp"
#include "coordinator/api/body_reading.hpp"
#include "coordinator/api/reply_text.hpp"
#include "coordinator/api/transactions/path_parameters.hpp"
#include "participant-sdk/base/wire/characters.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

namespace concordat::api {
namespace {

constexpr std::size_t most_named_branches = 64;

struct WaitTexts {
    std::string_view cause;
    std::string_view detail;
    std::string command;
};

WaitTexts texts_of(const core::ListedWait& wait) {
    using Cause = core::ListedWait::Cause;
    const std::string finish = "concordat txn resolve " + wait.xid.value() +
                               (wait.commits ? " --commit" : " --abort") + " --reason TEXT --yes";
    const std::string resolve = finish + " # or --commit";
    const std::string resolve_unknown = finish + " --all-registered # or --commit";
    switch (wait.cause) {
    case Cause::other_group:
        return {"other_group",
                "Another cluster prepared the branch. Start the transaction's other participants. "
                "If the wait stays, bring that cluster back or restore its backup. Resolve only if "
                "both are lost, and add --all-registered when every service has registered here.",
                resolve};
    case Cause::unknown_history:
        return {"unknown_history",
                "The cluster may have lost or forgotten the outcome. The wait ends when the other "
                "participants answer the branch; its service logs those that it cannot reach. "
                "Resolve only if the list of participants is complete.",
                resolve_unknown};
    case Cause::unproven_abort:
        return {"unproven_abort",
                "The transaction may have committed in a lost or forgotten history. The wait ends "
                "when its participants answer.",
                resolve};
    case Cause::unproven_undo:
        return {"unproven_undo",
                "The saga may have committed in a lost or forgotten history. The wait ends when "
                "its participants answer. To settle, take this step back by hand: all others are "
                "then undone.",
                "concordat txn settle " + wait.xid.value() + " --step " +
                    (wait.step.empty() ? "NAME" : wait.step) + " --force --reason TEXT"};
    case Cause::awaited_service:
        return {"awaited_service",
                "The service has not registered since the restore, or is an external HTTP API. It "
                "may still belong to the original cluster. Resume it only if that cluster is gone.",
                "concordat participant resume " + wait.service.value()};
    case Cause::other_database:
        return {"other_database",
                "Another database answers at the participant's address. Bring the branch's own "
                "back. Only if the other has taken over its data, resolve with --force.",
                finish};
    }
    return {};
}

void append_places(std::string& out, wire::ObjectWriter& writer, std::string_view name,
                   const std::set<core::BranchPlace>& places) {
    append_list(out, writer, name, places, [&out](const core::BranchPlace& place) {
        wire::ObjectWriter item(out);
        item.text("participant", place.participant.value());
        item.number("branch", place.branch.value());
        item.end();
    });
}

void append_listed_wait(std::string& out, const core::ListedWait& wait) {
    const WaitTexts texts = texts_of(wait);
    wire::ObjectWriter writer(out);
    writer.text("cause", texts.cause);
    if (wait.xid.empty()) {
        writer.text("participant", wait.service.value());
    } else {
        writer.text("xid", wait.xid.value());
    }
    if (wait.database != core::DatabaseId{}) {
        writer.text("database", core::to_text(wait.database));
    }
    if (!wait.stamp.empty()) {
        writer.text("stamp", core::to_text(wait.stamp));
    }
    append_places(out, writer, "branches", wait.branches);
    writer.number("age_ms", static_cast<std::uint64_t>(wait.age / std::chrono::milliseconds{1}));
    writer.boolean("needs_attention", wait.needs_attention);
    writer.text("detail", texts.detail);
    writer.text("command", texts.command);
    writer.end();
}

transport::Response render_waits(const core::WaitsReply& reply) {
    transport::Response response;
    std::string& out = response.body;
    wire::ObjectWriter writer(out);
    writer.number("total", reply.total);
    append_list(out, writer, "items", reply.items,
                [&out](const core::ListedWait& wait) { append_listed_wait(out, wait); });
    writer.end();
    return response;
}

transport::Response render_resolution(const core::ResolveReply& reply) {
    transport::Response response;
    std::string& out = response.body;
    wire::ObjectWriter writer(out);
    writer.text("xid", reply.xid.value());
    writer.text("outcome", name_of(reply.outcome));
    append_places(out, writer, "ended", reply.ended);
    append_places(out, writer, "unconfirmed", reply.unconfirmed);
    append_list(out, writer, "silent", reply.silent, [&out](const core::ParticipantName& name) {
        wire::append_json_string(out, name.value());
    });
    writer.end();
    return response;
}

core::BranchPlace read_branch_place(wire::JsonReader& reader) {
    core::BranchPlace place;
    bool has_name = false;
    bool has_number = false;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "participant") {
            has_name = true;
            const auto text = reader.string();
            if (auto name = core::parse_participant_name(text.value_or(""))) {
                place.participant = std::move(*name);
            } else if (text) {
                reader.complain("must match [a-z0-9-]{1,63}");
            }
        } else if (key == "branch") {
            has_number = true;
            place.branch = core::BranchNumber{
                static_cast<std::uint16_t>(reader.integer(0, UINT16_MAX).value_or(0))};
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !has_name) {
        reader.complain_about("participant", "is missing");
    }
    if (is_object && !has_number) {
        reader.complain_about("branch", "is missing");
    }
    return place;
}

Decoded<core::ResolveRequest> decode_resolution(std::string_view body) {
    wire::JsonReader reader(body);
    core::ResolveRequest out;
    bool has_outcome = false;
    const bool is_object = reader.object([&](std::string_view key) {
        if (key == "outcome") {
            has_outcome = true;
            read_word(reader, out.outcome);
        } else if (key == "branches") {
            reader.array([&](std::size_t) { out.branches.insert(read_branch_place(reader)); });
            if (out.branches.size() > most_named_branches) {
                reader.complain("must have at most " + std::to_string(most_named_branches) +
                                " elements");
            }
        } else if (key == "all_registered") {
            out.all_registered = reader.boolean().value_or(false);
        } else if (key == "force") {
            out.force = reader.boolean().value_or(false);
        } else if (key == "reason") {
            read_text(reader, out.why, max_reason_length);
        } else {
            reader.unknown_member();
        }
    });
    if (is_object && !has_outcome) {
        reader.complain_about("outcome", "is missing");
    }
    if (is_object && wire::is_blank(out.why)) {
        reader.complain_about("reason", "is missing: the audit trail keeps it");
    }
    return finished(reader, std::move(out));
}

void handle_waits(Api& api, const ExchangePtr& exchange) {
    api.ask<render_waits>(exchange, core::ListWaitsRequest{});
}

void handle_resolve(Api& api, const ExchangePtr& exchange) {
    auto xid = path_xid(api, *exchange);
    if (!xid) {
        return;
    }
    auto request = decode_resolution(exchange->request.body);
    if (!request) {
        api.refuse(*exchange, std::move(request.error()));
        return;
    }
    request->xid = std::move(*xid);
    request->who = exchange->caller.name;
    api.ask<render_resolution>(exchange, std::move(*request));
}

constexpr std::array wait_table{
    Route{"GET", "/v1/waits", observers, handle_waits, Repeat::safe, Waits::no, Reach::one_group},
    Route{"POST", "/v1/transactions/{xid}/resolve", operators, handle_resolve, Repeat::safe,
          Waits::no, Reach::holder_or_named},
};

} // namespace

std::span<const Route> wait_routes() noexcept {
    return wait_table;
}

} // namespace concordat::api
