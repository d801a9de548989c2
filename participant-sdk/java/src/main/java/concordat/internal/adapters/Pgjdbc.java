package concordat.internal.adapters;

import concordat.internal.shared.Reflection;

import java.sql.Connection;
import java.sql.SQLException;

/** Asks PostgreSQL's JDBC driver for the state of a transaction. */
public final class Pgjdbc {
    /** The interface of pgjdbc that knows the state of a transaction, or null. */
    private static final Class<?> DRIVER_CONNECTION = driverConnection();

    private Pgjdbc() {}

    private static Class<?> driverConnection() {
        try {
            return Class.forName("org.postgresql.core.BaseConnection");
        } catch (ClassNotFoundException e) {
            return null;
        }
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

    public static boolean isInState(Connection connection, String name) throws SQLException {
        return DRIVER_CONNECTION != null
                && connection.isWrapperFor(DRIVER_CONNECTION)
                && Reflection.get(connection.unwrap(DRIVER_CONNECTION), "getTransactionState")
                        .filter(state -> ((Enum<?>) state).name().equals(name))
                        .isPresent();
    }
}
