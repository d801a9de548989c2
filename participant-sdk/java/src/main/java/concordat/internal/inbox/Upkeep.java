package concordat.internal.inbox;

import concordat.internal.participant.Metrics;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;

/** The work of an inbox between records. Thread-safe. */
public final class Upkeep {
    private static final long MINUTE_NANOS = Duration.ofMinutes(1).toNanos();

    /** Calls an SQL function of the inbox. */
    interface Asker {
        String ask(String function, Object... values) throws Exception;
    }

    private final Asker inbox;
    private final Metrics metrics;
    private final AtomicLong trimAt = new AtomicLong(System.nanoTime());

    Upkeep(Asker inbox, Metrics metrics) {
        this.inbox = inbox;
        this.metrics = metrics;
    }

    /** Makes a call that may get lost. The partitions already report an outage. */
    Optional<String> askIfPossible(String function, Object... values) {
        try {
            return Optional.of(inbox.ask(function, values));
        } catch (Exception e) {
            Log.LOG.log(Level.DEBUG, "concordat_" + function + " has failed", e);
            return Optional.empty();
        }
    }

    /** Returns true, to one thread, when {@link #trim} is due. */
    boolean claimTrim() {
        long due = trimAt.get();
        long now = System.nanoTime();
        return now - due >= 0 && trimAt.compareAndSet(due, now + MINUTE_NANOS);
    }

    /** Expires some ids in a new transaction, if the database has a retention. Never throws. */
    void trim() {
        try {
            if (!inbox.ask("inbox_trim").equals("0")) {
                trimAt.set(System.nanoTime());
            }
        } catch (Exception e) {
            Log.LOG.log(
                    Level.WARNING, "the inbox cannot expire old ids: " + Failure.of(e).reason());
        }
    }

    /** Updates the gauges of a consumer. They keep their values in an outage. */
    public void measure(String consumer) {
        askIfPossible("inbox_health", consumer)
                .ifPresent(health -> metrics.setInboxHealth(consumer, Json.parse(health)));
    }
}
