#include "coordinator/api/transactions/transaction_replies.hpp"

#include "coordinator/api/locks/lock_replies.hpp"
#include "coordinator/api/reply_text.hpp"
#include "coordinator/api/request_headers.hpp"
#include "coordinator/api/transactions/list_query.hpp"
#include "coordinator/calls/call_requests.hpp"
#include "coordinator/core/transactions/views.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/base/wire/refusal_text.hpp"

#include <array>

namespace concordat::api {
namespace {

void append_prepare(std::string& out, const core::ParticipantCall& call,
                    const std::vector<std::string>& coordinators) {
    wire::ObjectWriter writer(out);
    writer.text("database", core::to_text(call.database));
    writer.text("prefer", preference_for({call.epoch, call.key.branch}));
    writer.text("body", wire::encode(calls::branch_request(call, coordinators)));
    writer.end();
}

void append_part(std::string& out, const core::PartReply& part) {
    wire::ObjectWriter writer(out);
    const auto remaining = std::chrono::ceil<std::chrono::milliseconds>(part.remaining);
    writer.number("remaining_ms", static_cast<std::uint64_t>(remaining.count()));
    writer.number("count", part.count);
    writer.end();
}

void append_joined(std::string& out, const core::JoinedRequest& request) {
    wire::ObjectWriter writer(out);
    append_list(out, writer, "callers", request.callers, [&out](const core::ParticipantName& name) {
        wire::append_json_string(out, name.value());
    });
    writer.text("endpoint", request.endpoint);
    writer.end();
}

/// Writes a stored reason as the member `name`, and a refusal's code and details beside it.
void append_reason(std::string& out, wire::ObjectWriter& writer, std::string_view name,
                   std::string_view stored) {
    const wire::RefusalText refusal = wire::split_refusal(stored);
    if (!refusal.reason.empty()) {
        writer.text(name, refusal.reason);
    }
    if (!refusal.code.empty()) {
        writer.text("refusal_code", refusal.code); // clients take a "code" for that of a problem
    }
    if (!refusal.details.empty()) {
        writer.key("details");
        out += refusal.details;
    }
}

void append_branch(std::string& out, const core::BranchView& branch, std::uint64_t number) {
    wire::ObjectWriter writer(out);
    writer.number("branch", number);
    if (!branch.step.empty()) {
        writer.text("step", branch.step);
    }
    writer.text("participant", branch.participant.value());
    writer.text("phase", name_of(branch.phase));
    writer.number("attempts", branch.attempts);
    append_reason(out, writer, "last_error", branch.last_error);
    if (branch.needs_help) {
        writer.boolean("needs_help", true);
    }
    if (branch.is_undo) {
        writer.boolean("undo", true);
    }
    if (branch.call) {
        writer.number("call", *branch.call);
    }
    if (branch.joined) {
        writer.key("joined");
        append_joined(out, *branch.joined);
    }
    if (branch.is_open) {
        writer.boolean("open", true);
    }
    if (branch.is_delayed) {
        writer.boolean("delayed", true);
    }
    if (branch.waits_for_room) {
        writer.boolean("waits_for_room", true);
    }
    if (branch.after) {
        std::vector<std::uint64_t> earlier;
        for (std::uint64_t step = 0; step < number; ++step) {
            if ((*branch.after & core::step_bit(step)) != 0) {
                earlier.push_back(step);
            }
        }
        append_list(out, writer, "after", earlier,
                    [&out](std::uint64_t step) { wire::append_json_number(out, step); });
    }
    if (branch.result) {
        writer.key("result");
        out += *branch.result;
    }
    writer.end();
}

void append_branches(std::string& out, wire::ObjectWriter& transaction,
                     const std::vector<core::BranchView>& branches) {
    std::uint64_t number = 0;
    append_list(out, transaction, "branches", branches,
                [&](const core::BranchView& branch) { append_branch(out, branch, number++); });
}

void append_timeline(std::string& out, wire::ObjectWriter& transaction,
                     const std::vector<core::TimelineEvent>& timeline) {
    append_list(out, transaction, "timeline", timeline, [&](const core::TimelineEvent& event) {
        wire::ObjectWriter writer(out);
        writer.key("at");
        append_time(out, event.at);
        writer.text("event", event.event);
        if (event.branch) {
            writer.number("branch", event.branch->value());
        }
        if (!event.detail.empty()) {
            writer.text("detail", vocabulary::without_details(event.detail));
        }
        if (event.count > 1) {
            writer.number("count", event.count);
            writer.key("last_at");
            append_time(out, event.last_at);
        }
        writer.end();
    });
}

/// After a refusal the detail is "participant: reason", and the reason has the mark of its kind.
bool is_conflict(const core::TransactionView& view) {
    constexpr std::string_view after_name = ": ";
    const std::size_t name_ends = view.detail.find(after_name);
    return view.reason == core::DecisionReason::participant_refused &&
           name_ends != std::string::npos &&
           vocabulary::kind_of_reason(
               std::string_view(view.detail).substr(name_ends + after_name.size())) ==
               vocabulary::RefusalKind::conflict;
}

constexpr std::string_view withheld_detail =
    "it belongs to another caller: only the role viewer reads more than its state and outcome";

/// The list stays, because clients of shards take an abort without branches for a claim.
std::vector<core::BranchView> phases_of(const std::vector<core::BranchView>& branches) {
    std::vector<core::BranchView> phases;
    phases.reserve(branches.size());
    for (const core::BranchView& branch : branches) {
        phases.push_back({branch.participant, branch.phase, branch.attempts, {}});
    }
    return phases;
}

/// What only the transaction's caller, viewers and operators may read.
void append_content(std::string& out, wire::ObjectWriter& writer, const core::TransactionView& view,
                    bool with_timeline) {
    if (view.reason == core::DecisionReason::participant_refused) {
        append_reason(out, writer, "detail", view.detail);
    } else if (!view.detail.empty()) {
        writer.text("detail", view.detail);
    }
    append_branches(out, writer, view.branches);
    if (!view.metadata.empty()) {
        writer.key("metadata");
        append_metadata(out, view.metadata);
    }
    if (!view.locks.empty()) {
        writer.boolean("waits_for_locks", view.waits_for_locks);
        append_grants(out, writer, view.locks);
    }
    if (with_timeline) {
        append_timeline(out, writer, view.timeline);
    }
}

void append_transaction(std::string& out, const core::TransactionView& view, bool with_timeline) {
    wire::ObjectWriter writer(out);
    const auto write_time = [&](std::string_view name, const std::optional<core::WallTime>& time) {
        if (time) {
            writer.key(name);
            append_time(out, *time);
        }
    };
    writer.text("xid", view.xid.value());
    writer.text("protocol", name_of(view.protocol));
    writer.text("mode", name_of(view.mode));
    if (view.joined) {
        writer.boolean("joined", true);
    }
    if (!view.caller.empty()) {
        writer.text("caller", view.caller);
    }
    writer.text("state", name_of(view.state));
    if (view.outcome) {
        writer.text("outcome", name_of(*view.outcome));
    }
    if (view.reason) {
        writer.text("reason", name_of(*view.reason));
    }
    if (is_conflict(view)) {
        writer.boolean("conflict", true);
    }
    if (view.details_expired) {
        writer.boolean("details_expired", true);
    }
    if (view.misses_attempts) {
        writer.boolean("attempts_incomplete", true);
    }
    if (view.is_withheld) {
        writer.text("detail", withheld_detail);
        append_branches(out, writer, phases_of(view.branches));
    } else {
        append_content(out, writer, view, with_timeline);
    }
    write_time("created_at", view.created_at);
    write_time("decided_at", view.decided_at);
    write_time("finished_at", view.finished_at);
    writer.number("log_index", view.changed_index.value());
    writer.boolean("needs_attention", view.needs_attention);
    writer.end();
}

transport::Response with_transaction(int status, const core::TransactionView& view,
                                     bool with_timeline) {
    transport::Response response;
    response.status = status;
    response.body.reserve(512);
    append_transaction(response.body, view, with_timeline);
    response.headers.add("ETag", entity_tag(view.changed_index));
    return response;
}

bool is_reached(const core::TransactionReply& reply, Awaited awaited) {
    const bool reached = awaited == Awaited::completion ? core::is_finished(reply.view.state)
                                                        : core::is_decided(reply.view.state);
    return reached && !reply.pending;
}

void append_waits(std::string& out, wire::ObjectWriter& summary, const core::Waits& waits,
                  const std::map<core::Xid, core::TransactionView>& views) {
    static constexpr std::array causes{"operator", "participant", "locks", "plan"};
    summary.key("counted_at");
    append_time(out, waits.counted_at);
    summary.number("waiting", waits.waiting);
    append_list(out, summary, "causes", waits.groups, [&](const auto& item) {
        const auto& [cause, participant] = item.first;
        wire::ObjectWriter writer(out);
        writer.text("cause", causes.at(static_cast<std::size_t>(cause)));
        if (cause == core::WaitCause::participant) {
            writer.text("participant", participant.value());
        }
        writer.number("count", item.second.count);
        auto oldest = item.second.oldest;
        writer.key("since");
        append_time(out, oldest.front().first);
        std::erase_if(oldest, [&](const auto& one) { return !views.contains(one.second); });
        append_list(out, writer, "oldest", oldest,
                    [&](const auto& one) { append_transaction(out, views.at(one.second), false); });
        writer.end();
    });
}

void append_traffic(std::string& out, const core::Traffic& traffic) {
    static constexpr std::array link_kinds{"with", "then", "calls"};
    wire::ObjectWriter writer(out);
    writer.number("period_ms",
                  static_cast<std::uint64_t>(
                      std::chrono::ceil<std::chrono::milliseconds>(traffic.period).count()));
    writer.number("transactions", traffic.transactions);
    append_list(out, writer, "participants", traffic.participants, [&out](const auto& item) {
        wire::ObjectWriter row(out);
        row.text("name", item.first.value());
        row.number("committed", item.second.committed);
        row.number("aborted", item.second.aborted);
        row.end();
    });
    append_list(out, writer, "links", traffic.links, [&out](const auto& item) {
        const auto& [from, to, kind] = item.first;
        wire::ObjectWriter row(out);
        row.text("from", from.value());
        row.text("to", to.value());
        row.text("kind", link_kinds.at(static_cast<std::size_t>(kind)));
        row.number("transactions", item.second);
        row.end();
    });
    writer.end();
}

} // namespace

transport::Response render_progress(const core::TransactionReply& reply, Awaited awaited) {
    const core::TransactionView& view = reply.view;
    int status = 202;
    if (is_reached(reply, awaited)) {
        status = 200;
    } else if (awaited == Awaited::opening && !reply.pending) {
        status = 201;
    }
    transport::Response response = with_transaction(status, view, false);
    if (status != 200) {
        response.headers.add("Location", "/v1/transactions/" + view.xid.value());
    }
    if (status == 202) {
        response.headers.add("Retry-After", "1");
    }
    return response;
}

transport::Response render_enlisted(const core::TransactionReply& reply) {
    transport::Response response = with_transaction(201, reply.view, false);
    response.headers.add("Location", "/v1/transactions/" + reply.view.xid.value());
    return response;
}

transport::Response render_step(const core::TransactionReply& reply,
                                const std::vector<std::string>* coordinators) {
    const std::size_t step = reply.step.value_or(0);
    transport::Response response;
    response.status = reply.pending ? 202 : 200;
    append_branch(response.body, reply.view.branches.at(step), step);
    if (reply.prepare && coordinators != nullptr) {
        response.body.back() = ',';
        response.body += "\"prepare\":";
        append_prepare(response.body, *reply.prepare, *coordinators);
        response.body += '}';
    }
    if (reply.part) {
        response.body.back() = ',';
        response.body += "\"part\":";
        append_part(response.body, *reply.part);
        response.body += '}';
    }
    if (reply.pending) {
        response.headers.add("Retry-After", "1");
    }
    return response;
}

transport::Response render_transaction(const core::TransactionReply& reply) {
    return with_transaction(200, reply.view, true);
}

transport::Response render_page(const core::TransactionPage& page) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    append_list(response.body, writer, "transactions", page.items,
                [&response](const core::TransactionView& view) {
                    append_transaction(response.body, view, false);
                });
    if (!page.next_after_xid.empty()) {
        writer.text("next_cursor", make_cursor(page.next_after_xid));
    } else if (page.next) {
        writer.text("next_cursor", make_cursor(*page.next));
    }
    if (page.unfinished) {
        writer.number("unfinished", *page.unfinished);
    }
    if (page.remembered) {
        writer.number("remembered", *page.remembered);
    }
    if (page.complete_since) {
        writer.key("complete_since");
        append_time(response.body, *page.complete_since);
    }
    if (page.is_stale) {
        writer.boolean("stale", true);
    }
    writer.end();
    return response;
}

transport::Response render_summary(const core::SummaryReply& reply) {
    transport::Response response;
    std::string& out = response.body;
    wire::ObjectWriter writer(out);
    writer.number("unfinished", reply.unfinished);
    if (reply.waits) {
        append_waits(out, writer, *reply.waits, reply.oldest);
    } else {
        writer.boolean("stale", true);
    }
    append_list(out, writer, "aborts", reply.aborts, [&out](const core::TransactionView& view) {
        append_transaction(out, view, false);
    });
    if (reply.traffic) {
        writer.key("traffic");
        append_traffic(out, *reply.traffic);
    }
    writer.end();
    return response;
}

transport::Response render_inquiry(const core::InquiryReply& reply) {
    transport::Response response;
    wire::ObjectWriter writer(response.body);
    writer.text("xid", reply.xid.value());
    writer.text("outcome", reply.outcome ? name_of(*reply.outcome) : std::string_view("undecided"));
    writer.end();
    if (!reply.outcome) {
        response.status = 202;
        response.headers.add("Retry-After", "1");
    }
    return response;
}

transport::Response render_ballot(const core::BallotReply& reply) {
    wire::BallotAnswer answer;
    answer.granted = reply.granted;
    answer.promised = reply.promised;
    if (reply.accepted) {
        answer.accepted_ballot = reply.accepted;
        answer.accepted_value = reply.accepted_value;
    }
    answer.outcome = reply.outcome;
    if (!reply.outcome && !reply.granted) {
        answer.reason = "ballot";
    }
    transport::Response response;
    response.body = wire::encode(answer);
    return response;
}

} // namespace concordat::api
