package concordat.internal.inbox;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Transactions;
import concordat.internal.events.InboxRecord;
import concordat.internal.events.Outages;
import concordat.internal.inbox.Inbox.Task;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;

import org.apache.kafka.clients.consumer.ConsumerRecord;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/** How far a consumer has come in one partition. One thread uses it. */
public final class Cursor {
    /** The next offset, and the text by which the database notices that it has lost commits. */
    public record Position(long offset, String checkpoint) {}

    /** The effect of a record. */
    public interface Handler {
        void handle(Connection connection, ConsumerRecord<byte[], byte[]> record) throws Exception;
    }

    /**
     * What the cursors of a consumer share. `maxAttempts` 0 never parks, and `idOf` may be null.
     */
    public record Owner(
            Inbox inbox,
            String name,
            int maxAttempts,
            Function<ConsumerRecord<byte[], byte[]>, byte[]> idOf,
            RecentIds recentIds) {}

    private final Owner owner;
    private final Inbox inbox;
    private final String consumer;
    private final String topic;
    private final int partition;
    private Position position;
    private boolean hasRetries;
    private long failedOffset = -1;
    private int attempts;
    private long singleUntil = -1;

    public Cursor(Owner owner, String topic, int partition) {
        this.owner = owner;
        this.inbox = owner.inbox;
        this.consumer = owner.name;
        this.topic = topic;
        this.partition = partition;
    }

    /** Returns null until the database has named a position. */
    public Position position() {
        return position;
    }

    /** Returns true if an operator has asked for the retry of parked records. */
    public boolean hasRetries() {
        return hasRetries;
    }

    /**
     * Asks the database where to read.
     *
     * @param latestPartitions the number of the topic's partitions for a start at `latest`, or null
     */
    public void locate(Position from, Integer latestPartitions) throws Exception {
        // Other programs may have committed any metadata, also text that the database rejects.
        String checkpoint = from.checkpoint.matches("[!-~]+") ? from.checkpoint : null;
        ask(from.offset, checkpoint, null, null, latestPartitions);
    }

    /** Does the same if the group has no offset, or Kafka has rejected it. */
    public void locateIn(long first, long end, Integer latestPartitions) throws Exception {
        ask(null, null, first, end, latestPartitions);
    }

    private void ask(Long offset, String checkpoint, Long first, Long end, Integer latest)
            throws Exception {
        JsonNode found =
                Json.parse(
                        inbox.ask(
                                "inbox_locate",
                                consumer,
                                topic,
                                partition,
                                offset,
                                checkpoint,
                                first,
                                end,
                                latest));
        position = new Position(found.get("offset").asLong(), found.get("checkpoint").asText());
        hasRetries = found.get("has_retries").asBoolean();
        report(found.get("reason").asText(), found.get("message").textValue());
    }

    private void report(String reason, String message) {
        if (reason.equals("lost")) {
            inbox.metrics.countRewind(consumer);
        }
        Level level =
                switch (reason) {
                    case "deleted" -> Level.ERROR;
                    case "retry" -> Level.INFO;
                    default -> Level.WARNING;
                };
        if (message != null) {
            Log.LOG.log(level, this + " " + message);
        }
    }

    /** Returns false for the records of a transaction that has failed. */
    public boolean mayBeginBatch(long offset) {
        return offset > singleUntil;
    }

    /**
     * Handles the next records in one transaction, or parks a single one after its last attempt.
     * After an exception, locate and read from the position.
     */
    public void process(List<ConsumerRecord<byte[], byte[]>> records, Handler handler)
            throws Exception {
        List<Task> tasks = records.stream().map(one -> taskOf(one, handler)).toList();
        long offset = records.getFirst().offset();
        long last = records.getLast().offset();
        try {
            boolean[] areNew = inbox.once(body -> advance(offset, last, body), consumer, tasks);
            for (int i = 0; i < areNew.length; i++) {
                ConsumerRecord<byte[], byte[]> one = records.get(i);
                if (owner.recentIds.isConflict(
                        consumer, tasks.get(i).record(), areNew[i], one.key(), one.value())) {
                    inbox.metrics.countIdConflict(consumer);
                }
            }
        } catch (Throwable thrown) {
            singleUntil = Math.max(singleUntil, last);
            if (records.size() > 1 || Outages.isOutage(thrown) || owner.maxAttempts == 0) {
                throw thrown;
            }
            attempts = failedOffset == offset ? attempts + 1 : 1;
            failedOffset = offset;
            if (attempts < owner.maxAttempts) {
                throw thrown;
            }
            InboxRecord identity = tasks.getFirst().record();
            Parking row = ParkedRecords.toRow(identity, records.getFirst());
            advance(
                    offset,
                    offset,
                    (connection, flush) -> row.write(inbox, connection, consumer, thrown));
            inbox.metrics.countRecord(consumer, "parked");
            Log.LOG.log(
                    Level.ERROR,
                    consumer
                            + " has parked "
                            + identity
                            + ": see concordat inbox parked --database URL",
                    thrown);
        }
        attempts = 0;
    }

    /** If `idOf` throws, the record has no id, and fails as if its handler had thrown. */
    private Task taskOf(ConsumerRecord<byte[], byte[]> record, Handler handler) {
        InboxRecord identity = InboxRecord.of(record);
        try {
            return new Task(
                    owner.idOf == null ? identity : identity.withId(owner.idOf.apply(record)),
                    connection -> handler.handle(connection, record));
        } catch (RuntimeException e) {
            return new Task(
                    identity.withId(null),
                    connection -> {
                        throw e;
                    });
        }
    }

    /** Applies one parked record from its row. It stays parked if the handler fails. */
    public void retryNext(Handler handler) throws Exception {
        AtomicReference<ConsumerRecord<byte[], byte[]>> found = new AtomicReference<>();
        hasRetries = false;
        try {
            inbox.transact((connection, flush) -> {
                String row = inbox.call(connection, "inbox_next_retry", consumer, topic, partition);
                if (row != null) {
                    found.set(ParkedRecords.fromRow(topic, partition, row));
                    Task task = taskOf(found.get(), handler);
                    inbox.once(body -> body.run(connection, flush), consumer, List.of(task));
                }
            });
            hasRetries = found.get() != null;
        } catch (Throwable thrown) {
            if (found.get() == null) {
                throw thrown;
            }
            Log.LOG.log(
                    Level.ERROR,
                    this + " has retried offset " + found.get().offset() + ", which stays parked",
                    thrown);
            hasRetries = fail(thrown, found.get());
        }
    }

    /** Stores the error for operators, and returns whether that succeeded. `record` may be null. */
    public boolean fail(Throwable thrown, ConsumerRecord<?, ?> record) {
        Long offset = record == null ? null : record.offset();
        Long time = record == null ? null : record.timestamp();
        byte[] reason = Parking.reasonOf(thrown);
        return inbox.upkeep()
                .askIfPossible("inbox_fail", consumer, topic, partition, offset, time, reason)
                .isPresent();
    }

    /** Passes offsets that hold no record for the handler. */
    public void skipTo(long next) throws Exception {
        if (next > position.offset) {
            advance(position.offset, next - 1, (connection, flush) -> {});
        }
    }

    private void advance(long from, long to, Transactions.Body body) throws Exception {
        AtomicReference<String> next = new AtomicReference<>();
        inbox.transact((connection, flush) -> {
            next.set(
                    inbox.call(
                            connection,
                            "inbox_advance",
                            consumer,
                            topic,
                            partition,
                            from,
                            to,
                            position.checkpoint));
            body.run(connection, flush);
        });
        position = new Position(to + 1, next.get());
    }

    @Override
    public String toString() {
        return "consumer " + consumer + " on " + topic + "[" + partition + "]";
    }
}
