#include "coordinator/core/transactions/two_phase/view.hpp"

#include "coordinator/core/transactions/two_phase/plan.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

BranchPhase phase_of(VoteState vote) {
    switch (vote) {
    case VoteState::enlisted:
        return BranchPhase::enlisted;
    case VoteState::asked:
        return BranchPhase::preparing;
    case VoteState::yes:
        return BranchPhase::prepared;
    case VoteState::read_only:
        return BranchPhase::read_only;
    case VoteState::no:
        return BranchPhase::refused;
    case VoteState::accepting:
        return BranchPhase::precommitting;
    case VoteState::accepted:
        return BranchPhase::precommitted;
    case VoteState::committing:
        return BranchPhase::committing;
    case VoteState::committed:
        return BranchPhase::committed;
    case VoteState::aborting:
        return BranchPhase::aborting;
    case VoteState::aborted:
        return BranchPhase::aborted;
    }
    return BranchPhase::enlisted;
}

bool is_spared(const TransactionRecord& record, std::size_t branch) {
    if (!record.decision) {
        return false;
    }
    const auto& list = record.decision->without_effect;
    return std::any_of(list.begin(), list.end(),
                       [branch](BranchNumber number) { return number.value() == branch; });
}

/// The phase that follows from the log alone.
BranchPhase phase_of(const TransactionRecord& record, std::size_t branch) {
    const bool spared = is_spared(record, branch);
    switch (record.state) {
    case TransactionState::active:
        return record.begin.mode == Mode::submit ? BranchPhase::preparing : BranchPhase::enlisted;
    case TransactionState::precommitted:
        return BranchPhase::precommitting;
    case TransactionState::committing:
        return spared ? BranchPhase::read_only : BranchPhase::committing;
    case TransactionState::committed:
        return spared && !is_one_phase(record.begin.mode, record.begin.branches.size())
                   ? BranchPhase::read_only
                   : BranchPhase::committed;
    case TransactionState::aborting:
        return spared ? BranchPhase::aborted : BranchPhase::aborting;
    case TransactionState::aborted:
        return BranchPhase::aborted;
    }
    return BranchPhase::enlisted;
}

} // namespace

void show_branches(TransactionView& view, const TransactionRecord& record,
                   const VolatileTransaction* known) {
    for (std::size_t i = 0; i < view.branches.size(); ++i) {
        BranchView& branch = view.branches[i];
        branch.participant = record.begin.branches[i].participant;
        branch.result = visible_result(record, i);
        if (known != nullptr && i < known->branches.size()) {
            branch.phase = phase_of(known->branches[i].vote);
            branch.attempts = known->branches[i].tries;
            branch.last_error = known->branches[i].last_error;
            branch.waits_for_room = waits_for_room(known->branches[i]);
        } else {
            branch.phase = phase_of(record, i);
        }
    }
}

} // namespace concordat::core
