#include "coordinator/core/transactions/calls/flows.hpp"

#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/volatile_transaction.hpp"

#include <algorithm>
#include <bit>
#include <tuple>
#include <utility>

namespace concordat::core {
namespace {

/// A flow without transactions keeps its pace and its recent aborts, until this many are younger.
constexpr std::size_t most_idle_flows = 1024;
constexpr std::size_t largest_flows_shown = 5;

void make_combination(std::vector<CallLane*>& lanes) {
    std::ranges::sort(lanes, {}, &CallLane::participant);
    lanes.erase(std::ranges::unique(lanes).begin(), lanes.end());
}

/// Other transactions wait for their client, a delay or an external API before they are decided.
bool has_regular_pace(const VolatileTransaction& transaction) {
    return transaction.begin.mode == Mode::submit &&
           std::ranges::none_of(transaction.branches, [](const VolatileBranch& branch) {
               const auto& step = branch.spec.step;
               return step && (branch.plain || step->delay != Duration::zero()) &&
                      (branch.transaction->saga->plan.decisive() & step_bit(step_of(branch))) != 0;
           });
}

Share& share_at(Flow& flow, CallLane& lane) {
    const auto known = std::ranges::find(flow.shares, &lane, &Share::lane);
    if (known != flow.shares.end()) {
        return *known;
    }
    Share& share = flow.shares.emplace_front();
    share.flow = &flow;
    share.lane = &lane;
    share.caller = &flow.caller->shares[&lane];
    share.caller->small_turn.caller = share.caller;
    ++share.caller->flows;
    return share;
}

FlowHealth health_of(const Share& share, Instant now) {
    const Flow& flow = *share.flow;
    FlowHealth health;
    health.caller = flow.key->caller;
    for (const CallLane* lane : flow.combination->lanes) {
        health.participants.push_back(lane->participant);
    }
    health.protocol = flow.protocol;
    health.timeout = flow.timeout;
    health.waiting = std::min(share.transactions, flow.waiting.size() + share.work.size());
    health.running = share.transactions - health.waiting;
    health.recent = share.recent_work.total(now);
    return health;
}

} // namespace

void FlowKey::set(const std::string& new_caller, Mode new_mode, Duration timeout) {
    caller = new_caller;
    mode = new_mode;
    has_steps = has_delay = has_hold = false;
    timeout_class = std::bit_floor(static_cast<std::size_t>(timeout / std::chrono::minutes{1}));
}

void FlowKey::add(const BranchSpec& branch) noexcept {
    if (const auto& step = branch.step) {
        has_steps = true;
        has_delay |= step->delay != Duration::zero();
        has_hold |= step->hold;
    }
}

void Flows::add(VolatileTransaction& transaction) {
    const Begin& begin = transaction.begin;
    key_.set(begin.caller, begin.mode, begin.timeout);
    lanes_.clear();
    for (const VolatileBranch& branch : transaction.branches) {
        if (!transaction.saga || branch.spec.step) { // The branch of an undo has no step.
            lanes_.push_back(branch.lane);
            key_.add(branch.spec);
        }
    }
    make_combination(lanes_);
    Flow& flow = find_or_create();
    if (flow.is_in(idle_)) {
        flow.unlink();
        --idle_count_;
    }
    flow.timeout = begin.timeout;
    flow.protocol = begin.protocol;
    ++flow.usage.transactions;
    ++flow.caller->usage.transactions;
    flow.add_bytes(transaction.kept_bytes + transaction.payload_bytes);
    transaction.flow = &flow;
    transaction.is_paced = has_regular_pace(transaction);
    for (VolatileBranch& branch : transaction.branches) {
        add(branch);
    }
}

void Flows::add(VolatileBranch& branch) {
    Share& share = share_at(*branch.transaction->flow, *branch.lane);
    branch.share = &share;
    branch.is_first_in_lane = &*std::ranges::find(branch.transaction->branches, &share,
                                                  &VolatileBranch::share) == &branch;
    share.transactions += branch.is_first_in_lane ? 1 : 0;
}

Flow& Flows::find_or_create() {
    Combination& combination = combinations_[lanes_];
    if (combination.flows.empty()) {
        combination.lanes = lanes_;
    }
    auto& [key, flow] = *combination.flows.try_emplace(key_).first;
    if (flow.key == nullptr) {
        flow.key = &key;
        flow.combination = &combination;
        flow.caller = &callers_[key.caller];
        ++flow.caller->flows;
        for (CallLane* lane : lanes_) {
            flow.named.push_back(&share_at(flow, *lane));
        }
    }
    return flow;
}

void Flows::remove(VolatileTransaction& transaction) {
    Flow& flow = *std::exchange(transaction.flow, nullptr);
    for (VolatileBranch& branch : transaction.branches) {
        std::exchange(branch.share, nullptr)->transactions -= branch.is_first_in_lane ? 1 : 0;
    }
    flow.remove_bytes(transaction.kept_bytes + transaction.payload_bytes);
    --flow.caller->usage.transactions;
    if (--flow.usage.transactions > 0) {
        return;
    }
    idle_.push_back(flow);
    if (++idle_count_ > most_idle_flows) {
        forget(*idle_.first());
    }
}

void Flows::forget(Flow& flow) {
    flow.unlink();
    --idle_count_;
    for (const Share& share : flow.shares) {
        if (--share.caller->flows == 0) {
            flow.caller->shares.erase(share.lane);
        }
    }
    if (--flow.caller->flows == 0) {
        callers_.erase(flow.key->caller);
    }
    Combination& combination = *flow.combination;
    combination.flows.erase(combination.flows.find(*flow.key));
    if (combination.flows.empty()) {
        combination.unlink();
        combinations_.erase(combinations_.find(combination.lanes));
    }
}

Usage Flows::usage_of(std::vector<CallLane*> lanes, const FlowKey& key) const {
    make_combination(lanes);
    const auto combination = combinations_.find(lanes);
    if (combination == combinations_.end()) {
        return {};
    }
    const auto flow = combination->second.flows.find(key);
    return flow == combination->second.flows.end() ? Usage{} : flow->second.usage;
}

Usage Flows::usage_of(const std::string& caller) const {
    const auto known = callers_.find(caller);
    return known == callers_.end() ? Usage{} : known->second.usage;
}

void Flows::describe(ParticipantsHealth& health, Instant now) const {
    const auto aborts = [now](const Share* share) {
        return share->recent_work.total(now).abort_ratio();
    };
    std::map<const CallLane*, std::vector<const Share*>> by_lane;
    for (const auto& [lanes, combination] : combinations_) {
        for (const auto& [key, flow] : combination.flows) {
            for (const Share& share : flow.shares) {
                if (share.transactions > 0 || aborts(&share) > 0) {
                    by_lane[share.lane].push_back(&share);
                }
            }
        }
    }
    for (auto& [lane, shares] : by_lane) {
        const auto rest = std::ranges::next(shares.begin(), largest_flows_shown, shares.end());
        std::ranges::partial_sort(shares, rest, std::greater(), &Share::transactions);
        const auto worst = std::ranges::max_element(shares, {}, aborts);
        for (auto share = shares.begin(); share != shares.end(); ++share) {
            if (share < rest || share == worst) {
                health[lane->participant].flows.push_back(health_of(**share, now));
            }
        }
    }
}

void Flows::clear() {
    combinations_.clear();
    callers_.clear();
    idle_ = {};
    idle_count_ = 0;
}

} // namespace concordat::core
