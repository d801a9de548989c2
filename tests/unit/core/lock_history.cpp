#include "tests/unit/core/lock_history.hpp"

#include "tests/simulation/whole_state.hpp"

#include <algorithm>
#include <stdexcept>
#include <utility>

namespace concordat::core {
namespace {

constexpr int history_steps = 100;

void must(bool holds, const std::string& otherwise) {
    if (!holds) {
        throw std::runtime_error(otherwise);
    }
}

} // namespace

void LockHistory::run() {
    for (int step = 0; step < history_steps; ++step) {
        go_on();
    }
    must(simulation::whole_state(state_) == simulation::whole_state(twin_),
         "C17: a snapshot has left something out");
}

void LockHistory::go_on() {
    Command command = pick(12) == 0 && !past_.empty() ? past_[pick(past_.size())] : make();
    past_.push_back(command);
    std::erase_if(past_, [](const Command& old) { return kind_of<OpenSession> == old.index(); });
    twin_.apply(LogIndex{++index_}, Command{command});
    twin_.applied_through(LogIndex{index_});
    if (pick(20) == 0) {
        SnapshotContent content = state_.capture();
        state_ = ReplicatedState{{}};
        state_.restore(std::move(content));
    }
    state_.apply(LogIndex{index_}, std::move(command));
    state_.applied_through(LogIndex{index_});
    check();
}

// ------------------------------------------------------------------------------------- commands

Command LockHistory::make() {
    const SessionId session{"session-" + std::to_string(pick(4))};
    const LockTable::Session* known = state_.locks().find(session);
    if (known == nullptr) {
        return OpenSession{session, "key-" + std::to_string(++names_), "somebody", {}, {}, {}, {}};
    }
    const std::size_t what = pick(20);
    if (what == 0) {
        return EndSession{session, SessionEnd::expired, {}};
    }
    if (what == 1 && pick(4) == 0) {
        return DescribeSession{session, {{"place", std::to_string(pick(3))}}};
    }
    if (what == 1 && pick(3) == 0) {
        return NoteDone{"a", std::to_string(pick(20)), {}};
    }
    if (what < 9) {
        return ReleaseClaim{session, any_claim(session), {}};
    }
    return make_claim(session, pick_outer(session));
}

std::string LockHistory::any_claim(const SessionId& session) {
    const LockTable::Session* known = state_.locks().find(session);
    if (known == nullptr || known->claims.empty()) {
        return "none-such";
    }
    return std::next(known->claims.begin(), static_cast<std::ptrdiff_t>(pick(known->claims.size())))
        ->first;
}

std::string LockHistory::pick_outer(const SessionId& session) {
    const std::size_t which = pick(6);
    if (which > 1) {
        return "";
    }
    const SessionId other{"session-" + std::to_string(pick(4))};
    return which == 0 ? any_claim(session) : other.value() + '/' + any_claim(other);
}

ClaimLocks LockHistory::make_claim(const SessionId& session, std::string outer) {
    ClaimLocks claim{
        session, "claim-" + std::to_string(++names_), std::move(outer), {}, pick(8) != 0, {}};
    for (const char* name : {"a", "b", "c"}) {
        if (pick(2) == 0) {
            const std::size_t kind = pick(6);
            const auto slots = static_cast<std::uint32_t>(kind < 2 ? 2 + pick(2) : 0);
            claim.locks.push_back({name, kind < 4, 0, slots});
        }
    }
    if (claim.locks.empty()) {
        claim.locks.push_back({"a", false});
    }
    return claim;
}

// --------------------------------------------------------------------------------------- claims

const ClaimRecord* LockHistory::outer_of(const ClaimRecord& claim) const {
    return state_.locks().find_outer(claim.session, claim.under);
}

bool LockHistory::is_inside(const ClaimRecord& claim, const ClaimRecord& outer) const {
    const ClaimRecord* next = outer_of(claim);
    return next != nullptr && (next == &outer || is_inside(*next, outer));
}

std::vector<LockHistory::Wanted> LockHistory::all() const {
    std::vector<Wanted> found;
    for (const auto& [id, session] : state_.locks().sessions()) {
        for (const auto& [name, claim] : session.claims) {
            for (const ClaimedLock& lock : claim->locks) {
                found.push_back({claim.get(), &lock});
            }
        }
    }
    return found;
}

/// `other` keeps `one` from its lock, also where there are slots enough.
bool LockHistory::is_in_the_way(const Wanted& other, const Wanted& one) const {
    if (other.claim == one.claim || other.lock->name != one.lock->name) {
        return false;
    }
    const bool both_share = other.lock->is_shared && one.lock->is_shared;
    if (!other.claim->is_held) {
        const bool one_waits = !both_share || other.lock->slots > 0 || one.lock->slots > 0;
        return one_waits && other.order() < one.order();
    }
    if (both_share && (other.lock->slots > 0) == (one.lock->slots > 0)) {
        return false;
    }
    return other.lock->is_shared || !is_inside(*one.claim, *other.claim);
}

bool LockHistory::has_slot(const Wanted& one, const std::vector<Wanted>& claims,
                           const Claims& done) {
    if (one.lock->slots == 0) {
        return true;
    }
    std::set<std::uint64_t> others;
    std::uint32_t limit = one.lock->slots;
    for (const Wanted& other : claims) {
        if (other.claim->is_held && other.lock->slots > 0 && other.lock->name == one.lock->name &&
            !done.contains(other.claim)) {
            limit = std::min(limit, other.lock->slots);
            others.insert(other.lock->place);
        }
    }
    others.erase(one.lock->place);
    return others.size() < limit;
}

// --------------------------------------------------------------------------------------- checks

void LockHistory::check() {
    const std::vector<Wanted> claims = all();
    std::map<const ClaimRecord*, Claims> waits_for;
    Claims without_slot;
    for (const Wanted& one : claims) {
        Claims& others = waits_for[one.claim];
        for (const Wanted& other : claims) {
            check_holders(one, other);
            if (!one.claim->is_held && is_in_the_way(other, one)) {
                must(other.order() < one.order(),
                     "L3: " + other.claim->id + " passes " + one.claim->id);
                others.insert(other.claim);
            }
        }
        if (!one.claim->is_held && !has_slot(one, claims, {})) {
            without_slot.insert(one.claim);
        }
    }
    for (const auto& [claim, others] : waits_for) {
        must(claim->is_held || !others.empty() || without_slot.contains(claim),
             "L3: " + claim->id + " waits, and nobody is in its way");
        waited += claim->is_held ? 0U : 1U;
    }
    for (const Wanted& one : claims) {
        if (const ClaimRecord* outer = outer_of(*one.claim)) {
            waits_for[outer].insert(one.claim); // it ends when they have
            ++nested;
        }
    }
    check_tokens(claims);
    check_slots(claims);
    check_circles(waits_for, claims);
    circles += state_.locks().news().refusal == ClaimRefusal::deadlock ? 1U : 0U;
}

void LockHistory::check_holders(const Wanted& one, const Wanted& other) const {
    if (!one.claim->is_held || !other.claim->is_held || one.claim == other.claim ||
        one.lock->name != other.lock->name) {
        return;
    }
    const std::string both = one.claim->id + " and " + other.claim->id + " hold " + one.lock->name;
    const bool have_slots = one.lock->slots > 0 && other.lock->slots > 0;
    const bool are_alike = one.lock->is_shared && other.lock->is_shared &&
                           (have_slots || one.lock->slots + other.lock->slots == 0);
    must(are_alike || is_inside(*one.claim, *other.claim) || is_inside(*other.claim, *one.claim),
         "L1: " + both);
    const bool is_one_hold = !have_slots || one.lock->place == other.lock->place;
    must((one.lock->token == other.lock->token) == is_one_hold, "L2: " + both + " with two tokens");
    must(!have_slots || (one.lock->slot == other.lock->slot) == is_one_hold,
         "L1: " + both + " in one slot");
}

/// The lowest number that a holder has named is not passed.
void LockHistory::check_slots(const std::vector<Wanted>& claims) {
    std::map<std::string, std::set<std::uint64_t>> holds;
    std::map<std::string, std::uint32_t> limits;
    for (const Wanted& one : claims) {
        if (one.claim->is_held && one.lock->slots > 0) {
            const std::uint32_t before =
                limits.try_emplace(one.lock->name, most_slots).first->second;
            limits[one.lock->name] = std::min(before, one.lock->slots);
            holds[one.lock->name].insert(one.lock->place);
        }
    }
    for (const auto& [name, places] : holds) {
        must(places.size() <= limits.at(name), "L1: too many hold " + name);
        shared_slots += places.size() > 1 ? 1U : 0U;
    }
}

void LockHistory::check_tokens(const std::vector<Wanted>& claims) {
    for (const Wanted& one : claims) {
        if (one.claim->is_held) {
            std::uint64_t& last = tokens_[one.lock->name + std::to_string(one.lock->slot)];
            must(one.lock->token >= last, "L2: the token of " + one.lock->name + " falls");
            last = one.lock->token;
        }
    }
}

void LockHistory::check_circles(const std::map<const ClaimRecord*, Claims>& waits_for,
                                const std::vector<Wanted>& claims) {
    Claims done;
    const auto has_slots = [&](const ClaimRecord* claim) {
        return claim->is_held || std::ranges::all_of(claim->locks, [&](const ClaimedLock& lock) {
                   return has_slot({claim, &lock}, claims, done);
               });
    };
    for (bool goes_on = true; goes_on;) { // whoever waits for nobody who is left ends
        goes_on = false;
        for (const auto& [claim, others] : waits_for) {
            if (std::ranges::all_of(others, [&](auto* each) { return done.contains(each); }) &&
                has_slots(claim) && done.insert(claim).second) {
                goes_on = true;
            }
        }
    }
    for (const auto& [claim, others] : waits_for) {
        must(done.contains(claim), "L9: " + claim->id + " waits for ever");
    }
}

} // namespace concordat::core
