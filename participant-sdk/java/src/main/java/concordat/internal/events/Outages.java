package concordat.internal.events;

import concordat.LockException;
import concordat.OutcomeUnknown;
import concordat.internal.shared.Failure;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.Requests.Response;

import java.util.Set;
import java.util.regex.Pattern;

/**
 * Tells outages of the database or the coordinators, for which a record waits, from failures of the
 * record.
 */
public final class Outages {
    private static final Pattern STATES = Pattern.compile("(53|58)...|40003|25P0[34]|IN410");

    /**
     * MySQL lacks disk, memory or connections, shuts down, has met a conflict, or has interrupted a
     * statement.
     */
    private static final Set<Integer> NUMBERS =
            Set.of(
                    3, 1020, 1021, 1030, 1037, 1040, 1041, 1053, 1114, 1180, 1203, 1205, 1206, 1226,
                    1317, 1792, 1969, 3024, 3100, 3101, 3572);

    // The content of a request can cause these answers, and a repetition would get them again.
    private static final Set<Integer> REQUEST_STATUSES = Set.of(400, 403, 413, 414, 422, 431);
    private static final Set<String> REQUEST_CODES =
            Set.of(
                    "transaction-not-found",
                    "participant-not-found",
                    "already-decided",
                    "registration-closed",
                    "nothing-to-settle",
                    "steps-differ",
                    "lock-deadlock",
                    "xid-closed",
                    "already-exists");

    /** The library reports these without an answer of the coordinators. */
    private static final Set<String> LOCK_CODES =
            Set.of(
                    LockException.TAKEN,
                    LockException.LOST,
                    LockException.UNAVAILABLE,
                    LockException.CLOSED,
                    "session-ended");

    /** A suppressed exception, because callers catch the original one by its type. */
    private static final class Mark extends Exception {
        private static final long serialVersionUID = 1;

        Mark() {
            super("the record must be processed again", null, false, false);
        }
    }

    private Outages() {}

    public static <T extends Throwable> T mark(T thrown) {
        if (!isOutage(thrown)) {
            thrown.addSuppressed(new Mark());
        }
        return thrown;
    }

    /**
     * Marks the exception if the coordinators' last answer shows an outage.
     * participant-sdk/contract/event-vectors.json has the table.
     */
    public static <T extends Throwable> T markBy(Response answer, T thrown) {
        return showsOutage(answer) ? mark(thrown) : thrown;
    }

    public static boolean showsOutage(Response answer) {
        boolean counts =
                answer.status() / 100 == 2
                        || REQUEST_STATUSES.contains(answer.status())
                        || REQUEST_CODES.contains(answer.code());
        return answer.code().equals("forbidden") || !counts;
    }

    public static boolean isOutage(Throwable thrown) {
        Failure failure = Failure.of(thrown);
        return failure.hasSuppressed(Mark.class)
                || failure.find(PartFailure.class).filter(PartFailure::isOutage).isPresent()
                || failure.find(OutcomeUnknown.class).isPresent()
                || failure.find(LockException.class)
                        .filter(one -> LOCK_CODES.contains(one.code()))
                        .isPresent()
                || failure.later().isPresent()
                || failure.isDatabaseConflict()
                || STATES.matcher(failure.state()).matches()
                || NUMBERS.contains(failure.number());
    }
}
