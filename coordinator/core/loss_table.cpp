#include "coordinator/core/loss_table.hpp"

#include "coordinator/core/transactions/saga/plan.hpp"

namespace concordat::core {
namespace {

// These limits decide what all nodes keep, so they must not change.
constexpr std::size_t most_losses = 100'000; ///< of all participants
constexpr std::size_t most_repairs = 2 * most_losses;
/// A participant may list so many, even if the others have filled the table.
constexpr std::size_t always_listed = 100;

} // namespace

LossTable::BranchName LossTable::name_of(const Xid& xid, BranchNumber branch) {
    StepRun run = step_run_of(branch); // a branch of another protocol reads as a first run
    run.run = 0;
    return {xid, number_of(run)};
}

void LossTable::take(NoteLosses&& note) {
    Losses& own = all_[note.participant];
    if (note.clears) {
        lost_ -= std::exchange(own.lost, {}).size();
        own.recheck.reset();
    }
    if (note.recheck) {
        own.recheck = note.recheck;
    }
    for (const CommittedBranch& commit : note.dropped) {
        const BranchName name = name_of(commit.xid, commit.branch);
        lost_ -= own.lost.erase(name);
        repaired_ -= own.repaired.erase(name);
    }
    for (CommittedBranch& commit : note.repaired) {
        const BranchName name = name_of(commit.xid, commit.branch);
        if (own.repaired.size() < always_listed || repaired_ < most_repairs) {
            lost_ -= own.lost.erase(name);
            repaired_ += own.repaired.insert_or_assign(name, std::move(commit)).second ? 1U : 0U;
        }
    }
    for (CommittedBranch& commit : note.lost) {
        const BranchName name = name_of(commit.xid, commit.branch);
        if (has_room_for_loss(note.participant)) {
            lost_ += own.lost.insert_or_assign(name, std::move(commit)).second ? 1U : 0U;
        }
    }
    if (!own.recheck && own.lost.empty() && own.repaired.empty()) {
        all_.erase(note.participant);
    }
}

void LossTable::restore(const std::vector<NoteLosses>& notes) {
    *this = {};
    for (const NoteLosses& note : notes) {
        Losses& own = all_[note.participant];
        own.recheck = note.recheck ? note.recheck : own.recheck;
        for (const CommittedBranch& commit : note.lost) {
            lost_ += own.lost.emplace(name_of(commit.xid, commit.branch), commit).second ? 1U : 0U;
        }
        for (const CommittedBranch& commit : note.repaired) {
            const BranchName name = name_of(commit.xid, commit.branch);
            repaired_ += own.repaired.emplace(name, commit).second ? 1U : 0U;
        }
    }
}

std::vector<NoteLosses> LossTable::capture() const {
    std::vector<NoteLosses> notes;
    for (const auto& [participant, own] : all_) {
        notes.push_back({.participant = participant, .recheck = own.recheck});
        const auto add = [&notes](const Branches& branches, auto list) {
            for (const auto& [name, commit] : branches) {
                if (notes.back().lost.size() + notes.back().repaired.size() == branches_per_note) {
                    notes.push_back({.participant = notes.back().participant});
                }
                (notes.back().*list).push_back(commit);
            }
        };
        add(own.repaired, &NoteLosses::repaired);
        add(own.lost, &NoteLosses::lost);
    }
    return notes;
}

const LossTable::Losses& LossTable::of(const ParticipantName& participant) const {
    static const Losses none;
    const auto found = all_.find(participant);
    return found == all_.end() ? none : found->second;
}

bool LossTable::has_room_for_loss(const ParticipantName& participant) const {
    return lost_ < most_losses || of(participant).lost.size() < always_listed;
}

bool LossTable::is_repaired(const ParticipantName& participant, const Xid& xid, WallTime begun_at,
                            BranchNumber branch) const {
    if (repaired_ == 0) {
        return false;
    }
    const Branches& repaired = of(participant).repaired;
    const auto found = repaired.find(name_of(xid, branch));
    return found != repaired.end() && found->second.begun_at == begun_at;
}

} // namespace concordat::core
