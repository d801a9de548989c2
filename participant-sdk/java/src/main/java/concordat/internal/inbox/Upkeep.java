package concordat.internal.inbox;

import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The work of an inbox between records, and its fallback for a database that still has the schema
 * of 0.6.0. Thread-safe.
 */
public final class Upkeep {
    private static final long MINUTE_NANOS = Duration.ofMinutes(1).toNanos();
    private static final Set<Integer> DENIED_NUMBERS = Set.of(1142, 1143, 1370);
    private static final String OUTDATED =
            "the inbox cannot store errors, or retry a parked record from its row: run "
                    + "concordat schema apply --database URL, and grant rights on the new tables";

    private final Inbox inbox;
    private final AtomicLong trimAt = new AtomicLong(System.nanoTime());
    private volatile long recheckAt = System.nanoTime();

    Upkeep(Inbox inbox) {
        this.inbox = inbox;
    }

    boolean hasOldSchema() {
        return System.nanoTime() - recheckAt < 0;
    }

    /** Calls a function that came after 0.6.0. The result is empty if it or a right is missing. */
    Optional<String> askIfInstalled(String function, Object... values) throws Exception {
        try {
            return hasOldSchema() ? Optional.empty() : Optional.of(inbox.ask(function, values));
        } catch (Exception e) {
            Failure failure = Failure.of(e);
            boolean isDenied =
                    failure.state().equals("42501") || DENIED_NUMBERS.contains(failure.number());
            if (!isDenied && !lacksFunction(failure)) {
                throw e;
            }
            recheckAt = System.nanoTime() + MINUTE_NANOS;
            inbox.warnOnce(OUTDATED);
            return Optional.empty();
        }
    }

    /** Does the same for a call that may get lost. The partitions already report an outage. */
    Optional<String> askIfPossible(String function, Object... values) {
        try {
            return askIfInstalled(function, values);
        } catch (Exception e) {
            Log.LOG.log(Level.DEBUG, "concordat_" + function + " has failed", e);
            return Optional.empty();
        }
    }

    private static boolean lacksFunction(Failure failure) {
        return failure.state().equals("42883") || failure.number() == 1305;
    }

    /** Returns true, to one thread, when {@link #trim} is due. */
    boolean claimTrim() {
        long due = trimAt.get();
        long now = System.nanoTime();
        return now - due >= 0 && trimAt.compareAndSet(due, now + MINUTE_NANOS) && !hasOldSchema();
    }

    /** Expires some ids in a new transaction, if the database has a retention. Never throws. */
    void trim() {
        try {
            if (!inbox.ask("inbox_trim").equals("0")) {
                trimAt.set(System.nanoTime());
            }
        } catch (Exception e) {
            if (!lacksFunction(Failure.of(e))) {
                Log.LOG.log(
                        Level.WARNING,
                        "the inbox cannot expire old ids: " + Failure.of(e).reason());
            }
        }
    }

    /** Updates the gauges of a consumer. They keep their values in an outage. */
    public void measure(String consumer) {
        askIfPossible("inbox_health", consumer)
                .ifPresent(health -> inbox.metrics.setInboxHealth(consumer, Json.parse(health)));
    }
}
