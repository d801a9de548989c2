package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.TransactionContext;
import concordat.Transactions.Outcome;
import concordat.internal.shared.Call;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Threads;

import java.lang.System.Logger.Level;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Keeps the branches that this process has prepared, and runs their hooks when the outcome is
 * known. Thread-safe.
 */
public final class Hooks {
    private static final int MOST_BRANCHES = 10_000;
    private static final int THREADS = 4;

    /**
     * `isCertain` is false if the ending failed, so the outcome of the branch may be that of
     * another attempt.
     */
    private record Kept(Attempt attempt, boolean isCertain) {}

    private final Executor threads = Threads.pool("concordat-hooks", THREADS, MOST_BRANCHES);
    private final Map<String, Kept> kept = new LinkedHashMap<>();
    private final Map<String, Integer> keptByXid = new HashMap<>();
    private int running;

    /**
     * Ends an attempt whose outcome is known in its own call. The framework's callbacks run on this
     * thread, as in its own transactions.
     */
    public void complete(Attempt attempt, Outcome outcome) {
        updateCaches(attempt, outcome);
        if (attempt.offerToCaller(() -> runCallbacks(attempt, outcome))) {
            return;
        }
        completeStore(attempt, outcome);
        if (!attempt.hooks(outcome).isEmpty()) {
            submit(attempt, () -> runHooks(attempt, outcome));
        }
    }

    /** Keeps an attempt whose transaction is prepared, or may be. */
    public void keep(Attempt attempt, boolean isCertain) {
        Kept displaced;
        synchronized (this) {
            displaced = kept.put(attempt.call().key(), new Kept(attempt, isCertain));
            if (displaced == null) {
                count(attempt, 1);
            }
            if (kept.size() > MOST_BRANCHES) {
                String oldest = kept.keySet().iterator().next();
                Log.LOG.log(
                        Level.WARNING,
                        oldest
                                + ": too many branches wait for their outcome, so the hooks of this one do not run");
                displaced = kept.remove(oldest);
                count(displaced.attempt, -1);
            }
        }
        if (displaced != null) {
            completeLater(displaced.attempt, Outcome.UNKNOWN);
        }
    }

    private void count(Attempt attempt, int change) {
        keptByXid.merge(attempt.call().xid(), change, (a, b) -> a + b == 0 ? null : a + b);
    }

    /** Tells whether this process waits for the outcome of any branch of the transaction. */
    public synchronized boolean hasBranchOf(String xid) {
        return keptByXid.containsKey(xid);
    }

    /** Tells whether this process has prepared the call's branch, and waits for its outcome. */
    public synchronized boolean isPrepared(Call call) {
        Kept branch = kept.get(call.key());
        return branch != null && branch.isCertain;
    }

    /** Runs the hooks of a branch that this process has just committed or rolled back. */
    void decided(Call call, boolean isCommitted) {
        Kept branch;
        synchronized (this) {
            branch = kept.get(call.key());
        }
        settle(branch, isCommitted);
    }

    /** Runs the hooks of the branches that other replicas have ended. */
    public void poll(Dialect database) throws Exception {
        Map<String, Kept> asked;
        synchronized (this) {
            asked = Map.copyOf(kept);
        }
        poll(database, asked);
    }

    /** Does the same for one branch. If that has ended, its hooks are handed out on return. */
    public void poll(Dialects dialects, Attempt attempt) {
        String key = attempt.call().key();
        Kept branch;
        synchronized (attempt) { // another thread may be settling it
            synchronized (this) {
                branch = kept.get(key);
            }
        }
        try {
            if (branch != null) {
                poll(dialects.connect(), Map.of(key, branch));
            }
        } catch (Exception e) {
            Log.LOG.log(
                    Level.WARNING,
                    key + ": the outcome cannot be read, so the hooks will run later",
                    e);
        }
    }

    private void poll(Dialect database, Map<String, Kept> asked) throws Exception {
        if (asked.isEmpty()) {
            return;
        }
        ArrayNode branches = Json.array();
        for (Kept one : asked.values()) {
            branches.addObject()
                    .put("xid", one.attempt.call().xid())
                    .put("branch", one.attempt.call().branch());
        }
        for (JsonNode ended : database.outcomes(branches)) {
            settle(
                    asked.get(Call.inDoubt(ended).key()),
                    ended.path("outcome").asText().equals("committed"));
        }
    }

    private void settle(Kept branch, boolean isCommitted) {
        if (branch != null) {
            synchronized (branch.attempt) {
                settleOnce(branch, isCommitted);
            }
        }
    }

    private void settleOnce(Kept branch, boolean isCommitted) {
        synchronized (this) {
            if (!kept.remove(branch.attempt.call().key(), branch)) {
                return;
            }
            count(branch.attempt, -1);
            running++;
        }
        try {
            Outcome outcome = isCommitted ? Outcome.COMMITTED : Outcome.ABORTED;
            completeLater(branch.attempt, branch.isCertain ? outcome : Outcome.UNKNOWN);
        } finally {
            finished();
        }
    }

    private void completeLater(Attempt attempt, Outcome outcome) {
        updateCaches(attempt, outcome);
        if (!attempt.completions().isEmpty() || !attempt.hooks(outcome).isEmpty()) {
            Runnable callbacks = () -> runCallbacks(attempt, outcome);
            if (!attempt.offerToCaller(callbacks)) {
                submit(attempt, callbacks);
            }
        }
    }

    private static void runCallbacks(Attempt attempt, Outcome outcome) {
        completeStore(attempt, outcome);
        runHooks(attempt, outcome);
    }

    private static void updateCaches(Attempt attempt, Outcome outcome) {
        attempt.completions().forEach(one -> logErrors(attempt, () -> one.updateCaches(outcome)));
        attempt.outcome().complete(outcome); // the tasks that now go on may read those caches
    }

    private static void completeStore(Attempt attempt, Outcome outcome) {
        attempt.completions().forEach(one -> logErrors(attempt, () -> one.complete(outcome)));
    }

    private static void runHooks(Attempt attempt, Outcome outcome) {
        attempt.hooks(outcome).forEach(hook -> logErrors(attempt, hook));
    }

    private static void logErrors(Attempt attempt, Runnable hook) {
        try {
            TransactionContext.runOutside(hook::run);
        } catch (Throwable thrown) {
            Log.LOG.log(Level.ERROR, attempt.call().key() + ": a hook has failed", thrown);
        }
    }

    private synchronized void submit(Attempt attempt, Runnable task) {
        try {
            threads.execute(() -> {
                task.run();
                finished();
            });
            running++;
        } catch (RejectedExecutionException e) {
            Log.LOG.log(
                    Level.ERROR,
                    attempt.call().key()
                            + ": too many hooks wait for a thread, so those of this branch do not run");
        }
    }

    private synchronized void finished() {
        running--;
        notifyAll();
    }

    /**
     * Waits until all kept branches have ended and their hooks have run. Returns the number of
     * branches that remain.
     */
    public synchronized int awaitBranches(long deadline) throws InterruptedException {
        await(() -> kept.isEmpty() && running == 0, deadline);
        return kept.size();
    }

    /** Waits until no hook runs. */
    public synchronized void awaitHooks(long deadline) throws InterruptedException {
        await(() -> running == 0, deadline);
    }

    private void await(BooleanSupplier condition, long deadline) throws InterruptedException {
        while (!condition.getAsBoolean() && deadline - System.nanoTime() > 0) {
            TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
        }
    }
}
