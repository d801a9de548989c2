package concordat.internal.inner;

import concordat.Isolation;
import concordat.internal.inner.RealTransaction.Locals;
import concordat.internal.inner.SqlText.Effect;
import concordat.internal.inner.SqlText.Trait;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Runs the application's transactions in the one real transaction of a part or a function, by the
 * rules of docs/internals/inner-transactions.md. Thread-safe.
 *
 * <p>A COMMIT sends nothing. Its effects are put off until another transaction takes the turn. A
 * rollback fails the work unless it has a savepoint, so later transactions need none.
 */
public final class InnerTransactions {
    public static final String ENDS_LOCK =
            "a session lock ends before the writes that it guards are committed: use pg_advisory_xact_lock, or on MySQL lock the rows with FOR UPDATE and drop GET_LOCK";

    private static final long TURN_NANOS = Duration.ofSeconds(5).toNanos();
    private static final String NOT_COMMITTED = "the work has not committed one of its writes";
    private static final String WRITES_READ_ONLY =
            "a read-only transaction writes: remove the write, or readOnly";

    private static final String UNSEEN_BOUNDARIES =
            "the library cannot see where this store's transactions begin and end: give it Spring's manager for JDBC or JPA, with a class that is not final";

    private static final String FLUSHES_BARE =
            "Hibernate writes an entity that was changed outside a transaction, which it would not do alone: change it in a @Transactional method";

    /** The work whose transactions these are. */
    public enum Owner {
        ENDPOINT,
        /** One transaction, whose first statement may still choose the level. */
        CALLER,
        /** One transaction at a fixed level. */
        WHOLE
    }

    /**
     * What inner transactions have committed. `unclear` counts those that may have written.
     * `changes` is null if no statement can have written.
     */
    public record Commits(int writes, int unclear, Long changes) {}

    private interface Step<T> {
        T run() throws SQLException;
    }

    private final RealTransaction real;
    private final Doubts doubts;
    private final Routing routing;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private final List<Inner> open = new ArrayList<>();

    private Orm orm = Orm.NONE;
    private Thread home; // of the work
    private boolean seesBoundaries;
    private Owner owner; // null until the work starts
    private boolean isOneByNature; // also without the library
    private LevelRules levels;
    private Inner current; // has run the latest statement
    private SqlText routed; // has passed checkRoute() since that statement, or null

    private SQLException broken;
    private boolean isHeld;
    private boolean isClean = true; // known not to have written
    private boolean hasWritten;
    private boolean hasLocked;
    private boolean hasNotified;
    private boolean hasHiddenSetting;
    private boolean hasUnseenStatements;
    private boolean hasBareControl; // savepoints or SET CONSTRAINTS outside a transaction
    private boolean isEnding;
    private boolean isUnlocking; // the statement must run in spite of doubts
    private boolean mayHaveCommitted; // a write since the last restart
    private int committedWrites;
    private int committedUnclear;

    private Locals ofRequest = Locals.NONE; // the settings of bare statements in an open part
    private boolean marksAll;
    private final List<Inner> rolledBack = new ArrayList<>(); // only with `marksAll`
    private int textsThatWrite;

    public InnerTransactions(RealTransaction real, Doubts doubts, Routing routing) {
        this.real = real;
        this.doubts = doubts;
        this.routing = routing;
    }

    /** Returns those of the work that has lent the connection. */
    public static Optional<InnerTransactions> of(Connection connection) {
        try {
            return connection != null && connection.isWrapperFor(InnerTransactions.class)
                    ? Optional.of(connection.unwrap(InnerTransactions.class))
                    : Optional.empty();
        } catch (SQLException closed) {
            return Optional.empty();
        }
    }

    private <T> T locked(Step<T> step) throws SQLException {
        lock.lock();
        try {
            if (broken != null && !isUnlocking) {
                throw new SQLException(
                        broken.getMessage(), broken.getSQLState(), broken.getErrorCode(), broken);
            }
            return step.run();
        } catch (SQLException e) {
            broken = Objects.requireNonNullElse(broken, e);
            throw e;
        } finally {
            lock.unlock();
        }
    }

    private void change(Runnable step) {
        lock.lock();
        try {
            step.run();
            changed.signalAll();
        } finally {
            lock.unlock();
        }
    }

    /**
     * Call it before {@link #start}. A store that does not, or that shows no boundaries, runs all
     * work as one transaction.
     */
    public void attach(Orm sessions, boolean showsBoundaries) {
        orm = sessions;
        seesBoundaries = showsBoundaries;
    }

    public boolean seesBoundaries() {
        return seesBoundaries;
    }

    public Doubts doubts() {
        return doubts;
    }

    /** Returns true if all inner transactions are one also without the library. */
    public boolean isWhole() {
        return owner != Owner.ENDPOINT;
    }

    public boolean isAboveReadCommitted() throws SQLException {
        return Levels.isAboveReadCommitted(levels.realLevel());
    }

    /** Begins the work on this thread. Only a part can declare a level. */
    public void start(Owner work, Isolation declared) throws SQLException {
        start(work, declared, null);
    }

    /** `earlier` are those of the open part's last request, or null. */
    public void start(Owner work, Isolation declared, InnerTransactions earlier)
            throws SQLException {
        if (!seesBoundaries && work == Owner.ENDPOINT && declared == Isolation.DEFAULT) {
            doubts.raise(Kind.STRONGER_LEVEL, UNSEEN_BOUNDARIES);
        }
        home = Thread.currentThread();
        owner = seesBoundaries && declared == Isolation.DEFAULT ? work : Owner.WHOLE;
        isOneByNature = work != Owner.ENDPOINT;
        levels = new LevelRules(real, isWhole(), this::doubt);
        if (earlier != null) {
            continueAfter(earlier);
            levels.checkLevel(declared);
        } else {
            routing.connected();
            if (declared != Isolation.DEFAULT && declared != real.defaultLevel()) {
                restart(declared);
            }
        }
        if (!seesBoundaries) {
            hasLocked = true;
            allowUnseenStatements();
        }
    }

    private void continueAfter(InnerTransactions earlier) {
        if (earlier.hasHiddenSetting) {
            doubt(
                    Kind.UNCLEAR_SETTING,
                    "an earlier request has left a local setting that the library cannot restore: give it a constant name, and set it only locally");
        }
        levels.continueAfter(earlier.levels);
        noteWrite();
        mayHaveCommitted =
                earlier.mayHaveCommitted
                        || earlier.committedWrites > 0
                        || earlier.hasUnseenStatements;
    }

    /**
     * Says that {@link #endRequest} may follow the work. `mayFindNothing` allows {@link
     * #hasOnlyRolledBackReads}.
     */
    public void expectFurtherRequests(boolean mayFindNothing) {
        ofRequest = real.newLocals(doubts, false);
        marksAll = mayFindNothing;
    }

    /** Ends what a COMMIT would end, so that a further request can follow. */
    public void endRequest() throws SQLException {
        locked(() -> {
            Locals last = current == null ? Locals.NONE : current.locals;
            if (current != null && current.mark != null) {
                clarify(current);
            }
            last.end(true);
            ofRequest.end(last == Locals.NONE);
            return null;
        });
    }

    /** Returns true if a transaction was rolled back, and if that has lost nothing. */
    public boolean hasOnlyRolledBackReads() throws SQLException {
        return locked(() -> {
            for (Inner inner : rolledBack) {
                if (!hasOnlyRead(inner)) {
                    return false;
                }
            }
            return !rolledBack.isEmpty() && textsThatWrite == 0;
        });
    }

    /** Returns true if the transaction is known not to have written. It may ask the database. */
    public boolean hasOnlyRead(Inner inner) throws SQLException {
        return locked(() -> {
            boolean isKnown = inner.hasWritten || !inner.isUnclear || clarify(inner);
            return isKnown ? !inner.hasWritten : !hasWrittenAtAll();
        });
    }

    /** Returns true if this request is known to have written. It sends nothing. */
    public boolean hasShownWrite() throws SQLException {
        return locked(() -> textsThatWrite > 0 || committedWrites > 0);
    }

    /** Returns false if no statement can have written. It sends nothing. */
    public boolean mayHaveWritten() {
        lock.lock();
        try {
            return !isClean;
        } finally {
            lock.unlock();
        }
    }

    /** The application has got hold of the driver's own connection. */
    public void allowUnseenStatements() throws SQLException {
        locked(() -> {
            hasUnseenStatements = true;
            isClean = false;
            real.watchWrites();
            return null;
        });
    }

    /** Returns true if a transaction that this thread begins is nested in no other. */
    public boolean wouldBeOutermost() {
        lock.lock();
        try {
            return owner != null && !isEnding && innermostOf(Thread.currentThread()) == null;
        } finally {
            lock.unlock();
        }
    }

    private Inner innermostOf(Thread thread) {
        for (int i = open.size() - 1; i >= 0; i--) {
            if (open.get(i).thread == thread) {
                return open.get(i);
            }
        }
        return null;
    }

    /** Begins a transaction on this thread. It takes the turn with its first statement. */
    public Inner begin(Isolation wanted, boolean isReadOnly) {
        Inner inner = new Inner(false, wanted, isReadOnly);
        if (inner.thread == home && seesBoundaries && !isWhole()) {
            orm.dropBareChanges(false);
            orm.renewSession(true);
        } else if (inner.thread == home && seesBoundaries && isReadOnly) {
            orm.flush(); // earlier changes are no writes of this transaction
        }
        inner.isMisrouted = !routing.isLazy() && leadsElsewhere(true);
        if (inner.thread == home && orm.hasOtherTenant()) {
            throw doubts.fail(Routing.refusal());
        }
        change(() -> open.add(inner));
        return inner;
    }

    /** If this throws, call {@link #rollBack}. */
    public void commit(Inner inner) {
        boolean isHome = inner.thread == home && seesBoundaries;
        if (isHome) {
            orm.beforeCommit();
        }
        change(() -> close(inner, true));
        if (isHome && !isWhole()) {
            orm.renewSession(false);
        }
    }

    /** The caller has rolled back to a savepoint, or fails the work. */
    public void rollBack(Inner inner) {
        change(() -> {
            close(inner, false);
            if (marksAll) {
                rolledBack.add(inner);
            }
        });
    }

    private void close(Inner inner, boolean isCommitted) {
        if (inner.isOpen) {
            open.remove(inner);
            inner.isOpen = false;
            inner.isCommitted = isCommitted;
            committedWrites += isCommitted && inner.hasWritten ? 1 : 0;
            committedUnclear += isCommitted && inner.isUnclear ? 1 : 0;
            mayHaveCommitted |= isCommitted && inner.isUnclear;
        }
    }

    /** Returns the open transaction of a handle, or else that of this thread, or null. */
    private Inner resolve(Inner ofHandle) {
        if (ofHandle != null && ofHandle.isOpen) {
            return ofHandle;
        }
        Inner own = innermostOf(Thread.currentThread());
        return own == null && orm != Orm.NONE ? innermostOf(home) : own;
    }

    /** Takes the modes of SET TRANSACTION. Returns false if the database must judge them. */
    public boolean configure(Inner ofHandle, Isolation wanted, boolean isReadOnly)
            throws SQLException {
        return locked(() -> {
            Inner inner = resolve(ofHandle);
            if (inner == null || (inner.hasStarted && wanted != Isolation.DEFAULT)) {
                return false;
            }
            inner.level = wanted == Isolation.DEFAULT ? inner.level : wanted;
            inner.isReadOnly |= isReadOnly;
            return true;
        });
    }

    /** Returns true if this thread of an endpoint is in no transaction. */
    private boolean isBare() {
        return Thread.currentThread() == home && !isWhole() && wouldBeOutermost();
    }

    /** Call it before the application gets a new statement. `prepared` may be null. */
    public void beforeNewStatement(Inner ofHandle, SqlText prepared) throws SQLException {
        if (prepared != null) {
            checkRoute(ofHandle, prepared);
        }
        if (isBare()) {
            orm.limitSessionsToCall();
        }
    }

    /** A batch may be sent later, when the router has forgotten its database. */
    private void checkRoute(Inner ofHandle, SqlText prepared) throws SQLException {
        if (routing.exists() && prepared.effect() == Effect.WRITES) {
            if (locked(() -> isMisrouted(resolve(ofHandle), true))) {
                throw doubts.fail(Routing.refusal());
            }
            change(() -> routed = prepared);
        }
    }

    private boolean leadsElsewhere(boolean mayProbe) {
        return ((mayProbe || !routing.probes()) && routing.leadsElsewhere())
                || (Thread.currentThread() == home && orm.hasOtherTenant());
    }

    private boolean isMisrouted(Inner inner, boolean mayProbe) {
        if (inner == null || inner.isBare || (routing.isLazy() && !inner.hasStarted)) {
            return !isEnding && leadsElsewhere(mayProbe);
        }
        return inner.isMisrouted;
    }

    /** Admits a statement. Pass the result to {@link #after}, also after an error. */
    public Inner before(Inner ofHandle, SqlText text) throws SQLException {
        lock.lock();
        try {
            isUnlocking = text.has(Trait.UNLOCKS);
            return locked(() -> admit(resolve(ofHandle), text));
        } finally {
            isUnlocking = false;
            lock.unlock();
        }
    }

    public void after(Inner inner) {
        change(() -> {
            inner.running--;
            if (inner.isBare) {
                close(inner, true);
            }
        });
    }

    private void doubt(Kind kind, String text) {
        if (isUnlocking) {
            doubts.note(kind, text);
        } else {
            doubts.raise(kind, text);
        }
    }

    private Inner admit(Inner given, SqlText text) throws SQLException {
        Inner inner = given == null ? new Inner(true, Isolation.DEFAULT, false) : given;
        if (owner == null) {
            throw new SQLException("the work of the branch has not begun", "25000");
        }
        checkWrite(inner, text);
        if (text.effect() == Effect.WRITES && isBare()) {
            if (orm.isFlushing()) {
                doubt(Kind.READ_ONLY, FLUSHES_BARE);
            }
            orm.forgetBareReads();
        }
        if (inner != current && !isEnding) {
            awaitTurn(inner);
            isUnlocking = text.has(Trait.UNLOCKS); // other threads have run meanwhile
            if (inner != current) {
                handOver(inner);
            }
        }
        if (isUnlocking && hasWrittenAtAll()) {
            doubt(Kind.EARLY_UNLOCK, ENDS_LOCK);
        }
        if (!isEnding) {
            levels.checkSnapshot(inner, text);
        }
        record(inner, text);
        inner.running++;
        return inner;
    }

    private void checkWrite(Inner inner, SqlText text) {
        boolean beginsTransaction = !inner.isBare || !isOneByNature;
        boolean mayProbe = beginsTransaction || text.effect().compareTo(Effect.LOCKS) >= 0;
        inner.isMisrouted = isMisrouted(inner, mayProbe && text != routed);
        routed = null;
        if (inner.isMisrouted && text.effect().compareTo(Effect.LOCKS) >= 0) {
            throw doubts.fail(Routing.refusal());
        } else if (inner.isMisrouted && !inner.hasStarted) {
            doubt(
                    Kind.BYPASS,
                    "a router has chosen another database, but the work reads its own: read with REQUIRES_NEW, or from the work's database");
        }
        if (inner.isReadOnly && text.effect() == Effect.WRITES) {
            doubt(Kind.READ_ONLY, WRITES_READ_ONLY);
        }
    }

    private void awaitTurn(Inner next) throws SQLException {
        long deadline = System.nanoTime() + TURN_NANOS;
        for (Inner other = blocker(next); other != null; other = blocker(next)) {
            long left = other.running > 0 ? TURN_NANOS : deadline - System.nanoTime();
            if (other.running == 0 && (other.thread == Thread.currentThread() || left <= 0)) {
                doubt(
                        Kind.OVERLAP,
                        "SQL runs while another transaction of this work has written or locked: end that transaction first");
                return;
            }
            try {
                changed.awaitNanos(left);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new SQLException("the thread was interrupted", "HY008", e);
            }
        }
    }

    private Inner blocker(Inner next) throws SQLException {
        if (current != null && current != next && current.running > 0) {
            return current;
        }
        for (Inner other : open) {
            if (other != next && isWriter(other)) {
                return other;
            }
        }
        return null;
    }

    private boolean isWriter(Inner inner) throws SQLException {
        if (!inner.hasWritten && !inner.keepsTurn && inner.isUnclear && !clarify(inner)) {
            inner.keepsTurn = true;
        }
        return inner.hasWritten || inner.keepsTurn;
    }

    /** Asks whether the current transaction has written. Returns false if nothing can tell. */
    private boolean clarify(Inner inner) throws SQLException {
        if (inner != current || (inner.mark == null && !inner.isFirst)) {
            return false;
        }
        Long mark = inner.mark;
        inner.mark = null;
        inner.isUnclear = false;
        if (mark == null ? hasWrittenAtAll() : real.hasWrittenSince(mark)) {
            inner.hasWritten = true;
            noteWrite();
            if (inner.isMisrouted) {
                throw doubts.fail(Routing.refusal());
            } else if (inner.isReadOnly) {
                doubt(Kind.READ_ONLY, WRITES_READ_ONLY);
            }
        }
        return true;
    }

    /** Finds the writes of stored functions where none may be. */
    private void verify(Inner inner) throws SQLException {
        boolean matters = inner.isMisrouted || inner.isReadOnly;
        if (inner.mark != null ? !inner.isOpen || !inner.keepsTurn : inner.isUnclear && matters) {
            clarify(inner);
        }
    }

    private boolean hasWrittenAtAll() throws SQLException {
        if (!hasWritten && !isClean) {
            if (real.hasWritten()) {
                noteWrite();
            }
            isClean = !hasWritten && !hasUnseenStatements;
            mayHaveCommitted &= hasWritten;
        }
        return hasWritten;
    }

    private void noteWrite() {
        hasWritten = isHeld = true;
        isClean = false;
    }

    private boolean endsSomething(Inner inner) {
        return seesBoundaries && (!inner.isBare || (!isWhole() && !hasBareControl));
    }

    private void handOver(Inner next) throws SQLException {
        Inner last = current;
        if (last != null && last.mark != null) {
            verify(last);
        }
        if (last != null && last.isOpen && !last.hasWritten && !last.keepsTurn) {
            last.locals.suspend();
        }
        boolean hasRestarted = !isHeld && wantsRestart(last, next) && restart(levels.levelOf(next));
        if (last != null) {
            verify(last);
            if (last.hidesSetting && (last.isOpen || (last.isCommitted && !hasRestarted))) {
                doubt(
                        Kind.UNCLEAR_SETTING,
                        "a local setting with a computed name would outlive its transaction: give it a constant name");
            }
            if (!last.isOpen && !hasRestarted) {
                last.locals.end(last.isCommitted && !isClean && !hasBareControl);
            }
        }
        current = next;
        next.isFirst = isClean;
        if (!next.hasStarted && endsSomething(next)) {
            next.locals = real.newLocals(doubts, isOneByNature);
        }
        next.locals.resume();
        levels.checkTurn(next);
    }

    private boolean wantsRestart(Inner last, Inner next) throws SQLException {
        if (isWhole()) {
            return owner == Owner.CALLER && last == null && levels.isStronger(next);
        }
        if (open.stream().anyMatch(other -> other.keepsTurn)) {
            return false;
        }
        Isolation level = levels.realLevel();
        if (levels.levelOf(next) != level) {
            return true;
        } else if (last == null) { // on PostgreSQL the join has taken a snapshot
            return !real.isMysql() && Levels.isAboveReadCommitted(level);
        } else if (Levels.isAboveReadCommitted(level)) {
            return endsSomething(last) || endsSomething(next);
        }
        // Only PostgreSQL's clock and settings outlive a reader at this level.
        return !real.isMysql() && !last.isBare && open.stream().noneMatch(one -> one.hasStarted);
    }

    private boolean restart(Isolation wanted) throws SQLException {
        try {
            if (!real.restart(wanted, isClean)) {
                noteWrite();
                return false;
            }
        } catch (PartFailure rival) {
            throw doubts.fail(rival);
        }
        levels.restarted(wanted);
        mayHaveCommitted = false;
        isClean = true;
        if (hasUnseenStatements) {
            allowUnseenStatements();
        }
        return true;
    }

    private void record(Inner inner, SqlText text) throws SQLException {
        Effect effect = text.effect();
        if (effect != Effect.WRITES
                && !inner.hasWritten
                && !inner.isFirst
                && inner.mark == null
                && needsMark(inner)) {
            inner.mark = real.mark();
        }
        Locals locals =
                isEnding && current != null && ofRequest != Locals.NONE
                        ? current.locals
                        : inner.locals;
        (locals == Locals.NONE ? ofRequest : locals).before(text);
        inner.hasStarted = true;
        if (effect == Effect.WRITES) {
            inner.hasWritten = true;
            textsThatWrite++;
            noteWrite();
        } else if (effect != Effect.NONE) {
            if (!hasWritten) {
                real.watchWrites();
            }
            inner.isUnclear = true;
            isClean = false;
        }
        inner.keepsTurn |= effect == Effect.LOCKS || text.has(Trait.SAVEPOINT);
        hasLocked |= effect == Effect.LOCKS;
        hasHiddenSetting |= text.has(Trait.HIDES_SETTING);
        inner.hidesSetting |= text.has(Trait.HIDES_SETTING) && endsSomething(inner);
        hasNotified |= text.has(Trait.NOTIFIES);
        hasBareControl |=
                inner.isBare && (text.has(Trait.SAVEPOINT) || text.has(Trait.CONSTRAINTS));
        // A restart would commit a SET for the session, and a rollback would undo its RESET.
        isHeld |= text.has(Trait.CHANGES_SESSION);
        isHeld |=
                hasLocked
                        || hasBareControl
                        || (!endsSomething(inner) && text.settings().containsValue(true));
    }

    /** A mark costs round trips, so only a transaction that may be asked gets one. */
    private boolean needsMark(Inner inner) {
        if (isEnding || inner.keepsTurn) {
            return false;
        }
        return inner.isMisrouted
                || (!inner.isBare
                        && (marksAll
                                || inner.isReadOnly
                                || orm == Orm.NONE
                                || inner.thread != home));
    }

    /** The latest statement has taken a lock that its text does not show. */
    public void noteLock() {
        change(() -> {
            hasLocked = isHeld = true;
            Optional.ofNullable(resolve(null)).ifPresent(inner -> inner.keepsTurn = true);
        });
    }

    public Commits commits() throws SQLException {
        return locked(
                () -> new Commits(committedWrites, committedUnclear, isClean ? null : changes()));
    }

    /** The work may go on although a failed statement or an open stream prevents an answer. */
    private Long changes() {
        try {
            return real.changes();
        } catch (SQLException failed) {
            return -1L;
        }
    }

    /**
     * Returns true if another connection would miss a write that is committed when the work runs
     * alone. It may ask the database.
     */
    public boolean hidesWrite() throws SQLException {
        lock.lock();
        try {
            if (isEnding || committedWrites > 0) {
                return committedWrites > 0;
            }
            return locked(() -> (mayHaveCommitted || hasUnseenStatements) && hasWrittenAtAll());
        } finally {
            lock.unlock();
        }
    }

    public boolean hasCommittedWriteSince(Commits then) throws SQLException {
        return locked(() ->
                committedWrites > then.writes
                        || (committedUnclear > then.unclear
                                && (then.changes == null
                                        ? hasWrittenAtAll()
                                        : !then.changes.equals(changes()))));
    }

    /** Returns true if the work has written. It asks the database unless a text has shown that. */
    public boolean hasWritten() throws SQLException {
        return locked(this::hasWrittenAtAll);
    }

    /** Does the same after a flush, on the thread of the work. */
    public boolean flushAndAskForWrites() throws SQLException {
        if (isBare()) {
            orm.dropBareChanges(true);
        }
        orm.flush();
        return hasWritten();
    }

    /** The work may go on although a failed statement or an open stream prevents an answer. */
    public boolean hasWrittenOrCannotTell() {
        lock.lock();
        try {
            return hasWrittenAtAll();
        } catch (SQLException failed) {
            return true;
        } finally {
            lock.unlock();
        }
    }

    public boolean hasLocked() {
        return hasLocked;
    }

    public boolean hasNotified() {
        return hasNotified;
    }

    /** The last flush follows. It keeps the settings of the last transaction. */
    public void endWork() throws SQLException {
        if (isBare()) {
            orm.dropBareChanges(true);
        }
        locked(() -> {
            if (current != null && (current.isMisrouted || current.isReadOnly)) {
                verify(current);
            }
            if (current != null && current.isOpen && current.isUnclear) {
                clarify(current);
            }
            if (open.stream().anyMatch(inner -> inner.hasWritten)) {
                doubts.fail(new PartFailure(Code.PART_FAILED, NOT_COMMITTED));
            }
            open.clear();
            isEnding = true;
            changed.signalAll();
            return null;
        });
    }
}
