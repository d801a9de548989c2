package concordat.internal.events;

import java.util.Arrays;
import java.util.List;
import java.util.UUID;

/** A row of concordat_outbox. `key`, `headers` (JSON) and `payload` may be null. */
public record OutboxRow(
        UUID id, String topic, byte[] key, String type, String headers, byte[] payload) {
    /** What a Payload holds. Each part may be null. */
    public record Content(UUID id, byte[] key, byte[] payload) {}

    private static final int MAX_INSERT_ROWS = 128;
    private static final int MAX_INSERT_BYTES = 1_000_000; // MySQL limits the size of a statement

    /** Returns the first rows for one INSERT. A power of two leaves few statements to prepare. */
    public static List<OutboxRow> inOneInsert(List<OutboxRow> rows) {
        int count = Integer.highestOneBit(Math.min(rows.size(), MAX_INSERT_ROWS));
        while (count > 1
                && rows.stream().limit(count).mapToLong(OutboxRow::bytes).sum()
                        > MAX_INSERT_BYTES) {
            count /= 2;
        }
        return rows.subList(0, count);
    }

    /** Returns the parameters of the INSERT. */
    public static Object[] values(List<OutboxRow> rows) {
        return rows.stream().flatMap(row -> Arrays.stream(row.values())).toArray();
    }

    private Object[] values() {
        return new Object[] {id.toString(), topic, key, type, headers, payload};
    }

    private int bytes() {
        return payload == null ? 0 : payload.length;
    }
}
