package concordat;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Types;

import javax.sql.DataSource;

/** Statements on a service's DataSource, and transactions for services without a framework. */
final class Database implements Transactions {
    private final DataSource source;

    Database(DataSource source) {
        this.source = source;
    }

    private interface Use<T> {
        T of(Connection connection) throws Exception;
    }

    /** Runs a query by itself, in autocommit mode. */
    Object query(String sql, Object... values) throws Exception {
        return with(true, connection -> query(connection, sql, values));
    }

    /** The first column of the first row. */
    static Object query(Connection connection, String sql, Object... values) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) {
                if (values[i] == null) {
                    statement.setNull(i + 1, Types.NULL);
                } else {
                    statement.setObject(i + 1, values[i]);
                }
            }
            try (ResultSet rows = statement.executeQuery()) {
                return rows.next() ? rows.getObject(1) : null;
            }
        }
    }

    void execute(String sql) throws Exception {
        with(true, connection -> execute(connection, sql));
    }

    /** Sends all statements of the text in one message. */
    static Void execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
            return null;
        }
    }

    @Override
    public void run(boolean isPrepared, Body body) throws Exception {
        with(
                false,
                connection -> {
                    try {
                        body.run(connection, () -> {});
                        connection.commit();
                        return null;
                    } catch (Throwable thrown) {
                        try {
                            connection.rollback();
                        } catch (SQLException broken) {
                            thrown.addSuppressed(broken);
                        }
                        throw thrown;
                    }
                });
    }

    /** Gives the connection back as it was. */
    private <T> T with(boolean autoCommit, Use<T> use) throws Exception {
        try (Connection connection = source.getConnection()) {
            boolean before = connection.getAutoCommit();
            if (before == autoCommit) {
                return use.of(connection);
            }
            connection.setAutoCommit(autoCommit);
            T result;
            try {
                result = use.of(connection);
            } catch (Throwable thrown) {
                try {
                    connection.setAutoCommit(before);
                } catch (SQLException broken) {
                    thrown.addSuppressed(broken);
                }
                throw thrown;
            }
            connection.setAutoCommit(before);
            return result;
        }
    }
}
