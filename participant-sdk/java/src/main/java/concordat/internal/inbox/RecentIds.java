package concordat.internal.inbox;

import concordat.internal.events.InboxRecord;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/** Notices different records that share an id. One consumer's thread uses it. */
public final class RecentIds {
    private static final int MOST_IDS = 1024;
    private static final long WARNING_NANOS = Duration.ofMinutes(1).toNanos();

    private record Id(String topic, ByteBuffer source, ByteBuffer id) {}

    private final Map<Id, Integer> contents = new LinkedHashMap<>(); // the oldest first
    private long warnAt = System.nanoTime();

    /** Remembers a new record, or returns true if a duplicate differs from the first record. */
    boolean isConflict(
            String consumer, InboxRecord record, boolean isNew, byte[] key, byte[] payload) {
        if (record.id() == null || record.id().length == 0) {
            return false;
        }
        byte[] source = Objects.requireNonNullElse(record.source(), new byte[0]);
        Id id = new Id(record.topic(), ByteBuffer.wrap(source), ByteBuffer.wrap(record.id()));
        int content = Arrays.deepHashCode(new byte[][] {key, payload});
        if (isNew && contents.put(id, content) == null && contents.size() > MOST_IDS) {
            contents.remove(contents.keySet().iterator().next());
        }
        boolean differs = contents.getOrDefault(id, content) != content;
        if (differs && System.nanoTime() - warnAt >= 0) {
            warnAt = System.nanoTime() + WARNING_NANOS;
            Log.LOG.log(
                    Level.WARNING,
                    ("consumer %s skips %s, which has the id of an earlier record but another key or "
                                    + "payload: if these are different events, set InboxConsumer.idOf()")
                            .formatted(consumer, record));
        }
        return differs;
    }
}
