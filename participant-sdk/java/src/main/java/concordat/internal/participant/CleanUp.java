package concordat.internal.participant;

import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.SlowStatements;
import concordat.internal.shared.Threads;

import java.lang.System.Logger.Level;
import java.time.Duration;

/**
 * Deletes expired rows on a thread of its own, so that a slow batch does not delay recovery.
 * Thread-safe.
 */
public final class CleanUp {
    private static final Duration INTERVAL = Duration.ofHours(1);
    private static final Duration RETRY_PAUSE = Duration.ofMinutes(1);
    private static final Duration WARN_AFTER = Duration.ofHours(1);

    private final Dialects dialects;
    private Thread thread;
    private long dueAt = System.nanoTime();
    private boolean hasWarned;
    private volatile Long behindSince; // null if the last run has finished
    private volatile String error = "";
    private volatile boolean isStopped;

    public CleanUp(Dialects dialects) {
        this.dialects = dialects;
    }

    long behindSeconds() {
        Long since = behindSince;
        return since == null ? 0 : Duration.ofNanos(System.nanoTime() - since).toSeconds();
    }

    /** Returns the error of the last batch, or an empty text. */
    String error() {
        return error;
    }

    /** Starts a run if one is due. It also warns, which a run cannot do while its batch hangs. */
    public synchronized void poll() {
        if (!hasWarned && behindSeconds() > WARN_AFTER.toSeconds()) {
            hasWarned = true;
            Log.LOG.log(
                    Level.WARNING,
                    "clean_up_behind: clean-up has not finished for more than an hour");
        }
        boolean isRunning = thread != null && thread.isAlive();
        if (isStopped || isRunning || System.nanoTime() - dueAt < 0) {
            return;
        }
        if (behindSince == null) {
            behindSince = System.nanoTime();
            hasWarned = false;
        }
        thread = Threads.named("concordat-clean-up").newThread(this::run);
        thread.start();
    }

    /** Does not wait for a batch, which ends with its pool at the latest. */
    public synchronized void stop() {
        isStopped = true;
        if (thread != null) {
            thread.interrupt();
        }
    }

    private void run() {
        try {
            for (boolean hasMore = true; hasMore && !isStopped; ) {
                hasMore = SlowStatements.run(dialects.connect()::forget);
                error = "";
            }
            behindSince = null;
            pauseFor(INTERVAL);
        } catch (Exception e) {
            String reason = Failure.of(e).reason();
            if (!reason.equals(error) && !isStopped) {
                Log.LOG.log(Level.WARNING, "clean_up_failed: " + reason);
            }
            error = reason;
            pauseFor(RETRY_PAUSE);
        }
    }

    private synchronized void pauseFor(Duration pause) {
        dueAt = System.nanoTime() + pause.toNanos();
    }
}
