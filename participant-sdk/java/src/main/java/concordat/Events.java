package concordat;

import concordat.internal.events.InboxRecord;
import concordat.internal.events.Listeners;
import concordat.internal.events.OutboxRow;
import concordat.internal.events.OutboxRules;
import concordat.internal.inbox.Inbox;
import concordat.internal.inbox.ListenerState;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.Dialects;
import concordat.internal.participant.Metrics;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Tracing;

import java.sql.Connection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/**
 * Publishes events through the outbox, and processes Kafka records once. {@link
 * Participants#events} returns it, and in Spring Boot it is a bean. Checked exceptions arrive as
 * the cause of an IllegalStateException. Thread-safe.
 */
public final class Events {
    /** The effect of a record. It runs in a transaction that it neither commits nor rolls back. */
    @FunctionalInterface
    public interface Effect {
        /** Writes the effect through the connection, or through the framework's transaction. */
        void run(Connection connection) throws Exception;
    }

    static {
        Listeners.setInboxes(events -> ((Events) events).listeners);
    }

    private final Dialects dialects;
    private final Transactions store;
    private final PayloadCodec codec;
    private final Inbox inbox;
    private final ListenerState listeners;
    private final OutboxRules rules;
    final Branch.Outbox outbox = this::publishAll;

    Events(
            Dialects dialects,
            Transactions store,
            PayloadCodec codec,
            Metrics metrics,
            Doubts doubts,
            int maxPayloadBytes) {
        this.dialects = dialects;
        this.store = store;
        this.codec = codec;
        this.inbox = new Inbox(dialects, store, metrics, doubts);
        this.listeners = new ListenerState(inbox);
        this.rules = new OutboxRules(doubts, maxPayloadBytes);
    }

    /**
     * Writes the event in the transaction of this thread, and returns its id. That is a transaction
     * of Spring, or the work of a branch.
     *
     * @throws IllegalStateException there is no such transaction, or the database has rejected the
     *     event
     */
    public UUID publish(Event event) {
        AtomicReference<UUID> id = new AtomicReference<>();
        if (!unchecked(() -> join((connection, flush) -> id.set(publish(connection, event))))) {
            throw new IllegalStateException(
                    "an event needs a transaction: begin one, or pass its connection");
        }
        return id.get();
    }

    /**
     * Writes the event in the transaction of the connection, and returns its id. The event gets the
     * trace context of this thread.
     *
     * @throws IllegalStateException the event is invalid, or the database has rejected it
     */
    public UUID publish(Connection connection, Event event) {
        return publishAll(connection, List.of(event)).getFirst();
    }

    private List<UUID> publishAll(Connection connection, List<Event> events) {
        List<OutboxRow> rows = events.stream().map(event -> rowOf(connection, event)).toList();
        return unchecked(() -> {
            for (int written = 0; written < rows.size(); ) {
                List<OutboxRow> next = OutboxRow.inOneInsert(rows.subList(written, rows.size()));
                dialects.of(connection).publish(connection, next);
                written += next.size();
            }
            return rows.stream().map(OutboxRow::id).toList();
        });
    }

    private OutboxRow rowOf(Connection connection, Event event) {
        Map<String, String> headers = new HashMap<>(event.headers());
        if (!headers.containsKey(Tracing.PARENT)) {
            headers.putAll(Tracing.headers());
        }
        OutboxRow.Content content = Payload.of(event.payload()).encode(codec);
        return unchecked(() -> rules.rowOf(event, content, headers, connection.getAutoCommit()));
    }

    /**
     * Runs the effect unless this consumer has processed the record before. It joins the
     * transaction of this thread, or else begins and commits one. Store the offset after the
     * commit.
     *
     * @param record a ConsumerRecord of kafka-clients, or a {@link KafkaRecord}
     * @return false if the record was skipped
     * @throws UnknownRecord the inbox cannot know whether it has processed the record
     * @throws RuntimeException the effect or the database has failed. The record can be processed
     *     again
     */
    public boolean once(String consumer, Object record, Effect effect) {
        listeners.begin(consumer);
        InboxRecord identity = InboxRecord.of(record);
        Inbox.Scope scope =
                body -> {
                    boolean hasJoined = join(inbox.nested(body));
                    if (!hasJoined) {
                        inbox.transact(body);
                    }
                    inbox.trimIfDue(hasJoined);
                };
        try {
            List<Inbox.Task> tasks = List.of(new Inbox.Task(identity, effect::run));
            return unchecked(() -> inbox.once(scope, consumer, tasks))[0];
        } catch (RuntimeException e) {
            listeners.noteFailure(consumer, identity, e);
            throw e;
        }
    }

    /**
     * Keeps a failed record for an operator, in a new transaction. Call it in a listener's error
     * handler. The row goes when {@link #once} gets the record again under the same name.
     *
     * @param record a ConsumerRecord of kafka-clients, or a {@link KafkaRecord}
     */
    public void park(String consumer, Object record, Throwable failure) {
        unchecked(() -> {
            listeners.park(consumer, record, failure);
            return null;
        });
    }

    Inbox inbox() {
        return inbox;
    }

    /**
     * Runs the effect and the flush, and throws unless the transaction can still commit all of it.
     */
    void runIntact(Connection connection, Runnable flush, Effect effect) throws Exception {
        dialects.of(connection)
                .runIntact(
                        connection,
                        same -> {
                            effect.run(same);
                            flush.run();
                        });
    }

    boolean join(Transactions.Body body) throws Exception {
        if (store.join(body)) {
            return true;
        }
        Optional<Branch> branch = findBranch();
        if (branch.isPresent()) {
            body.run(branch.get().connection(), () -> {});
        }
        return branch.isPresent();
    }

    boolean isInTransaction() {
        return unchecked(() -> join((connection, flush) -> {}));
    }

    static <T> T unchecked(Callable<T> action) {
        try {
            return action.call();
        } catch (RuntimeException e) {
            throw e;
        } catch (Exception e) {
            throw new IllegalStateException(Failure.of(e).reason(), e);
        }
    }

    /** Prefers the service's own branch, because work may use a second database. */
    private Optional<Branch> findBranch() {
        return Stream.iterate(Attempt.current(), Objects::nonNull, Attempt::enclosing)
                .map(Attempt::branch)
                .filter(one -> one != null && one.isOpenFor(outbox))
                .findFirst()
                .or(Branch::find);
    }
}
