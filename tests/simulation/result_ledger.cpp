#include "tests/simulation/result_ledger.hpp"

#include "tests/simulation/exemptions.hpp"
#include "tests/simulation/timeline.hpp"

namespace concordat::simulation {

void ResultLedger::accepted(const std::string& xid, std::size_t number,
                            const core::BranchSpec& branch) {
    if (branch.wants_result) {
        Branch& known = branches_[xid][number];
        known.is_asked = true;
        known.step = branch.step ? branch.step->name : "";
    }
}

void ResultLedger::worked(const std::string& xid, std::size_t number, const std::string& receipt) {
    Branch& branch = branches_[xid][number];
    if (branch.is_seen && branch.receipt != receipt) {
        throw Violation("V1: the work of " + xid + "/" + std::to_string(number) +
                        " is done anew after its result was used");
    }
    branch.receipt = receipt;
}

void ResultLedger::restored() {
    is_restored_ = true;
    for (auto& [xid, branches] : branches_) {
        for (auto& [number, branch] : branches) {
            branch.is_of_lost_group = true;
        }
    }
}

void ResultLedger::told(const core::TransactionView& view, bool is_second_use) {
    const std::string& xid = view.xid.value();
    const auto found = branches_.find(xid);
    if (found == branches_.end() || view.outcome != core::Outcome::committed ||
        view.details_expired) {
        return;
    }
    // A single branch has committed before the leader can miss its result.
    const bool is_too_late = view.branches.size() == 1 && ignored_.contains(xid);
    // A restored group cannot abort for a missing result, because the lost one may have committed.
    const bool lacks_proof = is_restored_ && ignored_.contains(xid);
    for (const auto& [number, branch] : found->second) {
        compare(xid, number, number < view.branches.size() ? view.branches[number].result : nullptr,
                is_too_late || exempt::second_use.covers(is_second_use) ||
                    exempt::lost_history.covers(branch.is_of_lost_group) ||
                    exempt::unproven_abort.covers(lacks_proof));
    }
}

void ResultLedger::calling(const core::ParticipantCall& call) {
    const auto* input = std::get_if<core::StepInput>(&call.input);
    const auto found = branches_.find(call.key.xid.value());
    if (input == nullptr || found == branches_.end()) {
        return;
    }
    for (const auto& [step, result] : input->results) {
        for (const auto& [number, branch] : found->second) {
            if (branch.step == step) { // it would take an absent result for null
                compare(found->first, number, result, false);
            }
        }
    }
}

void ResultLedger::compare(const std::string& xid, std::size_t number,
                           const core::SharedBytes& result, bool may_be_absent) {
    Branch& branch = branches_.at(xid).at(number);
    const std::string what = xid + "/" + std::to_string(number);
    if (!result) {
        if (branch.is_asked && !may_be_absent) {
            throw Violation("V2: the result of " + what + " is missing");
        }
        return;
    }
    if (const std::string written = branch.receipt.value_or("null"); *result != written) {
        throw Violation("V1: the result of " + what + " is " + *result +
                        ", and its work has written " + written);
    }
    branch.is_seen = true;
    ++compared_;
}

} // namespace concordat::simulation
