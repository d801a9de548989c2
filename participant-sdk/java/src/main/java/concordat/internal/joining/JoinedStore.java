package concordat.internal.joining;

import concordat.Events;
import concordat.TransactionContext;
import concordat.Transactions;
import concordat.internal.client.Coordination;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.Metrics;
import concordat.internal.participant.Places;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.participant.Worker;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;

import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;

/** Admits parts to the database of a service. Thread-safe. */
public final class JoinedStore {
    private static final int DEFAULT_SERVER_THREADS = 200;

    private final Worker worker;
    private final Places places;
    private final BooleanSupplier isStopped;
    private final Metrics metrics;
    private final Voter voter;
    private final AtomicInteger threads = new AtomicInteger();
    private volatile int serverThreads = DEFAULT_SERVER_THREADS;

    public JoinedStore(
            Worker worker, Places places, BooleanSupplier isStopped, Metrics metrics, Voter voter) {
        this.worker = worker;
        this.places = places;
        this.isStopped = isStopped;
        this.metrics = metrics;
        this.voter = voter;
    }

    public Worker worker() {
        return worker;
    }

    public void setServerThreads(int number) {
        serverThreads = number;
    }

    /**
     * Runs a part until its vote. A caller passes its `commit`, which runs after that, and a callee
     * null.
     */
    public void run(Coordination coordinators, Part part, Events.Effect effect, Runnable commit)
            throws Exception {
        try {
            admit(threads.incrementAndGet());
            JoinedWork work =
                    new JoinedWork(
                            worker,
                            newTransaction(),
                            coordinators,
                            voter,
                            part,
                            effect,
                            commit != null);
            Optional<Transactions> session =
                    commit == null ? Optional.empty() : worker.store().inOpenSession();
            if (session.isPresent()) {
                inPlace(part, () -> work.commitIn(session.get(), commit));
                return;
            }
            inPlace(part, work::prepare);
            work.awaitVote();
            if (commit != null) {
                commit.run();
            }
        } finally {
            threads.decrementAndGet();
        }
    }

    /** Parts wait for votes and decisions, which need threads of the same server. */
    private void admit(int busyThreads) {
        if (busyThreads > serverThreads / 2) {
            metrics.countOverload();
            throw unavailable(
                    "joined work may take only half of the server's "
                            + serverThreads
                            + " threads, because votes need the others: give the server more threads");
        }
    }

    private WorkTransaction newTransaction() {
        Dialect database;
        try {
            database = worker.database();
        } catch (Exception e) {
            throw unavailable(Failure.of(e).reason());
        }
        WorkTransaction transaction = database.newTransaction();
        Optional<String> problem = refusal(transaction).or(database::joiningProblem);
        if (problem.isPresent()) {
            throw unavailable(problem.get());
        }
        return transaction;
    }

    /** Returns why no part can run in such a transaction. */
    public static Optional<String> refusal(WorkTransaction transaction) {
        return transaction.refusal().map("endpoints need prepared transactions to join: "::concat);
    }

    private void inPlace(Part part, TransactionContext.Action<Exception> action) throws Exception {
        Places.Place place = places.takeForPart(part.xid());
        if (place == null && Thread.currentThread().isInterrupted()) {
            throw unavailable("the thread was interrupted");
        } else if (place == null) {
            metrics.countOverload();
            throw unavailable("the service is busy: all places of max-prepares are taken");
        }
        try {
            if (isStopped.getAsBoolean()) {
                throw unavailable("the service is stopping");
            }
            action.run();
        } finally {
            places.release(place);
        }
    }

    private static PartFailure unavailable(String detail) {
        return new PartFailure(PartFailure.Code.UNAVAILABLE, detail);
    }
}
