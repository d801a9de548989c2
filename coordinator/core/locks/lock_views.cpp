#include "coordinator/core/locks/lock_views.hpp"

#include "coordinator/core/locks/name_hash.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

/// Of what a reader sees of a holder, after those before him.
std::uint64_t version_with(const ClaimRecord& claim, const HolderView& holder,
                           std::uint64_t before) {
    std::uint64_t version = fnv1a(claim.session.value(), before);
    for (const std::string& text : {claim.id, std::to_string(holder.token)}) {
        version = fnv1a(text, fnv1a("\n", version));
    }
    for (const auto& [key, value] : holder.metadata) {
        version = fnv1a(value, fnv1a("=", fnv1a(key, fnv1a("\n", version))));
    }
    return version;
}

/// Merges the two queues of the lock.
std::vector<HolderView> first_waiters(const LockTable& table, const LockTable::Lock& lock) {
    std::vector<HolderView> waiters;
    auto exclusive = lock.waiting_exclusive.begin();
    auto shared = lock.waiting_shared.begin();
    while (waiters.size() < max_waiters_shown) {
        const bool has_exclusive = exclusive != lock.waiting_exclusive.end();
        const bool has_shared = shared != lock.waiting_shared.end();
        if (!has_exclusive && !has_shared) {
            break;
        }
        auto& next =
            has_exclusive && (!has_shared || exclusive->first < shared->first) ? exclusive : shared;
        const ClaimRecord& claim = **next->second.claim;
        waiters.push_back({table.find(claim.session)->opened->owner,
                           {},
                           next->second.is_shared,
                           claim.since,
                           transaction_of(claim.session).has_value()});
        ++next;
    }
    return waiters;
}

} // namespace

ClaimView view_of(const ClaimRecord& claim) {
    ClaimView view{claim.id, claim.is_held, {}};
    for (const ClaimedLock& lock : claim.locks) {
        view.locks.push_back({lock.name, lock.is_shared, lock.token, lock.slots, lock.slot});
    }
    return view;
}

SessionView view_of(const LockTable::Session& session, std::size_t most_claims) {
    const OpenSession& opened = *session.opened;
    SessionView view{opened.id,       opened.owner, opened.ttl, opened.delay,
                     opened.metadata, opened.at,    {}};
    for (const auto& [id, claim] : session.claims) {
        if (view.claims.size() == most_claims) {
            break;
        }
        view.claims.push_back(view_of(*claim));
    }
    return view;
}

LockView view_of(const LockTable& table, const std::string& name) {
    LockView view;
    view.name = name;
    view.version = fnv_of_nothing;
    const LockTable::Lock* lock = table.find_lock(name);
    if (lock == nullptr) {
        return view;
    }
    view.waiting = lock->waiting_exclusive.size() + lock->waiting_shared.size();
    view.waiters = first_waiters(table, *lock);
    view.token = lock->holders.empty() ? 0 : lock->token;
    for (const auto& [order, holder] : lock->holders) {
        if (holder.slots > 0) {
            view.slots = view.slots == 0 ? holder.slots : std::min(view.slots, holder.slots);
        }
        if (view.holders.size() == max_holders_shown) {
            if (lock->slot_holders == 0) {
                break;
            }
            continue;
        }
        const ClaimRecord& claim = **holder.claim;
        const OpenSession& session = *table.find(claim.session)->opened;
        view.holders.push_back({session.owner, session.metadata, holder.is_shared, claim.since,
                                transaction_of(claim.session).has_value(), holder.token,
                                holder.slot});
        view.version = version_with(claim, view.holders.back(), view.version);
    }
    return view;
}

} // namespace concordat::core
