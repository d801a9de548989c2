#pragma once

// Errors of the HTTP API: RFC 9457 problem documents, one table of codes.
//
// What: every 4xx and 5xx answer, those of the HTTP parser included, is built here, with a stable
// `code`, the `effect` the request had and whether the same request may be sent again.
// Why one table: a client acts on code, effect and retryable; docs/reference/errors.md and
// openapi.yaml list the same codes, which a test compares.
//
// Threading: pure functions.

#include "coordinator/core/client_requests.hpp"
#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/transport/server.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

using wire::Complaint;

enum class ProblemCode : std::uint8_t {
    invalid_request,
    unauthenticated,
    forbidden,
    route_not_found,
    transaction_not_found,
    participant_not_found,
    method_not_allowed,
    request_timeout,
    already_decided,
    registration_closed,
    participant_in_use,
    nothing_to_settle,
    steps_differ,
    lock_taken,
    lock_deadlock,
    lock_lost,
    participant_paused,
    participant_behind,
    cut_busy,
    cut_broken,
    misdirected,
    database_mismatch,
    transfer_refused,
    member_refused,
    xid_closed,
    session_ended,
    claim_ended,
    already_exists,
    payload_too_large,
    unsupported_media_type,
    idempotency_key_reused,
    xid_reused,
    step_reused,
    claim_reused,
    unknown_participant,
    too_many_branches,
    header_too_large,
    internal_error,
    overloaded,
    no_leader,
    no_quorum,
    not_ready,
    outcome_unknown,
};

struct ProblemKind {
    ProblemCode code;
    std::string_view name; ///< in the body: "no-leader"
    int status;
    std::string_view title;
    Effect effect;  ///< of the refused request on the transaction
    bool retryable; ///< the same request may succeed later, without a change
};

/// All kinds, in the order of ProblemCode.
[[nodiscard]] std::span<const ProblemKind> problem_kinds() noexcept;
[[nodiscard]] const ProblemKind& kind_of(ProblemCode code) noexcept;

struct Problem {
    ProblemCode code = ProblemCode::internal_error;
    std::string detail{};
    std::string xid{};
    std::vector<Complaint> errors{};
    std::optional<core::Duration> retry_after{}; ///< retryable kinds get one second when absent
    std::optional<Effect> effect{};              ///< when it differs from the kind's
    bool counts_once = true; ///< the request, however often it is sent; else it is not retryable
                             ///< once it may have had an effect
    core::Limit limit = core::Limit::queue; ///< with overloaded
};

/// The answer, with Retry-After and, for 401, WWW-Authenticate.
[[nodiscard]] transport::Response render(const Problem& problem);

/// For a reply of the core that does not belong to the request: a bug.
[[nodiscard]] transport::Response wrong_reply();

/// What a problem document says, also that of another node; nothing when it is none.
struct ToldProblem {
    std::string code;
    Effect effect = Effect::unknown;
};
[[nodiscard]] std::optional<ToldProblem> read_problem(const transport::Response& response);

/// Failures of the transport: framing, sizes, time-outs.
[[nodiscard]] transport::Response problem_for(const transport::ProtocolError& error);

/// What the core refused.
[[nodiscard]] Problem problem_of(const core::Rejected& rejected);

} // namespace concordat::api
