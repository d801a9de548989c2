package concordat.internal.inbox;

import concordat.internal.events.InboxRecord;
import concordat.internal.participant.Database;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Reflection;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;

/**
 * The row that keeps a failed record for an operator.
 *
 * @param headers as JSON, or null if the record must be read from Kafka again
 */
public record Parking(
        InboxRecord record, byte[] key, byte[] payload, boolean isAppendTime, String headers) {
    private static final int STATEMENT_BYTES = 16_384; // without id, key, payload and headers
    private static final int LONGEST_RETRY = 9_000_000; // Jackson limits the length of a text

    /** Parks a listener's record. A deserializer has read it, so its bytes may be gone. */
    static void parkDecoded(Inbox inbox, String consumer, Object decoded, Throwable thrown)
            throws Exception {
        InboxRecord record = InboxRecord.of(decoded);
        Parking row =
                new Parking(
                        record, bytesOf(decoded, "key"), bytesOf(decoded, "value"), false, null);
        inbox.transact((connection, flush) -> {
            long offset = record.offset();
            inbox.call(
                    connection,
                    "inbox_advance",
                    consumer,
                    record.topic(),
                    record.partition(),
                    offset,
                    offset,
                    null);
            row.write(inbox, connection, consumer, ofListener(thrown));
        });
        inbox.metrics.countRecord(consumer, "parked");
    }

    /** `concordat inbox retry` recognises a listener's row by these words. */
    static Throwable ofListener(Throwable thrown) {
        return new Failure.Explained("in a listener: " + Failure.of(thrown).reason());
    }

    private static byte[] bytesOf(Object record, String part) {
        return Reflection.get(record, part)
                .map(one ->
                        one instanceof byte[] bytes
                                ? bytes
                                : one.toString().getBytes(StandardCharsets.UTF_8))
                .orElse(null);
    }

    static byte[] reasonOf(Throwable thrown) {
        byte[] reason = Failure.of(thrown).reason().getBytes(StandardCharsets.UTF_8);
        return Arrays.copyOf(reason, Math.min(reason.length, 2000));
    }

    /** Follows concordat_inbox_advance(). It leaves out the parts that no statement can hold. */
    void write(Inbox inbox, Connection connection, String consumer, Throwable thrown)
            throws SQLException {
        long limit =
                Database.isMysql(connection)
                        ? ((Number) Database.query(connection, "SELECT @@max_allowed_packet"))
                                .longValue()
                        : 1 << 30;
        long room = (limit - STATEMENT_BYTES) / 2; // a driver may send bytes as hexadecimal digits
        long size = 0;
        List<Object> values = new ArrayList<>();
        Collections.addAll(
                values,
                consumer,
                record.topic(),
                record.partition(),
                record.offset(),
                record.timestamp());
        for (byte[] part : new byte[][] {record.id(), key, payload}) {
            size += part == null ? 0 : part.length;
            values.add(size > room ? null : part);
        }
        values.add(reasonOf(thrown));
        if (headers == null) {
            inbox.call(connection, "inbox_park", values.toArray());
        } else {
            values.add(isAppendTime ? 1 : 0);
            values.add(size + headers.length() <= Math.min(room, LONGEST_RETRY) ? headers : null);
            inbox.call(connection, "inbox_park_record", values.toArray());
        }
    }
}
