package concordat.internal.inbox;

import concordat.Transactions;
import concordat.UnknownRecord;
import concordat.internal.adapters.SilenceLimit;
import concordat.internal.events.InboxRecord;
import concordat.internal.events.Outages;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.Database;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.Dialects;
import concordat.internal.participant.Metrics;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Failure;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;

/** Runs the effect of a record in one transaction with its entry in the inbox. Thread-safe. */
public final class Inbox {
    /** Runs a body in some transaction. */
    public interface Scope {
        void run(Transactions.Body body) throws Exception;
    }

    /** A record and its effect. */
    public record Task(InboxRecord record, Database.Action effect) {}

    private final Dialects dialects;
    private final Transactions store;
    final Metrics metrics;
    private final Doubts doubts;
    private final Upkeep upkeep;

    public Inbox(Dialects dialects, Transactions store, Metrics metrics, Doubts doubts) {
        this.dialects = dialects;
        this.store = store;
        this.metrics = metrics;
        this.doubts = doubts;
        this.upkeep = new Upkeep(this::ask, metrics);
    }

    public Upkeep upkeep() {
        return upkeep;
    }

    /** Expires ids if that is due. Another thread does it if this one is in a transaction. */
    public void trimIfDue(boolean isInTransaction) {
        if (!upkeep.claimTrim()) {
            return;
        }
        if (isInTransaction) {
            Thread thread = new Thread(upkeep::trim, "concordat-inbox-trim");
            thread.setDaemon(true);
            thread.start();
        } else {
            upkeep.trim();
        }
    }

    /**
     * Runs the tasks in one transaction, and returns whether each effect has run. For a single
     * task, {@link Outages} can judge what it throws. Several tasks must be of one partition.
     */
    public boolean[] once(Scope scope, String consumer, List<Task> tasks) throws Exception {
        Delivery delivery = new Delivery(consumer, tasks);
        try {
            scope.run(delivery);
        } catch (Throwable thrown) {
            if (tasks.size() == 1) {
                metrics.countRecord(consumer, delivery.isUnknown ? "unknown" : "failed");
                if (thrown instanceof Exception e
                        && (!delivery.hasBegun[0]
                                || delivery.hasEnded && Failure.of(e).hasUnknownEffect())) {
                    Outages.mark(e);
                }
            }
            throw thrown;
        }
        for (boolean hasRun : delivery.hasBegun) {
            metrics.countRecord(consumer, hasRun ? "handled" : "duplicate");
        }
        return delivery.hasBegun;
    }

    /**
     * Runs the body in a new transaction. The query for the revisions would fix its snapshot too
     * early, and so gets a transaction of its own.
     */
    public void transact(Transactions.Body body) throws Exception {
        AtomicBoolean hasReadRevisions = new AtomicBoolean();
        store.run(
                false,
                (connection, flush) -> {
                    hasReadRevisions.set(dialects.of(connection).readRevisionsIfDue(connection));
                    if (!hasReadRevisions.get()) {
                        runOnPrimary(connection, flush, body);
                    }
                });
        if (hasReadRevisions.get()) {
            store.run(false, (connection, flush) -> runOnPrimary(connection, flush, body));
        }
    }

    /** After a fail-over, only a new connection reaches the primary. */
    private static void runOnPrimary(Connection connection, Runnable flush, Transactions.Body body)
            throws Exception {
        requireTransaction(connection);
        try {
            body.run(connection, flush);
        } catch (Exception e) {
            if (Failure.of(e).isServerReadOnly()) {
                Database.destroy(connection);
            }
            throw e;
        }
    }

    /** Returns the body for a transaction of the caller, who may catch its exception. */
    public Transactions.Body nested(Transactions.Body body) {
        return (connection, flush) -> {
            requireTransaction(connection);
            if (store.rollsBackAfterFailedJoin()) {
                body.run(connection, flush);
            } else {
                runUnderSavepoint(connection, flush, body);
            }
            dialects.of(connection).readRevisionsIfDue(connection);
        };
    }

    private static void runUnderSavepoint(
            Connection connection, Runnable flush, Transactions.Body body) throws Exception {
        Savepoint savepoint = connection.setSavepoint();
        try {
            body.run(connection, flush);
        } catch (Throwable thrown) {
            try {
                connection.rollback(savepoint);
            } catch (SQLException lost) {
                thrown.addSuppressed(lost);
            }
            throw thrown;
        }
        connection.releaseSavepoint(savepoint);
    }

    private static void requireTransaction(Connection connection) throws SQLException {
        if (connection.getAutoCommit()) {
            throw new IllegalStateException(Attempt.AUTOCOMMIT);
        }
    }

    String call(Connection connection, String function, Object... values) throws SQLException {
        return SilenceLimit.run(
                connection, () -> dialects.of(connection).callInbox(connection, function, values));
    }

    /** Calls a function in a new transaction. */
    String ask(String function, Object... values) throws Exception {
        AtomicReference<String> answer = new AtomicReference<>();
        transact((connection, flush) -> answer.set(call(connection, function, values)));
        return answer.get();
    }

    /** One attempt at some records, and how far their effects have come. */
    private final class Delivery implements Transactions.Body {
        private final String consumer;
        private final List<Task> tasks;
        private final boolean[] hasBegun;
        private boolean isUnknown;
        private boolean hasEnded;

        Delivery(String consumer, List<Task> tasks) {
            this.consumer = consumer;
            this.tasks = tasks;
            hasBegun = new boolean[tasks.size()];
        }

        @Override
        public void run(Connection connection, Runnable flush) throws Exception {
            Arrays.fill(hasBegun, false); // a store may repeat its transaction
            hasEnded = false;
            Dialect dialect = dialects.of(connection);
            List<InboxRecord> records = tasks.stream().map(Task::record).toList();
            dialect.receive(
                    connection,
                    consumer,
                    records,
                    (at, verdict) -> {
                        if (verdict == '2') {
                            reportUnknown(records.get(at));
                        } else if (verdict == '0') {
                            dialect.runIntact(
                                    connection,
                                    same -> {
                                        hasBegun[at] = true;
                                        tasks.get(at).effect.run(same);
                                        flush.run();
                                    });
                            hasEnded = true;
                        }
                    });
        }

        private void reportUnknown(InboxRecord record) {
            isUnknown = true;
            String text =
                    ("the inbox cannot know whether %s has processed %s: run concordat inbox settle "
                                    + "--database URL --consumer NAME --topic TOPIC --processed-from OFFSET")
                            .formatted(consumer, record);
            throw new UnknownRecord(doubts.note(Kind.UNKNOWN_RECORD, text));
        }
    }
}
