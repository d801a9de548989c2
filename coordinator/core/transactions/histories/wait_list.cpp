#include "coordinator/core/transactions/histories/wait_list.hpp"

#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace concordat::core {
namespace {

constexpr std::size_t most_strays = 10'000;
constexpr Duration stray_is_gone_after = std::chrono::seconds{30};
constexpr Duration long_wait = std::chrono::minutes{1};

/// Nothing unless the transaction is to abort, and waits for a proof that it may.
std::optional<ListedWait> wait_for_proof(const VolatileTransaction& transaction, Instant now) {
    const TurnedBack* why = nullptr;
    if (transaction.stage == Stage::sealing) {
        why = transaction.wanted_abort.get();
    } else if (transaction.saga && transaction.saga->turned_back) {
        why = &*transaction.saga->turned_back;
    }
    const bool holds_undos_back = transaction.saga && transaction.stage == Stage::delivering &&
                                  transaction.decision == Outcome::aborted &&
                                  transaction.earlier_uses.may_have_committed();
    const Instant since = why == nullptr ? transaction.accepted_at : why->gives_up_at;
    if (now < since || (!holds_undos_back && (why == nullptr || transaction.decision))) {
        return std::nullopt;
    }
    ListedWait wait{.cause = transaction.saga ? ListedWait::Cause::unproven_undo
                                              : ListedWait::Cause::unproven_abort,
                    .xid = transaction.xid,
                    .age = now - since};
    for (const VolatileBranch& branch : transaction.branches) {
        const bool is_open_step = branch.step == StepState::closing ||
                                  branch.step == StepState::running ||
                                  branch.step == StepState::reserving;
        if (is_open_step || branch.vote == VoteState::asked) {
            wait.branches.insert({branch.spec.participant, BranchNumber{branch.shown_as}});
        }
        if (is_open_step && wait.step.empty()) {
            wait.step = branch.spec.step->name;
        }
    }
    return wait;
}

std::optional<ListedWait> wait_for_database(const VolatileTransaction& transaction, Instant now) {
    std::optional<ListedWait> wait;
    for (const VolatileBranch& branch : transaction.branches) {
        if (!branch.waits_for_database()) {
            continue;
        }
        if (!wait) {
            wait = ListedWait{.cause = ListedWait::Cause::other_database,
                              .xid = transaction.xid,
                              .database = branch.spec.database,
                              .age = now - branch.since,
                              .commits = transaction.decision
                                             ? transaction.decision == Outcome::committed
                                             : transaction.precommit_proposed};
        }
        wait->branches.insert({branch.spec.participant, BranchNumber{branch.shown_as}});
    }
    return wait;
}

} // namespace

void WaitList::begin_leadership() {
    strays_.clear();
    has_suspects_ = true;
    in_office_since_ = turn_.now();
}

void WaitList::note(ListedWait::Cause cause, const InquiryRequest& request) {
    if (strays_.size() >= most_strays && turn_.now() >= pruned_at_ + stray_is_gone_after) {
        pruned_at_ = turn_.now();
        std::erase_if(strays_, [this](const auto& one) { return !still_asks(one.second); });
    }
    if (!parse_xid(request.xid.value()) ||
        (strays_.size() >= most_strays && !strays_.contains(request.xid))) {
        return;
    }
    const auto [place, is_new] = strays_.try_emplace(request.xid);
    Stray& stray = place->second;
    if (is_new || !still_asks(stray)) {
        stray.first_asked = turn_.now();
    }
    stray.last_asked = turn_.now();
    stray.wait.cause = cause;
    stray.wait.xid = request.xid;
    stray.wait.stamp = request.stamp;
    stray.wait.age = stray.last_asked - stray.first_asked;
    stray.wait.needs_attention = is_long(stray.wait.age);
    if (request.branch && stray.wait.branches.size() < options_.max_branches) {
        stray.wait.branches.insert({request.participant, *request.branch});
    }
}

bool WaitList::still_asks(const Stray& stray) const {
    return turn_.now() < stray.last_asked + stray_is_gone_after;
}

bool WaitList::is_long(Duration age) const {
    return age >= std::min(long_wait, options_.attention_after);
}

bool WaitList::is_left_to_peers(const Xid& xid) const {
    const auto found = strays_.find(xid);
    return found != strays_.end() && found->second.wait.cause == ListedWait::Cause::unknown_history;
}

const std::set<BranchPlace>* WaitList::branches_of(const Xid& xid) const {
    const auto found = strays_.find(xid);
    return found == strays_.end() ? nullptr : &found->second.wait.branches;
}

std::vector<ListedWait> WaitList::own_waits() const {
    std::vector<ListedWait> waits;
    for (const auto& [name, definition] : state_.registry().participants()) {
        if (definition->awaited) {
            waits.push_back({.cause = ListedWait::Cause::awaited_service,
                             .service = name,
                             .age = turn_.now() - in_office_since_});
        }
    }
    const bool may_wait = std::exchange(has_suspects_, false) || state_.is_restored();
    for (const auto* each = may_wait ? live_.oldest() : nullptr; each != nullptr;
         each = each->younger) {
        auto wait = wait_for_database(*each, turn_.now());
        has_suspects_ |= wait || each->earlier_uses.may_have_committed();
        if (!wait && each->earlier_uses.need_proof(state_.is_restored())) {
            wait = wait_for_proof(*each, turn_.now());
        }
        if (wait) {
            waits.push_back(std::move(*wait));
        }
    }
    for (ListedWait& wait : waits) {
        wait.needs_attention = is_long(wait.age);
    }
    return waits;
}

WaitsReply WaitList::list() const {
    WaitsReply reply{own_waits()};
    for (const auto& [xid, stray] : strays_) {
        if (still_asks(stray)) {
            reply.items.push_back(stray.wait);
        }
    }
    std::ranges::sort(reply.items, [](const ListedWait& left, const ListedWait& right) {
        return std::tie(right.age, left.xid, left.service) <
               std::tie(left.age, right.xid, right.service);
    });
    reply.total = reply.items.size();
    reply.items.resize(std::min(reply.total, WaitsReply::most_items));
    return reply;
}

std::size_t WaitList::needing_attention() const {
    if (!turn_.is_serving()) {
        return 0;
    }
    std::size_t count = 0;
    for (const ListedWait& wait : own_waits()) {
        const VolatileTransaction* transaction = live_.find(wait.xid);
        count +=
            wait.needs_attention && (transaction == nullptr || !transaction->attention) ? 1U : 0U;
    }
    for (const auto& [xid, stray] : strays_) {
        count += still_asks(stray) && stray.wait.needs_attention ? 1U : 0U;
    }
    return count;
}

} // namespace concordat::core
