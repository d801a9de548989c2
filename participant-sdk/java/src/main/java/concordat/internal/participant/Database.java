package concordat.internal.participant;

import concordat.Transactions;
import concordat.TryLater;
import concordat.internal.adapters.DruidFilters;
import concordat.internal.adapters.Pgjdbc;
import concordat.internal.adapters.PoolWait;
import concordat.internal.adapters.Pools;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Log;
import concordat.internal.shared.Scopes;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Types;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

import javax.sql.DataSource;

/** Runs statements on a DataSource, and the transactions of services without a framework. */
public final class Database implements Transactions {
    private final DataSource source;

    public Database(DataSource source) {
        this.source = source;
    }

    /**
     * Returns the pool below a proxy that would hand out the connection of the open transaction.
     */
    public Database unwrapped() {
        return new Database(Pools.unwrap(source));
    }

    /** Closes the pool's idle connections, if the library knows its kind. */
    public void closeIdle() {
        Pools.closeIdle(Pools.unwrap(source));
    }

    /** Statements on one connection, without a result. */
    public interface Action {
        void run(Connection connection) throws Exception;
    }

    /** Marks a connection whose statements the library watches, for `isWrapperFor`. */
    interface Watched {}

    /** Makes the store roll back. After a prepare the transaction that it rolls back is empty. */
    static final class Rollback extends RuntimeException {
        private static final long serialVersionUID = 1;

        final boolean isNeedless;

        Rollback(boolean isNeedless) {
            super(null, null, false, false);
            this.isNeedless = isNeedless;
        }
    }

    /** Statements on one connection. */
    public interface Use<T> {
        T of(Connection connection) throws Exception;
    }

    /**
     * Returns the connection on which the library creates its statements. Druid's `wall` would
     * reject them, so they pass below its filters. A connection of the work stays as it is, because
     * its guard must see each write.
     */
    public static Connection own(Connection connection) throws SQLException {
        return !DruidFilters.mayExist()
                        || connection.isWrapperFor(GuardedConnection.class)
                        || connection.isWrapperFor(Watched.class)
                ? connection
                : DruidFilters.bypass(connection);
    }

    /** Returns the first column of the first row. */
    public static Object query(Connection connection, String sql, Object... values)
            throws SQLException {
        try (PreparedStatement statement = own(connection).prepareStatement(sql)) {
            bind(statement, values);
            try (ResultSet rows = statement.executeQuery()) {
                Pgjdbc.requireReplicated(connection, statement);
                return rows.next() ? rows.getObject(1) : null;
            }
        }
    }

    /** Sends several statements in one message, and returns the value of the last query. */
    public static Object queryAmong(Connection connection, String sql, Object... values)
            throws SQLException {
        List<Object> results = queryAll(connection, sql, values);
        return results.isEmpty() ? null : results.get(results.size() - 1);
    }

    /** Does the same, and returns the value of each query that has a row. */
    public static List<Object> queryAll(Connection connection, String sql, Object... values)
            throws SQLException {
        try (PreparedStatement statement = own(connection).prepareStatement(sql)) {
            bind(statement, values);
            List<Object> results = new ArrayList<>();
            boolean hasRows = statement.execute();
            Pgjdbc.requireReplicated(connection, statement);
            for (;
                    hasRows || statement.getUpdateCount() >= 0;
                    hasRows = statement.getMoreResults()) {
                if (hasRows && statement.getResultSet().next()) {
                    results.add(statement.getResultSet().getObject(1));
                }
            }
            return results;
        }
    }

    public static void bind(PreparedStatement statement, Object... values) throws SQLException {
        for (int i = 0; i < values.length; i++) {
            if (values[i] == null) {
                statement.setNull(i + 1, Types.NULL);
            } else {
                statement.setObject(i + 1, values[i]);
            }
        }
    }

    /** A connection to a server that has become a standby looks healthy to its pool. */
    static <T> T leaveIfReadOnly(Connection connection, Use<T> use) throws Exception {
        try {
            return use.of(connection);
        } catch (SQLException e) {
            if (Failure.of(e).isServerReadOnly()) {
                destroy(connection);
            }
            throw e;
        }
    }

    /** Ends the session, so that the pool drops the connection. */
    public static void destroy(Connection connection) {
        try {
            connection.abort(Runnable::run);
            showClosedToPool(connection);
        } catch (SQLException | RuntimeException unsupported) {
            try {
                if (isMysql(connection)) {
                    execute(connection, "KILL CONNECTION_ID()");
                }
            } catch (SQLException killed) {
                Log.LOG.log(Level.DEBUG, "a session has ended", killed);
            }
        }
    }

    /** HikariCP drops a connection only after an error, and never tests one that is in demand. */
    private static void showClosedToPool(Connection connection) {
        try {
            connection.createStatement().close();
        } catch (SQLException closed) {
            Log.LOG.log(Level.DEBUG, "a session has ended", closed);
        }
    }

    /** Sends all statements of the text in one message. */
    public static Void execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = own(connection).createStatement()) {
            statement.setEscapeProcessing(false);
            statement.execute(sql);
            Pgjdbc.requireReplicated(connection, statement);
            return null;
        }
    }

    /** Runs the statements in autocommit mode. */
    public <T> T use(Use<T> use) throws Exception {
        try (Connection connection = PoolWait.connect(source)) {
            return inMode(connection, true, use);
        }
    }

    /** No work can have committed yet, so a lost connection becomes {@link TryLater}. */
    public <T> T useBeforeWork(Use<T> use) throws Exception {
        try {
            return use(connection -> leaveIfReadOnly(connection, use));
        } catch (SQLException e) {
            Optional<TryLater> later = Failure.of(e).later();
            throw later.isPresent() ? later.get() : e;
        }
    }

    @Override
    public void run(boolean isPrepared, Body body) throws Exception {
        Lending.Source pool = () -> PoolWait.connect((Lending.Source) source::getConnection);
        // PoolWait leaves the request's scope, which a filter needs below a wrapper of the pool.
        boolean needsScope =
                Scopes.current() instanceof Scopes.Request && Pools.wrapsWatched(source);
        Connection lent = Lending.borrow(source, needsScope ? source::getConnection : pool);
        try (Connection connection = lent == null ? pool.get() : lent) {
            inMode(connection, false, same -> transact(same, body));
        }
    }

    @Override
    public boolean reportsFailedCommits() {
        return true;
    }

    private static Void transact(Connection connection, Body body) throws Exception {
        try {
            body.run(connection, () -> {});
            connection.commit();
            return null;
        } catch (Throwable thrown) {
            try {
                if (!(thrown instanceof Rollback rollback && rollback.isNeedless)) {
                    connection.rollback();
                }
            } catch (SQLException broken) {
                thrown.addSuppressed(broken);
            }
            throw thrown;
        }
    }

    /** Sets the autocommit mode for the statements, and restores it afterwards. */
    static <T> T inMode(Connection connection, boolean autoCommit, Use<T> use) throws Exception {
        if (connection.getAutoCommit() == autoCommit) {
            return use.of(connection);
        }
        connection.setAutoCommit(autoCommit);
        T result;
        try {
            result = use.of(connection);
        } catch (Throwable thrown) {
            try {
                connection.setAutoCommit(!autoCommit);
            } catch (SQLException broken) {
                thrown.addSuppressed(broken);
            }
            throw thrown;
        }
        connection.setAutoCommit(!autoCommit);
        return result;
    }

    public static boolean isMysql(Connection connection) throws SQLException {
        String product = connection.getMetaData().getDatabaseProductName();
        return "MySQL".equals(product) || "MariaDB".equals(product);
    }

    /** A connection that cannot be cleaned up must not serve another request. */
    public static void giveBack(Connection connection, boolean autoCommit, Use<?> cleanup) {
        try (connection) {
            try {
                cleanup.of(connection);
                connection.setAutoCommit(autoCommit);
            } catch (Exception lost) {
                destroy(connection);
            }
        } catch (SQLException | RuntimeException e) {
            Log.LOG.log(Level.DEBUG, "the connection of a part did not close", e);
        }
    }
}
