package concordat.internal.locks;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * The rules by which a session keeps its claims, without I/O. Times are milliseconds.
 * participant-sdk/contract/lease-vectors.json has examples. Thread-safe.
 */
public final class Lease {
    /** Tells the time since a request was sent. */
    public interface Stopwatch {
        long elapsed();

        /**
         * Also reads the wall clock, because System.nanoTime() does not count a machine's sleep.
         */
        static Stopwatch start() {
            long nanos = System.nanoTime();
            long millis = System.currentTimeMillis();
            return () ->
                    Math.max(
                            (System.nanoTime() - nanos) / 1_000_000,
                            System.currentTimeMillis() - millis);
        }
    }

    /** A renewal under way. Its answer says nothing about claims that were granted later. */
    public record Renewal(Stopwatch sent, Set<String> held) {}

    private final long ttl;
    private final Consumer<String> free;
    private final Set<String> asked = new HashSet<>();
    private final Map<String, Runnable> holders = new HashMap<>();
    private Stopwatch renewed;
    private boolean isOver;

    /** `free` releases a claim at the coordinators. It must not block. */
    public Lease(long ttl, Stopwatch opened, Consumer<String> free) {
        this.ttl = ttl;
        this.renewed = opened;
        this.free = free;
    }

    /** The lease is a sixth shorter than the ttl, so holders stop before others can begin. */
    public synchronized long left() {
        long left = ttl - ttl / 6 - renewed.elapsed();
        isOver |= left <= 0;
        return isOver ? 0 : left;
    }

    /** Returns the time until the next renewal. */
    public long pause() {
        return left() / 3;
    }

    /** Returns how long a renewal waits for one node. */
    public long attempt() {
        return Math.max(200, Math.min(ttl / 10, 2000));
    }

    public synchronized void request(String claim) {
        asked.add(claim);
    }

    /**
     * Returns false if the grant is too late. `cancel` tells the holder of a loss, and must not
     * block.
     */
    public synchronized boolean grant(String claim, Runnable cancel) {
        if (left() == 0 || !asked.remove(claim)) {
            return false;
        }
        holders.put(claim, cancel);
        return true;
    }

    public synchronized boolean isHeld(String claim) {
        return left() > 0 && holders.containsKey(claim);
    }

    public synchronized void release(String claim) {
        if (asked.remove(claim) || holders.remove(claim) != null) {
            free.accept(claim);
        }
    }

    public synchronized Renewal renew(Stopwatch sent) {
        return new Renewal(sent, Set.copyOf(holders.keySet()));
    }

    /** Takes the answer to a renewal, with the claims that the coordinators know. */
    public synchronized void renewed(Renewal renewal, Set<String> claims) {
        if (left() == 0) {
            return;
        }
        renewed = renewal.sent;
        for (String claim : renewal.held) {
            if (!claims.contains(claim) && holders.containsKey(claim)) {
                holders.remove(claim).run();
            }
        }
        claims.stream()
                .filter(claim -> !asked.contains(claim) && !holders.containsKey(claim))
                .forEach(free);
    }

    public synchronized void end() {
        isOver = true;
        holders.values().forEach(Runnable::run);
        holders.clear();
        asked.clear();
    }
}
