package concordat.internal.participant;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Limits the functions that run at the same time. Waiting calls get a place in the order of their
 * arrival. Thread-safe.
 */
public final class Places {
    private static final Duration QUEUE_TIMEOUT = Duration.ofMillis(500);
    private static final Duration QUEUE_PAUSE = Duration.ofSeconds(2);

    private final int count;
    private final Semaphore free;
    private final Semaphore queue;
    private volatile long pausedUntil = System.nanoTime();

    public Places(int count, int maxQueued) {
        this.count = count;
        this.free = new Semaphore(count, true);
        this.queue = new Semaphore(maxQueued);
    }

    /** Returns false after the time-out. */
    public boolean take(Duration timeout) throws InterruptedException {
        return free.tryAcquire(timeout.toNanos(), TimeUnit.NANOSECONDS);
    }

    /**
     * Takes a place for a coordinator's call. After a wait in vain no call waits for a while: the
     * service is overloaded, or the work waits for decisions that the waiting calls keep from
     * arriving.
     */
    public boolean takeSoon() {
        try {
            return take(Duration.ZERO) || waitInQueue();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private boolean waitInQueue() throws InterruptedException {
        if (System.nanoTime() - pausedUntil < 0 || !queue.tryAcquire()) {
            return false;
        }
        try {
            if (take(QUEUE_TIMEOUT)) {
                return true;
            }
            pausedUntil = System.nanoTime() + QUEUE_PAUSE.toNanos();
            return false;
        } finally {
            queue.release();
        }
    }

    public void release() {
        free.release();
    }

    /** Waits until all places are free, or until the deadline of System.nanoTime(). */
    public void awaitIdle(long deadline) throws InterruptedException {
        if (free.tryAcquire(count, deadline - System.nanoTime(), TimeUnit.NANOSECONDS)) {
            free.release(count);
        }
    }
}
