"""Seeded bugs of sessions, locks, and transactions that hold locks."""

from __future__ import annotations

from catalogue_core import BEGIN, DRIVER, LIFE
from mutant import Mutant, expression, statement

_LOCKS = "coordinator/core/locks/"
CLAIMS = _LOCKS + "lock_table.cpp"
CONFLICTS = _LOCKS + "lock_conflicts.cpp"
LEASES = _LOCKS + "leases.cpp"
OFFICE = _LOCKS + "locks.cpp"
STATE = "coordinator/core/replicated_state.cpp"

LOCKS = [
    Mutant(
        "reader_beside_a_writer", "L1", "who shares a lock gets it while somebody else has it for himself",
        "world", ("L1",),
        (expression(CONFLICTS, "holder.is_shared && wish.is_shared", "wish.is_shared"),)),
    Mutant(
        "transaction_keeps_nobody_out", "L1", "others get a lock that only a transaction has",
        "world", ("L1",),
        (expression(CONFLICTS, "excludes(holder.second, wish, claim)",
                    "!transaction_of((*holder.second.claim)->session) && excludes(holder.second, wish, claim)"),)),
    Mutant(
        "token_stays", "L2", "the next holder of a lock gets the token of the one before",
        "world", ("L2",),
        (expression(CLAIMS, "last_token_ = token_at(at, last_token_)", "last_token_ = std::max(token_at(at, 0), last_token_)"),)),
    Mutant(
        "newcomer_gets_the_free_lock", "L3", "a lock that is free goes to who asks now, whoever waits for it and others",
        "world", ("L3",),
        (expression(CONFLICTS, "!queue.empty() && queue.begin()->first < order", "false"),)),
    Mutant(
        "readers_pass_a_writer", "L3", "who shares a lock joins those who have it, whoever waits to have it for himself",
        "world", ("L3",),
        (expression(CONFLICTS, "has_older(lock->waiting_exclusive)", "!wish.is_shared && has_older(lock->waiting_exclusive)"),)),
    Mutant(
        "told_to_hold_before_commit", "L4", "who asks for a free lock has it when his claim is proposed",
        "world", ("L4",),
        (statement(OFFICE, "clients_.wait(token, *session, claim, turn_.propose(std::move(command)), limit);", """
            if (table.is_free_for(command)) {
                turn_.reply(token, ClaimReply{*session, {}, {claim, true, {}}, 0});
                turn_.propose(std::move(command));
            } else {
                clients_.wait(token, *session, claim, turn_.propose(std::move(command)), limit);
            }"""),)),
    Mutant(
        "new_leader_forgets_renewals", "L5", "a new leader counts leases from the opening of the sessions",
        "world", ("L5",),
        (expression(LEASES, "begin(session, slack)", "begin(session, -session.opened->ttl)"),)),
    Mutant(
        "clocks_are_trusted", "L5", "a lease is as long for the coordinators as for its holder, whose clock is being slowed",
        "world", ("L5",),
        (expression(LEASES, "session.ttl + session.ttl / 5", "session.ttl"),)),
    Mutant(
        "lease_of_the_first_open", "L5", "who opens his session again, because he has heard nothing, has not renewed it",
        "world", ("L5",),
        (expression(OFFICE, "leases_.renew(*known) != nullptr", "true"),)),
    Mutant(
        "old_acknowledgements_renew", "L5", "a leader renews leases for as long as it hears acknowledgements, however old they are",
        "world", ("L5",),
        (expression(LEASES, "turn_.now() - turn_.confirmed_at() > confirmation_lasts", "false"),)),
    Mutant(
        "session_leaves_its_locks", "L6", "a session that is not renewed keeps its locks",
        "world", ("I5",),
        (statement(LEASES, "turn_.propose(EndSession{*session, SessionEnd::expired, turn_.wall()});", ";"),)),
    Mutant(
        "each_reader_has_a_higher_token", "L7", "who joins others that share a lock has a higher token than they",
        "world", ("L7", "L4", "L8", "I3", "nodes that applied the same entries"),
        (expression(CONFLICTS, "lock.holders.empty() ? nullptr : &lock.holders.begin()->second", "(const Place*)nullptr"),)),
    Mutant(
        "circles_are_not_looked_for", "L9", "a claim inside another one waits, also for who waits for the other one",
        "locks", ("L9", "L3"),
        (expression(CLAIMS, "closes_circle(*added)", "false"),)),
    Mutant(
        "circle_through_a_queue", "L9", "only who holds a lock is seen as the one that a claim waits for, not who is before it",
        "locks", ("L9",),
        (statement(CONFLICTS, "visit_older(lock, wish, order_of(claim, wish));", ";"),)),
    Mutant(
        "circle_through_slots", "L9", "who waits for a slot is not seen to wait for those who have them all",
        "locks", ("L9",),
        (expression(CONFLICTS, "is_full && order.first != wish.place", "false"),)),
    Mutant(
        "circle_through_another_session", "L9", "claims inside one of another session are not seen",
        "locks", ("L9",),
        (statement(CONFLICTS, "visit(**inner->second);",
                   "if ((*inner->second)->session == claim.session) { visit(**inner->second); }"),)),
    Mutant(
        "one_slot_too_many", "L1", "one more holds a lock with slots than it has",
        "locks", ("L1",),
        (expression(CONFLICTS, "others < limit", "others <= limit"),)),
    Mutant(
        "own_number_of_slots_counts", "L1", "whoever names more slots passes the limit of those who named fewer",
        "world", ("L1",),
        (statement(CONFLICTS, "limit = std::min(limit, holder.slots);", ";"),)),
    Mutant(
        "all_in_one_slot", "L1", "all holders of a lock with slots have the first one",
        "world", ("L1",),
        (statement(CLAIMS, "lock.slot = has_one ? joined->slot : free_slot(taken);", "lock.slot = 1;"),)),
    Mutant(
        "slots_pass_readers", "L3", "who wants a slot passes those who wait to share the lock",
        "locks", ("L3",),
        (expression(CONFLICTS, "wish.is_limited() && has_older(lock->waiting_shared)",
                    "!wish.is_shared && has_older(lock->waiting_shared)"),)),
    Mutant(
        "free_slot_is_left_free", "L3", "one release makes room for one, also where there is room for more",
        "locks", ("L3",),
        (statement(CLAIMS, "open.push_back(held.name);", ";"),)),
    Mutant(
        "done_names_not_restored", "C17", "what was done under locks is forgotten when a snapshot is restored",
        "locks", ("C17",),
        (statement(CLAIMS, "done_.restore(content.done_names);", ";"),)),
    Mutant(
        "late_claim_is_taken", "L10", "a late copy of a claim that was given back gets the lock",
        "world", ("L10",),
        (expression(CLAIMS, "has_ended(claim.session, claim.claim)", "false"),)),
    Mutant(
        "transaction_does_not_wait", "L8", "a transaction calls its participants before it has its locks",
        "world", ("L8",),
        (expression(BEGIN, "!is_queued", "begin.protocol != Protocol::saga"),)),
    Mutant(
        "locks_of_an_abort_nobody_heard", "L8", "an abort frees the locks after a time, whoever has not heard of it",
        "world", ("L8",),
        (expression(DRIVER, "!transaction.end_proposed && !life_.has_locks(transaction.xid)", "!transaction.end_proposed"),
         expression(DRIVER, "options_.attention_after", "std::chrono::milliseconds{300}"))),
    Mutant(
        "new_leader_ignores_the_queue", "L8", "a new leader starts transactions that wait for their locks",
        "world", ("L8",),
        (expression(LIFE, "locks != nullptr && !locks->is_held", "false"),)),
    Mutant(
        "end_keeps_the_locks", "L6", "the locks of a transaction stay when it has ended",
        "world", ("I5",),
        (expression(STATE, "locks_.free_those_of(end->xid, end->at)", "false"),)),
]
