package concordat.internal.joining;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.TryLater;
import concordat.internal.adapters.Pools;
import concordat.internal.adapters.Routers;
import concordat.internal.client.Coordination;
import concordat.internal.inner.Routing;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.Database;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.Metrics;
import concordat.internal.participant.Places;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.participant.Worker;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;

import java.lang.System.Logger.Level;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;

import javax.sql.DataSource;

/** Admits parts to the database of a service. Thread-safe. */
public final class JoinedStore {
    private static final int DEFAULT_SERVER_THREADS = 200;

    private final Worker worker;
    private final DataSource pool;
    private final Places places;
    private final BooleanSupplier isStopped;
    private final Metrics metrics;
    private final Voter voter;
    private final boolean isPlainPool;
    private final boolean hasAutoCommit;
    private final AtomicInteger threads = new AtomicInteger();
    private final AtomicBoolean hasWarned = new AtomicBoolean();
    private volatile boolean isLending;
    private volatile DataSource physicalPool; // null until work joins at the pool
    private volatile int serverThreads = DEFAULT_SERVER_THREADS;

    public JoinedStore(
            Worker worker,
            DataSource pool,
            Places places,
            BooleanSupplier isStopped,
            Metrics metrics,
            Voter voter) {
        this.worker = worker;
        this.pool = pool;
        this.places = places;
        this.isStopped = isStopped;
        this.metrics = metrics;
        this.voter = voter;
        this.isLending = worker.store() instanceof Database || Pools.isWatched(pool);
        this.isPlainPool = Routers.below(pool, false, true) == null && Pools.isPool(pool);
        this.hasAutoCommit = Pools.hasAutoCommit(pool);
    }

    public Worker worker() {
        return worker;
    }

    Places places() {
        return places;
    }

    DataSource pool() {
        return pool;
    }

    boolean hasAutoCommit() {
        return hasAutoCommit;
    }

    /** Returns the pool of the service's own database, below a router. */
    public DataSource physicalPool() {
        if (physicalPool == null) {
            physicalPool = Pools.unwrap(Routers.usualTarget(pool));
        }
        return physicalPool;
    }

    /** Returns true if work of both services belongs on one connection. */
    public boolean hasDatabaseOf(JoinedStore other) {
        String ids = voter.identity().text();
        return other == this
                || Pools.areSame(pool, other.pool)
                || (!ids.isEmpty() && ids.equals(other.voter.identity().text()));
    }

    public void setServerThreads(int number) {
        serverThreads = number;
    }

    /** A router would choose another database at the first use than at the start. */
    boolean canBeLazy() {
        return isLending && isPlainPool;
    }

    /** Returns true if a connection can outlive a transaction of the store. */
    boolean canLend() {
        if (!isLending) {
            warnOfNoEffect(
                    "the library does not see where the store takes its "
                            + "connections: give the store and the service one DataSource bean or JoiningDataSource");
        }
        return isLending;
    }

    /** Returns true if the loan's connection can serve a further request. */
    boolean canKeep(Loan loan) {
        if (loan.isAdapted()) {
            warnOfNoEffect(
                    "a DataSource of the application may give a connection the tenant of its first request: "
                            + "let that class extend DelegatingDataSource, and make its pool a bean or a JoiningDataSource");
        }
        return !loan.isAdapted();
    }

    private void warnOfNoEffect(String cause) {
        if (!hasWarned.getAndSet(true)) {
            Log.LOG.log(Level.WARNING, "instance-url has no effect, because " + cause);
        }
    }

    void noteMissedLoan() {
        isLending = false;
    }

    /**
     * Parts wait for votes and decisions, which need threads of the same server. Call {@link
     * #leaveThread} afterwards, also after an exception.
     */
    void enterThread(Part part) {
        int busyThreads = threads.incrementAndGet();
        // The places bound further requests.
        if (!part.isFurther() && busyThreads > serverThreads / 2) {
            metrics.countOverload();
            throw unavailable(
                    "joined work may take only half of the server's "
                            + serverThreads
                            + " threads, because votes need the others: give the server more threads");
        }
    }

    void leaveThread() {
        threads.decrementAndGet();
    }

    WorkTransaction newTransaction() {
        Dialect database;
        try {
            database = worker.database();
        } catch (Exception e) {
            throw unavailable(Failure.of(e).reason());
        }
        WorkTransaction transaction = database.newTransaction();
        Optional<String> problem = refusal(transaction);
        if (problem.isPresent()) {
            throw unavailable(problem.get());
        }
        return transaction;
    }

    Routing newRouting() {
        try {
            return new Routing(worker.router());
        } catch (TryLater e) {
            throw unavailable(Failure.of(e).reason());
        }
    }

    /** Returns why no part can run in such a transaction. */
    public static Optional<String> refusal(WorkTransaction transaction) {
        return transaction.refusal().map("endpoints need prepared transactions to join: "::concat);
    }

    Places.Place takePlace(String xid, boolean isCaller) {
        Places.Place place = places.takeForPart(xid, isCaller);
        if (place == null && Thread.currentThread().isInterrupted()) {
            throw unavailable("the thread was interrupted");
        } else if (place == null) {
            metrics.countOverload();
            throw unavailable(
                    "the service is busy: all places of max-prepares are taken"
                            + (places.areAllKept() ? " by open parts" : ""));
        }
        return place;
    }

    void checkRunning() {
        if (isStopped.getAsBoolean()) {
            throw unavailable("the service is stopping");
        }
    }

    void notePrepared(Coordination coordinators, Attempt attempt) {
        if (coordinators.hasNodes()) {
            worker.ownParts().add(attempt.call());
        }
    }

    /** Returns when the coordinators have the vote, or throws {@link PartFailure}. */
    void vote(
            Coordination coordinators,
            Part part,
            ObjectNode step,
            Attempt prepared,
            JsonNode prepare) {
        coordinators.awaitVote(
                part, step, voter.vote(part.xid(), prepared.call().branch(), prepare));
    }

    private static PartFailure unavailable(String detail) {
        return new PartFailure(PartFailure.Code.UNAVAILABLE, detail);
    }
}
