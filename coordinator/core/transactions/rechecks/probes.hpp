#pragma once

// Which branches a participant must have as committed, and what its answers about one mean. Pure
// functions, for rechecks.hpp.
//
// A probe asks for the outcome of a branch, which changes nothing. Unless the answer is
// "committed", it repeats the COMMIT. A branch that came back prepared then commits. For a lost one
// the participant answers 409, and records an alarm.
//
// In an aborted saga, a loss matters if it leaves half of a pair:
//
//   step and undo in one database    the undo is lost and the step is not
//   in two, or at a plain service    either is lost

#include "coordinator/core/participant_calls.hpp"
#include "coordinator/core/transactions/records/transaction_table.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace concordat::core {

struct Probe {
    CommittedBranch commit;
    Metadata metadata{};        ///< a gateway may route by its headers
    bool was_prepared = false;  ///< so its participant serves COMMIT
    bool may_be_undone = false; ///< before the probe arrives
    /// Of an undo: its step, if that is in the same database.
    std::optional<BranchNumber> step{};
    bool asks_for_step = false; ///< the database lacks the undo
    bool is_certain = true;     ///< false: the log does not say whether the step was ever done
    bool is_old = false;        ///< the participant may have deleted its outcome
    /// Set if the step's work may belong to another request, which had the xid earlier.
    std::optional<Use> use{};
    /// Rises with the age of finished transactions. 0: the answer says nothing about older ones.
    std::size_t depth = 0;
    Operation operation = Operation::learn;
    int failures = 0; ///< a spot check gives up, unless the address is new

    [[nodiscard]] BranchNumber asked() const noexcept {
        return asks_for_step && step ? *step : commit.branch;
    }
};

enum class Finding : std::uint8_t {
    ask_again, ///< the probe has changed
    failed,
    present,
    lost,
    absent, ///< without harm to the books, or perhaps deleted because of its age
    unclear
};

/// The branch's participant has it as committed, or will have. An unfinished saga relies on the
/// steps that are done, whatever its outcome will be.
[[nodiscard]] bool has_committed(const TransactionRecord& record, std::size_t branch);
/// The step was done, and so was its undo.
[[nodiscard]] bool was_undone(const TransactionRecord& record, std::size_t branch);

/// Without their metadata.
[[nodiscard]] std::vector<Probe> probes_of(const ParticipantName& participant,
                                           const TransactionRecord& record, bool with_undos);
[[nodiscard]] bool acknowledges_commit(const CallResult& result);
[[nodiscard]] Finding judge(Probe& probe, const CallResult& result, bool is_spot_check);

} // namespace concordat::core
