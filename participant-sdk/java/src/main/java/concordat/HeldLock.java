package concordat;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.joining.LockWatch;
import concordat.internal.locks.Lease;
import concordat.internal.shared.Requests;

import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/** One or more locks that were granted together. Closing releases them. Thread-safe. */
public final class HeldLock implements AutoCloseable {
    /** Work under a lock. Its thread is interrupted when the lock is lost. */
    @FunctionalInterface
    public interface Work<E extends Exception> {
        /** Does the work. */
        void run(HeldLock lock) throws E;
    }

    private final Lease lease;
    private final String claim;
    private final String firstName;
    private final Map<String, JsonNode> grants = new HashMap<>();
    private final CompletableFuture<Void> lost = new CompletableFuture<>();
    private final Set<Thread> workers = new HashSet<>(); // guarded by itself
    private final Optional<LockWatch> watch = LockWatch.begin();

    HeldLock(Lease lease, String claim, String firstName, JsonNode locks) {
        this.lease = lease;
        this.claim = claim;
        this.firstName = firstName;
        locks.forEach(one -> grants.put(one.path("name").asText(), one));
    }

    /** Returns false as soon as others may get the lock. It sends no request. */
    public boolean isHeld() {
        return lease.isHeld(claim);
    }

    /** Returns how long the lock stays held without another renewal. */
    public Duration timeLeft() {
        return Duration.ofMillis(isHeld() ? lease.left() : 0);
    }

    /** Returns the fencing token of the first lock. It is above those of all earlier holders. */
    public long token() {
        return token(firstName);
    }

    /**
     * Returns the fencing token of one of the locks.
     *
     * @throws IllegalArgumentException it is none of these locks
     */
    public long token(String name) {
        if (!includes(name)) {
            throw new IllegalArgumentException(name + " is none of " + grants.keySet());
        }
        return grants.get(name).path("token").asLong();
    }

    /** Returns the slot of the first lock, from 1. A lock that is shared without slots has 0. */
    public int slot() {
        JsonNode grant = grants.get(firstName);
        return grant.path("slot").asInt(grant.path("mode").asText().equals("exclusive") ? 1 : 0);
    }

    /** Returns a future that completes when the lock is lost. A release does not complete it. */
    public CompletableFuture<Void> lost() {
        return lost.copy();
    }

    /**
     * Runs the work on this thread, and interrupts it if the lock is lost. That interrupt is
     * cleared afterwards. The lock stays held.
     *
     * @throws LockException the lock was lost or released. The cause is what the work has thrown
     */
    public <E extends Exception> void run(Work<E> work) throws E {
        Thread thread = Thread.currentThread();
        boolean isOutermost;
        synchronized (workers) {
            isOutermost = workers.add(thread);
        }
        try {
            if (isHeld()) {
                work.run(this);
            }
        } catch (Exception e) {
            checkHeld(e);
            throw e;
        } finally {
            synchronized (workers) {
                if (isOutermost && !workers.remove(thread)) {
                    Thread.interrupted();
                }
            }
        }
        checkHeld(null);
    }

    /**
     * Releases the locks, and waits for no answer. It may be called repeatedly.
     *
     * @throws IllegalStateException joined work has written under the locks without a fence
     */
    @Override
    public void close() {
        lease.release(claim);
        watch.ifPresent(part ->
                part.released(
                        grants.keySet().stream()
                                .collect(Collectors.toMap(name -> name, this::token))));
    }

    void beforeRecording(String key) {
        watch.ifPresent(part -> part.beforeRecording(key));
    }

    private void checkHeld(Exception cause) {
        if (!isHeld()) {
            throw new LockException(
                    LockException.LOST, "the lock " + firstName + " was lost", cause);
        }
    }

    /** The application's callbacks run on another thread, so they cannot delay other holders. */
    void cancel() {
        synchronized (workers) {
            workers.forEach(Thread::interrupt);
            workers.clear();
        }
        lost.completeAsync(() -> null, Requests.THREADS);
    }

    boolean includes(String name) {
        return grants.containsKey(name);
    }

    String claim() {
        return claim;
    }
}
