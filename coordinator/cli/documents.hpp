#pragma once

// The JSON documents of the API as the command line needs them: bodies to send, tables to print,
// single facts to act on.
//
// Threading: pure functions, except the printing ones, which write to stdout.
// Errors: a document that is not what the API promises prints as it is and yields no facts.

#include "coordinator/cli/session.hpp"
#include "coordinator/cli/table.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::cli {

/// "no-leader: No leader is known. The request had no effect, and can be retried".
[[nodiscard]] std::string describe_problem(const ApiAnswer& answer);
/// A sentence that says what to do about the problem. Empty if that depends on its detail.
[[nodiscard]] std::string next_step_after(const ApiAnswer& answer);

/// Whether the request that was answered so may have done something all the same: the problem says
/// it, or a proxy has answered that does not know.
[[nodiscard]] bool may_have_had_effect(const ApiAnswer& answer);

struct BranchArgument {
    std::string participant;
    std::string payload; ///< JSON text
};
struct SubmissionArguments {
    std::vector<BranchArgument> branches;
    std::string protocol;
    std::string timeout;
    std::map<std::string, std::string> metadata;
    bool to_completion = false;
};
[[nodiscard]] std::string submission_body(const SubmissionArguments& arguments);

struct ParticipantArguments {
    std::string base_url;
    std::string tls_name;
    std::string call_timeout;
    std::optional<std::uint32_t> max_concurrent_calls;
    std::map<std::string, std::string> metadata{}; ///< keys, and their headers
    std::string plain{};                           ///< JSON text; empty: it keeps the contract
    std::string database{};
    std::optional<std::vector<std::string>> metadata_keys{}; ///< nothing: they stay as they are
};
[[nodiscard]] std::string participant_body(const ParticipantArguments& arguments);
/// {"reason": …} with further members given as JSON text.
[[nodiscard]] std::string reason_body(const std::string& reason,
                                      const std::map<std::string, std::string>& more = {});
[[nodiscard]] std::string settlement_body(const std::string& step, const std::string& reason,
                                          bool force);

struct AnswerArguments {
    std::string step;
    bool undo = false;
    bool is_done = false;
    std::string result; ///< JSON text; empty: none
    std::string reason;
    std::uint64_t call = 0; ///< 0: not named
};
[[nodiscard]] std::string answer_body(const AnswerArguments& arguments);

/// What commands decide on.
struct TransactionFacts {
    std::string xid;
    std::string state;
    std::string outcome; ///< empty while undecided
    std::string detail;
    std::string reason;
    bool is_saga = false;
    std::vector<std::string> waits_for; ///< who is asked at the moment, and the last error
    [[nodiscard]] bool finished() const { return state == "committed" || state == "aborted"; }
};
[[nodiscard]] std::optional<TransactionFacts> transaction_facts(const std::string& body);

/// The participant of a step, or of its undo, if it has answered the leader's last call with an
/// error. The arguments are a transaction and the list of participants with their health.
[[nodiscard]] std::optional<std::string> participant_that_answers(const std::string& transaction,
                                                                  const std::string& step,
                                                                  const std::string& participants);

struct ClusterFacts {
    std::string role;
    bool has_leader = false;
    bool draining = false;
    std::string refuses;             ///< why new transactions are refused; empty: they are not
    std::set<std::uint64_t> members; ///< those with a vote
    std::set<std::uint64_t> named;   ///< and those without one
    std::vector<std::string> others; ///< URLs of the other nodes that are connected
    std::string version;             ///< of the node that answers
};
[[nodiscard]] std::optional<ClusterFacts> cluster_facts(const std::string& body);

/// The cluster as `own` tells it, with what the leader knows of the nodes and why it refuses work.
[[nodiscard]] std::string with_leaders_view(const std::string& own, const std::string& leaders);

void print_transaction(const std::string& body, bool json);
void print_transactions(const std::string& body, bool json);
void print_participants(const std::string& body, bool json);
/// `versions` of other nodes by their URLs, as far as they are known.
void print_cluster(const std::string& body, bool json,
                   const std::map<std::string, std::string>& versions = {});

} // namespace concordat::cli
