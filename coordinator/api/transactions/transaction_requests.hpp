#pragma once

// Requests about transactions: bodies and query parameters to requests of the core. Each branch's
// payload is cut out of the body as raw text; a digest decides "same body".
//
// Threading: pure functions. Errors: all complaints found; the request had no effect.

#include "coordinator/api/body_reading.hpp"
#include "coordinator/core/client_requests.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

// Lengths in characters, as openapi.yaml has them.

/// {protocol?, mode?, branches, timeout?, metadata?, wait_for?}. The number of branches is the
/// core's to judge, but more than `max_branches_read` are not read. `has_wait_for` receives
/// whether the body has that member.
inline constexpr std::size_t max_branches_read = 1024;
[[nodiscard]] Decoded<core::BeginRequest> decode_begin(std::string_view body,
                                                       bool* has_wait_for = nullptr);

/// {participant, payload, timeout?}
[[nodiscard]] Decoded<core::BranchSpec> decode_branch(std::string_view body);

/// {wait_for?, steps?} for commit; {wait_for?, reason?, by_operator?} for abort. An empty body is
/// {}.
struct DecideBody {
    std::optional<core::WaitFor> wait_for;
    std::string reason;
    bool by_operator = false;
    std::optional<std::vector<std::string>> steps; ///< interactive sagas: those that are to stay
    core::PartCounts counts;
};
[[nodiscard]] Decoded<DecideBody> decode_commit(std::string_view body);
[[nodiscard]] Decoded<DecideBody> decode_abort(std::string_view body);

/// {ballot: {round, proposer}, capability} for promise; and value for accept. A participant
/// proposes, so round and proposer are at least 1; both fit the numbers of the participants' own
/// ballots (32 and 16 bits).
inline constexpr std::size_t max_capability_bytes = 256;
struct BallotBody {
    core::Ballot ballot;
    core::Outcome value = core::Outcome::aborted; ///< accept only
    std::string capability;
};
[[nodiscard]] Decoded<BallotBody> decode_promise(std::string_view body);
[[nodiscard]] Decoded<BallotBody> decode_accept(std::string_view body);

/// Covers everything in a submission that makes it this transaction and no other: protocol, mode,
/// timeout, metadata and every branch with its payload. How the client wants to wait is not part
/// of it.
[[nodiscard]] core::Digest digest_of(const core::BeginRequest& request);

/// See BranchSpec::enlist_key. It is 0 only for an empty key. It covers the work too, because
/// clients may send one key with all branches.
[[nodiscard]] std::uint64_t enlist_key_of(std::string_view key, const core::BranchSpec& branch);

/// Names the transaction of a request that has an Idempotency-Key and no xid: the same for the same
/// request of the same caller, whoever answers it. Without a caller's name there is one for all.
[[nodiscard]] core::Xid xid_of_key(std::string_view key, const core::Digest& digest,
                                   std::string_view caller);

/// Fills in the parameters of GET /v1/transactions/{xid}: consistency, wait_index, wait.
void parse_get_query(std::string_view query, core::GetRequest& request,
                     std::vector<Complaint>& complaints);

} // namespace concordat::api
