#pragma once

// Enumerations for the texts in the status of a transaction, so that the compiler finds a typing
// error and a missing case.
//
//   if (concordat::phase_of(*step) == concordat::BranchPhase::refused) …
//
// Coordinators of later versions may send other texts. These become `other`, and the text stays in
// the status. name_of() returns the text of an enumerator. openapi.yaml explains each.
//
// Threading: values.

#include <concordat/client.hpp>
#include <concordat/vocabulary.hpp>

#include <cstdint>
#include <optional>

namespace concordat {

enum class TransactionState : std::uint8_t {
    active,
    precommitted,
    committing,
    aborting,
    committed,
    aborted,
    other,
};

enum class BranchPhase : std::uint8_t {
    enlisted,
    preparing,
    prepared,
    read_only,
    refused,
    precommitting,
    precommitted,
    committing,
    committed,
    aborting,
    aborted,
    running,
    done,
    undoing,
    undone,
    settled,
    in_doubt,
    other,
};

enum class OutcomeReason : std::uint8_t {
    all_voted_yes,
    participant_refused,
    deadline_passed,
    client_aborted,
    operator_aborted,
    inquiry_before_decision,
    participants_terminated,
    all_steps_done,
    other,
};

namespace vocabulary {

template <>
inline constexpr Spellings<7> spellings<TransactionState>{
    "active", "precommitted", "committing", "aborting", "committed", "aborted", "other"};
template <>
inline constexpr Spellings<18> spellings<BranchPhase>{
    "enlisted",     "preparing",  "prepared",  "read_only", "refused",  "precommitting",
    "precommitted", "committing", "committed", "aborting",  "aborted",  "running",
    "done",         "undoing",    "undone",    "settled",   "in_doubt", "other"};
template <>
inline constexpr Spellings<9> spellings<OutcomeReason>{
    "all_voted_yes",           "participant_refused", "deadline_passed",
    "client_aborted",          "operator_aborted",    "inquiry_before_decision",
    "participants_terminated", "all_steps_done",      "other"};

} // namespace vocabulary

[[nodiscard]] inline TransactionState state_of(const TransactionStatus& status) noexcept {
    return vocabulary::word_from<TransactionState>(status.state).value_or(TransactionState::other);
}

[[nodiscard]] inline BranchPhase phase_of(const BranchStatus& status) noexcept {
    return vocabulary::word_from<BranchPhase>(status.state).value_or(BranchPhase::other);
}

/// Empty if the status has no reason, as before the decision.
[[nodiscard]] inline std::optional<OutcomeReason>
reason_of(const TransactionStatus& status) noexcept {
    if (status.reason.empty()) {
        return std::nullopt;
    }
    return vocabulary::word_from<OutcomeReason>(status.reason).value_or(OutcomeReason::other);
}

} // namespace concordat
