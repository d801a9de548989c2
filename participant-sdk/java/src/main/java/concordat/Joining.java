package concordat;

import concordat.internal.client.Coordination;
import concordat.internal.inner.Levels;
import concordat.internal.joining.JoinedStore;
import concordat.internal.participant.Database;
import concordat.internal.participant.GuardedConnection;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.Scopes;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Opens joined transactions, and lets endpoints join those of their callers. {@link
 * Participants#joining} returns it for a service with a database, and {@link Client#joining} for
 * one without. In Spring Boot it is a bean. Thread-safe.
 */
public final class Joining {
    private static final String NESTED = "a nested transaction";

    /** Work in a transaction that it neither commits nor rolls back. */
    @FunctionalInterface
    public interface Work<T, E extends Exception> {
        /** Does the work. The connection is null in a service without a database. */
        T run(Connection connection) throws E;
    }

    private final String service; // or null
    private final Participants participants; // null without a database
    private final JoinedStore store; // null without a database
    private final Doubts doubts;
    private final AtomicReference<Coordination> coordinators;
    private volatile String unavailability; // or null

    Joining(
            String service,
            Coordination group,
            Participants participants,
            JoinedStore store,
            Doubts doubts) {
        if (service == null ? store != null : !Part.SERVICE_NAME.matcher(service).matches()) {
            throw new IllegalArgumentException(
                    "the name \"" + service + "\" does not match " + Part.SERVICE_NAME);
        }
        this.service = service;
        this.participants = participants;
        this.store = store;
        this.doubts = doubts;
        this.coordinators = new AtomicReference<>(group);
    }

    /**
     * Lists the endpoints that join, for example `/debit`, `POST /accounts/{id}/debit` or
     * `/stock/**`.
     *
     * @throws IllegalArgumentException an entry has another form
     */
    public Endpoints endpoints(String... entries) {
        return new Endpoints(this, List.of()).with(entries, false, Isolation.DEFAULT);
    }

    /**
     * Sets how many threads the HTTP server has. Joined work may take half of them, because votes
     * arrive at the same server. The default is 200.
     */
    public void setServerThreads(int number) {
        if (store != null) {
            store.setServerThreads(number);
        }
    }

    /**
     * Refuses all further joined work with this reason. Listed endpoints answer joined requests
     * with 503, and {@link #transaction} throws {@link NotBegun}. Other requests work as usual.
     */
    public void refuse(String reason) {
        unavailability = Objects.requireNonNull(reason);
    }

    /** Runs {@link #transaction(String, TransactionOptions, Work)} with the default options. */
    public <T, E extends Exception> T transaction(String name, Work<T, E> work) throws E {
        return transaction(name, TransactionOptions.DEFAULT, work);
    }

    /**
     * Runs the work and the endpoints that it calls as one transaction, and returns the work's
     * value after the commit. Each exception of the work aborts, and passes unchanged. Inside a
     * joined transaction the work becomes part of that one.
     *
     * @param name tells operators what the work does
     * @throws Aborted the transaction has no effect
     * @throws OutcomeUnknown it may have been committed
     * @throws NotBegun the work has not run
     * @throws IllegalStateException the thread is in a local transaction, which cannot become part
     *     of this one
     */
    public <T, E extends Exception> T transaction(
            String name, TransactionOptions options, Work<T, E> work) throws E {
        return transaction(name, options, Isolation.DEFAULT, work);
    }

    /** Does the same as {@link #transaction(String, TransactionOptions, Work)} at this level. */
    public <T, E extends Exception> T transaction(
            String name, TransactionOptions options, Isolation level, Work<T, E> work) throws E {
        Scopes.Scope scope = Scopes.current();
        if (scope instanceof Part part) {
            return nest(
                    part,
                    level == Isolation.DEFAULT || store == null
                            ? work
                            : connection -> inPart(connection, level, false, work));
        }
        if (!(scope instanceof Scopes.Outside)
                && store != null
                && store.worker().events().isInTransaction()) {
            throw new IllegalStateException(
                    name
                            + " was called in a local transaction, which would commit separately: "
                            + "open the joined transaction first, or call it in TransactionContext.runOutside()");
        }
        AtomicInteger open =
                scope instanceof Scopes.Unjoined endpoint
                        ? endpoint.transactions()
                        : new AtomicInteger();
        AtomicReference<T> value = new AtomicReference<>();
        Part part =
                newPart(
                        coordinators.get().newXid(),
                        new Part.Origin(name, Part.Access.WRITE, level, header -> null));
        open.incrementAndGet();
        try {
            runCaller(part, options, connection -> value.set(work.run(connection)));
            return value.get();
        } catch (PartFailure failure) {
            throw aborted(part.xid(), failure);
        } catch (Exception thrown) {
            throw Failure.<E>rethrow(thrown);
        } finally {
            open.decrementAndGet();
        }
    }

    /**
     * Runs the SQL of a handler: in the joined transaction if there is one, and otherwise in a
     * local transaction. An exception rolls either back, even if the handler catches it.
     *
     * @throws SQLException the local transaction could not begin or commit
     * @throws IllegalStateException the service has no database
     */
    public <T, E extends Exception> T withConnection(Work<T, E> work) throws E, SQLException {
        return withConnection(Isolation.DEFAULT, work);
    }

    /**
     * Does the same as {@link #withConnection(Work)} at this level. Inside another transaction of a
     * framework, that one's level counts.
     */
    public <T, E extends Exception> T withConnection(Isolation level, Work<T, E> work)
            throws E, SQLException {
        if (store == null) {
            throw new IllegalStateException(
                    "this service has no database: use Participants.joining()");
        } else if (Scopes.current() instanceof Part part) {
            return nest(
                    part,
                    connection ->
                            inPart(
                                    connection,
                                    level,
                                    store.worker().store() instanceof Database,
                                    work));
        }
        AtomicReference<T> value = new AtomicReference<>();
        Events events = store.worker().events();
        Events.Effect effect = connection -> value.set(work.run(connection));
        try {
            if (!events.join(
                    (connection, flush) -> inOpenTransaction(connection, flush, level, effect))) {
                store.worker()
                        .store()
                        .run(
                                false,
                                (connection, flush) -> {
                                    if (level != Isolation.DEFAULT) {
                                        Database.execute(
                                                connection, "SET TRANSACTION " + Levels.sql(level));
                                    }
                                    events.runIntact(connection, flush, effect);
                                });
            }
        } catch (Exception thrown) {
            throw Failure.<E>rethrow(thrown);
        }
        return value.get();
    }

    /**
     * `nestsApart`: alone, a nested call would take a second connection, as it does without a
     * framework.
     */
    private static <T, E extends Exception> T inPart(
            Connection connection, Isolation level, boolean nestsApart, Work<T, E> work) throws E {
        try {
            GuardedConnection guard = GuardedConnection.of(connection).orElseThrow();
            boolean isSeparate = nestsApart || guard.inners().wouldBeOutermost();
            return isSeparate ? guard.transact(level, false, work) : work.run(connection);
        } catch (Exception thrown) {
            throw Failure.<E>rethrow(thrown);
        }
    }

    private void inOpenTransaction(
            Connection connection, Runnable flush, Isolation level, Events.Effect effect)
            throws Exception {
        Events events = store.worker().events();
        Optional<GuardedConnection> guard = GuardedConnection.of(connection);
        if (guard.isEmpty() || !guard.get().inners().wouldBeOutermost()) {
            events.runIntact(connection, flush, effect);
            return;
        }
        boolean isPlain = store.worker().store() instanceof Database;
        guard.get()
                .transact(
                        level,
                        isPlain,
                        own -> {
                            if (isPlain) {
                                effect.run(own);
                            } else {
                                events.runIntact(own, flush, effect);
                            }
                            return null;
                        });
    }

    private static <T, E extends Exception> T nest(Part part, Work<T, E> work) throws E {
        if (!part.begin(NESTED)) {
            throw new IllegalStateException(
                    "the work of " + part.xid() + " has ended: it must wait for its tasks");
        }
        try {
            T value = work.run(part.connection());
            part.finish(NESTED, null);
            return value;
        } catch (Throwable thrown) {
            part.finish(NESTED, "has failed: " + Failure.of(thrown).reason());
            throw thrown;
        }
    }

    private void runCaller(Part part, TransactionOptions options, Events.Effect work)
            throws Exception {
        if (unavailability != null) {
            throw new NotBegun(part.xid(), unavailability);
        }
        Coordination group = coordinators.get();
        group.open(part.xid(), options.opening());
        AtomicBoolean isCommitSent = new AtomicBoolean();
        try {
            run(
                    part,
                    work,
                    () -> {
                        if (Thread.currentThread().isInterrupted()) {
                            throw new Aborted(part.xid(), "the thread was interrupted", false);
                        }
                        isCommitSent.set(true);
                        group.commit(part.xid(), part.receipts());
                    });
        } finally {
            if (!isCommitSent.get()) {
                group.abort(part.xid());
            }
        }
    }

    /** Throws the work's own exception, or {@link PartFailure}. */
    void runCallee(Part part, Events.Effect work) throws Exception {
        if (unavailability != null) {
            throw new PartFailure(PartFailure.Code.UNAVAILABLE, unavailability);
        }
        run(part, work, null);
    }

    private void run(Part part, Events.Effect work, Runnable commit) throws Exception {
        if (store != null) {
            store.run(coordinators.get(), part, work, commit);
            return;
        }
        try {
            TransactionContext.runWithin(part, () -> work.run(null));
        } finally {
            part.end();
        }
        part.checkCalls();
        if (commit != null) {
            commit.run();
        }
    }

    Part newPart(String xid, Part.Origin origin) {
        return new Part(xid, service, origin, doubts.ofNewWork());
    }

    Participants participants() {
        return participants;
    }

    /** Returns the coordinators that it replaces. */
    Coordination coordinateBy(Coordination others) {
        return coordinators.getAndSet(others);
    }

    private static Aborted aborted(String xid, PartFailure failure) {
        Aborted aborted = new Aborted(xid, failure.getMessage(), Failure.of(failure).isConflict());
        aborted.initCause(failure.getCause());
        return aborted;
    }
}
