package concordat.internal.shared;

import concordat.Transactions.Outcome;

import java.sql.SQLException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** The outcome of a branch, for which its background tasks wait. Thread-safe. */
public final class PendingOutcome {
    /** A handler that runs on for longer is assumed to wait for the task. */
    private static final Duration HANDLER_LIMIT = Duration.ofSeconds(5);

    private static final Duration DECISION_LIMIT = Duration.ofMinutes(10);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

    private final CompletableFuture<Outcome> local = new CompletableFuture<>();
    private volatile Supplier<Outcome> coordinators; // or null
    private boolean hasWorkEnded;

    public synchronized void endWork() {
        hasWorkEnded = true;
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
     * Waits until the branch has ended in its database. If the handler does not return in time,
     * `failWork` runs while it can still prevent the commit.
     */
    public Outcome awaitBranch(Runnable failWork) throws SQLException {
        await(HANDLER_LIMIT);
        synchronized (this) {
            if (!hasWorkEnded) {
                failWork.run();
            }
        }
        return await(DECISION_LIMIT);
    }

    /** Does the same, and returns the outcome of the whole transaction. */
    public Outcome awaitDecision(Runnable failWork) throws SQLException {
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
