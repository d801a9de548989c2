/* A saga: steps that take effect one after another, and are undone when it fails.
 *
 * The log, the leaders and the network are those of two_phase_commit.pml: the log is one variable, only the newest of
 * L leaders appends, and the others go on with what they knew. A call, once made, is carried out at any later moment,
 * or never. What a participant has answered to a run of a step stays in its outcome row; so a participant that dies
 * between effect and answer is one whose row is read late.
 *
 * HOLD is held: PREPARE now, COMMIT or ABORT after the decision. WORK is plain and can be undone. PIVOT, the point of
 * no return, comes after both; BEHIND starts when the decision is commit. BEGIN and DECIDE are awaited, StepEnded never
 * is: it only remembers what participants know.
 *
 * Checked:
 *   S1  a step takes effect at most once over all its runs, and so does its undo
 *   S2  committed and ended: every step took effect (interactive: that was not refused), and none is undone
 *   S3  aborted and ended: what took effect is undone, or settled by a person; nothing takes effect any more
 *   S4  no undo before DECIDE(abort) is committed, none for a step that is not known to be done
 *   S5  no plain step before BEGIN is committed; none is in effect without those that it comes after
 *   S6  when the pivot took effect, the decision is commit
 *   S7  the decision never changes
 *   S9  with -DLIVE: when nothing can happen any more, the saga has ended
 *
 * -DL=1|2|3           leaders
 * -DRUNS=1|2|3|4      how often a step may run, and an undo; in the last run nobody refuses what must be done
 * -DNO_PIVOT          PIVOT is a plain step like WORK and comes after it; there is no BEHIND
 * -DINTERACTIVE       a program runs the steps of -DNO_PIVOT one by one, in any order, goes on when one is refused, and
 *                     commits or aborts as it likes
 * -DSERVER_XID        only the first leader makes this xid, and knows what it never called
 * -DOLD_PARTICIPANTS  `seal` does not learn why a run was refused
 * -DSETTLE            a person does by hand what hangs, and says so
 * -DREUSE             the client uses the xid once more when it is forgotten
 * -DRESTORED          the last leader's group begins from an older state; the others are gone, but not their calls
 * -DPIVOT_GONE        the participant of PIVOT never answers
 * -DUNREACHED         connections may be refused: a leader that has begun the saga knows what it has never sent
 * -DGIVES_UP          with -DNO_PIVOT: silence holds up neither the abort nor the undo of others. No step uses results
 * -DONLY=S1           only this invariant is checked
 * -DBUG_...           mutants, each one rule broken; see tests/models/run
 */
#ifndef L
#define L 2
#endif
#ifndef RUNS
#define RUNS 2
#endif

/* The saga in the log. */
#define UNKNOWN 0
#define BEGUN 1
#define COMMITTED 2
#define ABORTED 3
#define ENDED_COMMITTED 4
#define ENDED_ABORTED 5

#define HOLD 0
#define WORK 1
#define PIVOT 2
#define BEHIND 3
#ifdef INTERACTIVE
#define NO_PIVOT
#endif
#ifdef NO_PIVOT
#define STEPS 3
#else
#define STEPS 4
#endif

/* A step as a leader knows it, and as StepEnded records it. CLOSED: refused for good, sealed, undone or settled. */
#define OPEN 0
#define DONE 1
#define CLOSED 2
/* A run, or an undo, as its participant has written it down: OPEN, DONE, or one of these. `seal` leaves REFUSED. */
#define REFUSED 2
#define RETRYABLE 3
#define UNDONE 4
#define SETTLED 5
#define PREPARED 6

byte log, epoch;
byte ended[STEPS], ended_nth[STEPS], ended_undo[STEPS];      /* StepEnded: the step, its run, the run of its undo */
byte row[STEPS * RUNS], undo[STEPS * RUNS];
byte called[STEPS], undo_called[STEPS];                      /* runs so far; only the last of them can be open */
byte first_alive;
#ifdef UNREACHED
byte began;                                                  /* the leader that did, from 1 */
#define NOTE_BEGUN began = me + 1
#define NOTE_SENT(s) sent[s] = 1
#else
#define NOTE_BEGUN skip
#define NOTE_SENT(s) skip
#endif
#ifdef INTERACTIVE
bit enlisted[STEPS];
#define ENLISTED(s) enlisted[s]
#else
#define ENLISTED(s) true
#endif
#ifdef REUSE
bit reused;
#endif
#ifdef RESTORED
bit restored;
byte saved_log, saved[STEPS], saved_nth[STEPS], saved_undo[STEPS];
#else
#define restored false
#endif

/* History. */
byte decided;
bit happened[STEPS], undone[STEPS], settled[STEPS];
#define IN_EFFECT(s) (happened[s] && !undone[s])
#define TAKEN_BACK(s) (!IN_EFFECT(s) || settled[s] || !ENLISTED(s))
hidden byte S1, S2, S3, S4, S5, S6, S7, S9;                  /* 1: not checked. spin shows the name of what is violated */
#define CHECK(invariant, what) assert((what) || invariant)
#ifdef NO_PIVOT
#define PIVOT_COMMITS true
#else
#define PIVOT_COMMITS (!happened[PIVOT] || decided != ABORTED)
#endif

#define ALIVE (epoch > me && me >= first_alive)
#define LEADS (epoch == me + 1 && me >= first_alive)
#define ROW(s) row[(s) * RUNS + nth[s]]
#define UNDO(s) undo[(s) * RUNS + undo_nth[s]]

/* ---- The log. */

inline decide(outcome) {
    CHECK(S7, decided == 0 || decided == outcome);
    decided = outcome;
    log = outcome;
    CHECK(S6, PIVOT_COMMITS)
}

/* StepEnded travels in front of the next entry, or alone at any moment before. */
#define UNRECORDED(s) (known[s] != ended[s] || nth[s] != ended_nth[s] || undo_nth[s] != ended_undo[s])
inline record() {
    d_step {
        for (i : 0 .. (STEPS - 1)) { ended[i] = known[i]; ended_nth[i] = nth[i]; ended_undo[i] = undo_nth[i] };
        i = 0 }
}

/* ---- Which way. */

#ifdef NO_PIVOT
#define PASSED (known[WORK] == DONE && known[PIVOT] == DONE)
#else
#define PASSED (known[PIVOT] == DONE)
#endif
#ifdef INTERACTIVE
/* The program decides, and may commit when no step is unanswered. */
#ifdef BUG_COMMIT_UNANSWERED
#define ANSWERED(s) true
#else
#define ANSWERED(s) (known[s] != OPEN || !enlisted[s])
#endif
#define MAY_COMMIT (ANSWERED(HOLD) && ANSWERED(WORK) && ANSWERED(PIVOT))
#define MAY_ABORT true
#define GOES_ON (view == BEGUN)
#else
#ifdef BUG_HELD_RUN_NOT_ASKED
#define MAY_COMMIT PASSED
#else
#define MAY_COMMIT (known[HOLD] == DONE && known[WORK] == DONE && known[PIVOT] == DONE)
#endif
/* DECIDE(abort) needs a step up to the pivot that is refused for good or sealed; one is enough. */
#define ANY_CLOSED (known[HOLD] == CLOSED || known[WORK] == CLOSED || known[PIVOT] == CLOSED)
#if defined(BUG_ABORT_AT_ONCE) || defined(GIVES_UP)
#define MAY_ABORT (ANY_CLOSED || (turning && !PASSED))
#else
#define MAY_ABORT ANY_CLOSED
#endif
/* Behind the point of no return the saga only goes forwards: what this leader has not heard it asks again. */
#ifdef BUG_DEADLINE_STOPS_ALL
#define GOES_ON (view == BEGUN && !ANY_CLOSED && !turning)
#else
#define GOES_ON (view == BEGUN && !ANY_CLOSED && (!turning || PASSED))
#endif
#define TURNS_BACK (view == BEGUN && turning && !PASSED)
#endif

/* ---- Calls. */

/* Before the decision only a refusal that is retryable runs again, behind the pivot every one. */
#ifdef BUG_REFUSED_RUNS_AGAIN
#define RUNS_AGAIN(s) (ROW(s) == RETRYABLE || ROW(s) == REFUSED)
#elif defined(BUG_BEHIND_GIVEN_UP)
#define RUNS_AGAIN(s) (ROW(s) == RETRYABLE)
#else
#define RUNS_AGAIN(s) (ROW(s) == RETRYABLE || (s == BEHIND && ROW(s) == REFUSED))
#endif
#ifdef OLD_PARTICIPANTS
#define MAY_HAVE_RUN_AGAIN(s) (ROW(s) == RETRYABLE || ROW(s) == REFUSED)
#elif defined(BUG_NEXT_RUN_UNSEALED)
#define MAY_HAVE_RUN_AGAIN(s) false
#else
#define MAY_HAVE_RUN_AGAIN(s) (ROW(s) == RETRYABLE)
#endif
#ifdef BUG_OTHER_PAYLOAD_IS_REFUSAL
#define IS_DONE(s) (ROW(s) == DONE && !reused)
#else
#define IS_DONE(s) (ROW(s) == DONE)                          /* even if it was done with another payload */
#endif

inline hear(s) {
    if
    :: IS_DONE(s) || ROW(s) == PREPARED -> known[s] = DONE
    :: RUNS_AGAIN(s) && nth[s] + 1 < RUNS -> nth[s]++
    :: else -> known[s] = CLOSED
    fi
}

/* "If this has not taken effect, it never will", up to the last run that somebody may have called. To a held step this
 * is ABORT. */
inline seal(s) {
    if
    :: ROW(s) == OPEN -> ROW(s) = REFUSED; known[s] = CLOSED
    :: ROW(s) == PREPARED -> CHECK(S2, decided != COMMITTED); ROW(s) = REFUSED; known[s] = CLOSED
    :: ROW(s) == DONE -> known[s] = DONE
    :: MAY_HAVE_RUN_AGAIN(s) && nth[s] + 1 < RUNS -> nth[s]++
    :: else -> known[s] = CLOSED
    fi
}

/* A step is called, the same run again and again, until there is an answer. */
#define STEP(s, when) \
    atomic { ALIVE && (when) && ENLISTED(s) && known[s] == OPEN && called[s] <= nth[s] && LISTENS(s) -> \
        CHECK(S5, s == HOLD || log != UNKNOWN); called[s] = nth[s] + 1; NOTE_SENT(s) } \
    :: atomic { ALIVE && (when) && ENLISTED(s) && known[s] == OPEN && ROW(s) != OPEN -> hear(s) }

/* So is an undo; one that is refused runs again. */
#define UNDO_OF(s, when) \
    atomic { ALIVE && UNDOES && (when) && known[s] == DONE && undo_called[s] <= undo_nth[s] -> \
        CHECK(S4, (log == ABORTED || log == ENDED_ABORTED) && happened[s]); undo_called[s] = undo_nth[s] + 1 } \
    :: atomic { ALIVE && UNDOES && (when) && known[s] == DONE && (UNDO(s) == DONE || UNDO(s) == SETTLED) -> \
        known[s] = CLOSED } \
    :: atomic { ALIVE && UNDOES && (when) && known[s] == DONE && UNDO(s) == REFUSED && undo_nth[s] + 1 < RUNS -> \
        AFTER_REFUSED_UNDO(s) }
#ifdef BUG_UNDO_GIVEN_UP
#define AFTER_REFUSED_UNDO(s) false
#elif defined(BUG_REFUSED_UNDO_IS_DONE)
#define AFTER_REFUSED_UNDO(s) known[s] = CLOSED
#else
#define AFTER_REFUSED_UNDO(s) undo_nth[s]++
#endif
#ifdef BUG_UNDO_BEFORE_DECIDED
#define UNDOES (view == ABORTED || (view == BEGUN && MAY_ABORT))
#else
#define UNDOES (view == ABORTED)
#endif

/* ---- What waits for what. */

#if defined(BUG_AFTER_IGNORED) || defined(INTERACTIVE)
#define BEFORE_PIVOT true
#elif defined(NO_PIVOT)
#define BEFORE_PIVOT (known[WORK] == DONE)
#else
#define BEFORE_PIVOT (known[HOLD] == DONE && known[WORK] == DONE)
#endif
#if defined(BUG_UNDO_OUT_OF_ORDER) || defined(INTERACTIVE) || defined(GIVES_UP)
#define BEFORE_UNDO_OF_WORK true
#else
#define BEFORE_UNDO_OF_WORK (known[PIVOT] == CLOSED)
#endif
#if defined(INTERACTIVE) || defined(GIVES_UP)
#define IN_ORDER true
#else
#define IN_ORDER (IN_EFFECT(WORK) || !IN_EFFECT(PIVOT))
#endif

#ifdef SERVER_XID
#define MAY_BEGIN (me == 0)
#else
#define MAY_BEGIN true
#endif
/* What is closed without `seal`. Nobody has called PIVOT when WORK was never done; it may have been undone. */
#ifdef INTERACTIVE
#define IN_VAIN(s) false
#else
#define IN_VAIN(s) (s == PIVOT && known[WORK] == CLOSED && (ROW(WORK) == REFUSED || ROW(WORK) == RETRYABLE))
#endif
#ifdef BUG_UNREACHED_UNSEALED
#define NEVER_CALLED(s) (s == PIVOT && known[WORK] != DONE)  /* as far as this leader knows */
#elif defined(BUG_UNDONE_IS_NEVER_DONE)
#define NEVER_CALLED(s) (s == PIVOT && known[WORK] == CLOSED)
#elif defined(SERVER_XID)
#define NEVER_CALLED(s) (me == 0 && called[s] == 0 || IN_VAIN(s))
#elif defined(BUG_TAKEN_OVER_IS_OWN)
#define NEVER_CALLED(s) (!sent[s])
#elif defined(UNREACHED)
#define NEVER_CALLED(s) (began == me + 1 && !sent[s] || IN_VAIN(s))
#else
#define NEVER_CALLED(s) (!ENLISTED(s) || IN_VAIN(s))
#endif
#ifdef PIVOT_GONE
#define ANSWERS(s) (s != PIVOT)
#else
#define ANSWERS(s) true
#endif
#ifdef UNREACHED
#define LISTENS(s) ANSWERS(s)
#else
#define LISTENS(s) true
#endif

#define SEAL(s, when) \
    atomic { ALIVE && (when) && known[s] == OPEN && ANSWERS(s) && !NEVER_CALLED(s) -> seal(s) } \
    :: atomic { ALIVE && (when) && known[s] == OPEN && NEVER_CALLED(s) -> known[s] = CLOSED }

proctype Leader(byte me) {
    byte view, i;
    byte known[STEPS], nth[STEPS], undo_nth[STEPS];
    bit turning;
#ifdef UNREACHED
    bit sent[STEPS];
#endif
    end: do
    /* Elected. What is not recorded it will ask again, from the last recorded run on. */
    :: atomic { epoch == me && me >= first_alive -> epoch = me + 1; view = log;
        d_step {
            for (i : 0 .. (STEPS - 1)) { known[i] = ended[i]; nth[i] = ended_nth[i]; undo_nth[i] = ended_undo[i] };
            i = 0 } }
    :: atomic { LEADS && MAY_BEGIN && log == UNKNOWN -> log = BEGUN; view = BEGUN; NOTE_BEGUN }
    :: atomic { LEADS && log != UNKNOWN && log < ENDED_COMMITTED &&
        (UNRECORDED(HOLD) || UNRECORDED(WORK) || UNRECORDED(PIVOT) || UNRECORDED(STEPS - 1)) -> record() }

    /* Forwards: PREPARE leaves in parallel with BEGIN, plain steps after it. */
    :: STEP(HOLD, GOES_ON || (view == UNKNOWN && MAY_BEGIN))
#ifdef BUG_STEP_BEFORE_BEGIN
    :: STEP(WORK, GOES_ON || view == UNKNOWN)
#else
    :: STEP(WORK, GOES_ON)
#endif
    :: STEP(PIVOT, GOES_ON && BEFORE_PIVOT)
#ifdef BUG_UNANSWERED_RUNS_AGAIN
    :: atomic { ALIVE && known[WORK] == OPEN && called[WORK] > nth[WORK] && nth[WORK] + 1 < RUNS -> nth[WORK]++ }
#endif
#ifdef INTERACTIVE
#define ENLIST(s) atomic { LEADS && log == BEGUN && MAY_COMMIT && !enlisted[s] -> enlisted[s] = 1 }
#if !defined(REUSE) && !defined(RESTORED)
    :: ENLIST(HOLD)
#endif
    :: ENLIST(WORK)
    :: ENLIST(PIVOT)
#endif
    :: atomic { LEADS && log == BEGUN && MAY_COMMIT -> record(); decide(COMMITTED); view = COMMITTED }

    /* Turning back, for the deadline, a client, an operator, or an inquiry after the deadline: no more calls, and the
     * open plain steps are sealed, all at once. A held one never is: a deposed leader would cancel what is committed.
     * Then DECIDE(abort), for this or a refusal. */
#ifndef INTERACTIVE
    :: atomic { ALIVE && GOES_ON && !turning && !PASSED -> turning = 1 }
    :: SEAL(WORK, TURNS_BACK)
    :: SEAL(PIVOT, TURNS_BACK)
#ifdef BUG_HELD_SEALED
    :: SEAL(HOLD, TURNS_BACK)
#endif
#endif
    :: atomic { LEADS && log == BEGUN && MAY_ABORT -> record(); decide(ABORTED); view = ABORTED }

    /* After DECIDE(commit): COMMIT to the held step, and what is behind the pivot. */
    :: atomic { ALIVE && view == COMMITTED && ROW(HOLD) == PREPARED -> ROW(HOLD) = DONE; happened[HOLD] = 1 }
#ifndef NO_PIVOT
    :: STEP(BEHIND, view == COMMITTED)
    :: atomic { LEADS && log == COMMITTED && ROW(HOLD) == DONE && known[BEHIND] != OPEN ->
        CHECK(S2, IN_EFFECT(HOLD) && IN_EFFECT(WORK) && IN_EFFECT(PIVOT) && (IN_EFFECT(BEHIND) || settled[BEHIND]));
        log = ENDED_COMMITTED; view = log }
#else
#define AS_ANSWERED(s) (!ENLISTED(s) || IN_EFFECT(s) == (known[s] == DONE))
    :: atomic { LEADS && log == COMMITTED && (ROW(HOLD) == DONE || known[HOLD] != DONE) ->
        CHECK(S2, AS_ANSWERED(HOLD) && AS_ANSWERED(WORK) && AS_ANSWERED(PIVOT));
        log = ENDED_COMMITTED; view = log }
#endif

    /* After DECIDE(abort): ABORT to the held step; `seal` to every open plain one, whatever is known of those before
     * it; and what is done is undone, each when all that come after it are closed. */
    :: atomic { ALIVE && view == ABORTED && known[HOLD] == DONE -> CHECK(S3, ROW(HOLD) != DONE); seal(HOLD) }
    :: SEAL(HOLD, view == ABORTED)
#ifdef BUG_UNDO_WITHOUT_SEAL
    :: atomic { ALIVE && view == ABORTED && known[WORK] == OPEN -> known[WORK] = DONE }
#else
    :: SEAL(WORK, view == ABORTED)
#endif
    :: SEAL(PIVOT, view == ABORTED)
#ifdef NO_PIVOT
    :: UNDO_OF(PIVOT, true)
#endif
    :: UNDO_OF(WORK, BEFORE_UNDO_OF_WORK)
    :: atomic { LEADS && log == ABORTED && known[HOLD] == CLOSED && known[WORK] == CLOSED && known[PIVOT] == CLOSED ->
        CHECK(S3, TAKEN_BACK(HOLD) && TAKEN_BACK(WORK) && TAKEN_BACK(PIVOT));
        log = ENDED_ABORTED; view = log }

#ifdef SETTLE
    /* A person settles an undo, or a step behind the pivot. What is open is sealed first, and its tombstone says so. */
#ifdef BUG_SETTLED_UNSEALED
#define SEAL_AND_SAY(open) skip
#elif defined(BUG_SETTLED_UNSAID)
#define SEAL_AND_SAY(open) open = REFUSED
#else
#define SEAL_AND_SAY(open) open = SETTLED
#endif
    :: atomic { ALIVE && view == ABORTED && known[WORK] == DONE && UNDO(WORK) == OPEN ->
        SEAL_AND_SAY(UNDO(WORK)); settled[WORK] = 1; known[WORK] = CLOSED }
#ifndef NO_PIVOT
    :: atomic { ALIVE && view == COMMITTED && known[BEHIND] == OPEN && ROW(BEHIND) == OPEN ->
        SEAL_AND_SAY(ROW(BEHIND)); settled[BEHIND] = 1; known[BEHIND] = CLOSED }
#endif
#endif
    od
}

/* ---- Participants. */

#define ASKED row[me * RUNS + called[me] - 1]
#define UNDO_ASKED undo[me * RUNS + undo_called[me] - 1]
/* The undo ends in one local transaction with the row of what it undoes. */
#ifdef BUG_UNDO_LEAVES_ROW
#define WRITE_DOWN_UNDONE skip
#else
#define WRITE_DOWN_UNDONE ASKED = UNDONE
#endif
#define IN_DOUBT (me == HOLD && called[me] > 0 && ASKED == PREPARED)
#define ROLL_BACK CHECK(S2, decided != COMMITTED); ASKED = REFUSED

proctype Participant(byte me) {
    end: do
    :: atomic { called[me] > 0 && ASKED == OPEN ->
        if
        :: me == HOLD -> ASKED = PREPARED
        :: me != HOLD ->
            CHECK(S1, !happened[me] && !settled[me]);
            CHECK(S2, log != ENDED_COMMITTED); CHECK(S3, log != ENDED_ABORTED);
            happened[me] = 1; ASKED = DONE; CHECK(S5, IN_ORDER); CHECK(S6, PIVOT_COMMITS)
        :: me != BEHIND -> ASKED = REFUSED
        :: me != BEHIND -> ASKED = RETRYABLE
        :: me == BEHIND && called[me] < RUNS -> ASKED = REFUSED
        fi }
    :: atomic { undo_called[me] > 0 && UNDO_ASKED == OPEN ->
        if
        :: CHECK(S1, IN_EFFECT(me) && !settled[me]);
            undone[me] = 1; UNDO_ASKED = DONE; WRITE_DOWN_UNDONE; CHECK(S5, IN_ORDER)
        :: undo_called[me] < RUNS -> UNDO_ASKED = REFUSED
        fi }
    /* A held step in doubt inquires. */
    :: atomic { IN_DOUBT && (log == COMMITTED || log == ENDED_COMMITTED) -> ASKED = DONE; happened[me] = 1 }
    :: atomic { IN_DOUBT && (log == ABORTED || log == ENDED_ABORTED) -> ROLL_BACK }
#ifdef BUG_NEXT_RUN_IS_FOREIGN
    :: atomic { IN_DOUBT && log == COMMITTED && called[me] > 1 -> ROLL_BACK }
#endif
    /* What the log does not know is aborted there first. A restored group does so only when told that no peer knows;
     * a held step has one peer without an address, so it never says that. */
#ifdef BUG_HELD_WITHOUT_PEERS
    :: atomic { IN_DOUBT && epoch > 0 && log == UNKNOWN -> decide(ABORTED); log = ENDED_ABORTED; ROLL_BACK }
#else
    :: atomic { IN_DOUBT && epoch > 0 && log == UNKNOWN && !restored ->
        decide(ABORTED); log = ENDED_ABORTED; ROLL_BACK }
#endif
#ifdef BUG_HELD_TOLD_OF_PEERS
    :: atomic { IN_DOUBT && row[WORK * RUNS] == RETRYABLE -> ROLL_BACK }
#endif
    od
}

#ifdef REUSE
/* Only the last leader sees the second use. */
proctype Client() {
    byte i;
    end: atomic { log >= ENDED_COMMITTED && epoch == L - 1 ->
        reused = 1; log = UNKNOWN; first_alive = L - 1;
        d_step {
            for (i : 0 .. (STEPS - 1)) { ended[i] = OPEN; ended_nth[i] = 0; ended_undo[i] = 0 };
            i = 0 };
#ifdef INTERACTIVE
        decided = 0; enlisted[WORK] = 0; enlisted[PIVOT] = 0
#endif
        }
}
#endif

#ifdef RESTORED
#ifdef BUG_RESTORED_TRUSTS_STEP_ENDED
#define KEEPS_STEP_ENDED true
#else
#define KEEPS_STEP_ENDED (log != BEGUN)                      /* the steps of an undecided saga are asked again */
#endif
proctype Backup() {
    byte i;
    end: atomic { epoch > 0 && epoch < L ->
        saved_log = log;
        d_step {
            for (i : 0 .. (STEPS - 1)) {
                if
                :: KEEPS_STEP_ENDED -> saved[i] = ended[i]; saved_nth[i] = ended_nth[i]; saved_undo[i] = ended_undo[i]
                :: else
                fi };
            i = 0 } }
    end_saved: atomic { epoch < L ->
        restored = 1; log = saved_log; saved_log = 0; epoch = L - 1; first_alive = L - 1;
        d_step {
            for (i : 0 .. (STEPS - 1)) {
                ended[i] = saved[i]; ended_nth[i] = saved_nth[i]; ended_undo[i] = saved_undo[i];
                saved[i] = 0; saved_nth[i] = 0; saved_undo[i] = 0 };
            i = 0 };
#ifdef INTERACTIVE
        /* The program has come back, too, and no undo is on its way any more. */
        decided = 0; undo_called[WORK] = 0; undo_called[PIVOT] = 0
#endif
        }
}
#endif

#ifdef LIVE
#ifdef SERVER_XID
#define ENDED (log >= ENDED_COMMITTED || log == UNKNOWN)     /* closed before it was begun */
#elif defined(PIVOT_GONE)
/* Decided, at least, and the others are undone. */
#define ENDED (log != BEGUN && (log != ABORTED || (TAKEN_BACK(HOLD) && TAKEN_BACK(WORK))))
#else
#define ENDED (log >= ENDED_COMMITTED)
#endif
active proctype Monitor() {
    endm: timeout;
    CHECK(S9, ENDED)
}
#endif

init {
    byte i;
    atomic {
#ifdef ONLY
        S1 = 1; S2 = 1; S3 = 1; S4 = 1; S5 = 1; S6 = 1; S7 = 1; S9 = 1; ONLY = 0;
#endif
        for (i : 0 .. (STEPS - 1)) {
            if
            :: ANSWERS(i) -> run Participant(i)
            :: else
            fi };
        for (i : 1 .. L) { run Leader(L - i) };              /* in this order mutants are found soonest */
#ifdef REUSE
        run Client();
#endif
#ifdef RESTORED
        run Backup();
#endif
        i = 0
    }
}
