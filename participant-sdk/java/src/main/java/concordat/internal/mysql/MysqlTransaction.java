package concordat.internal.mysql;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Isolation;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Levels;
import concordat.internal.inner.RealTransaction;
import concordat.internal.participant.Database;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A transaction on MySQL or MariaDB. With XA all work runs in an XA transaction, where the server
 * rejects commits and DDL. Otherwise it runs in the store's local transaction.
 */
final class MysqlTransaction implements WorkTransaction, MysqlReal.Owner {
    static final String FAILS_IF_READ_ONLY =
            "SELECT EXP(IF(CONCAT(@@read_only) IN ('0', 'OFF'), 0, 1000))";

    private static final int DUPLICATE_KEY = 1062;
    private static final int DUPLICATE_XID = 1440;
    private static final int READ_ONLY = 1290;
    private static final int OUT_OF_RANGE = 1690;
    private static final int OPEN_PART_REVISION = 20;
    private static final int RESULT_REVISION = 26;

    /** The errors for an open local transaction, and for a write in a read-only one. */
    private static final Set<Integer> CURED_BY_ROLLBACK = Set.of(1400, 1792);

    /** The start of a statement that commits or rolls back, also implicitly. */
    private static final Pattern ENDING =
            Pattern.compile(
                    """
                    (?: \\s++ | /\\*.*?\\*/ | (?:--|\\#)[^\\n]*+ )*+
                    (?: COMMIT | ROLLBACK(?!\\s+(?:WORK\\s+)?TO\\b) | BEGIN(?!\\s+NOT\\b) | START | XA
                      | (?:CREATE|DROP)(?!\\s+(?:OR\\s+REPLACE\\s+)?TEMPORARY\\b) | ALTER | RENAME | TRUNCATE
                      | (?:ANALYZE|CHECK|OPTIMIZE|REPAIR)\\s+(?:(?:LOCAL|NO_WRITE_TO_BINLOG)\\s+)?TABLES?
                      | FLUSH | GRANT | REVOKE | LOCK | SET\\s+(?:@@)?(?:SESSION[\\s.]+)?autocommit )\\b
                    """,
                    Pattern.CASE_INSENSITIVE | Pattern.DOTALL | Pattern.COMMENTS);

    private enum State {
        OUTSIDE_XA,
        ACTIVE,
        /** XA PREPARE or XA COMMIT was sent, and has not succeeded. */
        UNCERTAIN,
        PREPARED,
        COMMITTED
    }

    private final Installation installation;
    private final MysqlProcedures procedures;
    private final AtomicBoolean needsRollback; // for all transactions of the service
    private State state = State.OUTSIDE_XA;
    private String id;
    private boolean hasIdleLimit;
    private boolean isServerReadOnly;
    private JsonNode opened; // null unless this is a part

    MysqlTransaction(
            Installation installation, MysqlProcedures procedures, AtomicBoolean needsRollback) {
        this.needsRollback = needsRollback;
        this.procedures = procedures;
        this.installation = installation;
    }

    @Override
    public Optional<String> refusal() {
        return Optional.ofNullable(installation.refusal());
    }

    @Override
    public boolean commitsItself() {
        return installation.hasXa();
    }

    @Override
    public boolean hasCommitted() {
        return state == State.COMMITTED;
    }

    @Override
    public boolean hasEnded() {
        return state == State.PREPARED || state == State.COMMITTED;
    }

    @Override
    public boolean isEndedBy(String sql) {
        return ENDING.matcher(sql).lookingAt();
    }

    @Override
    public JsonNode claim(Connection connection, Call call) throws SQLException {
        return claim(connection, call, "claim");
    }

    /**
     * A query of the pool or the store may have begun a transaction, or asked for a read-only one.
     * That is rare, so a rollback precedes the claims only once it has happened.
     */
    private JsonNode claim(Connection connection, Call call, String procedure, Object... more)
            throws SQLException {
        boolean skipsRollback = installation.hasXa() && !needsRollback.get();
        try {
            if (!begin(connection, call, skipsRollback)) {
                return null;
            }
            Object[] first = {
                call.operation(), call.xid(), call.branch(), call.body().toString(), call.work()
            };
            Object[] values = Stream.of(first, more).flatMap(Arrays::stream).toArray();
            String claim = procedures.call(connection, procedure, values);
            return claim == null ? null : Json.parse(claim);
        } catch (SQLException e) {
            if (!skipsRollback || !CURED_BY_ROLLBACK.contains(e.getErrorCode())) {
                throw noted(e);
            }
            needsRollback.set(true);
            if (state == State.ACTIVE) {
                rollBackXa(connection);
            }
            return claim(connection, call, procedure, more);
        }
    }

    /** Returns false if another session has the XA id. */
    private boolean begin(Connection connection, Call call, boolean skipsRollback)
            throws SQLException {
        if (!installation.hasXa()) {
            return true;
        }
        id = installation.xaId(call);
        if (!skipsRollback) {
            rollBackLocally(connection);
        }
        return sendOpening(connection, "XA START " + id);
    }

    private boolean sendOpening(Connection connection, String sql) throws SQLException {
        try {
            Database.execute(connection, sql);
        } catch (SQLException e) {
            if (e.getErrorCode() == DUPLICATE_XID || e.getErrorCode() == DUPLICATE_KEY) {
                return false;
            }
            throw noted(e);
        }
        if (sql.startsWith("XA START")) {
            state = State.ACTIVE;
        }
        return true;
    }

    private SQLException noted(SQLException failure) {
        isServerReadOnly = Failure.of(failure).isServerReadOnly();
        return failure;
    }

    @Override
    public void keepResult(Connection connection, Call call, String result) throws SQLException {
        keep(connection, call.xid(), call.branch(), result, false);
    }

    private void keep(Connection connection, Object... values) throws SQLException {
        try {
            procedures.callSince(RESULT_REVISION, connection, "keep_result", values);
        } catch (SQLException e) {
            throw Dialect.explainKeeping(e);
        }
    }

    /**
     * MySQL runs XA PREPARE on a read-only server, whose successor may never get it. The second
     * check covers a statement that has waited meanwhile.
     */
    @Override
    public void prepare(Connection connection) throws SQLException {
        String check = FAILS_IF_READ_ONLY;
        try {
            end(connection, State.PREPARED, check, "XA PREPARE " + id, check);
        } catch (SQLException e) {
            if (e.getErrorCode() != OUT_OF_RANGE) {
                throw e;
            }
            throw new SQLException(
                    "the server is read-only: connect to the primary", "HY000", READ_ONLY);
        }
    }

    private void commit(Connection connection) throws SQLException {
        if (installation.hasXa()) {
            end(connection, State.COMMITTED, "XA COMMIT " + id + " ONE PHASE");
        }
    }

    private void end(Connection connection, State result, String... statements)
            throws SQLException {
        Database.execute(connection, "XA END " + id);
        state = State.UNCERTAIN;
        for (String sql : statements) {
            Database.execute(connection, sql);
        }
        state = result;
    }

    @Override
    public void leave(Connection connection, Call call, Integer undoes, String result)
            throws SQLException {
        procedures.call(connection, "leave", call.xid(), call.branch(), undoes, result);
        commit(connection);
    }

    @Override
    public JsonNode claimReservation(Connection connection, Call call) throws SQLException {
        return claim(connection, call, "claim_reservation", call.payload().toString());
    }

    @Override
    public void leaveReservation(Connection connection, Call call, String result)
            throws SQLException {
        procedures.call(
                connection, "leave_reservation", call.operation(), call.xid(), call.branch());
        if (result != null) {
            keep(connection, call.xid(), call.branch(), result, true);
        }
        commit(connection);
    }

    @Override
    public RealTransaction on(Connection connection) {
        return new MysqlReal(this, connection);
    }

    @Override
    public JsonNode join(Connection connection, Call call, Part.Access access) throws SQLException {
        rollBackLocally(connection);
        String answer;
        try {
            answer =
                    procedures.callSince(
                            OPEN_PART_REVISION,
                            connection,
                            "open_part",
                            call.xid(),
                            call.participant(),
                            access.word());
        } catch (SQLException e) {
            throw noted(e);
        }
        if (answer == null) {
            return null;
        }
        opened = Json.parse(answer);
        id = opened.path("id").asText();
        return beginPart(connection) ? opened : null;
    }

    private boolean beginPart(Connection connection) throws SQLException {
        for (JsonNode statement : opened.path("begin")) {
            if (!sendOpening(connection, statement.asText())) {
                return false;
            }
        }
        return true;
    }

    @Override
    public boolean isPart() {
        return opened != null;
    }

    @Override
    public Isolation levelOfPart() {
        return Levels.ofName(opened.path("level").asText());
    }

    @Override
    public void restart(Connection connection, Isolation level) throws SQLException {
        rollBackXa(connection);
        if (level != levelOfPart()) {
            Database.execute(connection, "SET TRANSACTION " + Levels.sql(level));
        }
        if (!beginPart(connection)) {
            throw PartFailure.alreadyJoined("the service");
        }
    }

    @Override
    public Need leaveJoined(
            Connection connection, Part part, InnerTransactions inners, boolean hasHooks)
            throws SQLException {
        Need withoutRows = hasHooks ? Need.HOOKS : Need.NOTHING;
        if (part.access() != Part.Access.READ) {
            return inners.hasLocked() || inners.hasWritten() ? Need.ROWS : withoutRows;
        } else if (!inners.hasWritten()) {
            return withoutRows;
        } else if (!sendOpening(connection, opened.path("lock").asText())) {
            throw PartFailure.alreadyJoined("the service");
        }
        return Need.ROWS;
    }

    @Override
    public void limitIdleTime(Connection connection, Duration limit) throws SQLException {
        long seconds = Math.max(1, limit.plusMillis(999).toSeconds());
        String saving = hasIdleLimit ? "" : "@concordat_idle = @@wait_timeout, ";
        Database.execute(connection, "SET " + saving + "wait_timeout = " + seconds);
        hasIdleLimit = true;
    }

    @Override
    public void liftIdleLimit(Connection connection) throws SQLException {
        if (hasIdleLimit) {
            Database.execute(connection, "SET wait_timeout = @concordat_idle");
        }
    }

    @Override
    public boolean mayBePrepared() {
        return state == State.UNCERTAIN || state == State.PREPARED;
    }

    @Override
    public boolean prepareJoined(Connection connection, Call call) throws SQLException {
        if (procedures.call(
                        connection,
                        "claim_joined",
                        call.xid(),
                        call.branch(),
                        opened.path("part").asText())
                == null) {
            return false;
        }
        prepare(connection);
        return true;
    }

    /** A connection that returned to its pool inside XA would swallow other requests' writes. */
    @Override
    public Remains abandon(Connection connection) {
        if (hasEnded()) {
            return Remains.LEFT_TO_STORE;
        } else if (state == State.UNCERTAIN) {
            Database.destroy(connection);
            return Remains.UNKNOWN;
        }
        try {
            if (state == State.ACTIVE) {
                rollBackXa(connection);
            } else {
                rollBackLocally(connection);
            }
            if (isServerReadOnly) {
                Database.destroy(connection); // only a new one reaches the new primary
            }
            return Remains.ROLLED_BACK;
        } catch (SQLException | RuntimeException e) {
            Database.destroy(connection);
            return Remains.DISCONNECTED;
        }
    }

    private void rollBackXa(Connection connection) throws SQLException {
        state = State.OUTSIDE_XA;
        try {
            Database.execute(connection, "XA END " + id);
        } catch (SQLException e) {
            Log.LOG.log(Level.DEBUG, "XA END has failed, as it does after a deadlock", e);
        }
        Database.execute(connection, "XA ROLLBACK " + id);
    }

    /**
     * Drivers may skip rollback(), which would then neither clear READ ONLY nor find a dead
     * session.
     */
    private static void rollBackLocally(Connection connection) throws SQLException {
        Database.execute(connection, "ROLLBACK");
    }
}
