package concordat.internal.shared;

import concordat.Conflict;
import concordat.Refused;
import concordat.TryLater;

import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * Classifies an exception by its types and its SQLSTATE. Frameworks wrap the driver's exception, so
 * all causes count.
 */
public final class Failure {
    public static final Duration SOON = Duration.ofMillis(200);
    public static final String UNKNOWN_COMPLETION = "40003"; // a SQLSTATE
    private static final int MOST_CAUSES = 50;
    private static final int SESSION_KILLED = 1927;
    private static final Set<Integer> READ_ONLY_NUMBERS = Set.of(1290, 1836);
    private static final Set<String> CONFLICT_STATES = Set.of("40001", "40P01", "55P03", "57014");
    private static final Set<String> CONFLICT_TYPES =
            Set.of(
                    "org.springframework.dao.TransientDataAccessException",
                    "jakarta.persistence.OptimisticLockException",
                    "jakarta.persistence.PessimisticLockException",
                    "jakarta.persistence.LockTimeoutException",
                    "org.hibernate.StaleStateException",
                    "org.hibernate.dialect.lock.OptimisticEntityLockException",
                    "com.mysql.cj.jdbc.exceptions.MySQLTimeoutException",
                    "org.jooq.exception.DataChangedException");
    private static final Set<String> NO_CONNECTION_TYPES =
            Set.of(
                    "java.sql.SQLTransientConnectionException",
                    "java.sql.SQLNonTransientConnectionException",
                    "java.sql.SQLRecoverableException",
                    "org.springframework.jdbc.CannotGetJdbcConnectionException",
                    "org.springframework.transaction.CannotCreateTransactionException");

    /** An exception of this package, whose message is a sentence for the log. */
    public static final class Explained extends RuntimeException {
        private static final long serialVersionUID = 1;

        public Explained(String message) {
            super(message);
        }
    }

    private final List<Throwable> causes = new ArrayList<>(); // the outermost first
    private SQLException databaseError; // the innermost with a SQLSTATE, or null

    private Failure() {}

    public static Failure of(Throwable thrown) {
        Failure failure = new Failure();
        for (Throwable cause = thrown;
                cause != null && failure.causes.size() < MOST_CAUSES;
                cause = cause.getCause()) {
            failure.causes.add(cause);
            if (cause instanceof SQLException error && error.getSQLState() != null) {
                failure.databaseError = error;
            }
        }
        return failure;
    }

    /** Throws an exception that has passed through code which cannot declare its type. */
    public @SuppressWarnings("unchecked") static <E extends Throwable> E rethrow(Throwable thrown)
            throws E {
        throw (E) thrown;
    }

    public Throwable thrown() {
        return causes.get(0);
    }

    /** The exception itself counts as a cause. */
    public boolean hasCause(Throwable cause) {
        return causes.contains(cause);
    }

    public <T> Optional<T> find(Class<T> type) {
        return causes.stream().filter(type::isInstance).map(type::cast).findFirst();
    }

    /**
     * The type of a numbered error says little: MariaDB's driver calls unknown ones connection
     * errors.
     */
    private boolean hasType(Set<String> names) {
        return causes.stream()
                .filter(cause -> cause != databaseError || number() == 0)
                .anyMatch(cause -> Reflection.isInstance(cause, names));
    }

    /** Returns the library's own exception, if the work has thrown one. */
    private Optional<Throwable> verdict() {
        return causes.stream()
                .filter(one ->
                        one instanceof Refused
                                || one instanceof Conflict
                                || one instanceof TryLater)
                .findFirst();
    }

    public boolean isDeliberate() {
        return verdict().isPresent();
    }

    /** Returns the SQLSTATE, or an empty text. */
    public String state() {
        return databaseError == null ? "" : databaseError.getSQLState();
    }

    /** Returns the error number of MySQL or MariaDB, or 0. */
    public int number() {
        return databaseError == null ? 0 : Math.max(0, databaseError.getErrorCode());
    }

    /** Returns true if a function or a procedure is missing, or is not granted. */
    public boolean lacksRoutine() {
        return Set.of(1305, 1370).contains(number()) || Set.of("42883", "42501").contains(state());
    }

    /** On MySQL the state 25006 means only that the transaction is read-only. */
    public boolean isServerReadOnly() {
        return number() == 0 ? state().equals("25006") : READ_ONLY_NUMBERS.contains(number());
    }

    /** Returns true if the connection broke, or the server takes no writes after a fail-over. */
    public boolean isConnectionLost() {
        String state = state();
        return state.startsWith("08")
                || isServerReadOnly()
                || number() == SESSION_KILLED
                || (state.startsWith("57") && !state.equals("57014"))
                || hasType(NO_CONNECTION_TYPES);
    }

    /** Returns true if the effect of the statement that failed is unknown. */
    public boolean hasUnknownEffect() {
        return needsNewConnection() || state().equals(UNKNOWN_COMPLETION);
    }

    /** Pools report a closed connection without a SQLSTATE. */
    public boolean needsNewConnection() {
        return isConnectionLost()
                || (databaseError == null && find(SQLException.class).isPresent());
    }

    /**
     * Returns the request for a later call, if the work made one or the database is not available.
     */
    public Optional<TryLater> later() {
        boolean isUnavailable =
                isConnectionLost() || (state().startsWith("53") && !state().equals("53200"));
        return find(TryLater.class)
                .or(() ->
                        isUnavailable
                                ? Optional.of(new TryLater(SOON, reason()))
                                : Optional.empty());
    }

    /** Returns the request for a later call after a failure to get or keep a connection. */
    public TryLater noConnection() {
        return find(TryLater.class)
                .or(() -> missingHook().map(problem -> new TryLater(SOON, problem)))
                .orElseGet(() -> new TryLater(SOON, "no connection to the database: " + reason()));
    }

    public Optional<String> missingHook() {
        return find(MissingHook.class).map(Throwable::getMessage);
    }

    public boolean hasSuppressed(Class<?> type) {
        return causes.stream()
                .flatMap(cause -> Arrays.stream(cause.getSuppressed()))
                .anyMatch(type::isInstance);
    }

    public boolean isConflict() {
        return find(Conflict.class).isPresent() || hasType(CONFLICT_TYPES) || isDatabaseConflict();
    }

    /** Leaves out failed version checks, which may fail each time. */
    public boolean isDatabaseConflict() {
        return CONFLICT_STATES.contains(state()) || isStalePlan();
    }

    /**
     * A migration has changed the result type of a prepared statement. The driver prepares it
     * again.
     */
    private boolean isStalePlan() {
        return state().equals("0A000") && comesFrom(databaseError, "RevalidateCachedQuery");
    }

    /** Returns true for an error or a warning of pgjdbc from this routine of the server. */
    public static boolean comesFrom(SQLException report, String routine) {
        return Reflection.get(report, "getServerErrorMessage")
                .flatMap(message -> Reflection.get(message, "getRoutine"))
                .filter(routine::equals)
                .isPresent();
    }

    /**
     * Returns one line for clients. It leaves out the rows that PostgreSQL quotes after the first
     * line.
     */
    public String reason() {
        if (isDeliberate()) {
            return firstLine(verdict().orElseThrow());
        } else if (number() != 0) { // without the prefix of MariaDB's driver
            return firstLine(databaseError).replaceFirst("^\\(conn=\\d+\\) ", "");
        } else if (databaseError
                != null) { // without the severity, which is in the server's language
            return firstLine(databaseError).replaceFirst("^\\p{L}+: +", "");
        } else if (thrown() instanceof Explained) {
            return firstLine(thrown());
        }
        String type = thrown().getClass().getSimpleName();
        return causes.stream()
                .map(Failure::firstLine)
                .filter(line -> !line.isEmpty())
                .findFirst()
                .map(line -> type + ": " + line)
                .orElse(type);
    }

    private static String firstLine(Throwable error) {
        return Objects.toString(error.getMessage(), "")
                .replace("\0", "")
                .strip()
                .lines()
                .findFirst()
                .orElse("");
    }
}
