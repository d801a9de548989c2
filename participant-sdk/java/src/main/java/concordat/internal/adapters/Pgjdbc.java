package concordat.internal.adapters;

import concordat.internal.shared.Failure;
import concordat.internal.shared.Reflection;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.Optional;
import java.util.stream.Stream;

/** Asks PostgreSQL's JDBC driver for what JDBC does not tell. */
public final class Pgjdbc {
    private static final PrivateHooks HOOKS = new PrivateHooks("pgjdbc", "42.7");

    /** The interface of pgjdbc that knows the state of a transaction, or null. */
    private static final Class<?> DRIVER_CONNECTION;

    private static final Method GET_STATE;

    /** The public interface by which a connection of pgjdbc is recognized, or null. */
    private static final Class<?> PUBLIC_CONNECTION =
            Reflection.find("org.postgresql.PGConnection").orElse(null);

    private static final Method GET_AUTOSAVE = // or null
            Stream.ofNullable(PUBLIC_CONNECTION)
                    .flatMap(type -> Stream.of(type.getMethods()))
                    .filter(method -> method.getName().equals("getAutosave"))
                    .findAny()
                    .orElse(null);

    static {
        String connection = "org.postgresql.core.BaseConnection";
        String state = "org.postgresql.core.TransactionState";
        DRIVER_CONNECTION = HOOKS.type(connection);
        GET_STATE = HOOKS.method(state, connection, "getTransactionState");
        HOOKS.constant(state, "IDLE");
        HOOKS.constant(state, "FAILED");
    }

    private Pgjdbc() {}

    /** Throws if the connection is of a pgjdbc that lacks a hook. */
    public static void requireHooks(Connection connection) throws SQLException {
        if (!HOOKS.areComplete() && isDriverOf(connection)) {
            HOOKS.require();
        }
    }

    private static boolean isDriverOf(Connection connection) throws SQLException {
        return PUBLIC_CONNECTION != null && connection.isWrapperFor(PUBLIC_CONNECTION);
    }

    /**
     * Throws if the statement has committed, but its wait for the synchronous standby was
     * cancelled. PostgreSQL then reports success with a warning, whose text is translated.
     */
    public static void requireReplicated(Connection connection, Statement statement)
            throws SQLException {
        // Drivers for MySQL send a query for the warnings.
        SQLWarning warning = isDriverOf(connection) ? statement.getWarnings() : null;
        for (; warning != null; warning = warning.getNextWarning()) {
            if (Failure.comesFrom(warning, "SyncRepWaitForLSN")) {
                throw new SQLException(
                        "the wait for the synchronous standby was cancelled, so a failover may lose the write",
                        Failure.UNKNOWN_COMPLETION);
            }
        }
    }

    /** Returns what cancels the session's statement, also after the connection has closed. */
    static Optional<Runnable> canceller(Connection connection) throws SQLException {
        if (!isDriverOf(connection)) {
            return Optional.empty();
        }
        Object driver = connection.unwrap(PUBLIC_CONNECTION);
        return Optional.of(() ->
                Reflection.get(driver, "getQueryExecutor")
                        .ifPresent(session -> Reflection.get(session, "sendQueryCancel")));
    }

    /** Returns true if the driver knows that no transaction is open. It sends nothing. */
    public static boolean isOutsideTransaction(Connection connection) throws SQLException {
        return isInState(connection, "IDLE");
    }

    /** Returns true if the driver begins a transaction before any statement outside of one. */
    public static boolean beginsTransactions(Connection connection) throws SQLException {
        return DRIVER_CONNECTION != null
                && connection.isWrapperFor(DRIVER_CONNECTION)
                && !connection.getAutoCommit();
    }

    /**
     * Returns true if the next statement begins a transaction that may commit and chain. With
     * `autosave` the driver would afterwards release a savepoint that is gone.
     */
    public static boolean mayCommitAndChain(Connection connection) throws SQLException {
        try {
            return GET_AUTOSAVE != null
                    && beginsTransactions(connection)
                    && isOutsideTransaction(connection)
                    && GET_AUTOSAVE.invoke(connection.unwrap(PUBLIC_CONNECTION))
                            instanceof Enum<?> mode
                    && mode.name().equals("NEVER");
        } catch (ReflectiveOperationException e) {
            return false;
        }
    }

    public static boolean isInState(Connection connection, String name) throws SQLException {
        if (DRIVER_CONNECTION == null || !connection.isWrapperFor(DRIVER_CONNECTION)) {
            return false;
        }
        try {
            return GET_STATE.invoke(connection.unwrap(DRIVER_CONNECTION)) instanceof Enum<?> state
                    && state.name().equals(name);
        } catch (ReflectiveOperationException e) {
            throw new SQLException("the state of the transaction cannot be read", e);
        }
    }
}
