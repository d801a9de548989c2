package concordat.internal.kafka;

import concordat.internal.inbox.Cursor;
import concordat.internal.inbox.Cursor.Position;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;

import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Reads each assigned partition from its cursor, and commits the cursors to Kafka. */
public final class PollLoop implements Runnable, ConsumerRebalanceListener {
    private static final Duration POLL = Duration.ofMillis(100);
    private static final Duration REQUEST = Duration.ofSeconds(10);
    private static final long COMMIT_MS = 1000;
    private static final long RESUME_MS = 5000;
    private static final long TURN_MS = 5000; // then the loop polls, to stay in its group
    private static final String STARTS_AGAIN =
            " starts again at the earliest offset: the group's offset has vanished, as it does"
                    + " when a topic is recreated";

    private interface Step {
        void run() throws Exception;
    }

    /** A partition that is not being read is paused, and seeks before it goes on. */
    private static final class Partition {
        final TopicPartition name;
        final Cursor cursor;
        Position committed;
        boolean isReading;
        boolean isOutOfRange;
        long resumeAt = now();
        long backOffMs;
        Long askedAt; // for its first offset, while the answer is missing

        Partition(TopicPartition name, Cursor cursor) {
            this.name = name;
            this.cursor = cursor;
        }
    }

    private final Consumer<byte[], byte[]> kafka;
    private final boolean startsAtEnd;
    private final Cursor.Owner owner;
    private final Cursor.Handler handler;
    private final int batchRecords;
    private final Map<TopicPartition, Partition> partitions = new HashMap<>();
    // Partitions in which the group has had an offset. The set outlasts assignments.
    private final Set<TopicPartition> hadOffset = new HashSet<>();
    private final CountDownLatch running = new CountDownLatch(1);
    private long commitAt = now();
    private long checkAt = now();
    private long measureAt = now();

    public PollLoop(
            Map<String, Object> settings,
            List<String> topics,
            Cursor.Owner owner,
            Cursor.Handler handler,
            int batchRecords) {
        Map<String, Object> all = new HashMap<>(settings);
        String policy = Objects.toString(all.put("auto.offset.reset", "none"), "earliest");
        if (!Set.of("earliest", "latest").contains(policy)) {
            throw new IllegalArgumentException("auto.offset.reset must be earliest or latest");
        }
        all.put("enable.auto.commit", false);
        all.put("isolation.level", "read_committed");
        this.startsAtEnd = policy.equals("latest");
        this.owner = owner;
        this.handler = handler;
        this.batchRecords = batchRecords;
        kafka = new KafkaConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        kafka.subscribe(topics, this);
    }

    /** Ends the loop after the current transaction. Any thread may call it. */
    public void stop() {
        running.countDown();
    }

    @Override
    public void run() {
        try (kafka) { // closing revokes the partitions, which commits them
            while (running.getCount() > 0) {
                try {
                    turn();
                } catch (RuntimeException e) {
                    Log.LOG.log(Level.WARNING, "Kafka has failed, and the consumer tries again", e);
                    partitions.values().forEach(partition -> partition.isReading = false);
                    kafka.pause(kafka.assignment());
                    storeForAll(e);
                    running.await(1, TimeUnit.SECONDS);
                }
            }
        } catch (InterruptedException e) {
            Log.LOG.log(Level.ERROR, "the consumer was interrupted, and has stopped", e);
        }
    }

    private void storeForAll(RuntimeException failure) {
        for (Partition partition : partitions.values()) {
            if (!partition.cursor.fail(failure, null)) {
                return; // the database is away too, and each further call would wait for it
            }
        }
    }

    private void turn() {
        long begun = now();
        List<Partition> waiting = new ArrayList<>(partitions.values());
        waiting.sort(Comparator.comparingLong(partition -> partition.resumeAt));
        for (Partition partition : waiting) {
            if (partition.resumeAt <= begun && hasTime(begun)) {
                attempt(partition, null, () -> resume(partition));
            }
            if (partition.isReading && partition.cursor.hasRetries() && hasTime(begun)) {
                attempt(partition, null, () -> partition.cursor.retryNext(handler));
            }
        }
        boolean hasRetries =
                waiting.stream().anyMatch(one -> one.isReading && one.cursor.hasRetries());
        try {
            process(kafka.poll(hasRetries ? Duration.ZERO : POLL));
        } catch (OffsetOutOfRangeException e) {
            for (TopicPartition name : e.partitions()) {
                partitions.get(name).isOutOfRange = true;
                pause(partitions.get(name), 0);
            }
        }
        if (measureAt <= now() && running.getCount() > 0) {
            owner.inbox().upkeep().measure(owner.name());
            measureAt = now() + RESUME_MS;
        }
        owner.inbox().trimIfDue(false);
        if (commitAt <= now() && (checkAt <= now() || !moved().isEmpty())) {
            commit();
        }
    }

    private boolean hasTime(long begun) {
        return running.getCount() > 0 && now() - begun < TURN_MS;
    }

    private void resume(Partition partition) throws Exception {
        Cursor cursor = partition.cursor;
        Position before = cursor.position();
        if ((before == null || partition.isOutOfRange) && !hasLeaderAnswered(partition)) {
            return;
        }
        if (before == null) {
            start(partition.name, cursor);
        } else if (partition.isOutOfRange) {
            locateInRange(partition.name, cursor, null);
        } else {
            cursor.locate(before, null);
        }
        partition.isOutOfRange = false;
        if (!partition.isReading || before.offset() != cursor.position().offset()) {
            kafka.seek(partition.name, cursor.position().offset());
            kafka.resume(Set.of(partition.name));
        }
        partition.isReading = true;
        partition.resumeAt = now() + RESUME_MS;
    }

    /**
     * A request for the range blocks the loop. So poll() first asks the paused partition's leader
     * in the background, and an unreachable broker delays no other.
     */
    private boolean hasLeaderAnswered(Partition partition) {
        if (partition.askedAt == null) {
            kafka.seekToBeginning(Set.of(partition.name));
            partition.askedAt = now();
        }
        try {
            kafka.position(partition.name, Duration.ZERO);
            partition.askedAt = null;
            return true;
        } catch (TimeoutException e) {
            if (now() - partition.askedAt < REQUEST.toMillis()) {
                return false;
            }
            partition.askedAt = now();
            throw new TimeoutException("the partition's leader does not answer", e);
        }
    }

    private void start(TopicPartition name, Cursor cursor) throws Exception {
        OffsetAndMetadata committed = kafka.committed(Set.of(name), REQUEST).get(name);
        Integer latest = startsAtEnd ? kafka.partitionsFor(name.topic(), REQUEST).size() : null;
        if (committed != null) {
            hadOffset.add(name);
            cursor.locate(new Position(committed.offset(), committed.metadata()), latest);
            return;
        }
        locateInRange(name, cursor, hadOffset.contains(name) ? null : latest);
        if (hadOffset.remove(name)) {
            Log.LOG.log(Level.WARNING, cursor + STARTS_AGAIN);
        }
    }

    private void locateInRange(TopicPartition name, Cursor cursor, Integer latest)
            throws Exception {
        long first = kafka.beginningOffsets(Set.of(name), REQUEST).get(name);
        cursor.locateIn(first, kafka.endOffsets(Set.of(name), REQUEST).get(name), latest);
    }

    private void process(ConsumerRecords<byte[], byte[]> records) {
        long begun = now();
        for (TopicPartition name : records.partitions()) {
            Partition partition = partitions.get(name);
            List<ConsumerRecord<byte[], byte[]>> waiting = records.records(name);
            for (int at = 0; at < waiting.size(); ) {
                ConsumerRecord<byte[], byte[]> first = waiting.get(at);
                if (!partition.isReading || !hasTime(begun)) {
                    kafka.seek(name, first.offset());
                    break;
                }
                int most = partition.cursor.mayBeginBatch(first.offset()) ? batchRecords : 1;
                var batch = waiting.subList(at, Math.min(at + most, waiting.size()));
                at += batch.size();
                Step step = () -> partition.cursor.process(batch, handler);
                if (attempt(partition, batch.size() == 1 ? first : null, step)) {
                    partition.backOffMs = 0;
                }
            }
        }
        for (Partition partition : partitions.values()) {
            if (partition.isReading
                    && records.records(partition.name).isEmpty()
                    && hasTime(begun)) {
                attempt(partition, null, () -> partition.cursor.skipTo(positionOf(partition)));
            }
        }
    }

    /** The client has passed commit markers and aborted records, which would count as lag. */
    private long positionOf(Partition partition) {
        try {
            return kafka.position(partition.name, Duration.ZERO);
        } catch (TimeoutException e) { // it is validating the position with a new leader
            return partition.cursor.position().offset();
        }
    }

    /** Returns false after a failure, which pauses the partition. `record` may be null. */
    private boolean attempt(Partition partition, ConsumerRecord<?, ?> record, Step step) {
        Throwable failure;
        try {
            step.run();
            return true;
        } catch (Throwable thrown) {
            failure = thrown;
        } finally {
            Thread.interrupted(); // a handler's interrupt must not end the loop
        }
        Log.LOG.log(
                Level.WARNING, partition.cursor + " tries again: " + Failure.of(failure).reason());
        partition.cursor.fail(failure, record);
        partition.backOffMs = Math.min(RESUME_MS, Math.max(100, 2 * partition.backOffMs));
        pause(partition, partition.backOffMs);
        return false;
    }

    private void pause(Partition partition, long milliseconds) {
        partition.isReading = false;
        partition.resumeAt = now() + milliseconds;
        kafka.pause(Set.of(partition.name));
    }

    private Map<TopicPartition, OffsetAndMetadata> moved() {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        for (Partition partition : partitions.values()) {
            Position position = partition.cursor.position();
            if (!Objects.equals(position, partition.committed)) {
                offsets.put(
                        partition.name,
                        new OffsetAndMetadata(position.offset(), position.checkpoint()));
            }
        }
        return offsets;
    }

    /** Finds recreated topics: Kafka deletes a group's offsets with their topic. */
    private void dropStaleCursors() {
        Set<TopicPartition> names = new HashSet<>(partitions.keySet());
        names.removeIf(
                one -> !hadOffset.contains(one) || partitions.get(one).cursor.position() == null);
        if (!names.isEmpty()) {
            Map<TopicPartition, OffsetAndMetadata> found = kafka.committed(names, REQUEST);
            names.removeIf(one -> found.get(one) != null);
            onPartitionsAssigned(names);
        }
    }

    private void commit() {
        try {
            dropStaleCursors(); // the commit would hide that an offset has vanished
            Map<TopicPartition, OffsetAndMetadata> offsets = moved();
            kafka.commitSync(offsets, REQUEST);
            hadOffset.addAll(offsets.keySet());
            partitions.values().forEach(one -> one.committed = one.cursor.position());
        } catch (RuntimeException e) {
            Log.LOG.log(
                    Level.WARNING, "Kafka has not stored the offsets: " + Failure.of(e).reason());
        }
        commitAt = now() + COMMIT_MS;
        checkAt = now() + RESUME_MS;
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> names) {
        kafka.pause(names);
        for (TopicPartition name : names) {
            kafka.seek(name, 0); // poll() fails while a partition has no position
            partitions.put(
                    name, new Partition(name, new Cursor(owner, name.topic(), name.partition())));
        }
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> names) {
        if (!moved().isEmpty()) {
            commit();
        }
        onPartitionsLost(names);
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> names) {
        names.forEach(partitions::remove);
    }

    private static long now() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
