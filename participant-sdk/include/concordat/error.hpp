#pragma once

// One type for the errors of all components, and an enumeration for the codes of the client.
//
//   std::expected<void, concordat::Error> start() {
//       if (auto made = concordat::apply_participant_schema(url); !made) {
//           return std::unexpected(made.error());
//       }
//       return client.register_participant("wallet", {.base_url = address});
//   }
//
// This header needs no library, so any component may use it. Threading: values.

#include <concordat/client.hpp>
#include <concordat/transaction.hpp>
#include <concordat/vocabulary.hpp>

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>

namespace concordat {

struct PostgresError;
namespace inbox {
struct Error;
} // namespace inbox
namespace outbox {
struct PublishError;
} // namespace outbox

/// The codes of docs/reference/errors.md. Only the client reports `unreachable`, `bad_answer`,
/// `stopped` and `not_done`. `other` is a code of a later version. New codes go at the end.
enum class ErrorCode : std::uint8_t {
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
    unreachable,
    bad_answer,
    stopped,
    not_done,
    other,
    cut_broken,
    cut_busy,
    participant_behind,
    participant_paused,
    misdirected,
    database_mismatch,
};

/// What a program can do about an error.
enum class ErrorKind : std::uint8_t {
    invalid,     ///< the request or an option is wrong: correct it
    forbidden,   ///< credentials or rights are missing
    not_found,   ///< it does not exist, or no longer
    conflict,    ///< another transaction, holder or decision is in the way
    unavailable, ///< coordinators or the database cannot serve now: try again later
    stopped,     ///< the program has stopped the call
    other,
};

namespace vocabulary {

template <>
inline constexpr Spellings<48> spellings<ErrorCode>{"invalid-request",
                                                    "unauthenticated",
                                                    "forbidden",
                                                    "route-not-found",
                                                    "transaction-not-found",
                                                    "participant-not-found",
                                                    "method-not-allowed",
                                                    "request-timeout",
                                                    "already-decided",
                                                    "registration-closed",
                                                    "participant-in-use",
                                                    "nothing-to-settle",
                                                    "steps-differ",
                                                    "lock-taken",
                                                    "lock-deadlock",
                                                    "lock-lost",
                                                    "transfer-refused",
                                                    "member-refused",
                                                    "xid-closed",
                                                    "session-ended",
                                                    "claim-ended",
                                                    "already-exists",
                                                    "payload-too-large",
                                                    "unsupported-media-type",
                                                    "idempotency-key-reused",
                                                    "xid-reused",
                                                    "step-reused",
                                                    "claim-reused",
                                                    "unknown-participant",
                                                    "too-many-branches",
                                                    "header-too-large",
                                                    "internal-error",
                                                    "overloaded",
                                                    "no-leader",
                                                    "no-quorum",
                                                    "not-ready",
                                                    "outcome-unknown",
                                                    "unreachable",
                                                    "bad-answer",
                                                    "stopped",
                                                    "not-done",
                                                    "other",
                                                    "cut-broken",
                                                    "cut-busy",
                                                    "participant-behind",
                                                    "participant-paused",
                                                    "misdirected",
                                                    "database-mismatch"};
template <>
inline constexpr Spellings<7> spellings<ErrorKind>{
    "invalid", "forbidden", "not_found", "conflict", "unavailable", "stopped", "other"};

} // namespace vocabulary

[[nodiscard]] inline ErrorCode code_of(const ClientError& error) noexcept {
    return vocabulary::word_from<ErrorCode>(error.code).value_or(ErrorCode::other);
}

namespace inbox {

/// Whether a consumer's record must wait after this error, because the cause is not the record's or
/// the effect is unknown. If so, the handler throws TryLater. A handler that calls value() of the
/// client's result need not ask, because the consumer does.
[[nodiscard]] inline bool must_wait(const ClientError& error) noexcept {
    using enum ErrorCode;
    const ErrorCode code = code_of(error);
    if (error.effect == Effect::unknown || code == forbidden) {
        return true;
    }
    const auto is_among = [](auto value, auto... listed) { return ((value == listed) || ...); };
    return !is_among(error.http_status, 400, 403, 413, 414, 422, 431) &&
           !is_among(code, invalid_request, transaction_not_found, participant_not_found,
                     already_decided, registration_closed, nothing_to_settle, steps_differ,
                     lock_deadlock, xid_closed, already_exists, not_done);
}

/// The same for the error of a saga function or a joined transaction.
[[nodiscard]] inline bool must_wait(const TransactionError& error) noexcept {
    return error.is_outage || error.kind == TransactionError::Kind::unknown;
}

} // namespace inbox

/// The errors of all components convert to it implicitly.
struct Error {
    ErrorKind kind = ErrorKind::other;
    std::string code{};   ///< of the client, or the SQLSTATE of the database, or empty
    std::string detail{}; ///< for people
    Effect effect = Effect::unknown;
    bool retryable = false; ///< the same call may succeed later
    std::string xid{};      ///< of a call of the client, to repeat it

    Error() = default;

    Error(const ClientError& error)
        : kind(kind_of(error)),
          code(error.code),
          detail(error.detail),
          effect(error.effect),
          retryable(error.retryable),
          xid(error.xid) {}

    /// A statement that the server has refused has no effect; a connection may break during a
    /// commit. An error without SQLSTATE, which is usually of the connection, is `unavailable`.
    template <std::same_as<PostgresError> Source>
    Error(const Source& error)
        : kind(kind_of_sqlstate(error.sqlstate)),
          code(error.sqlstate),
          detail(error.detail),
          effect(code.empty() || code.starts_with("08") || code.starts_with("57P") ? Effect::unknown
                                                                                   : Effect::none),
          retryable(kind == ErrorKind::unavailable || kind == ErrorKind::conflict) {}

    template <std::same_as<outbox::PublishError> Source>
    Error(const Source& error)
        : kind(error.kind == Source::Kind::invalid_message ? ErrorKind::invalid : ErrorKind::other),
          detail(error.detail),
          effect(Effect::none) {}

    /// An inbox returns only errors that a repetition cannot cure: its options are wrong.
    template <std::same_as<inbox::Error> Source>
    Error(const Source& error)
        : kind(ErrorKind::invalid), detail(error.detail), effect(Effect::none) {}

private:
    [[nodiscard]] static ErrorKind kind_of(const ClientError& error) noexcept {
        const ErrorCode known = code_of(error);
        const int status = error.http_status; // it also classifies codes of later versions
        if (known == ErrorCode::stopped) {
            return ErrorKind::stopped;
        }
        if (status == 401 || status == 403) {
            return ErrorKind::forbidden;
        }
        if (status == 404 || status == 410 || known == ErrorCode::session_ended) {
            return ErrorKind::not_found;
        }
        if (status == 409 || status == 412 || known == ErrorCode::lock_taken) {
            return ErrorKind::conflict;
        }
        if (error.retryable && known != ErrorCode::not_done) {
            return ErrorKind::unavailable;
        }
        const bool is_refused = status >= 400 && status < 500;
        return is_refused || known == ErrorCode::invalid_request ? ErrorKind::invalid
                                                                 : ErrorKind::other;
    }

    /// By the classes of the PostgreSQL manual's appendix "Error Codes".
    [[nodiscard]] static ErrorKind kind_of_sqlstate(std::string_view state) noexcept {
        const std::string_view group = state.substr(0, 2);
        if (state.empty() || group == "08" || group == "53" || group == "57" || state == "25006") {
            return ErrorKind::unavailable;
        }
        if (group == "40" || state == "55P03") {
            return ErrorKind::conflict;
        }
        if (group == "28" || state == "42501") {
            return ErrorKind::forbidden;
        }
        if (group == "3D" || group == "3F" || state == "42P01") {
            return ErrorKind::not_found;
        }
        return group == "22" || group == "23" || group == "42" ? ErrorKind::invalid
                                                               : ErrorKind::other;
    }
};

} // namespace concordat
