package concordat.internal.postgres;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Isolation;
import concordat.internal.inner.Levels;
import concordat.internal.inner.RealTransaction;
import concordat.internal.participant.Database;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.PartFailure;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.function.Supplier;

/** The real transaction on PostgreSQL. */
final class PostgresReal implements RealTransaction {
    private static final String HAS_NOT_WRITTEN =
            "pg_catalog.pg_current_xact_id_if_assigned() IS NULL";

    /** A claim writes, so the id of a function's transaction proves nothing. Its locks do. */
    private static final String FUNCTION_HAS_NOT_WRITTEN =
            HAS_NOT_WRITTEN
                    + """
                     OR NOT EXISTS (
                        SELECT FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_class c ON c.oid = l.relation
                         WHERE l.pid = pg_catalog.pg_backend_pid() AND l.mode <> 'AccessShareLock'
                           AND c.relkind NOT IN ('i', 'I', 'S', 't')
                           AND c.relname NOT IN ('concordat_branch', 'concordat_outcome', 'concordat_use'))
                    """;

    private static final String CHANGED_ROWS =
            "SELECT coalesce(sum(n_tup_ins + n_tup_upd + n_tup_del), 0)::bigint FROM pg_catalog.pg_stat_xact_user_tables";
    private static final String DIVISION_BY_ZERO = "22012";
    static final String LOCK_NOT_AVAILABLE = "55P03";

    private final PostgresCalls database;
    private final Connection connection;
    private final Supplier<JsonNode> part; // gives the result of concordat_open_part(), or null
    private Isolation defaultLevel;

    PostgresReal(PostgresCalls database, Connection connection, Supplier<JsonNode> part) {
        this.database = database;
        this.connection = connection;
        this.part = part;
    }

    @Override
    public boolean isMysql() {
        return false;
    }

    @Override
    public Isolation defaultLevel() throws SQLException {
        if (defaultLevel == null) {
            defaultLevel =
                    part.get() == null
                            ? Levels.ofNumber(connection.getTransactionIsolation())
                            : Levels.ofName(part.get().path("level").asText());
        }
        return defaultLevel;
    }

    /** One message asks and restarts: after a write the division fails, and skips the rest. */
    @Override
    public boolean restart(Isolation level, boolean isClean) throws SQLException {
        String check =
                "SAVEPOINT concordat_end; SELECT 1 / ("
                        + HAS_NOT_WRITTEN
                        + ")::int; RELEASE concordat_end; ";
        try {
            Database.execute(
                    connection,
                    check
                            + part.get().path("commit").asText()
                            + "; BEGIN "
                            + Levels.sql(level)
                            + "; "
                            + part.get().path("rejoin").asText());
            return true;
        } catch (SQLException e) {
            if (LOCK_NOT_AVAILABLE.equals(e.getSQLState())) {
                throw PartFailure.alreadyJoined("the service");
            } else if (!DIVISION_BY_ZERO.equals(e.getSQLState())) {
                throw e;
            }
            Database.execute(connection, "ROLLBACK TO concordat_end; RELEASE concordat_end");
            return false;
        }
    }

    @Override
    public boolean hasWritten() throws SQLException {
        String condition = part.get() == null ? FUNCTION_HAS_NOT_WRITTEN : HAS_NOT_WRITTEN;
        return !(Boolean) Database.query(connection, "SELECT " + condition);
    }

    @Override
    public long changes() throws SQLException {
        return (Long) Database.query(connection, CHANGED_ROWS);
    }

    @Override
    public long mark() throws SQLException {
        Database.execute(connection, "SAVEPOINT concordat_mark");
        return 0;
    }

    @Override
    public boolean hasWrittenSince(long mark) throws SQLException {
        return (Boolean)
                Database.queryAmong(
                        connection,
                        "SELECT count(*) > 1 FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'transactionid'; RELEASE concordat_mark");
    }

    @Override
    public Locals newLocals(Doubts doubts, boolean mayWait) {
        return new PostgresLocals(database, connection, doubts, mayWait);
    }
}
