package concordat.internal.shared;

import java.util.ArrayDeque;
import java.util.Queue;

/**
 * Collects the callbacks of a caller's branches, so that they run on its own thread after the
 * decision. They may need that thread's login or its locks. Thread-safe.
 */
public final class CallerHooks {
    private final Queue<Runnable> waiting = new ArrayDeque<>();
    private boolean hasReturned;

    /** Returns false if the caller has already returned. */
    public synchronized boolean offer(Runnable callbacks) {
        return !hasReturned && waiting.add(callbacks);
    }

    /** Runs what was offered, including what is offered meanwhile. */
    public void run() {
        for (Runnable next = take(); next != null; next = take()) {
            next.run();
        }
    }

    private synchronized Runnable take() {
        hasReturned = waiting.isEmpty();
        return waiting.poll();
    }
}
