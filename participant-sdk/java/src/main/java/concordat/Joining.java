package concordat;

import concordat.internal.adapters.Pools;
import concordat.internal.adapters.Routers;
import concordat.internal.client.Coordination;
import concordat.internal.events.Outages;
import concordat.internal.inner.Levels;
import concordat.internal.joining.EndpointPattern.Option;
import concordat.internal.joining.Forwarder;
import concordat.internal.joining.JoinedStore;
import concordat.internal.joining.Member;
import concordat.internal.joining.OpenParts;
import concordat.internal.joining.PartRunner;
import concordat.internal.participant.Database;
import concordat.internal.participant.GuardedConnection;
import concordat.internal.participant.OtherConnection;
import concordat.internal.shared.CallerHooks;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.Scopes;
import concordat.internal.shared.Ticket;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import java.util.stream.Stream;

import javax.sql.DataSource;

/**
 * Opens joined transactions, and lets endpoints join those of their callers. {@link
 * Participants#joining} returns it for a service with a database, and {@link Client#joining} for
 * one without. In Spring Boot it is a bean. Thread-safe.
 *
 * <p>Joining is beta: see docs/reference/stability.md.
 */
public final class Joining {
    private static final String NESTED = "a nested transaction";
    private static final String WOULD_STAY =
            "this transaction would stay if the transaction around it aborts: "
                    + "begin it in TransactionContext.callOutside()";
    private static final String NO_DATABASE =
            "this service has no database: use Participants.joining()";

    /** Work in a transaction that it neither commits nor rolls back. */
    @FunctionalInterface
    public interface Work<T, E extends Exception> {
        /** Does the work. The connection is null in a service without a database. */
        T run(Connection connection) throws E;
    }

    /** What a service with a database provides. `participants` is its {@link Participants}. */
    record Host(
            Object participants,
            JoinedStore store,
            OpenParts openParts,
            Supplier<Forwarder> forwarder,
            BiFunction<String, DataSource, Joining> addDatabase) {}

    private final String service; // or null
    private final Host host; // null without a database
    private final JoinedStore store; // null without a database
    private final Doubts doubts;
    private final AtomicReference<Coordination> coordinators;
    private final List<Joining> seconds = new CopyOnWriteArrayList<>();
    private volatile String unavailability; // or null

    Joining(String service, Coordination group, Host host, Doubts doubts) {
        if (service == null ? host != null : !Part.SERVICE_NAME.matcher(service).matches()) {
            throw new IllegalArgumentException(
                    "the name \"" + service + "\" does not match " + Part.SERVICE_NAME);
        }
        this.service = service;
        this.host = host;
        this.store = host == null ? null : host.store;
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
        return new Endpoints(new Callee(), List.of()).with(entries, Option.NONE, Isolation.DEFAULT);
    }

    /**
     * Lets joined work write to a further database, which takes part under this name and with the
     * service's options. The first connection that the work's thread takes from it, also through a
     * router, begins its part. All pools or their router must be DataSource beans or {@link
     * JoiningDataSource}s. Call it before start(). The service starts and stops the new
     * participant.
     *
     * @return the new participant, whose {@link #withConnection} uses that database
     * @throws IllegalArgumentException the name is invalid, or it or the pool is taken
     * @throws IllegalStateException the service has no database, or the library cannot tell which
     */
    public Joining addDatabase(String name, DataSource pool) {
        if (store == null) {
            throw new IllegalStateException(NO_DATABASE);
        }
        DataSource physical = Routers.usualTarget(pool);
        for (Joining one : Stream.concat(Stream.of(this), seconds.stream()).toList()) {
            if (one.service.equals(name) || Pools.areSame(one.store.physicalPool(), physical)) {
                throw new IllegalArgumentException(
                        name
                                + " has the name or the pool of "
                                + one.service
                                + ": each database needs its own");
            }
        }
        Joining second = host.addDatabase.apply(name, pool);
        seconds.add(second);
        return second;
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
     * joined transaction the work becomes part of that one, also if this service has another
     * database.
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
                    false,
                    level == Isolation.DEFAULT || store == null
                            ? work
                            : connection -> inPart(connection, level, false, work));
        }
        String xid = coordinators.get().newXid();
        checkNotNested(xid);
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
        Part part = newPart(xid, new Part.Origin(name, Part.Access.WRITE, level, header -> null));
        part.acceptTickets(List.of());
        part.setCallerHooks(new CallerHooks());
        open.incrementAndGet();
        try {
            runCaller(part, options, connection -> value.set(work.run(connection)));
            return value.get();
        } catch (Exception thrown) {
            Exception shown =
                    thrown instanceof PartFailure failure ? aborted(part.xid(), failure) : thrown;
            throw Failure.<E>rethrow(part.hasUnavailableCallee() ? Outages.mark(shown) : shown);
        } finally {
            open.decrementAndGet();
            part.callerHooks().run();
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
            throw new IllegalStateException(NO_DATABASE);
        } else if (Scopes.current() instanceof Part part) {
            return nest(
                    part,
                    true,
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
            return isSeparate ? guard.transact(level, false, work::run) : work.run(connection);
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

    /** With `isRouted` the work gets the database that a router has chosen. */
    private <T, E extends Exception> T nest(Part part, boolean isRouted, Work<T, E> work) throws E {
        if (!part.begin(NESTED)) {
            throw new IllegalStateException(
                    "the work of " + part.xid() + " has ended: it must wait for its tasks");
        }
        try {
            T value = inOwnDatabase(part, isRouted, work);
            part.finish(NESTED, null);
            return value;
        } catch (Throwable thrown) {
            part.finish(NESTED, "has failed: " + Failure.of(thrown).reason());
            throw thrown;
        }
    }

    private <T, E extends Exception> T inOwnDatabase(Part part, boolean isRouted, Work<T, E> work)
            throws E {
        if (store == null) {
            return work.run(part.connection());
        }
        Connection own = isRouted ? null : connectionIn(part);
        if (own == null && part.pooled() != null) {
            own = part.pooled().connectionOf(store);
        }
        own = own == null ? connectionIn(part) : own;
        if (own != null) {
            return work.run(own);
        } else if (unavailability != null) {
            throw part.doubts().fail(new PartFailure(PartFailure.Code.UNAVAILABLE, unavailability));
        }
        AtomicReference<T> value = new AtomicReference<>();
        try {
            PartRunner.runBlock(
                    memberOf(part), part, connection -> value.set(work.run(connection)));
        } catch (Exception thrown) {
            throw Failure.<E>rethrow(thrown);
        }
        return value.get();
    }

    /** Returns null unless the work is using this service's database. */
    private Connection connectionIn(Part part) {
        Map<Object, Connection> open = part.connections();
        return open.containsKey(store)
                ? open.get(store)
                : open.keySet().stream()
                        .filter(other -> store.hasDatabaseOf((JoinedStore) other))
                        .map(open::get)
                        .findFirst()
                        .orElse(null);
    }

    private Member memberOf(Part part) {
        Coordination group =
                part.rehearsal() instanceof Coordination played ? played : coordinators.get();
        group.expect(service, host.participants);
        return new Member(service, store, host.openParts, group);
    }

    private void runCaller(Part part, TransactionOptions options, Events.Effect work)
            throws Exception {
        if (unavailability != null) {
            throw Outages.mark(new NotBegun(part.xid(), unavailability));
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
                        group.commit(part.xid(), part.receipts(), part.tickets());
                    });
        } finally {
            if (!isCommitSent.get()) {
                group.abort(part.xid());
            }
        }
    }

    private void run(Part part, Events.Effect work, Runnable commit) throws Exception {
        if (store != null) {
            PartRunner.run(
                    memberOf(part),
                    seconds.stream().map(one -> one.memberOf(part)).toList(),
                    part,
                    work,
                    commit);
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

    private Part newPart(String xid, Part.Origin origin) {
        Part part = new Part(xid, service, origin, doubts.ofNewWork());
        Coordination group = coordinators.get();
        part.setRehearsal(group.hasNodes() ? null : group);
        return part;
    }

    /** Returns the coordinators that it replaces. */
    Coordination coordinateBy(Coordination others) {
        return coordinators.getAndSet(others);
    }

    private static Aborted aborted(String xid, PartFailure failure) {
        Aborted aborted = new Aborted(xid, failure.getMessage(), Failure.of(failure).isConflict());
        aborted.initCause(failure.getCause());
        return failure.isOutage() ? Outages.mark(aborted) : aborted;
    }

    /** Throws in joined work, in a participant's function, and in their background tasks. */
    static void checkNotNested(String xid) {
        if (OtherConnection.currentDoubts() != null) {
            throw new NotBegun(xid, WOULD_STAY);
        }
    }

    /** This service as its endpoints use it. */
    private final class Callee implements Endpoints.Service {
        @Override
        public Optional<Ticket> ownTicket(String xid, List<Ticket> tickets) {
            return store == null ? Optional.empty() : host.openParts.check(xid, tickets);
        }

        @Override
        public Lending.Lender lenderForFilters(String xid, List<Ticket> tickets) {
            return host.openParts.lenderForFilters(xid, tickets);
        }

        @Override
        public boolean keepsPartsOpen() {
            return store != null && host.openParts.areAllowed();
        }

        @Override
        public boolean owns(Ticket ticket) {
            return host.openParts.owns(ticket);
        }

        @Override
        public Forwarder forwarder() {
            return host.forwarder.get();
        }

        @Override
        public void runCallee(Part part, Events.Effect work) throws Exception {
            if (unavailability != null) {
                throw new PartFailure(PartFailure.Code.UNAVAILABLE, unavailability);
            }
            run(part, work, null);
        }

        @Override
        public void setServerThreads(int number) {
            Joining.this.setServerThreads(number);
        }

        @Override
        public Part newPart(String xid, Part.Origin origin) {
            return Joining.this.newPart(xid, origin);
        }
    }
}
