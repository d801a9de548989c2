#pragma once

// What the core asks participants, and what came back.

#include "coordinator/core/commands.hpp"

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace concordat::core {

using concordat::Vote;
using vocabulary::Operation;
using vocabulary::RefusalKind;

/// Why a transaction aborts if a vote lacks the result that its call has asked for.
inline constexpr const char* result_is_missing =
    "its vote has no result of at most 16 KiB. Upgrade all replicas of the service to 0.10.0, "
    "after `concordat schema apply --database URL`";

/// Names one attempt; an answer to an attempt that is no longer current is dropped.
struct CallKey {
    Xid xid;
    BranchNumber branch;
    Operation operation = Operation::prepare;
    std::uint32_t attempt = 0;
    bool operator==(const CallKey&) const = default;
};

/// Another participant of the same transaction, for termination among participants.
struct Peer {
    BranchNumber branch;
    ParticipantName participant;
    std::string base_url;
    DatabaseId database{};
};

/// What a step of a saga gets beside its payload: what steps before it have answered, by name.
struct StepInput {
    std::vector<std::pair<std::string, SharedBytes>> results;
};
/// What an undo gets beside the payload of its step.
struct UndoInput {
    std::string step;
    BranchNumber branch; ///< as which the step was done
    SharedBytes result;
    /// At most so old is the step. Nothing unless its record must be in the database of the undo.
    std::optional<Duration> step_age{};
};

/// What a call of a plain service has beside its payload. The operation `commit_one_phase` calls
/// the function, and `learn` asks whether a call has happened.
struct PlainInput {
    std::shared_ptr<const PlainService> service;
    std::string step;
    bool is_undo = false;
    std::string secret;        ///< see Step::plain_secret
    std::uint32_t attempt = 0; ///< from 1, for the service's logs
    Instant not_after{};       ///< later than this, another leader may rely on its absence
    /// An earlier call of this run may have had an effect, so an answer proves less.
    bool follows_unanswered = false;
    bool is_later_run = false; ///< an earlier run was refused, or a person has ended it
    bool polls = false;        ///< `learn`: the service has accepted the call
    SharedBytes poll_target{}; ///< `polls`: see CallResult::Done

    [[nodiscard]] const PlainFunction& function() const { return service->function(is_undo); }
};

/// One request to one participant. Sent as it is; never retried by who sends it: the core retries.
struct ParticipantCall {
    CallKey key;
    ParticipantName participant;
    SharedDefinition target; ///< as it was registered when the call left; never null
    Epoch epoch;
    Protocol protocol = Protocol::two_phase;
    SharedBytes payload; ///< prepare and one-phase only; else null
    std::variant<std::monostate, StepInput, UndoInput> input{};
    std::string reason{};                 ///< seal only: why, for whoever comes later
    std::vector<Peer> peers;              ///< prepare only
    std::string capability;               ///< prepare only: secret shared by the peers of this xid
    std::uint16_t quorum = 0;             ///< prepare of 3PC only: acceptors needed
    bool coordinator_is_acceptor = false; ///< 3PC
    bool joined = false; ///< prepare only: it asks for the vote, and brings no work
    std::string traceparent;
    std::string tracestate;
    Duration timeout{};
    std::shared_ptr<const PlainInput> plain{}; ///< null: the participant keeps the contract
    Metadata metadata{};                       ///< only where the participant may want it
    GroupId group{};
    Use use{};
    bool tells_use = false;
    DatabaseId database{}; ///< any other must refuse the call
    /// `learn` only: the leader asks for a promise instead, or for the acceptance of `value`.
    std::optional<Ballot> ballot{};
    std::optional<Outcome> value{};
    bool wants_result = false;
};

/// The use that did the work of a prepared or committed branch.
struct FirstUse {
    Use use;
    bool is_committed = false;
};

/// What came back, as the sender understood it.
struct CallResult {
    struct Voted {
        Vote vote = Vote::no;
        std::string reason;
        RefusalKind kind = RefusalKind::service; ///< of a no
        SharedBytes result{}; ///< null: it has none, which differs from the JSON text null
    };
    /// Of a plain service: it has accepted the call, and tells the outcome to a hook or a poll.
    struct Done {
        SharedBytes poll_target{}; ///< path and query, if the answer names them; else null
        std::optional<Duration> retry_after{}; ///< before the next poll
    };
    /// 409: for good. For prepare: a "no" (a tombstone); for commit: an alarm.
    struct Refused {
        std::string reason;
        std::optional<Outcome> outcome{}; ///< of the branch, where it was told
        RefusalKind kind = RefusalKind::service;
    };
    /// 401, 425, 429, 503 with Retry-After, or nothing was sent: the participant did nothing.
    struct Later {
        std::optional<Duration> retry_after;
        std::string detail; ///< why, if that is known
    };
    /// Time-out, reset, nonsense, 5xx: the effect is unknown; ask again.
    struct Unknown {
        std::string detail;
        std::optional<Duration> retry_after{}; ///< if the response names a pause
        /// 421: the call has reached another database, which has these ids.
        std::optional<std::vector<DatabaseId>> stranger{};
    };
    /// One-phase commit, seal, learn, or pre_commit that met an outcome: participants already
    /// decided.
    struct Decided {
        Outcome outcome = Outcome::aborted;
        std::string reason; ///< of an abort, where the participant gave one
        /// Of a step of a saga: raw JSON text, or null. The error: the participant has sent one
        /// that breaks the contract. The step took effect, and what it has done is not known.
        std::expected<SharedBytes, std::string> result{};
        RefusalKind kind = RefusalKind::service; ///< of an abort
    };
    /// Of seal and learn: the participant does not serve it.
    struct NotKnown {};
    /// Of a ballot at a branch without an outcome.
    struct Balloted {
        bool granted = false;
        Ballot promised;
        std::optional<std::pair<Ballot, Outcome>> accepted{}; ///< before this request
    };
    using Answer = std::variant<Voted, Done, Refused, Later, Unknown, Decided, NotKnown, Balloted>;
    CallKey key;
    Answer answer;
    /// False: no part of the call has left, e.g. because the connection was refused.
    bool was_sent = true;
    bool has_response = false; ///< an HTTP response came, whatever it says
    bool was_held_back =
        false; ///< by the circuit breaker: it says nothing new about the participant
    std::optional<FirstUse> first_use{};
};

[[nodiscard]] inline bool is_from_stranger(const CallResult& result) noexcept {
    const auto* unknown = std::get_if<CallResult::Unknown>(&result.answer);
    return unknown != nullptr && unknown->stranger;
}

/// `service` also for an answer that is no refusal.
[[nodiscard]] inline RefusalKind kind_of_refusal(const CallResult::Answer& answer) {
    return std::visit(
        [](const auto& one) {
            if constexpr (requires { one.kind; }) {
                return one.kind;
            } else {
                return RefusalKind::service;
            }
        },
        answer);
}

/// What the core cannot do by itself, because it reads no JSON. Pure functions.
struct PlainReading {
    /// Why no request can be made of this payload, whatever the results will be; or empty.
    std::string (*validation_error)(const PlainFunction& function, const std::string& payload,
                                    const Metadata& metadata);
    /// `Done`: the job still runs. `Later`: its state is one that the function does not list.
    /// `Unknown`: the body is not what the function's hook is to get.
    CallResult::Answer (*hook)(const PlainFunction& function, const std::string& body);
    /// Why no request of this undo can be made of the step's result; or empty.
    std::string (*result_validation_error)(const PlainFunction& undo, const std::string& result);
    /// A call may begin a job, which takes effect at any later time.
    bool (*starts_jobs)(const PlainFunction& function);
    /// After a refusal, no other call with the same key takes effect.
    bool (*stores_refusals)(const PlainFunction& function);
    /// The registration to store. `stored` is the one that it replaces, or null.
    PlainService (*with_defaults)(PlainService wanted, const PlainService* stored);
};

} // namespace concordat::core
