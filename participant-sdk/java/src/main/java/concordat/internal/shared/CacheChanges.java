package concordat.internal.shared;

import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;

/**
 * Remembers when this process has last evicted or updated each cache entry. Entries share a fixed
 * number of slots, so an unchanged one may count as changed. Thread-safe.
 */
public final class CacheChanges {
    private static final AtomicLong CLOCK = new AtomicLong();

    private final AtomicLongArray changedAt = new AtomicLongArray(4096);

    public static long now() {
        return CLOCK.get();
    }

    public void note(Object entry) {
        changedAt.accumulateAndGet(slotOf(entry), CLOCK.incrementAndGet(), Math::max);
    }

    public boolean hasChanged(Object entry, long since) {
        return changedAt.get(slotOf(entry)) > since;
    }

    private int slotOf(Object entry) {
        return Math.floorMod(entry.hashCode(), changedAt.length());
    }
}
