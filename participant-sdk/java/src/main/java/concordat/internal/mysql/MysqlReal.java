package concordat.internal.mysql;

import concordat.Isolation;
import concordat.internal.inner.Levels;
import concordat.internal.inner.RealTransaction;
import concordat.internal.participant.Database;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** The real transaction on MySQL or MariaDB. The session's counters show its writes. */
final class MysqlReal implements RealTransaction {
    /** The transaction of the work. */
    interface Owner {
        boolean isPart();

        Isolation levelOfPart();

        void restart(Connection connection, Isolation level) throws SQLException;
    }

    private static final String COUNTERS =
            """
            SHOW SESSION STATUS WHERE Variable_name IN ('Com_insert', 'Com_insert_select', 'Com_update',
              'Com_update_multi', 'Com_delete', 'Com_delete_multi', 'Com_replace', 'Com_replace_select', 'Com_load')
            """;

    private final Owner transaction;
    private final Connection connection;
    private Isolation defaultLevel;
    private Long watchedSince; // null until a statement may have written

    MysqlReal(Owner transaction, Connection connection) {
        this.transaction = transaction;
        this.connection = connection;
    }

    @Override
    public boolean isMysql() {
        return true;
    }

    @Override
    public Isolation defaultLevel() throws SQLException {
        if (defaultLevel == null) {
            defaultLevel =
                    transaction.isPart()
                            ? transaction.levelOfPart()
                            : Levels.ofNumber(connection.getTransactionIsolation());
        }
        return defaultLevel;
    }

    @Override
    public boolean restart(Isolation level, boolean isClean) throws SQLException {
        if (!isClean && hasWritten()) {
            return false;
        }
        transaction.restart(connection, level);
        watchedSince = null;
        return true;
    }

    /** A function always has a branch, so it does not pay for the counters. */
    @Override
    public void watchWrites() throws SQLException {
        if (watchedSince == null && transaction.isPart()) {
            watchedSince = mark();
        }
    }

    @Override
    public boolean hasWritten() throws SQLException {
        return watchedSince != null && hasWrittenSince(watchedSince);
    }

    @Override
    public long changes() throws SQLException {
        return mark();
    }

    @Override
    public long mark() throws SQLException {
        long sum = 0;
        try (Statement statement = Database.own(connection).createStatement();
                ResultSet rows = statement.executeQuery(COUNTERS)) {
            while (rows.next()) {
                sum += rows.getLong(2);
            }
        }
        return sum;
    }

    @Override
    public boolean hasWrittenSince(long mark) throws SQLException {
        return mark() != mark;
    }
}
