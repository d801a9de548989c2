package concordat.internal.joining;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Events;
import concordat.Isolation;
import concordat.OutcomeUnknown;
import concordat.TransactionException;
import concordat.Transactions;
import concordat.Transactions.Outcome;
import concordat.internal.adapters.PoolWait;
import concordat.internal.client.Decisions;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.InnerTransactions.Owner;
import concordat.internal.inner.Routing;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.DatabaseNames;
import concordat.internal.participant.Hooks;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.participant.WorkTransaction.Need;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;
import concordat.internal.shared.Scopes;
import concordat.internal.shared.Ticket;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.Callable;

import javax.sql.DataSource;

/**
 * The work of one request or caller in one database: it joins or continues, works, and adds the
 * step. Then it prepares, or stays open. docs/internals/joining.md has the order.
 */
final class JoinedWork implements Attempt.Steps {
    enum Role {
        CALLER,
        CALLEE,
        /** A block of another service, inside the work of a caller or callee. */
        BLOCK,
        /** A further database that has joined at its pool. */
        SECOND_OF_CALLER,
        SECOND_OF_CALLEE;

        boolean isMain() {
            return this == CALLER || this == CALLEE;
        }

        boolean isOfCaller() {
            return this == CALLER || this == SECOND_OF_CALLER;
        }
    }

    private final Member member;
    private final JoinedStore store;
    private final Part part;
    private final Role role;
    private final Part.Access access;
    private final DataSource pool;
    private final boolean isContinued;
    private final boolean isLazy;
    private final Seat seat;
    private final WorkTransaction transaction;
    private final Loan loan; // or null
    private final Attempt attempt;
    private final Lending.Lender outerLender = Lending.current();
    private Events.Effect work;
    private Connection begun; // null unless begin() has run
    private Scopes.Scope outer;
    private Throwable thrownByWork;
    private boolean mayStayOpen;
    private volatile boolean isDeferred; // the first use joins
    private volatile boolean isOver;
    private volatile PartFailure unopened; // why the first use has failed, or null
    private boolean isDiscarded;
    private OpenPart open; // or null
    private Ticket ticket; // or null
    private ObjectNode step; // null if the work needs none
    private JsonNode added; // the answer to the step
    private boolean isPrepared;
    private Runnable commitInSession; // or null
    private boolean isCommitted;

    /**
     * Admits the work, or throws {@link PartFailure}. One of the methods that run it must follow.
     * With `isPooled` no framework encloses the work.
     */
    JoinedWork(Member member, Part part, Role role, boolean isPooled) {
        this.member = member;
        this.store = member.store();
        this.part = part;
        this.role = role;
        // The independent endpoint is another service's, because this one can have none.
        this.access =
                part.access() == Part.Access.INDEPENDENT && member.openParts().areAllowed()
                        ? Part.Access.WRITE
                        : part.access();
        this.pool = isPooled ? store.physicalPool() : store.pool();
        open = role == Role.CALLER ? null : member.openParts().takeTurn(part);
        isContinued = open != null;
        mayStayOpen =
                isContinued
                        || (!role.isOfCaller()
                                && part.acceptsTickets()
                                && member.openParts().areAllowed()
                                && (isPooled || store.canLend()));
        isLazy =
                !isContinued
                        && (isPooled ? role.isMain() : role == Role.CALLER && store.canBeLazy());
        Routing routing =
                isContinued ? open.routing() : isPooled ? new Routing(null) : store.newRouting();
        seat = isContinued ? open.seat() : newSeat(isPooled);
        transaction = seat.transaction();
        loan = seat.loan();
        attempt =
                store.worker()
                        .newAttempt(
                                part.asCall(member.name()), transaction, part.doubts(), routing);
        attempt.setCaller(part.callerHooks());
        if (isContinued) {
            open.admit(attempt);
        }
    }

    private Seat newSeat(boolean isPooled) {
        boolean isKept = mayStayOpen || isPooled;
        Loan lent = isKept || isLazy ? new Loan(pool, isKept, isLazy ? this::newLazy : null) : null;
        Seat taken = new Seat(store, part.xid(), store.newTransaction(), lent);
        try {
            if (!isLazy) {
                taken.takePlace(role.isOfCaller());
            }
            // A stop refuses only new requests of other services. Callers and further databases
            // belong to work that the application is still finishing.
            if (role == Role.CALLEE && !part.isFurther()) {
                store.checkRunning();
            }
            return taken;
        } catch (RuntimeException | Error refused) {
            taken.leave(() -> {});
            throw refused;
        }
    }

    Attempt attempt() {
        return attempt;
    }

    /**
     * Runs the work until its vote or its ticket. It throws the work's own exception, or {@link
     * PartFailure}.
     */
    void run(Transactions framework, Events.Effect effect) throws Exception {
        work = effect;
        if (loan != null && begun == null) {
            loan.beginRequest();
        }
        attempt.run(framework, true, this);
        settle(attempt.hasSucceeded());
        addReceipt();
    }

    /**
     * Runs a caller's work in a session that outlives it. Such a session keeps its connection
     * anyway. So the framework's transaction, which is empty after the prepare, stays open during
     * `commit`, and then ends with the same outcome.
     */
    void commitIn(Transactions session, Events.Effect effect, Runnable commit) throws Exception {
        work = effect;
        commitInSession = commit;
        if (loan != null) {
            loan.beginRequest();
        }
        attempt.run(session, false, this);
        settle(isCommitted);
    }

    /** Begins the work in the middle of other work. {@link #finish} follows, unless this throws. */
    Connection begin() {
        try {
            loan.beginRequest();
            begun = loan.lend(pool, () -> PoolWait.connect(pool));
            Connection guarded = attempt.begin(begun, this);
            if (guarded == null) {
                throw PartFailure.alreadyJoined(member.name());
            }
            part.addConnection(store, guarded);
            return guarded;
        } catch (Exception | Error thrown) {
            if (begun != null) {
                transaction.abandon(begun);
            }
            release(false, null);
            throw unavailable(thrown);
        }
    }

    /** Ends what {@link #begin} has begun. It rolls back and throws unless `hasSucceeded`. */
    void finish(boolean hasSucceeded) throws Exception {
        run(
                (isPrepared, body) -> body.run(begun, () -> {}),
                guarded -> {
                    if (!hasSucceeded) {
                        throw new Declined();
                    }
                });
    }

    private LazyConnection newLazy(Lending.Source source) {
        Lending.Source unlent = () -> Lending.bypass(source);
        return new LazyConnection(
                () ->
                        hasEnded()
                                ? unlent.get()
                                : opening(() -> {
                                    seat.takePlace(role.isOfCaller());
                                    return PoolWait.connect(unlent);
                                }),
                store.hasAutoCommit(),
                connection ->
                        hasEnded() || !isDeferred ? null : opening(() -> joinLate(connection)));
    }

    /**
     * A framework may first use the connection while it ends its own transaction. The connection
     * must not join then: nothing would end that branch, and on MySQL it would return to the pool
     * inside an XA transaction.
     */
    private boolean hasEnded() {
        return isOver || attempt.hasSucceeded() || attempt.failure().isPresent();
    }

    /** The work may catch the exception, so this fails it for good. */
    private <T> T opening(Callable<T> action) {
        try {
            if (unopened != null) {
                throw unopened;
            }
            return action.call();
        } catch (Exception thrown) {
            unopened = unavailable(thrown);
            throw part.doubts().fail(unopened);
        }
    }

    private static PartFailure unavailable(Throwable thrown) {
        return thrown instanceof PartFailure own
                ? own
                : new PartFailure(Code.UNAVAILABLE, Failure.of(thrown).reason(), thrown);
    }

    private Void joinLate(Connection connection) throws SQLException {
        try {
            if (!join(connection)) {
                throw PartFailure.alreadyJoined(member.name());
            }
            return null;
        } catch (SQLException | RuntimeException e) {
            transaction.abandon(connection);
            throw e;
        }
    }

    @Override
    public Lending.Lender lender() {
        return loan;
    }

    @Override
    public boolean isUnused() {
        return isDeferred && loan.isUnused();
    }

    @Override
    public void beforeUse() throws SQLException {
        if (isDeferred) {
            loan.connect();
        }
    }

    @Override
    public boolean claim(Connection connection) throws SQLException {
        boolean isLent = loan != null && loan.isBehind(connection);
        if (isContinued && !isLent) {
            throw Routing.refusal();
        } else if (isContinued) {
            part.databases().add(DatabaseNames.of(connection));
            return true;
        } else if (loan != null && !isLent && commitInSession == null) {
            store.noteMissedLoan();
            mayStayOpen = false;
        }
        isDeferred = isLent && loan.isUnused();
        if (!isDeferred) {
            seat.takePlace(role.isOfCaller());
        }
        return isDeferred || join(connection);
    }

    private boolean join(Connection connection) throws SQLException {
        part.databases().add(DatabaseNames.of(connection));
        JsonNode opened = transaction.join(connection, attempt.call(), access);
        if (opened != null && opened.path("misses_write").asBoolean()) {
            part.doubts()
                    .note(
                            Kind.UNSEEN_WRITE,
                            "an independent request of this transaction has written, and this request cannot see its rows: read before that request, or in it");
            part.doubts().check();
        }
        return opened != null;
    }

    @Override
    public void start(InnerTransactions inners) throws SQLException {
        Isolation level = role == Role.BLOCK ? Isolation.DEFAULT : part.level();
        if (level != Isolation.DEFAULT || !inners.seesBoundaries()) {
            beforeUse();
        }
        if (mayStayOpen) {
            inners.expectFurtherRequests(isContinued && access == Part.Access.READ);
        }
        inners.start(
                role.isOfCaller() ? Owner.CALLER : Owner.ENDPOINT,
                level,
                isContinued ? open.latest() : null);
    }

    @Override
    public void work(Connection guarded) throws Exception {
        part.addConnection(store, guarded);
        if (role.isMain()) {
            part.setConnection(guarded);
        }
        outer = Scopes.enter(part);
        Lending.Lender own = Lending.enter(role == Role.BLOCK ? outerLender : null);
        try {
            work.run(guarded);
        } catch (Throwable thrown) {
            thrownByWork = thrown;
            throw thrown;
        } finally {
            Lending.enter(own);
        }
    }

    /** The exception behind a 404 marks Spring's transaction, although it has lost nothing. */
    @Override
    public void flush(Runnable framework) throws SQLException {
        isDiscarded =
                isContinued
                        && part.findsNothing()
                        && !attempt.hasHooks()
                        && attempt.inners().hasOnlyRolledBackReads();
        if (!isDiscarded) {
            framework.run();
        }
    }

    @Override
    public void afterWork() {
        if (role.isMain()) {
            part.end();
        }
        part.removeConnection(store);
        Scopes.enter(outer);
    }

    @Override
    public void end(Connection connection) throws SQLException {
        if (role.isMain()) {
            part.checkCalls();
        }
        if (isContinued) {
            transaction.leaveFurther(connection, part);
            if (attempt.hasHooks() || attempt.inners().hasShownWrite()) {
                part.noteEffect();
            }
        } else if (!isUnused() || attempt.hasHooks()) {
            beforeUse();
            leave(connection);
        }
        if (role.isMain() && part.onlyRedirects()) {
            throw new Declined();
        } else if (open != null) {
            attempt.inners().endRequest();
            transaction.limitIdleTime(connection, open.remaining());
            ticket = open.nextTicket();
        }
        if (commitInSession != null) {
            connection.rollback(); // a part without a step still has its guard and its lock
            addReceipt();
            commitInSession.run();
            isCommitted = true;
        }
    }

    private void leave(Connection connection) throws SQLException {
        Need need = transaction.leaveJoined(connection, part, attempt.inners(), attempt.hasHooks());
        if (need == Need.NOTHING) {
            transaction.abandon(connection);
            return;
        } else if (attempt.routing().hidesWork()) {
            throw Routing.refusal();
        }
        part.noteEffect();
        boolean staysOpen =
                mayStayOpen
                        && (need == Need.ROWS || access != Part.Access.READ)
                        && store.canKeep(loan);
        step = part.newStep(member.name());
        if (role == Role.CALLER) {
            Decisions.withCounts(step, part.tickets());
        }
        added = member.coordinators().addStep(part, step, staysOpen);
        attempt.setNumber(added.path("branch").asInt());
        if (staysOpen && added.path("part").isObject()) {
            open = new OpenPart(member.asOwner(), part, step, added, seat, attempt);
            return;
        } else if (!transaction.prepareJoined(connection, attempt.call())) {
            throw new PartFailure(Code.TRANSACTION_CLOSED, "the transaction is aborted");
        }
        isPrepared = true;
        store.notePrepared(member.coordinators(), attempt);
    }

    /** Waits until the coordinators have the vote of a prepared part. */
    private void addReceipt() {
        if (open != null) {
            part.addTickets(List.of(ticket));
            part.addReceipts(List.of(ticket.id()));
            part.noteStep();
        } else if (step != null) {
            part.noteStep();
            store.vote(member.coordinators(), part, step, attempt, added.path("prepare"));
            part.addReceipts(List.of(step.path("name").asText()));
        }
    }

    /**
     * A part that fails gives no receipt. So it aborts, even if a lost connection has left it
     * prepared.
     */
    private void release(boolean hasSucceeded, Throwable thrown) {
        isOver = true;
        if (loan != null) {
            loan.endRequest();
        }
        Hooks hooks = store.worker().hooks();
        if (hasSucceeded && (open == null ? !isPrepared : isDiscarded)) {
            attempt.outcome().askWith(() -> member.coordinators().outcomeOf(part.xid()));
        }
        if (open != null) {
            if (isDiscarded) {
                hooks.complete(attempt, Outcome.ABORTED);
            } else {
                open.absorb(attempt);
            }
            if (hasSucceeded) {
                open.endTurn(attempt);
            } else {
                open.failTurn();
            }
        } else if (isPrepared && (commitInSession == null || thrown instanceof OutcomeUnknown)) {
            if (attempt.hasHooks() || attempt.hasEvictions()) {
                // The decision may go to another replica, and then only the database shows it.
                attempt.offerToCaller(() -> hooks.poll(store.worker().dialects(), attempt));
            }
            seat.leave(() -> hooks.keep(attempt, true));
        } else {
            seat.leave(() ->
                    hooks.complete(attempt, hasSucceeded ? Outcome.COMMITTED : Outcome.ABORTED));
        }
    }

    private void settle(boolean hasSucceeded) throws Exception {
        Throwable thrown = attempt.failure().map(Failure::thrown).orElse(null);
        release(hasSucceeded, thrown);
        if (hasSucceeded) {
            return;
        } else if (unopened != null) {
            throw unopened;
        } else if (thrown == null) {
            throw PartFailure.alreadyJoined(member.name());
        } else if (thrown == thrownByWork
                || thrown instanceof PartFailure
                || thrown instanceof Declined
                || isVerdict(thrown)) {
            throw Failure.<Exception>rethrow(thrown);
        }
        boolean isUnavailable = attempt.later().isPresent() || attempt.hasUnknownEffect();
        throw new PartFailure(
                isUnavailable ? Code.UNAVAILABLE : Code.PART_FAILED,
                Failure.of(thrown).reason(),
                thrown);
    }

    private boolean isVerdict(Throwable thrown) {
        return thrown instanceof TransactionException verdict && verdict.xid().equals(part.xid());
    }
}
