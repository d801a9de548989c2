#pragma once

// Wire format of the participant contract: what the coordinator sends to participants, and peers
// to each other. Used by coordinator/api (client side) and by the SDK (server side), so that both
// speak the same bytes. No JSON type in this header. The normative text is openapi.yaml, webhooks.
//
//   POST {base}/v1/branches/{xid}/{branch}/{operation}
//        prepare, pre-commit, commit, abort, commit-one-phase, learn, seal
//   GET  {base}/v1/branches/{xid}/{branch}
//   POST {base}/v1/branches/{xid}/{branch}/ballots/{promise|accept}
//   POST {coordinator}/v1/transactions/{xid}/ballots/{promise|accept}
//        the coordinator group as an acceptor: same bodies, same answers
//   POST {base}/v1/branches:batch
//        {"operations": [BranchRequest plus xid and branch, …]} → {"answers": [BranchAnswer, …]},
//        one answer per operation, in the order of the operations; the HTTP status is 200
//   A participant that serves batches says so with the header `Concordat-Batch: 1` on every answer.
//   Calls that peers make to each other carry the capability: in the body, or for GET in the header
//   `Concordat-Capability`.
//
// HTTP status: 200 done (also when it was done before), 409 refused for good, 425/429/503 (+
// Retry-After) later, anything else: effect unknown.

#include "participant-sdk/include/concordat/branch.hpp"
#include "participant-sdk/include/concordat/vocabulary.hpp"

#include <chrono>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat {

template <>
inline constexpr vocabulary::Spellings<4> vocabulary::spellings<BranchState>{
    "unknown", "prepared", "committed", "aborted"};

namespace wire {

using vocabulary::Operation;

/// Body of an operation. JSON members, all snake_case:
///   operation, epoch, attempt, protocol ("2pc"|"3pc"), participant (name the coordinator knows),
///   payload (prepare and commit-one-phase; raw JSON, passed through), and for prepare:
///   participants [{branch, participant, base_url, database?}] (all others), quorum,
///   coordinator_is_acceptor, capability, coordinators [url] (where to inquire), joined.
struct BranchRequest {
    std::string xid;
    std::uint16_t branch = 0;
    Operation operation = Operation::prepare;
    std::uint64_t epoch = 0;
    std::uint32_t attempt = 0;
    Protocol protocol = Protocol::two_phase;
    std::string participant;
    std::string payload; ///< raw JSON text, "" = absent
    std::vector<Peer> participants;
    std::uint16_t quorum = 0;
    bool coordinator_is_acceptor = false;
    std::string capability;
    std::vector<std::string> coordinators;
    std::string reason{}; ///< seal only: for whoever comes later
    bool is_step = false; ///< of a saga: the request has results_header; not in the body
    bool joined =
        false; ///< prepare only: a request has done the work, and this call asks for the vote
    /// The use of the xid that this call belongs to: see is_use(). Empty: absent.
    std::string use{};
    /// Undos only: the time since the step was done, if that was in the same database.
    std::optional<std::chrono::seconds> step_age{};
    bool wants_result = false; ///< a yes or a commit must have "result", if only null
    /// Each key that the participant has declared. Nothing: the transaction has no value for it.
    std::map<std::string, std::optional<std::string>> metadata{};
    /// The headers that carry metadata, by their names in lower case, so that a branch keeps them.
    std::map<std::string, std::string> headers{};
};

/// Body of an answer: {status, vote?, outcome?, reason?, kind?, code?, details?, result?,
/// retry_after_ms?}. `status` repeats the HTTP status so that the answers of a batch carry it too.
struct BranchAnswer {
    std::uint16_t status = 200;
    std::optional<Vote> vote;       ///< prepare: "yes" | "no" | "read_only"
    std::optional<Outcome> outcome; ///< commit-one-phase, learn, and whenever one is known
    std::string reason;             ///< for people, one line; "ballot" after a lost ballot 0
    std::optional<std::chrono::milliseconds> retry_after;
    /// Raw JSON text, "" = absent. Only sent after results_header or `wants_result`.
    std::string result{};
    /// Size of a result over max_result_bytes; `result` is empty then. Never sent.
    std::size_t refused_result_bytes = 0;
    /// Of a refusal. Absent: see vocabulary::kind_of_reason().
    std::optional<vocabulary::RefusalKind> kind{};
    /// The use under which the branch's work was first done. Sent only if the call has a use.
    std::string use{};
    /// Prepared or committed. A decoded answer has both `use` and `state`, or neither.
    std::optional<BranchState> state{};
    std::string code{};    ///< of a refusal, for the client's program
    std::string details{}; ///< of a refusal: raw JSON text, "" = absent
};

struct BallotRequest { ///< promise: value absent; accept: value present
    std::string xid;
    std::uint16_t branch = 0; ///< of the acceptor asked; without meaning for the group
    Ballot ballot;            ///< a participant's: round and proposer are at least 1
    std::optional<Outcome> value;
    std::string capability;
};
struct BallotAnswer {
    std::uint16_t status = 200;
    bool granted = false;
    Ballot promised;                       ///< highest promised, for the loser's next round
    std::optional<Ballot> accepted_ballot; ///< highest accepted before this request
    std::optional<Outcome> accepted_value;
    std::optional<Outcome> outcome; ///< an outcome already known settles it (Q8)
    std::string reason;
};

/// Answer of GET: {state: "unknown"|"prepared"|"committed"|"aborted"}. `unknown` promises nothing:
/// a prepare may still arrive.
struct BranchStatus {
    BranchState state = BranchState::unknown;
};

/// Bytes outside what the type allows, and where. Effect: none, nothing was executed.
struct WireError {
    std::string pointer; ///< JSON pointer
    std::string detail;
};

/// The payload of a branch that undoes a step of a saga:
///   {compensates, branch, payload, result}
struct UndoOrder {
    std::uint16_t branch = 0; ///< of what is undone
    std::string payload;      ///< raw JSON text, as all of them
    std::string result;
};
inline constexpr std::uint16_t first_undo_branch = 32768;
/// Nothing when it is no such payload.
[[nodiscard]] std::optional<UndoOrder> decode_undo(std::string_view payload);

/// Request target of an operation below a participant's base path.
[[nodiscard]] std::string target_of(const BranchRequest& request);

[[nodiscard]] std::string encode(const BranchRequest& request);
[[nodiscard]] std::string encode_batch(const std::vector<BranchRequest>& requests);
[[nodiscard]] std::string encode(const BranchAnswer& answer);
[[nodiscard]] std::string encode_batch(const std::vector<BranchAnswer>& answers);
[[nodiscard]] std::string encode(const BallotRequest& request);
[[nodiscard]] std::string encode(const BallotAnswer& answer);
[[nodiscard]] std::string encode(const BranchStatus& status);

/// Members that are not known are of a later version and ignored, in both directions. All else is
/// strict: wrong types, unknown operations, votes and outcomes, sizes over the limits are errors;
/// but what an answer has too much of (a reason, a time to wait) takes nothing from its meaning and
/// is cut.
/// The payload's raw text is cut out of `body` unparsed (but is known to be valid JSON).
[[nodiscard]] std::expected<BranchRequest, WireError>
decode_request(std::string_view xid, std::uint16_t branch, std::string_view body);
[[nodiscard]] std::expected<std::vector<BranchRequest>, WireError>
decode_request_batch(std::string_view body);
/// `status` is the HTTP status; a body that is not a BranchAnswer is an error (unknown effect).
[[nodiscard]] std::expected<BranchAnswer, WireError> decode_answer(std::uint16_t status,
                                                                   std::string_view body);
[[nodiscard]] std::expected<std::vector<BranchAnswer>, WireError>
decode_answer_batch(std::string_view body);
[[nodiscard]] std::expected<BallotRequest, WireError>
decode_ballot_request(std::string_view xid, std::uint16_t branch, std::string_view body);
[[nodiscard]] std::expected<BallotAnswer, WireError> decode_ballot_answer(std::string_view body);
[[nodiscard]] std::expected<BranchStatus, WireError> decode_status(std::string_view body);

/// `[A-Za-z0-9._-]{1,64}`.
[[nodiscard]] bool is_xid(std::string_view text) noexcept;
/// `[a-z0-9-]{1,63}`.
[[nodiscard]] bool is_participant_name(std::string_view text) noexcept;
/// `[0-9a-f]{16}`.
[[nodiscard]] bool is_database_id(std::string_view text) noexcept;
/// `GROUP-RUN.NONCE.DIGEST`, each `[0-9a-f]{16}`.
[[nodiscard]] bool is_use(std::string_view text) noexcept;
/// `GROUP-RUN`; empty for an empty use.
[[nodiscard]] constexpr std::string_view stamp_of_use(std::string_view use) {
    return use.substr(0, 33);
}
/// `DIGEST`, which covers the client's whole request; empty for an empty use.
[[nodiscard]] constexpr std::string_view digest_of_use(std::string_view use) {
    return use.substr(use.rfind('.') + 1);
}

inline constexpr std::size_t max_batch = 256;
/// Of a reason that is read; what is longer is cut.
inline constexpr std::size_t max_reason_characters = 1024;
/// Of a reason that is sent.
inline constexpr std::size_t max_reason_bytes = 1024;
inline constexpr std::size_t max_peers = 256;
inline constexpr std::size_t max_coordinators = 64;
inline constexpr std::size_t max_url_bytes = 2048;
inline constexpr std::size_t max_capability_bytes = 256;

/// Of a result. The outcome beside a longer one still counts.
inline constexpr std::size_t max_result_bytes = 16UL << 10;

inline constexpr std::string_view capability_header = "Concordat-Capability";
inline constexpr std::string_view batch_header = "Concordat-Batch";
/// In a call: the id of the database that it is meant for. In a registration and in the answer 421:
/// the ids of the participant's database, sorted and joined by commas.
inline constexpr std::string_view database_header = "Concordat-Database";
inline constexpr std::size_t max_database_ids = 16;
/// No database has this id. The leader sends it to learn a participant's ids from the 421.
inline constexpr std::string_view probing_database_id = "ffffffffffffffff";
/// The secret that the answer to the participant's registration has handed out.
inline constexpr std::string_view secret_header = "Concordat-Secret";
/// "1" with steps of sagas and their undos, and with nothing else: results are understood. Earlier
/// coordinators refuse what they do not know.
inline constexpr std::string_view results_header = "Concordat-Results";
/// Of a PREPARE that comes alone: digest_of_value() of its payload, which replicas without this SDK
/// keep as this SDK does, so that both may serve one participant.
inline constexpr std::string_view work_header = "Concordat-Work";
/// An inquiry names the branch in doubt in this header: its number, a space, and the name of its
/// participant.
inline constexpr std::string_view branch_header = "Concordat-Branch";
/// Header of an inquiry: whole seconds since the branch was prepared. A coordinator group that may
/// have forgotten so old a transaction answers as a restored group does.
inline constexpr std::string_view branch_age_header = "Concordat-Branch-Age";
/// Of an inquiry: "undecided" when the participant has asked all others and none has an outcome. A
/// coordinator group that was restored needs to know it; others ignore it.
inline constexpr std::string_view peers_header = "Concordat-Peers";
inline constexpr std::string_view peers_are_undecided = "undecided";
struct BranchName {
    std::uint16_t branch = 0;
    std::string participant;
};
[[nodiscard]] std::string encode(const BranchName& name);
[[nodiscard]] std::optional<BranchName> decode_branch_name(std::string_view text);

} // namespace wire
} // namespace concordat
