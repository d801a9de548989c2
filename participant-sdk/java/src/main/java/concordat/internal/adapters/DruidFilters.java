package concordat.internal.adapters;

import concordat.internal.shared.Reflection;

import java.sql.Connection;
import java.sql.SQLException;

/** Finds the connection below Druid's filters, without depending on its classes. */
public final class DruidFilters {
    private static final Class<?> POOLED =
            Reflection.find("com.alibaba.druid.pool.DruidPooledConnection").orElse(null);

    private DruidFilters() {}

    /** Returns true if the application has Druid. */
    public static boolean mayExist() {
        return POOLED != null;
    }

    /** Returns the driver's connection if Druid filters this one, and otherwise the argument. */
    public static Connection bypass(Connection connection) throws SQLException {
        if (POOLED == null || !connection.isWrapperFor(POOLED)) {
            return connection;
        }
        Connection pooled = (Connection) connection.unwrap(POOLED);
        pooled.getAutoCommit(); // throws if the connection has returned to the pool
        // Druid skips the rollback of a transaction in which it has seen no statement. This getter
        // tells it of the transaction, and unwrap() does not.
        Object below = Reflection.get(pooled, "getConnection").orElse(pooled);
        if (below.getClass().getSimpleName().equals("DruidStatementConnection")) {
            below = Reflection.get(below, "getConnection").orElse(below);
        }
        return below.getClass().getName().startsWith("com.alibaba.druid.proxy.")
                ? (Connection) Reflection.get(below, "getRawObject").orElse(connection)
                : connection;
    }
}
