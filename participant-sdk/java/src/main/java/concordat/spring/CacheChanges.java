package concordat.spring;

import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;

/**
 * Remembers when this process has last evicted or updated each cache entry. Entries share a fixed
 * number of slots, so an unchanged one may count as changed. Thread-safe.
 */
final class CacheChanges {
    private final AtomicLong clock = new AtomicLong();
    private final AtomicLongArray changedAt = new AtomicLongArray(4096);

    long now() {
        return clock.get();
    }

    void note(Object entry) {
        changedAt.accumulateAndGet(slotOf(entry), clock.incrementAndGet(), Math::max);
    }

    boolean hasChanged(Object entry, long since) {
        return changedAt.get(slotOf(entry)) > since;
    }

    private int slotOf(Object entry) {
        return Math.floorMod(entry.hashCode(), changedAt.length());
    }
}
