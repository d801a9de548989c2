package concordat.internal.inbox;

import concordat.Events;
import concordat.Transactions;
import concordat.internal.events.InboxRecord;
import concordat.internal.events.Outages;
import concordat.internal.participant.Database;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicReference;

/** How far a consumer has come in one partition. One thread uses it. */
public final class Cursor {
    /** The next offset, and the text by which the database notices that it has lost commits. */
    public record Position(long offset, String checkpoint) {}

    private static final int STATEMENT_BYTES = 16_384; // without id, key and payload

    private final Inbox inbox;
    private final String consumer;
    private final String topic;
    private final int partition;
    private final int maxAttempts; // 0 never parks
    private Position position;
    private long failedOffset = -1;
    private int attempts;

    public Cursor(Inbox inbox, String consumer, String topic, int partition, int maxAttempts) {
        this.inbox = inbox;
        this.consumer = consumer;
        this.topic = topic;
        this.partition = partition;
        this.maxAttempts = maxAttempts;
    }

    /** Returns null until {@link #resume} has found a position. */
    public Position position() {
        return position;
    }

    /** Asks the database where to read. `from` is null if the group has no offset. */
    public void resume(Position from) throws Exception {
        Long offset = from == null ? null : from.offset;
        // Other programs may have committed any metadata, also text that the database rejects.
        String checkpoint =
                from != null && from.checkpoint.matches("[!-~]+") ? from.checkpoint : null;
        AtomicReference<String> answer = new AtomicReference<>();
        inbox.transact(
                (connection, flush) ->
                        answer.set(
                                inbox.call(
                                        connection,
                                        "inbox_resume",
                                        consumer,
                                        topic,
                                        partition,
                                        offset,
                                        checkpoint)));
        if (answer.get() == null) {
            return;
        }
        String[] words = answer.get().split(" ", 3);
        position = new Position(Long.parseLong(words[1]), words[2]);
        String reads = this + " reads from offset " + position.offset + ": ";
        switch (words[0]) {
            case "lost" -> {
                inbox.metrics.countRewind(consumer);
                Log.LOG.log(Level.WARNING, reads + "the database has lost commits");
            }
            case "skipped" ->
                    Log.LOG.log(Level.WARNING, reads + "the group's offset skips records");
            case "retry" -> Log.LOG.log(Level.INFO, reads + "it retries parked records");
            default -> {}
        }
    }

    /** Handles or parks the next record. After an exception, resume and read from the position. */
    public void process(InboxRecord record, byte[] key, byte[] payload, Events.Effect effect)
            throws Exception {
        try {
            inbox.once(body -> advance(record.offset(), body), consumer, record, true, effect);
        } catch (Throwable thrown) {
            if (Outages.isOutage(thrown) || maxAttempts == 0) {
                throw thrown;
            }
            attempts = failedOffset == record.offset() ? attempts + 1 : 1;
            failedOffset = record.offset();
            if (attempts < maxAttempts) {
                throw thrown;
            }
            advance(
                    record.offset(),
                    (connection, flush) -> park(connection, record, key, payload, thrown));
            inbox.metrics.countRecord(consumer, "parked");
            Log.LOG.log(
                    Level.ERROR,
                    consumer
                            + " has parked "
                            + record
                            + ": see concordat inbox parked --database URL",
                    thrown);
        }
        attempts = 0;
    }

    private void advance(long offset, Transactions.Body body) throws Exception {
        AtomicReference<String> next = new AtomicReference<>();
        inbox.transact(
                (connection, flush) -> {
                    next.set(
                            inbox.call(
                                    connection,
                                    "inbox_advance",
                                    consumer,
                                    topic,
                                    partition,
                                    offset,
                                    offset,
                                    position.checkpoint));
                    body.run(connection, flush);
                });
        position = new Position(offset + 1, next.get());
    }

    private void park(
            Connection connection, InboxRecord record, byte[] key, byte[] payload, Throwable thrown)
            throws SQLException {
        long limit =
                Database.isMysql(connection)
                        ? ((Number) Database.query(connection, "SELECT @@max_allowed_packet"))
                                .longValue()
                        : 1 << 30;
        long room = (limit - STATEMENT_BYTES) / 2; // a driver may send bytes as hexadecimal digits
        byte[][] parts = {record.id(), key, payload};
        for (int i = 0; i < parts.length; i++) {
            if (parts[i] != null && parts[i].length <= room) {
                room -= parts[i].length;
            } else {
                parts[i] = null;
            }
        }
        byte[] reason = Failure.of(thrown).reason().getBytes(StandardCharsets.UTF_8);
        inbox.call(
                connection,
                "inbox_park",
                consumer,
                topic,
                partition,
                record.offset(),
                record.timestamp(),
                parts[0],
                parts[1],
                parts[2],
                Arrays.copyOf(reason, Math.min(reason.length, 2000)));
    }

    @Override
    public String toString() {
        return "consumer " + consumer + " of " + topic + "[" + partition + "]";
    }
}
