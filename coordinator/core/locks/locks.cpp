#include "coordinator/core/locks/locks.hpp"

#include "coordinator/core/locks/lock_views.hpp"
#include "coordinator/core/memory_weights.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

constexpr std::size_t most_sessions = 100'000;
constexpr std::size_t most_claims = 1'000;   ///< of a session
constexpr std::size_t most_waiting = 10'000; ///< for one lock
/// A page ends there, also when it is not full.
constexpr std::size_t most_looked_at = 5'000;

ClaimLocks command_of(ClaimRequest&& request, const SessionId& session, WallTime at) {
    return {session,
            std::move(request.claim),
            std::move(request.under),
            std::move(request.locks),
            request.may_wait,
            at};
}

} // namespace

// ------------------------------------------------------------------------------------- sessions

bool Locks::is_known(const SessionId& session) const {
    return state_.locks().find(session) != nullptr ||
           std::ranges::any_of(opening_, [&](const auto& one) { return one.second == session; });
}

/// Not those of transactions, nor that of a lost group.
bool Locks::may_use(RequestToken token, const SessionId& session) {
    if (transaction_of(session) || session == lost_group()) {
        clients_.refuse(token, ClaimRefusal::session_ended, session);
        return false;
    }
    return true;
}

void Locks::refuse(RequestToken token, std::string why) {
    turn_.reply(token, Rejected{RejectCode::overloaded, std::move(why), std::nullopt,
                                std::chrono::seconds{1}, std::nullopt, false, Limit::locks});
}

bool Locks::fits_budget(RequestToken token, std::size_t bytes) {
    std::optional<Rejected> refusal = budget_.check(bytes);
    if (refusal) {
        turn_.reply(token, std::move(*refusal));
    }
    return !refusal;
}

std::optional<SessionId> Locks::open(RequestToken token, OpenSessionRequest&& request,
                                     std::size_t claim_bytes) {
    const LockTable& table = state_.locks();
    if (auto known = table.session_of(request.key)) {
        if (leases_.renew(*known) != nullptr) { // for the client counts from this request
            return known;
        }
        clients_.refuse(token, ClaimRefusal::session_ended, *known); // it is about to be
        return std::nullopt;
    }
    if (const auto known = opening_.find(request.key); known != opening_.end()) {
        return known->second;
    }
    if (table.has_ended(request.key)) {
        turn_.reject(token, RejectCode::session_ended,
                     "the session of this key has ended: open another one under a new key");
        return std::nullopt;
    }
    if (table.leases() + opening_.size() >= most_sessions) {
        refuse(token, std::to_string(most_sessions) + " sessions are open");
        return std::nullopt;
    }
    if (!fits_budget(token, weight::of_session(request) + claim_bytes)) {
        return std::nullopt;
    }
    budget_.add(weight::of_session(request));
    SessionId id{"s-" + ids_.next()};
    if (request.key.empty()) {
        request.key = id.value();
    }
    opening_.emplace(request.key, id);
    turn_.propose(OpenSession{id, std::move(request.key), std::move(request.owner), request.ttl,
                              request.delay, std::move(request.metadata), turn_.wall()});
    return id;
}

void Locks::serve(RequestToken token, OpenSessionRequest&& request) {
    if (!turn_.has_room(token)) {
        return;
    }
    if (const auto session = open(token, std::move(request))) {
        turn_.after_commit(token, IfLost::unknown, Xid{},
                           [this, token, id = *session] { answer_session(token, id); });
    }
}

void Locks::answer_session(RequestToken token, const SessionId& id) {
    answer_session(token, id, state_.locks().find(id));
}

void Locks::answer_session(RequestToken token, const SessionId& id,
                           const LockTable::Session* session) {
    if (session != nullptr) {
        turn_.reply(token, SessionReply{view_of(*session)});
    } else {
        clients_.refuse(token, ClaimRefusal::session_ended, id);
    }
}

void Locks::serve(RequestToken token, const RenewSessionRequest& request) {
    if (!may_use(token, request.session)) {
        return;
    }
    const LockTable::Session* renewed = leases_.renew(request.session);
    if (leases_.is_in_doubt() || (renewed == nullptr && is_known(request.session))) {
        turn_.after_commit(token, IfLost::nothing, Xid{},
                           [this, token, id = request.session] { answer_session(token, id); });
    } else {
        answer_session(token, request.session, renewed);
    }
}

void Locks::serve(RequestToken token, CloseSessionRequest&& request) {
    if (may_use(token, request.session) && turn_.has_room(token)) {
        if (const auto* open = state_.locks().find(request.session);
            open != nullptr && request.who) {
            registry_.audit(std::move(*request.who), "end-session", open->opened->owner,
                            std::move(request.why));
        }
        turn_.propose(EndSession{std::move(request.session), SessionEnd::closed, turn_.wall()});
        acknowledge_later(token);
    }
}

void Locks::serve(RequestToken token, DescribeSessionRequest&& request) {
    if (!may_use(token, request.session) || !turn_.has_room(token)) {
        return;
    }
    const SessionId session = request.session;
    const LockTable::Session* known = state_.locks().find(session);
    const std::size_t before = known == nullptr ? 0 : weight::of(known->opened->metadata);
    const std::size_t wanted = weight::of(request.metadata);
    if (wanted > before && is_known(session) && !fits_budget(token, wanted - before)) {
        return;
    }
    budget_.add(wanted);
    turn_.propose(DescribeSession{std::move(request.session), std::move(request.metadata)});
    turn_.after_commit(token, IfLost::unknown, Xid{},
                       [this, token, session] { answer_session(token, session); });
}

void Locks::acknowledge_later(RequestToken token) {
    turn_.after_commit(token, IfLost::unknown, Xid{},
                       [this, token] { turn_.reply(token, Acknowledged{}); });
}

// --------------------------------------------------------------------------------------- claims

bool Locks::has_room(RequestToken token, const ClaimRequest& request, const SessionId& session) {
    const LockTable& table = state_.locks();
    const LockTable::Session* known = table.find(session);
    if (known != nullptr && known->claims.size() >= most_claims) {
        refuse(token, "the session has " + std::to_string(most_claims) + " claims");
        return false;
    }
    for (const LockWish& wish : request.locks) {
        const LockTable::Lock* lock = table.find_lock(wish.name);
        if (lock != nullptr && request.may_wait &&
            lock->waiting_exclusive.size() + lock->waiting_shared.size() >= most_waiting) {
            refuse(token, std::to_string(most_waiting) + " claims wait for " + wish.name);
            return false;
        }
    }
    const bool is_repeated = claiming_.contains({session, request.claim});
    return (is_repeated || fits_budget(token, weight::of_claim(request.locks))) &&
           turn_.has_room(token);
}

bool Locks::relies_on_memory(const ClaimRequest& request) const {
    const LockTable& table = state_.locks();
    if (request.opens) {
        return table.session_of(request.opens->key) || opening_.contains(request.opens->key);
    }
    const ClaimRecord* known = table.find(request.session, request.claim);
    return known != nullptr ? known->is_held : !is_known(request.session);
}

void Locks::serve(RequestToken token, ClaimRequest&& request) {
    if (!may_use(token, request.session)) {
        return;
    }
    if (leases_.is_in_doubt() && relies_on_memory(request)) {
        turn_.after_commit(token, IfLost::nothing, Xid{},
                           [this, token, later = std::move(request)]() mutable {
                               take_claim(token, std::move(later));
                           });
    } else {
        take_claim(token, std::move(request));
    }
}

void Locks::take_claim(RequestToken token, ClaimRequest&& request) {
    std::optional<SessionId> session = request.session;
    Duration limit = request.wait_limit;
    if (request.opens) {
        // Only the answer names the session: it must come in time for the first renewal.
        limit = std::min(limit, request.opens->ttl / 2);
        session = open(token, std::move(*request.opens), weight::of_claim(request.locks));
        if (!session) {
            return;
        }
    } else if (!is_known(*session)) {
        clients_.refuse(token, ClaimRefusal::session_ended, *session);
        return;
    }
    const LockTable& table = state_.locks();
    const std::string claim = request.claim;
    if (const ClaimRecord* known = table.find(*session, claim)) {
        const ClaimLocks same = command_of(std::move(request), *session, turn_.wall());
        if (!is_same(*known, same)) {
            clients_.refuse(token, ClaimRefusal::claim_reused, *session);
        } else if (known->is_held) {
            clients_.answer(token, *known);
        } else if (turn_.has_room(token)) {
            clients_.wait(token, *session, claim, 0, limit);
        }
        return;
    }
    if (!has_room(token, request, *session)) {
        return;
    }
    ClaimLocks command = command_of(std::move(request), *session, turn_.wall());
    if (!command.may_wait && !table.is_free_for(command)) {
        clients_.refuse(token, ClaimRefusal::taken, *session); // and nothing is written
        return;
    }
    budget_.add(weight::of_claim(command.locks));
    claiming_.emplace(*session, claim);
    clients_.wait(token, *session, claim, turn_.propose(std::move(command)), limit);
}

void Locks::serve(RequestToken token, ReleaseRequest&& request) {
    if (may_use(token, request.session) && turn_.has_room(token)) {
        turn_.propose(
            ReleaseClaim{std::move(request.session), std::move(request.claim), turn_.wall()});
        acknowledge_later(token);
    }
}

void Locks::serve(RequestToken token, FreeLockRequest&& request) {
    if (!state_.locks().is_held_with(request.lock, request.token)) {
        turn_.reject(token, RejectCode::claim_ended,
                     "nobody holds " + request.lock + " with this token any more");
        return;
    }
    if (!turn_.has_room(token)) {
        return;
    }
    for (const auto& [order, holder] : state_.locks().find_lock(request.lock)->holders) {
        if (holder.token == request.token) {
            const ClaimRecord& claim = **holder.claim;
            turn_.propose(ReleaseClaim{claim.session, claim.id, turn_.wall()});
        }
    }
    registry_.audit(std::move(request.who), "free-lock", std::move(request.lock),
                    std::move(request.why));
    acknowledge_later(token);
}

// ------------------------------------------------------------------------------- what was done

void Locks::serve(RequestToken token, NoteDoneRequest&& request) {
    if (turn_.has_room(token)) {
        turn_.propose(NoteDone{request.lock, request.name, turn_.wall()});
        answer_done_later(token, IfLost::unknown, std::move(request.lock), std::move(request.name));
    }
}

void Locks::serve(RequestToken token, WasDoneRequest&& request) {
    if (turn_.has_room(token)) {
        answer_done_later(token, IfLost::nothing, std::move(request.lock), std::move(request.name));
    }
}

/// Whoever has the lock since must hear of all that was done before.
void Locks::answer_done_later(RequestToken token, IfLost if_lost, std::string lock,
                              std::string name) {
    turn_.after_commit(token, if_lost, Xid{},
                       [this, token, lock = std::move(lock), name = std::move(name)]() mutable {
                           const auto done_at = state_.locks().done_at(lock, name);
                           turn_.reply(token, DoneReply{std::move(lock), std::move(name), done_at});
                       });
}

// ---------------------------------------------------------------------------------------- reads

void Locks::serve(RequestToken token, const GetLockRequest& request) {
    LockView view = view_of(state_.locks(), request.lock);
    if (LockClients::is_news(view, request)) {
        turn_.reply(token, LockReply{std::move(view)});
    } else if (turn_.has_room(token)) {
        clients_.watch(token, request);
    }
}

void Locks::serve(RequestToken token, const ListLocksRequest& request) {
    const auto& locks = state_.locks().locks();
    LockPage page;
    page.is_suspended = state_.locks().find(lost_group()) != nullptr;
    std::size_t looked_at = 0;
    auto next = request.after < request.prefix ? locks.lower_bound(request.prefix)
                                               : locks.upper_bound(request.after);
    for (; next != locks.end() && next->first.starts_with(request.prefix); ++next) {
        if (page.items.size() == request.limit || looked_at++ == most_looked_at) {
            page.next_after = std::prev(next)->first;
            break;
        }
        if (request.only_contended && next->second.waiting_exclusive.empty() &&
            next->second.waiting_shared.empty()) {
            continue;
        }
        LockView view = view_of(state_.locks(), next->first);
        if (request.owner.empty() ||
            std::ranges::any_of(view.holders, [&](const HolderView& holder) {
                return holder.owner == request.owner;
            })) {
            page.items.push_back(std::move(view));
        }
    }
    turn_.reply(token, std::move(page));
}

void Locks::serve(RequestToken token, const ListSessionsRequest& request) {
    const auto& sessions = state_.locks().sessions();
    SessionPage page;
    std::size_t looked_at = 0;
    for (auto next = sessions.upper_bound(SessionId{request.after}); next != sessions.end();
         ++next) {
        if (page.items.size() == request.limit || looked_at++ == most_looked_at) {
            page.next_after = std::prev(next)->first.value();
            break;
        }
        if (!transaction_of(next->first) &&
            (request.owner.empty() || next->second.opened->owner == request.owner)) {
            page.items.push_back(view_of(next->second, max_claims_listed));
        }
    }
    turn_.reply(token, std::move(page));
}

// --------------------------------------------------------------------------------------- events

void Locks::advance() {
    leases_.advance();
    if (auto waited = leases_.take_waited_time()) {
        budget_.add(weight::of(waited->metadata));
        turn_.propose(std::move(*waited));
    }
    clients_.advance();
}

void Locks::applied(const OpenSession& opened) {
    leases_.await_lost_group();
    opening_.erase(opened.key);
    if (const LockTable::Session* session = state_.locks().find(opened.id)) {
        leases_.opened(*session);
    }
}

void Locks::applied(const SessionId& session, const std::string& claim) {
    leases_.await_lost_group();
    if (const SessionPointer& ended = state_.locks().news().ended_session) {
        leases_.ended(ended->id);
    }
    if (const auto proposed = claiming_.find({session, claim}); proposed != claiming_.end()) {
        claiming_.erase(proposed);
    }
    clients_.applied(session, claim);
}

void Locks::end_leadership() {
    leases_.end_leadership();
    clients_.end_leadership();
    opening_.clear();
    claiming_.clear();
}

std::optional<Instant> Locks::next_timer() const {
    const std::optional<Instant> first = leases_.next_timer();
    const std::optional<Instant> second = clients_.next_timer();
    return first && second ? std::min(first, second) : first ? first : second;
}

void Locks::add_to(CoordinatorFigures& figures) const {
    const LockTable& table = state_.locks();
    figures.sessions = table.leases();
    figures.claims_held = table.held();
    figures.claims_waiting = table.waiting();
    figures.sessions_expired = leases_.expired();
}

} // namespace concordat::core
