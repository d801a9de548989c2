#include "tests/simulation/deadline_watch.hpp"

#include "coordinator/core/transactions/two_phase/plan.hpp"
#include "tests/simulation/exemptions.hpp"
#include "tests/simulation/saga_ledger.hpp"

#include <algorithm>

namespace concordat::simulation {
namespace {

/// A saga waits for silent steps, and a cut may hold a commit back.
constexpr Milliseconds grace_of_deadline = silence_holds_up + 4'000;

bool may_outlast_deadline(const core::Begin& begin, bool is_restored) {
    if (begin.protocol != core::Protocol::saga) {
        return exempt::waiting_single_branch.covers(
                   core::is_one_phase(begin.mode, begin.branches.size())) ||
               exempt::unproven_abort.covers(is_restored && !core::parse_server_xid(begin.xid));
    }
    return exempt::restored_work.covers(is_restored) ||
           exempt::waiting_pivot.covers(core::SagaPlan(begin.branches).pivot() != 0);
}

} // namespace

std::vector<core::Xid> DeadlineWatch::overdue(const Node* leader, Milliseconds now) {
    auto known = std::exchange(deadlines_, {});
    if (leader == nullptr || leader->is_paused() ||
        std::exchange(watched_, leadership_of(*leader)) != leadership_of(*leader)) {
        return {};
    }
    std::vector<core::Xid> late;
    const core::ReplicatedState& state = leader->state();
    for (const std::string_view name : state.transactions().unfinished()) {
        const core::Xid xid{std::string(name)};
        const core::TransactionRecord& record = *state.find(xid);
        if (record.state != core::TransactionState::active ||
            may_outlast_deadline(record.begin, state.is_restored())) {
            continue;
        }
        const auto timeout =
            static_cast<Milliseconds>(record.begin.timeout / std::chrono::milliseconds{1});
        deadlines_.insert(known.extract(known.try_emplace(xid, now + timeout).first));
        if (is_overdue(*leader, xid, now)) {
            late.push_back(xid);
        }
    }
    return late;
}

void DeadlineWatch::abort_accepted(const Node& node, const core::Xid& xid, Milliseconds now) {
    const auto found = deadlines_.find(xid);
    if (found != deadlines_.end() && leadership_of(node) == watched_) {
        found->second = std::min(found->second, now);
    }
}

bool DeadlineWatch::is_overdue(const Node& node, const core::Xid& xid, Milliseconds now) const {
    const auto found = deadlines_.find(xid);
    return found != deadlines_.end() && leadership_of(node) == watched_ &&
           now > found->second + grace_of_deadline;
}

} // namespace concordat::simulation
