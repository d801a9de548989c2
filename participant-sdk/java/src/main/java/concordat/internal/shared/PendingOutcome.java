package concordat.internal.shared;

import concordat.Transactions.Outcome;

import java.sql.SQLException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The outcome of a branch, for which its background tasks wait. Thread-safe. */
public final class PendingOutcome {
    /** A handler that runs on for longer is assumed to wait for the task. */
    private static final Duration HANDLER_LIMIT = Duration.ofSeconds(5);

    private static final Duration DECISION_LIMIT = Duration.ofMinutes(10);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

    private final CompletableFuture<Outcome> local = new CompletableFuture<>();
    private volatile Supplier<Outcome> coordinators; // or null
    private volatile Shared shared = new Shared();

    /** What all requests of an open part have in common. A request is known by its doubts. */
    private static final class Shared {
        final Set<Object> evicted = ConcurrentHashMap.newKeySet();
        Doubts running; // or null
        Doubts overdue; // or null
    }

    public void shareWith(PendingOutcome further) {
        further.shared = shared;
    }

    /** `work` is null once the handler has returned. */
    public void setRunning(Doubts work) {
        synchronized (shared) {
            shared.running = work;
        }
    }

    public boolean isPending() {
        return !local.isDone();
    }

    /** Returns the cache entries that may be outdated while the outcome is pending. */
    public Set<Object> evicted() {
        return shared.evicted;
    }

    public void complete(Outcome outcome) {
        local.complete(outcome);
    }

    /** A further request has the outcome of its part's first request. */
    public void follow(PendingOutcome first) {
        first.local.thenAccept(local::complete);
    }

    /** Joined work without a step is sent no decision, so its tasks must ask for it. */
    public void askWith(Supplier<Outcome> question) {
        coordinators = question;
    }

    /**
     * Waits until the branch has ended in its database. If one of its handlers does not return in
     * time, the wait ends. `ifOverdue` then gets its doubts while they can still prevent the
     * commit.
     */
    public Outcome awaitBranch(Consumer<Doubts> ifOverdue) throws SQLException {
        long start = System.nanoTime();
        long since = start;
        Doubts handler = null;
        while (isPending() && System.nanoTime() - start < DECISION_LIMIT.toNanos()) {
            synchronized (shared) {
                if (handler != shared.running) {
                    handler = shared.running;
                    since = System.nanoTime();
                }
                boolean isLate = System.nanoTime() - since > HANDLER_LIMIT.toNanos();
                if (handler != null && (isLate || handler == shared.overdue)) {
                    shared.overdue = handler;
                    ifOverdue.accept(handler);
                    break;
                }
            }
            await(POLL_INTERVAL);
        }
        return local.getNow(Outcome.UNKNOWN);
    }

    /** Does the same, and returns the outcome of the whole transaction. */
    public Outcome awaitDecision(Consumer<Doubts> failWork) throws SQLException {
        Outcome ofBranch = awaitBranch(failWork);
        if (coordinators == null) {
            return ofBranch;
        }
        long deadline = System.nanoTime() + DECISION_LIMIT.toNanos();
        try {
            Outcome outcome = coordinators.get();
            while (outcome == Outcome.UNKNOWN && deadline - System.nanoTime() > 0) {
                Thread.sleep(POLL_INTERVAL.toMillis());
                outcome = coordinators.get();
            }
            return outcome;
        } catch (InterruptedException e) {
            throw interrupted(e);
        }
    }

    private Outcome await(Duration limit) throws SQLException {
        try {
            return local.get(limit.toMillis(), TimeUnit.MILLISECONDS);
        } catch (TimeoutException | ExecutionException e) {
            return Outcome.UNKNOWN;
        } catch (InterruptedException e) {
            throw interrupted(e);
        }
    }

    private static SQLException interrupted(InterruptedException cause) {
        Thread.currentThread().interrupt();
        return new SQLException("the thread was interrupted", "HY008", cause);
    }
}
