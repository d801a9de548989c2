package concordat;

import concordat.internal.inbox.Cursor;
import concordat.internal.inbox.Inbox;
import concordat.internal.inbox.RecentIds;
import concordat.internal.kafka.PollLoop;

import org.apache.kafka.clients.consumer.ConsumerRecord;

import java.sql.Connection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;

/**
 * Reads Kafka topics on one thread, and applies each record once. It waits while the database is
 * away, reads again what the database has lost, and repeats a record until its handler succeeds.
 *
 * <p>Only this class needs kafka-clients. Spring Boot starts and stops such a bean. Thread-safe.
 */
public final class InboxConsumer implements AutoCloseable {
    /** The effect of a record. It runs in a transaction that it neither commits nor rolls back. */
    @FunctionalInterface
    public interface Handler {
        /** Decodes the record, and writes through the connection or the framework's transaction. */
        void handle(Connection connection, ConsumerRecord<byte[], byte[]> record) throws Exception;
    }

    private final Inbox inbox;
    private final Map<String, Object> settings;
    private final List<String> topics;
    private final Handler handler;
    private String name;
    private int maxAttempts;
    private int batchRecords = 1;
    private Function<ConsumerRecord<byte[], byte[]>, byte[]> idOf; // null takes the id header
    private PollLoop loop; // null unless it runs
    private Thread thread;

    /**
     * Creates a consumer that does not run yet.
     *
     * @param settings those of a KafkaConsumer, with `group.id`. `auto.offset.reset` is `earliest`
     *     (the default) or `latest`. Deserializers, auto commit and the isolation level are ignored
     */
    public InboxConsumer(
            Events events, Map<String, ?> settings, List<String> topics, Handler handler) {
        this.inbox = events.inbox();
        this.settings = new HashMap<>(settings);
        this.topics = List.copyOf(topics);
        this.handler = Objects.requireNonNull(handler, "handler");
        name = Objects.toString(settings.get("group.id"), "");
        if (name.isBlank() || topics.isEmpty()) {
            throw new IllegalArgumentException("a consumer needs the setting group.id and a topic");
        }
    }

    /** Sets the consumer's name in the inbox, before the start. The default is `group.id`. */
    public synchronized InboxConsumer name(String value) {
        name = Objects.requireNonNull(value, "name");
        return this;
    }

    /**
     * Sets how many failures park a record, before the start. Later records of its key then
     * overtake it. The default is 0, which never parks.
     */
    public synchronized InboxConsumer maxAttempts(int count) {
        if (count < 0) {
            throw new IllegalArgumentException("maxAttempts must not be negative");
        }
        maxAttempts = count;
        return this;
    }

    /**
     * Sets how many waiting records of a partition may share one transaction, before the start.
     * Their handlers then share its locks, settings and hooks. If it fails, each record is tried
     * alone. The default is 1. Kafka's `max.poll.records` also limits a batch.
     */
    public synchronized InboxConsumer batchRecords(int count) {
        if (count < 1 || count > 10_000) {
            throw new IllegalArgumentException("batchRecords must be 1 to 10000");
        }
        batchRecords = count;
        return this;
    }

    /**
     * Sets the function that returns a record's id, in place of its id header, before the start. A
     * record whose id is null or empty is identified by its position.
     */
    public synchronized InboxConsumer idOf(
            Function<ConsumerRecord<byte[], byte[]>, byte[]> function) {
        idOf = Objects.requireNonNull(function, "function");
        return this;
    }

    /** Starts the thread, unless it runs. It waits for neither Kafka nor the database. */
    public synchronized InboxConsumer start() {
        if (loop == null) {
            Cursor.Owner owner = new Cursor.Owner(inbox, name, maxAttempts, idOf, new RecentIds());
            loop = new PollLoop(settings, topics, owner, handler::handle, batchRecords);
            thread = new Thread(loop, "concordat-consumer-" + name);
            thread.setDaemon(false);
            thread.start();
        }
        return this;
    }

    /** Finishes its transaction, commits the offsets and leaves the group. Waits up to 30 s. */
    @Override
    public synchronized void close() {
        if (loop != null) {
            loop.stop();
            loop = null;
            try {
                thread.join(30_000);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
