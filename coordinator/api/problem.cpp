#include "coordinator/api/problem.hpp"

#include "coordinator/core/assert.hpp"
#include "participant-sdk/base/wire/problem_document.hpp"

#include <algorithm>
#include <array>

namespace concordat::api {
namespace {

using enum ProblemCode;

constexpr std::array<ProblemKind, 43> kinds{{
    {invalid_request, "invalid-request", 400, "The request is malformed", Effect::none, false},
    {unauthenticated, "unauthenticated", 401, "Credentials are missing or wrong", Effect::none,
     false},
    {forbidden, "forbidden", 403, "The caller's role may not do this", Effect::none, false},
    {route_not_found, "route-not-found", 404, "No such resource", Effect::none, false},
    {transaction_not_found, "transaction-not-found", 404, "No such transaction", Effect::none,
     false},
    {participant_not_found, "participant-not-found", 404, "No such participant", Effect::none,
     false},
    {method_not_allowed, "method-not-allowed", 405, "The resource has no such method", Effect::none,
     false},
    {request_timeout, "request-timeout", 408, "The request did not arrive in time", Effect::none,
     true},
    {already_decided, "already-decided", 409, "The transaction has another outcome", Effect::none,
     false},
    {registration_closed, "registration-closed", 409, "The transaction takes no more branches",
     Effect::none, false},
    {participant_in_use, "participant-in-use", 409, "Unfinished transactions name the participant",
     Effect::none, true},
    {nothing_to_settle, "nothing-to-settle", 409, "The step cannot be settled or answered so",
     Effect::none, false},
    {steps_differ, "steps-differ", 409, "The saga has other steps than are named", Effect::none,
     false},
    {lock_taken, "lock-taken", 409, "Somebody else has the lock", Effect::none, false},
    {lock_deadlock, "lock-deadlock", 409, "The claim would wait for itself", Effect::none, false},
    {lock_lost, "lock-lost", 409, "The lock has another holder since", Effect::none, false},
    {participant_paused, "participant-paused", 409, "The participant is paused", Effect::none,
     false},
    {participant_behind, "participant-behind", 409, "A participant has commits outstanding",
     Effect::none, false},
    {cut_busy, "cut-busy", 409, "Other cuts are under way", Effect::none, false},
    {cut_broken, "cut-broken", 409, "The cut is broken", Effect::none, false},
    {misdirected, "misdirected", 421, "The branch belongs to another group", Effect::none, false},
    {database_mismatch, "database-mismatch", 409, "The name belongs to another database",
     Effect::none, false},
    {transfer_refused, "transfer-refused", 409, "Leadership cannot be handed over now",
     Effect::none, true},
    {member_refused, "member-refused", 409, "The group cannot change so now", Effect::none, true},
    {xid_closed, "xid-closed", 410, "The transaction ended and was forgotten", Effect::none, false},
    {session_ended, "session-ended", 410, "The session has ended, and holds nothing", Effect::none,
     false},
    {claim_ended, "claim-ended", 410, "The claim has ended, and holds nothing", Effect::none,
     false},
    {already_exists, "already-exists", 412, "It exists already", Effect::unknown, false},
    {payload_too_large, "payload-too-large", 413, "The body is larger than the limit", Effect::none,
     false},
    {unsupported_media_type, "unsupported-media-type", 415, "The body must be application/json",
     Effect::none, false},
    {idempotency_key_reused, "idempotency-key-reused", 422,
     "The idempotency key belongs to another request", Effect::none, false},
    {xid_reused, "xid-reused", 422, "The xid belongs to another request", Effect::none, false},
    {step_reused, "step-reused", 422, "The name belongs to another step", Effect::none, false},
    {claim_reused, "claim-reused", 422, "The claim is for other locks", Effect::none, false},
    {unknown_participant, "unknown-participant", 422, "A branch names an unregistered participant",
     Effect::none, false},
    {too_many_branches, "too-many-branches", 422, "The transaction has too many branches",
     Effect::none, false},
    {header_too_large, "header-too-large", 431, "The header is larger than the limit", Effect::none,
     false},
    {internal_error, "internal-error", 500, "The coordinator failed", Effect::unknown, false},
    {overloaded, "overloaded", 503, "The coordinator is at one of its limits", Effect::none, true},
    {no_leader, "no-leader", 503, "No leader is known", Effect::none, true},
    {no_quorum, "no-quorum", 503, "The cluster has no quorum", Effect::none, true},
    {not_ready, "not-ready", 503, "The node is not ready for work", Effect::none, true},
    {outcome_unknown, "outcome-unknown", 504, "The effect of the request is unknown",
     Effect::unknown, true},
}};

constexpr bool in_order() {
    for (std::size_t i = 0; i < kinds.size(); ++i) {
        if (static_cast<std::size_t>(kinds[i].code) != i) {
            return false;
        }
    }
    return true;
}
static_assert(in_order());

ProblemCode code_of(core::RejectCode code) noexcept {
    switch (code) {
    case core::RejectCode::invalid_request:
        return invalid_request;
    case core::RejectCode::transaction_not_found:
        return transaction_not_found;
    case core::RejectCode::already_decided:
        return already_decided;
    case core::RejectCode::registration_closed:
        return registration_closed;
    case core::RejectCode::idempotency_key_reused:
        return idempotency_key_reused;
    case core::RejectCode::xid_reused:
        return xid_reused;
    case core::RejectCode::xid_closed:
        return xid_closed;
    case core::RejectCode::unknown_participant:
        return unknown_participant;
    case core::RejectCode::participant_in_use:
        return participant_in_use;
    case core::RejectCode::participant_not_found:
        return participant_not_found;
    case core::RejectCode::too_many_branches:
        return too_many_branches;
    case core::RejectCode::overloaded:
        return overloaded;
    case core::RejectCode::no_leader:
        return no_leader;
    case core::RejectCode::older_member:
    case core::RejectCode::other_list:
        return not_ready;
    case core::RejectCode::already_exists:
        return already_exists;
    case core::RejectCode::nothing_to_settle:
        return nothing_to_settle;
    case core::RejectCode::steps_differ:
        return steps_differ;
    case core::RejectCode::step_reused:
        return step_reused;
    case core::RejectCode::session_ended:
        return session_ended;
    case core::RejectCode::claim_ended:
        return claim_ended;
    case core::RejectCode::claim_reused:
        return claim_reused;
    case core::RejectCode::lock_taken:
        return lock_taken;
    case core::RejectCode::lock_deadlock:
        return lock_deadlock;
    case core::RejectCode::lock_lost:
        return lock_lost;
    case core::RejectCode::participant_paused:
        return participant_paused;
    case core::RejectCode::participant_behind:
        return participant_behind;
    case core::RejectCode::cut_busy:
        return cut_busy;
    case core::RejectCode::cut_broken:
        return cut_broken;
    case core::RejectCode::misdirected:
        return misdirected;
    case core::RejectCode::database_mismatch:
        return database_mismatch;
    case core::RejectCode::forbidden:
        return forbidden;
    case core::RejectCode::outcome_unknown:
        return outcome_unknown;
    }
    return internal_error;
}

} // namespace

std::span<const ProblemKind> problem_kinds() noexcept {
    return kinds;
}

const ProblemKind& kind_of(ProblemCode code) noexcept {
    const auto index = static_cast<std::size_t>(code);
    CONCORDAT_ASSERT(index < kinds.size());
    return kinds[index];
}

transport::Response render(const Problem& problem) {
    const ProblemKind& kind = kind_of(problem.code);
    const Effect effect = problem.effect.value_or(kind.effect);
    const bool retryable = kind.retryable && (effect == Effect::none || problem.counts_once);
    transport::Response response;
    response.status = kind.status;
    response.content_type = wire::problem_media_type;
    response.body = wire::write_problem({.type = "urn:concordat:problem:" + std::string(kind.name),
                                         .title = kind.title,
                                         .status = kind.status,
                                         .code = kind.name,
                                         .effect = name_of(effect),
                                         .retryable = retryable,
                                         .detail = problem.detail,
                                         .xid = problem.xid,
                                         .errors = problem.errors});
    if (retryable) {
        const auto wait = std::chrono::ceil<std::chrono::seconds>(
            problem.retry_after.value_or(std::chrono::seconds{1}));
        response.headers.add("Retry-After",
                             std::to_string(std::max<std::int64_t>(wait.count(), 1)));
    }
    if (kind.status == 401) {
        response.headers.add("WWW-Authenticate", "Bearer realm=\"concordat\"");
    }
    return response;
}

std::optional<ToldProblem> read_problem(const transport::Response& response) {
    if (response.status < 400) {
        return std::nullopt;
    }
    ToldProblem parsed;
    wire::JsonReader reader(response.body);
    reader.lenient_object([&](std::string_view name) {
        if (name == "code") {
            parsed.code = reader.string().value_or("");
        } else if (name == "effect") {
            parsed.effect = vocabulary::word_from<Effect>(reader.string().value_or(""))
                                .value_or(Effect::unknown);
        } else {
            reader.raw();
        }
    });
    return reader.finish() && !parsed.code.empty() ? std::optional(parsed) : std::nullopt;
}

transport::Response problem_for(const transport::ProtocolError& error) {
    using Kind = transport::ProtocolError::Kind;
    Problem problem;
    problem.detail = error.detail;
    switch (error.kind) {
    case Kind::bad_framing:
        problem.code = ProblemCode::invalid_request;
        break;
    case Kind::header_too_large:
        problem.code = ProblemCode::header_too_large;
        break;
    case Kind::body_too_large:
        problem.code = ProblemCode::payload_too_large;
        break;
    case Kind::header_timeout:
    case Kind::body_timeout:
        problem.code = ProblemCode::request_timeout;
        break;
    case Kind::too_many_connections:
    case Kind::too_many_bytes:
        problem.code = ProblemCode::overloaded;
        break;
    case Kind::unanswered:
        problem.code = ProblemCode::internal_error;
        break;
    }
    return render(problem);
}

transport::Response wrong_reply() {
    return render({.code = ProblemCode::internal_error, .detail = "unexpected reply of the core"});
}

Problem problem_of(const core::Rejected& rejected) {
    Problem problem;
    problem.code = code_of(rejected.code);
    problem.detail = rejected.detail;
    if (rejected.xid) {
        problem.xid = rejected.xid->value();
    }
    problem.retry_after = rejected.retry_after;
    if (rejected.may_have_begun) {
        problem.effect = Effect::unknown;
    }
    problem.limit = rejected.limit;
    return problem;
}

} // namespace concordat::api
