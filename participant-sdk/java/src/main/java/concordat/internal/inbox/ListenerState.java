package concordat.internal.inbox;

import concordat.internal.adapters.SilenceLimit;
import concordat.internal.events.InboxRecord;
import concordat.internal.events.Listeners;
import concordat.internal.participant.Database;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;

/** Shows operators the records that block Spring's listeners. Thread-safe. */
public final class ListenerState implements Listeners.Reports {
    private static final int MOST_NAMES = 100;
    private static final String END_FAILURES =
            """
            UPDATE concordat_inbox_state s SET failing_since = NULL
             WHERE consumer = ? AND failing_since IS NOT NULL
               AND error_at < %2$s - INTERVAL '10' SECOND
               AND (error_at < %2$s - INTERVAL '15' MINUTE
                OR error_at < %2$s - INTERVAL '2' MINUTE AND error LIKE 'in a listener: %%' OR EXISTS (
                SELECT 1 FROM concordat_inbox_position p
                 WHERE p.consumer = s.consumer AND p.topic = s.topic AND p.%1$s = s.%1$s
                   AND p.next_offset > s.error_offset AND p.updated_at > s.error_at))
            """;
    private static final String DISCARDED =
            "SELECT 1 FROM concordat_inbox_parked WHERE is_discarded AND (consumer, topic, %s, record_offset, time_ms) = (?, ?, ?, ?, ?)";

    private final Inbox inbox;
    private final Set<String> names = ConcurrentHashMap.newKeySet();

    public ListenerState(Inbox inbox) {
        this.inbox = inbox;
    }

    public void begin(String consumer) {
        Listeners.begin(consumer);
        if (names.size() < MOST_NAMES) {
            names.add(consumer);
        }
    }

    public void noteFailure(String consumer, InboxRecord record, Throwable thrown) {
        byte[] reason = Parking.reasonOf(thrown);
        Listeners.noteFailure(thrown, () -> store(consumer, record, record.timestamp(), reason));
    }

    @Override
    public boolean block(String consumer, InboxRecord record, boolean isCause, Throwable thrown) {
        begin(consumer);
        if (isCause && isDiscarded(consumer, record)) {
            locate(consumer, record, record.offset() + 1);
            return false;
        }
        store(
                consumer,
                record,
                isCause ? record.timestamp() : null,
                Parking.reasonOf(Parking.ofListener(thrown)));
        return true;
    }

    private boolean isDiscarded(String consumer, InboxRecord record) {
        Object[] values = {
            consumer, record.topic(), record.partition(), record.offset(), record.timestamp()
        };
        AtomicBoolean found = new AtomicBoolean();
        try {
            inbox.transact((connection, flush) -> {
                String sql =
                        DISCARDED.formatted(Database.isMysql(connection) ? "part" : "partition");
                found.set(
                        SilenceLimit.run(connection, () -> Database.query(connection, sql, values))
                                != null);
            });
        } catch (Exception e) {
            Log.LOG.log(Level.DEBUG, "the inbox cannot look for " + record, e);
        }
        return found.get();
    }

    /** Without a `time`, an operator cannot discard the record. */
    private void store(String consumer, InboxRecord record, Long time, byte[] reason) {
        Object[] values = {
            consumer, record.topic(), record.partition(), record.offset(), time, reason
        };
        if (inbox.upkeep().askIfPossible("inbox_fail", values).isPresent()) {
            locate(consumer, record, record.offset());
        }
    }

    public void park(String consumer, Object decoded, Throwable thrown) throws Exception {
        begin(consumer);
        Parking.parkDecoded(inbox, consumer, decoded, thrown);
        InboxRecord record = InboxRecord.of(decoded);
        locate(consumer, record, record.offset() + 1);
    }

    /**
     * Ends a failure before the offset, and lets once() skip a record that an operator has
     * discarded.
     */
    private void locate(String consumer, InboxRecord record, long offset) {
        Object[] values = {
            consumer, record.topic(), record.partition(), offset, null, null, null, null
        };
        inbox.upkeep().askIfPossible("inbox_locate", values);
    }

    /**
     * Updates the gauges, and ends the failures of partitions that have gone on, in any process. A
     * blocked listener stores its failure at each attempt, so an old one is over too.
     */
    @Override
    public void review() {
        for (String consumer : names) {
            try {
                inbox.transact((connection, flush) -> endFailures(connection, consumer));
            } catch (Exception e) {
                Log.LOG.log(Level.DEBUG, "the inbox cannot review the failures of " + consumer, e);
            }
            inbox.upkeep().measure(consumer);
        }
    }

    private void endFailures(Connection connection, String consumer) throws SQLException {
        String sql =
                Database.isMysql(connection)
                        ? END_FAILURES.formatted("part", "UTC_TIMESTAMP(6)")
                        : END_FAILURES.formatted("partition", "now()");
        SilenceLimit.run(connection, () -> Database.queryAll(connection, sql, consumer));
    }
}
