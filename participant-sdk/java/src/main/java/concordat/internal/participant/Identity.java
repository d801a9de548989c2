package concordat.internal.participant;

import concordat.Reply;
import concordat.TryLater;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.Replies;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Keeps the ids of the service's database, and rejects requests that are meant for another
 * database. Thread-safe.
 */
public final class Identity {
    static final String HEADER = "Concordat-Database";
    private static final int MOST_IN_HEADER = 16;
    private static final Duration POLL_PAUSE = Duration.ofSeconds(4);
    private static final Duration MISS_PAUSE = Duration.ofSeconds(1);
    private static final Pattern VALID = Pattern.compile("[0-9a-f]{16}");

    /** No database has this id, so the leader asks for the ids with it. */
    private static final String PROBE = "f".repeat(16);

    private final Dialects dialects;
    private volatile List<String> ids; // null until the database has answered
    private volatile boolean hasRejected;
    private long readAt = System.nanoTime() - POLL_PAUSE.toNanos();

    public Identity(Dialects dialects) {
        this.dialects = dialects;
    }

    /** Returns the header that names a database, unless `ids` is empty. */
    public static Map<String, String> headerOf(String ids) {
        return ids.isEmpty() ? Map.of() : Map.of(HEADER, ids);
    }

    public boolean isKnown() {
        return ids != null;
    }

    /** Returns the value of the header. It is empty until the ids are known. */
    public String text() {
        return isKnown() ? String.join(",", ids.stream().limit(MOST_IN_HEADER).toList()) : "";
    }

    /** A reply has no headers of its own, so all replies name the ids from the first 421 on. */
    public Map<String, String> replyHeaders() {
        return hasRejected ? headerOf(text()) : Map.of();
    }

    /** Reads the ids if they are unknown or old. After an error they stay as they are. */
    public void poll() throws Exception {
        refresh(isKnown() ? POLL_PAUSE : Duration.ZERO);
    }

    /** Returns the reply to a request that must not pass. `wanted` is its header, or null. */
    public Optional<Reply> rejection(String wanted) {
        if (wanted == null || wanted.isEmpty() || (isKnown() && ids.contains(wanted))) {
            return Optional.empty();
        }
        boolean isValid = VALID.matcher(wanted).matches();
        if (isValid && !wanted.equals(PROBE)) {
            try {
                refresh(MISS_PAUSE);
            } catch (Exception e) { // recovery reports the errors of the database
                Log.LOG.log(Level.DEBUG, "the database's id cannot be read", e);
            }
        }
        if (!isKnown()) {
            return Optional.of(
                    Replies.later(new TryLater(Failure.SOON, "the database is not available")));
        } else if (ids.contains(wanted)) {
            return Optional.empty();
        }
        hasRejected = true;
        String theirs = isValid ? "database " + wanted : "an invalid database id";
        return Optional.of(
                Replies.refusal(
                        421, "the call is for " + theirs + ", and this is database " + text()));
    }

    private synchronized boolean takeTurn(Duration pause) {
        boolean isDue = System.nanoTime() - readAt >= pause.toNanos();
        if (isDue) {
            readAt = System.nanoTime();
        }
        return isDue;
    }

    private void refresh(Duration pause) throws Exception {
        if (!takeTurn(pause)) {
            return;
        }
        if (dialects.installed().isEmpty()) {
            dialects.check(); // the start and readiness report the problem
        }
        Optional<Dialect> database = dialects.installed();
        if (database.isPresent()) {
            String found = database.get().identify(text());
            if (!found.isEmpty()) {
                ids = List.of(found.split(","));
            }
        }
    }
}
