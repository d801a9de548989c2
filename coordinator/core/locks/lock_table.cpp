#include "coordinator/core/locks/lock_table.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/replicated_state.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace concordat::core {
namespace {

constexpr Applied locks_unchanged{Applied::Effect::no_effect, nullptr};

/// Tokens that follow the clock stay above those of a group that was here before, over whose
/// databases this one begins anew. That they rise does not depend on it.
std::uint64_t token_at(WallTime at, std::uint64_t last) {
    constexpr std::uint64_t highest = 1ULL << 52U; // in the year 2112; JSON numbers end at 2^53
    const auto microseconds =
        std::chrono::duration_cast<std::chrono::microseconds>(at.time_since_epoch()).count();
    const auto now = static_cast<std::uint64_t>(std::max<std::int64_t>(microseconds, 0));
    return std::max(last + 1, now < highest ? now : 0);
}

/// Clients' sessions have no slash.
constexpr std::string_view of_transaction = "transaction/";
constexpr const char* only_claim = "all";

/// Of a claim inside others: as it names the one around it, whose full name this is.
std::string seen_from(const SessionId& session, const std::string& outer) {
    const std::string own = session.value() + '/';
    return outer.starts_with(own) ? outer.substr(own.size()) : outer;
}

std::uint64_t highest_token(const LockTable::Queue& holders) {
    std::uint64_t highest = 0;
    for (const auto& [order, holder] : holders) {
        highest = std::max(highest, holder.token);
    }
    return highest;
}

/// The shared waiters that the holders may admit: from the first order to before the second.
std::pair<LockTable::Order, LockTable::Order> sharing_range(const LockTable::Lock& lock) {
    if (lock.exclusive_holders > 0) { // only claims inside it, which have its place
        const auto holder = std::ranges::find_if(
            lock.holders, [](const auto& one) { return !one.second.is_shared; });
        return {{holder->first.first, 0}, {holder->first.first + 1, 0}};
    }
    return {{0, 0}, {lock.slot_holders > 0 ? 0 : UINT64_MAX, 0}};
}

} // namespace

SessionId session_for(const Xid& xid) {
    return SessionId{std::string(of_transaction) + xid.value()};
}

std::optional<Xid> transaction_of(const SessionId& session) {
    const std::string_view id = session.value();
    return id.starts_with(of_transaction)
               ? std::optional{Xid{std::string(id.substr(of_transaction.size()))}}
               : std::nullopt;
}

bool is_same(const ClaimRecord& record, const ClaimLocks& claim) {
    // What it was inside may have ended since.
    return std::ranges::equal(record.locks, claim.locks, [](const auto& has, const auto& wish) {
        return has.name == wish.name && has.is_shared == wish.is_shared && has.slots == wish.slots;
    });
}

const SessionId& lost_group() {
    static const SessionId id{"lost-group"};
    return id;
}

SessionPointer session_of_lost_group() {
    return std::make_shared<const OpenSession>(OpenSession{lost_group(),
                                                           lost_group().value(),
                                                           lost_group().value(),
                                                           longest_lease,
                                                           longest_delay,
                                                           {},
                                                           {}});
}

// ------------------------------------------------------------------------------------- sessions

Applied LockTable::take(LogIndex, OpenSession&& session) {
    news_ = {};
    if (keys_.contains(session.key) || has_ended(session.key) || sessions_.contains(session.id)) {
        return locks_unchanged;
    }
    keys_.emplace(session.key, session.id);
    bytes_ += weight::of_session(session);
    const SessionId id = session.id;
    sessions_[id].opened = std::make_shared<const OpenSession>(std::move(session));
    return {};
}

Applied LockTable::take(LogIndex, const EndSession& end) {
    news_ = {};
    const auto place = sessions_.find(end.session);
    if (place == sessions_.end()) {
        return locks_unchanged;
    }
    Session& session = place->second;
    while (!session.claims.empty()) {
        remove(session, session.claims.begin()->first);
    }
    news_.ended_session = session.opened;
    if (transaction_of(end.session)) {
        --transactions_;
    } else {
        ended_.remember(session.opened->key);
    }
    bytes_ -= weight::of_session(*session.opened);
    keys_.erase(session.opened->key);
    sessions_.erase(place);
    if (end.session == lost_group()) {
        std::vector<std::string> names;
        std::ranges::transform(locks_, std::back_inserter(names),
                               &decltype(locks_)::value_type::first);
        std::ranges::for_each(names, [&](const std::string& name) { hand_on(name, end.at); });
    }
    hand_on(news_.ended, end.at);
    return {};
}

Applied LockTable::take(LogIndex, DescribeSession&& words) {
    news_ = {};
    const auto place = sessions_.find(words.session);
    if (place == sessions_.end() || place->second.opened->metadata == words.metadata) {
        return locks_unchanged;
    }
    auto opened = std::make_shared<OpenSession>(*place->second.opened);
    bytes_ = bytes_ - weight::of(opened->metadata) + weight::of(words.metadata);
    opened->metadata = std::move(words.metadata);
    place->second.opened = std::move(opened);
    for (const auto& [id, claim] : place->second.claims) {
        if (claim->is_held) {
            news_.told.push_back(claim);
        }
    }
    return {};
}

Applied LockTable::take(LogIndex, const NoteDone& note) {
    news_ = {};
    return done_.remember(note.lock, note.name, note.at) ? Applied{} : locks_unchanged;
}

void LockTable::follow_lost_group() {
    sessions_[lost_group()].opened = session_of_lost_group();
    bytes_ += weight::of_session(*session_of_lost_group());
    keys_.emplace(lost_group().value(), lost_group());
}

// --------------------------------------------------------------------------------------- claims

std::optional<ClaimRefusal> LockTable::validation_error(const ClaimLocks& claim) const {
    if (has_ended(claim.session, claim.claim)) {
        return ClaimRefusal::claim_ended;
    }
    if (claim.under.empty()) {
        return std::nullopt;
    }
    const ClaimRecord* outer = find_outer(claim.session, claim.under);
    return outer == nullptr || !outer->is_held ? std::optional{ClaimRefusal::outer_is_not_held}
                                               : std::nullopt;
}

ClaimRecord LockTable::make_record(const ClaimLocks& claim) const {
    ClaimRecord record{
        claim.session, claim.claim, seen_from(claim.session, claim.under), {}, last_number_ + 1,
        false,         claim.at};
    record.locks.reserve(claim.locks.size());
    for (const LockWish& wish : claim.locks) {
        ClaimedLock& lock = record.locks.emplace_back(
            ClaimedLock{wish.name, wish.is_shared, record.number, wish.token, wish.slots});
        // Who joins a hold has it as it is.
        if (const Lock* joined = wish.token == 0 ? nullptr : find_lock(wish.name)) {
            lock.is_shared = joined->exclusive_holders == 0;
            join_slot(*joined, lock);
        }
    }
    for (const ClaimRecord* outer = find_outer(claim.session, claim.under); outer != nullptr;
         outer = find_outer(outer->session, outer->under)) {
        for (ClaimedLock& lock : record.locks) {
            const auto same = std::ranges::find(outer->locks, lock.name, &ClaimedLock::name);
            if (same != outer->locks.end()) {
                lock.place =
                    same->place; // or whoever waits behind the outer one would be in between
            }
        }
    }
    return record;
}

Applied LockTable::take(LogIndex, const ClaimLocks& claim) {
    news_ = {};
    const auto place = sessions_.find(claim.session);
    if (place == sessions_.end()) {
        news_.refusal = ClaimRefusal::session_ended;
        return locks_unchanged;
    }
    Session& session = place->second;
    if (const auto known = session.claims.find(claim.claim); known != session.claims.end()) {
        if (!is_same(*known->second, claim)) {
            news_.refusal = ClaimRefusal::claim_reused;
        }
        return locks_unchanged;
    }
    news_.refusal = validation_error(claim);
    if (news_.refusal) {
        return locks_unchanged;
    }
    ClaimPointer& added =
        session.claims.emplace(claim.claim, std::make_shared<const ClaimRecord>(make_record(claim)))
            .first->second;
    ++last_number_;
    if (!added->under.empty()) {
        inner_.emplace(inner_key(*added), &added);
    }
    enter(added);
    const bool joins = added->locks.front().token != 0;
    if (joins ? can_join(*added) : can_hold(*added)) {
        hold(added, claim.at);
        return {};
    }
    if (joins) {
        news_.refusal = ClaimRefusal::lost;
    } else if (!claim.may_wait) {
        news_.refusal = ClaimRefusal::taken;
    } else if (is_awaited_around(*added) && closes_circle(*added)) {
        news_.refusal = ClaimRefusal::deadlock;
    }
    if (news_.refusal) {
        remove(session, claim.claim);
        news_.ended.clear();
        return locks_unchanged;
    }
    news_.waits = added;
    return {};
}

Applied LockTable::take(LogIndex, const ReleaseClaim& release) {
    news_ = {};
    const auto place = sessions_.find(release.session);
    if (place == sessions_.end()) {
        return locks_unchanged;
    }
    // Also when it is not there: its request may have been overtaken.
    ended_.remember(name_of(release.session, release.claim));
    if (!place->second.claims.contains(release.claim)) {
        return locks_unchanged;
    }
    remove(place->second, release.claim);
    hand_on(news_.ended, release.at);
    return {};
}

std::optional<ClaimRefusal> LockTable::claim_for(const Xid& xid, std::vector<LockWish>&& locks,
                                                 WallTime at) {
    const SessionId id = session_for(xid);
    take(LogIndex{}, OpenSession{id, id.value(), xid.value(), {}, {}, {}, at});
    ++transactions_;
    take(LogIndex{}, ClaimLocks{id, only_claim, {}, std::move(locks), true, at});
    const auto refusal = news_.refusal;
    if (refusal) {
        free_those_of(xid, at);
    }
    return refusal;
}

bool LockTable::free_those_of(const Xid& xid, WallTime at) {
    return transactions_ > 0 &&
           take(LogIndex{}, EndSession{session_for(xid), SessionEnd::closed, at}).effect ==
               Applied::Effect::changed;
}

void LockTable::remove(Session& session, std::string_view claim) {
    const auto place = session.claims.find(claim);
    const ClaimPointer ended = place->second;
    leave(*ended);
    if (!ended->under.empty()) {
        const std::size_t erased = inner_.erase(inner_key(*ended));
        CONCORDAT_ASSERT(erased == 1);
    }
    session.claims.erase(place);
    if (!inner_.empty()) {
        move_inner_claims(*ended);
    }
    news_.ended.push_back(ended);
}

void LockTable::move_inner_claims(const ClaimRecord& ended) {
    const std::string outer = name_of_outer(ended.session, ended.under);
    const std::string name = name_of(ended.session, ended.id);
    for (auto next = inner_.lower_bound({name, 0});
         next != inner_.end() && next->first.first == name; next = inner_.lower_bound({name, 0})) {
        auto inner = inner_.extract(next);
        ClaimPointer& claim = *inner.mapped();
        auto moved = std::make_shared<ClaimRecord>(*claim);
        moved->under = seen_from(moved->session, outer);
        claim = std::move(moved);
        if (!outer.empty()) {
            inner.key().first = outer;
            inner_.insert(std::move(inner));
        }
    }
}

// --------------------------------------------------------------------------------------- queues

void LockTable::enter(ClaimPointer& claim) {
    for (const ClaimedLock& lock : claim->locks) {
        Lock& entered = locks_[lock.name];
        Queue& queue = claim->is_held      ? entered.holders
                       : lock.is_limited() ? entered.waiting_exclusive
                                           : entered.waiting_shared;
        queue.emplace(order_of(*claim, lock),
                      Place{&claim, lock.is_shared, lock.slots, lock.slot, lock.token});
        if (claim->is_held) {
            entered.exclusive_holders += lock.is_shared ? 0U : 1U;
            entered.slot_holders += lock.slots > 0 ? 1U : 0U;
            entered.token = std::max(entered.token, lock.token);
        } else {
            entered.ranks.insert(order_of(*claim, lock));
        }
    }
    ++(claim->is_held ? held_ : waiting_);
    bytes_ += weight::of_claim(claim->locks);
}

void LockTable::leave(const ClaimRecord& claim) {
    for (const ClaimedLock& lock : claim.locks) {
        const auto place = locks_.find(lock.name);
        Lock& left = place->second;
        Queue& queue = claim.is_held       ? left.holders
                       : lock.is_limited() ? left.waiting_exclusive
                                           : left.waiting_shared;
        const std::size_t erased = queue.erase(order_of(claim, lock));
        CONCORDAT_ASSERT(erased == 1);
        if (!claim.is_held) {
            left.ranks.erase(order_of(claim, lock));
        }
        left.exclusive_holders -= claim.is_held && !lock.is_shared ? 1U : 0U;
        if (claim.is_held && lock.slots > 0) {
            --left.slot_holders;
            left.token = highest_token(left.holders);
        }
        if (left.holders.empty() && left.waiting_exclusive.empty() && left.waiting_shared.empty()) {
            locks_.erase(place);
        }
    }
    --(claim.is_held ? held_ : waiting_);
    bytes_ -= weight::of_claim(claim.locks);
}

void LockTable::hold(ClaimPointer& claim, WallTime at) {
    auto held = std::make_shared<ClaimRecord>(*claim);
    held->is_held = true;
    held->since = at;
    for (ClaimedLock& lock : held->locks) {
        const Lock& taken = locks_.at(lock.name);
        const Place* joined = joined_hold(taken, lock);
        if (joined == nullptr) {
            last_token_ = token_at(at, last_token_);
        }
        lock.token = joined == nullptr ? last_token_ : joined->token;
        if (lock.slots > 0) {
            const bool has_one = joined != nullptr && joined->slot > 0;
            lock.slot = has_one ? joined->slot : free_slot(taken);
        }
    }
    leave(*claim);
    claim = std::move(held);
    enter(claim);
    news_.held.push_back(claim);
}

void LockTable::hand_on(const std::vector<ClaimPointer>& ended, WallTime at) {
    if (sessions_.contains(lost_group()) || hand_on_to_one(ended, at)) {
        return;
    }
    for (const ClaimPointer& claim : ended) {
        for (const ClaimedLock& lock : claim->locks) {
            hand_on(lock.name, at);
        }
    }
}

bool LockTable::hand_on_to_one(const std::vector<ClaimPointer>& ended, WallTime at) {
    ClaimPointer* only = nullptr;
    for (const ClaimPointer& claim : ended) {
        for (const ClaimedLock& left : claim->locks) {
            const Lock* lock = find_lock(left.name);
            std::vector<ClaimPointer*> candidates;
            if (left.is_limited()) {
                candidates = next_for(left.name);
            } else if (lock != nullptr && !lock->waiting_exclusive.empty()) {
                candidates = {lock->waiting_exclusive.begin()->second.claim};
            }
            for (ClaimPointer* next : candidates) {
                if (next == only || !can_hold(**next)) {
                    continue;
                }
                const auto has_slots = [](const ClaimedLock& wish) { return wish.slots > 0; };
                if (only != nullptr || std::ranges::any_of((*next)->locks, has_slots)) {
                    return false;
                }
                only = next;
            }
        }
    }
    if (only != nullptr) {
        hold(*only, at);
    }
    return true;
}

void LockTable::hand_on(const std::string& lock, WallTime at) {
    std::vector<std::string> open{lock};
    while (!open.empty()) {
        const std::string name = std::move(open.back());
        open.pop_back();
        for (ClaimPointer* claim : next_for(name)) {
            if (!can_hold(**claim)) {
                continue;
            }
            hold(*claim, at);
            for (const ClaimedLock& held : (*claim)->locks) {
                if (held.slots > 0) { // there may be one more for whoever is behind it
                    open.push_back(held.name);
                }
            }
        }
    }
}

std::vector<ClaimPointer*> LockTable::next_for(const std::string& lock) const {
    const auto place = locks_.find(lock);
    if (place == locks_.end()) {
        return {};
    }
    const Queue& exclusive = place->second.waiting_exclusive;
    std::vector<ClaimPointer*> next;
    const auto [first, last] = sharing_range(place->second);
    const Queue& shared = place->second.waiting_shared;
    for (auto waits = shared.lower_bound(first);
         waits != shared.end() && waits->first < last &&
         (exclusive.empty() || waits->first < exclusive.begin()->first);
         ++waits) {
        next.push_back(waits->second.claim);
    }
    if (next.empty() && !exclusive.empty()) {
        next.push_back(exclusive.begin()->second.claim);
    }
    return next;
}

// ------------------------------------------------------------------------------------- snapshots

void LockTable::capture(SnapshotContent& content) const {
    for (const auto& [id, session] : sessions_) {
        content.sessions.push_back(session.opened);
        std::ranges::transform(session.claims, std::back_inserter(content.claims),
                               &decltype(session.claims)::value_type::second);
    }
    content.ended_names = ended_.capture();
    content.done_names = done_.capture();
    content.last_claim = last_number_;
    content.last_token = last_token_;
}

void LockTable::restore(const SnapshotContent& content) {
    *this = LockTable{};
    for (const SessionPointer& session : content.sessions) {
        keys_.emplace(session->key, session->id);
        sessions_[session->id].opened = session;
        bytes_ += weight::of_session(*session);
        transactions_ += transaction_of(session->id) ? 1U : 0U;
    }
    for (const ClaimPointer& claim : content.claims) {
        Session& session = sessions_[claim->session];
        ClaimPointer& known = session.claims.emplace(claim->id, claim).first->second;
        if (!claim->under.empty()) {
            inner_.emplace(inner_key(*claim), &known);
        }
        enter(known);
    }
    ended_.restore(content.ended_names);
    done_.restore(content.done_names);
    last_number_ = content.last_claim;
    last_token_ = content.last_token;
}

// ---------------------------------------------------------------------------------------- reads

const LockTable::Session* LockTable::find(const SessionId& session) const {
    const auto place = sessions_.find(session);
    return place == sessions_.end() ? nullptr : &place->second;
}

const ClaimRecord* LockTable::find(const SessionId& session, std::string_view claim) const {
    const Session* found = claim.empty() ? nullptr : find(session);
    if (found == nullptr) {
        return nullptr;
    }
    const auto place = found->claims.find(claim);
    return place == found->claims.end() ? nullptr : place->second.get();
}

const ClaimRecord* LockTable::find_outer(const SessionId& session, std::string_view under) const {
    const std::size_t slash = under.rfind('/');
    return slash == std::string_view::npos
               ? find(session, under)
               : find(SessionId{std::string(under.substr(0, slash))}, under.substr(slash + 1));
}

const ClaimRecord* LockTable::find(const Xid& xid) const {
    return transactions_ == 0 ? nullptr : find(session_for(xid), only_claim);
}

bool LockTable::keeps_others_waiting(const Xid& xid) const {
    const ClaimRecord* claim = find(xid);
    return claim != nullptr && std::ranges::any_of(claim->locks, [this](const ClaimedLock& held) {
               const Lock& lock = *find_lock(held.name);
               return !lock.waiting_exclusive.empty() || !lock.waiting_shared.empty();
           });
}

const LockTable::Lock* LockTable::find_lock(const std::string& name) const {
    const auto place = locks_.find(name);
    return place == locks_.end() ? nullptr : &place->second;
}

std::optional<SessionId> LockTable::session_of(const std::string& key) const {
    const auto place = keys_.find(key);
    return place == keys_.end() ? std::nullopt : std::optional{place->second};
}

bool LockTable::is_free_for(const ClaimLocks& claim) const {
    return can_hold(make_record(claim));
}

std::size_t LockTable::place_of(const ClaimRecord& claim) const {
    std::size_t last = 1;
    for (const ClaimedLock& wish : claim.locks) {
        last = std::max(last, 1 + find_lock(wish.name)->ranks.count_before(order_of(claim, wish)));
    }
    return last;
}

} // namespace concordat::core
