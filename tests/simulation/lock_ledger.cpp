#include "tests/simulation/lock_ledger.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace concordat::simulation {
namespace {

/// Those with slots may hold together, but the one that came first gets his first.
bool exclude_each_other(const core::ClaimRecord& one, const core::ClaimRecord& other) {
    return std::ranges::any_of(one.locks, [&](const core::ClaimedLock& lock) {
        const auto same = std::ranges::find(other.locks, lock.name, &core::ClaimedLock::name);
        if (same == other.locks.end()) {
            return false;
        }
        const bool both_share = same->is_shared && lock.is_shared;
        const bool have_slots = same->slots > 0 && lock.slots > 0;
        return !both_share || (have_slots ? !other.is_held : same->slots + lock.slots > 0);
    });
}

} // namespace

void LockLedger::moved(log::Index index, const core::LockTable& table, bool joined) {
    if (const core::SessionPointer& session = table.news().ended_session) {
        ended_sessions_.insert(session->id);
        check_lease(session->id);
    }
    for (const core::ClaimPointer& claim : table.news().ended) {
        ended_.emplace(claim->session, claim->id);
    }
    for (const core::ClaimPointer& claim : table.news().held) {
        const Holder holder{claim->session, claim->id};
        // A transaction may have the name of one that is forgotten.
        if (ended_.contains(holder) && !core::transaction_of(claim->session)) {
            throw Violation("L10: the claim " + claim->id +
                            " has ended, and holds its locks again");
        }
        if (!joined) {
            check_turn(*claim, table);
        }
        check_slots(*claim, table);
        Grant& grant = grants_[holder];
        grant.index = index;
        for (const core::ClaimedLock& lock : claim->locks) {
            check_grant(holder, lock, table);
            std::uint64_t& last = tokens_[{lock.name, lock.slot}];
            last = std::max(last, lock.token);
            grant.tokens[lock.name] = lock.token;
            holders_[lock.name][holder] = lock.slot;
        }
    }
}

/// By what the claims say of themselves, not by the queues.
void LockLedger::check_turn(const core::ClaimRecord& claim, const core::LockTable& table) {
    for (const auto& [id, session] : table.sessions()) {
        for (const auto& [name, other] : session.claims) {
            if (other.get() == &claim || !exclude_each_other(claim, *other)) {
                continue;
            }
            if (other->is_held) {
                throw Violation(fmt::format("L1: {} of {} gets a lock that {} of {} has", claim.id,
                                            claim.session.value(), name, id.value()));
            }
            if (other->number < claim.number) {
                throw Violation(fmt::format("L3: {} of {} gets a lock before {} of {}", claim.id,
                                            claim.session.value(), name, id.value()));
            }
        }
    }
}

/// No more holds than the lowest number that one of them has named, each in a slot of its own.
void LockLedger::check_slots(const core::ClaimRecord& claim, const core::LockTable& table) {
    for (const core::ClaimedLock& lock : claim.locks) {
        if (lock.slots == 0) {
            continue;
        }
        std::map<std::uint32_t, std::uint64_t> tokens;
        std::uint32_t limit = lock.slots;
        for (const auto& [order, holder] : table.find_lock(lock.name)->holders) {
            limit = std::min(limit, holder.slots);
            if (tokens.try_emplace(holder.slot, holder.token).first->second != holder.token) {
                throw Violation("L1: two hold one slot of " + lock.name);
            }
        }
        if (tokens.size() > limit) {
            throw Violation("L1: too many hold " + lock.name);
        }
    }
}

void LockLedger::check_grant(const Holder& holder, const core::ClaimedLock& lock,
                             const core::LockTable& table) const {
    const auto last = tokens_.find({lock.name, lock.slot});
    const bool is_joined =
        std::ranges::count(table.find_lock(lock.name)->holders, lock.slot,
                           [](const auto& other) { return other.second.slot; }) > 1;
    if (is_joined) {
        return;
    }
    if (last != tokens_.end() && lock.token <= last->second) {
        throw Violation("L2: the lock " + lock.name + " has a new holder, and no higher token");
    }
    const auto known = holders_.find(lock.name);
    if (known == holders_.end()) {
        return;
    }
    for (const auto& [other, slot] : known->second) {
        const bool is_apart = slot > 0 && lock.slot > 0 && slot != lock.slot;
        if (other != holder && !is_apart && believes(other)) {
            throw Violation("L5: the lock " + lock.name + " goes to " + holder.second + " while " +
                            other.second + " must believe to have it");
        }
    }
}

bool LockLedger::believes(const Holder& holder) const {
    const auto until = until_.find(holder.first);
    return until != until_.end() && timeline_.now() < until->second;
}

void LockLedger::believes_until(const core::SessionId& session, Milliseconds moment) {
    Milliseconds& until = until_[session];
    until = std::max(until, moment);
    check_lease(session);
}

/// Any lock of the session could have a second holder now.
void LockLedger::check_lease(const core::SessionId& session) const {
    if (ended_sessions_.contains(session) && believes({session, {}})) {
        throw Violation("L5: the session " + session.value() +
                        " has ended, and its client must believe that it lasts");
    }
}

void LockLedger::gives_back(const core::SessionId& session, const std::string& claim) {
    for (auto& [lock, holders] : holders_) {
        holders.erase({session, claim});
    }
}

log::Index LockLedger::told_held(const core::ClaimReply& reply) const {
    const auto grant = grants_.find({reply.session, reply.claim.id});
    if (grant == grants_.end()) {
        throw Violation("L4: the claim " + reply.claim.id +
                        " is told to hold what the log does not "
                        "give it");
    }
    for (const core::LockGrant& lock : reply.claim.locks) {
        if (grant->second.tokens.at(lock.name) != lock.token) {
            throw Violation("L4: the claim " + reply.claim.id + " is told another token of " +
                            lock.name + " than the log has");
        }
    }
    return grant->second.index;
}

void LockLedger::write(const core::SessionId& session, const std::string& claim,
                       const core::LockGrant& lock) {
    std::uint64_t& highest = written_[{lock.name, lock.slot}];
    const Holder holder{session, claim};
    if (lock.token < highest && believes(holder) && holders_[lock.name].contains(holder)) {
        throw Violation("L7: a write of " + claim + ", which has the lock " + lock.name +
                        ", is refused as late");
    }
    highest = std::max(highest, lock.token);
}

} // namespace concordat::simulation
