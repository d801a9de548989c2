package concordat.internal.postgres;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.TryLater;
import concordat.internal.adapters.Pgjdbc;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.RealTransaction;
import concordat.internal.participant.Database;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.postgres.PostgresCalls.Select;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Part;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** A transaction on PostgreSQL. Each claim returns the SQL that ends its work. */
final class PostgresTransaction implements WorkTransaction {
    private static final String BEGIN = "; BEGIN";

    private final PostgresCalls database;
    private final boolean mayPrepare;
    private String ending;
    private String attempt; // or null
    private boolean mayBePrepared;
    private boolean hasStandby;
    private JsonNode opened; // null unless this is a part

    PostgresTransaction(PostgresCalls database, boolean mayPrepare) {
        this.database = database;
        this.mayPrepare = mayPrepare;
    }

    @Override
    public Optional<String> refusal() {
        return mayPrepare
                ? Optional.empty()
                : Optional.of(
                        "this service has switched prepared transactions off: use a saga or a reservation");
    }

    @Override
    public JsonNode claim(Connection connection, Call call) throws SQLException {
        database.checkChain(connection);
        Select claim = claimOf(call);
        return claimIn(Database.query(connection, claim.sql(), claim.values()), call);
    }

    @Override
    public boolean entersWithClaim() {
        return database.expectsChain();
    }

    @Override
    public Optional<Entered> enterAndClaim(Connection connection, Call call) throws SQLException {
        if (!database.checkChain(connection)) {
            return Optional.empty();
        }
        Select record = database.recordOf(call);
        Select claim = claimOf(call);
        String sql = record.sql() + "; COMMIT AND CHAIN; " + claim.sql();
        Object[] values =
                Stream.of(record.values(), claim.values()).flatMap(Arrays::stream).toArray();
        List<Object> results = Database.queryAll(connection, sql, values);
        return Optional.of(new Entered((String) results.get(0), claimIn(results.get(1), call)));
    }

    private boolean passesBody(Call call) {
        return call.body().has("use") || call.body().has("undoes") || call.wantsResult();
    }

    private Select claimOf(Call call) {
        String use = call.wantsResult() ? null : database.thinUse(call);
        if (use != null) {
            return new Select(database.select("take", 3), call.xid(), call.branch(), use);
        }
        String sql = database.select(passesBody(call) ? "claim_call" : "claim", 3);
        Object last = passesBody(call) ? call.body().toString() : !call.isPrepare();
        return new Select(sql, call.xid(), call.branch(), last);
    }

    private JsonNode claimIn(Object result, Call call) {
        if (passesBody(call)) {
            return readClaim(result);
        }
        ending = (String) result;
        return ending == null ? null : Json.object();
    }

    private boolean claimBy(Connection connection, String function, Object... values)
            throws SQLException {
        ending = (String) database.call(connection, function, values);
        return ending != null;
    }

    @Override
    public void keepResult(Connection connection, Call call, String result) throws Exception {
        if (!database.keepResult(call, result, attempt)) {
            Database.query(connection, "SELECT 1"); // fails if the work has caught an error
            throw new TryLater(Failure.SOON, "the transaction of the work is lost");
        }
    }

    /** Without the last BEGIN, pgjdbc has no rollback to send. */
    @Override
    public void prepare(Connection connection) throws SQLException {
        boolean needsNoBegin = ending.endsWith(BEGIN) && Pgjdbc.beginsTransactions(connection);
        int end = ending.length() - (needsNoBegin ? BEGIN.length() : 0);
        mayBePrepared = true;
        Database.execute(connection, ending.substring(0, end));
    }

    @Override
    public void leave(Connection connection, Call call, Integer undoes, String result)
            throws SQLException {
        // The store commits, and hides the warning of a cancelled wait. So this asks for a standby.
        String sql =
                ending
                        + "; SELECT pg_catalog.current_setting('synchronous_standby_names') <> '' FROM "
                        + database.qualified("leave(?, ?, ?, ?)");
        hasStandby =
                (Boolean)
                        Database.queryAmong(
                                connection, sql, call.xid(), call.branch(), undoes, result);
    }

    @Override
    public boolean needsConfirmation() {
        return hasStandby;
    }

    @Override
    public JsonNode claimReservation(Connection connection, Call call) throws SQLException {
        Object text =
                database.call(
                        connection,
                        "claim_reservation",
                        call.operation(),
                        call.xid(),
                        call.branch());
        return readClaim(text);
    }

    private JsonNode readClaim(Object text) {
        if (text == null) {
            return null;
        }
        JsonNode claim = Json.parse((String) text);
        ending = claim.path("ending").asText();
        attempt = claim.path("attempt").textValue();
        return claim;
    }

    @Override
    public void leaveReservation(Connection connection, Call call, String result)
            throws SQLException {
        Database.execute(connection, ending);
        String payload = call.isPrepare() ? call.payload().toString() : null;
        database.call(
                connection,
                "leave_reservation",
                call.operation(),
                call.xid(),
                call.branch(),
                payload);
        try {
            if (result != null) {
                database.call(connection, "keep_result", call.xid(), call.branch(), result);
            }
        } catch (SQLException e) {
            throw Dialect.explainKeeping(e);
        }
    }

    @Override
    public RealTransaction on(Connection connection) {
        return new PostgresReal(database, connection, () -> opened);
    }

    @Override
    public JsonNode join(Connection connection, Call call, Part.Access access) throws SQLException {
        Object text =
                database.call(
                        connection, "open_part", call.xid(), call.participant(), access.word());
        opened = text == null ? null : Json.parse((String) text);
        return opened;
    }

    /** A rollback would drop a notification silently, and the prepare refuses it. */
    @Override
    public Need leaveJoined(
            Connection connection, Part part, InnerTransactions inners, boolean hasHooks)
            throws SQLException {
        boolean hasWritten = close(connection, part);
        if (hasWritten || inners.hasNotified()) {
            return hasWritten ? Need.ROWS : Need.HOOKS;
        } else if (hasHooks && part.access() == Part.Access.READ) {
            Database.execute(
                    connection,
                    opened.path("commit").asText()
                            + "; BEGIN; "
                            + opened.path("rejoin_unlocked").asText());
        }
        return hasHooks ? Need.HOOKS : Need.NOTHING;
    }

    /** Returns true if the part has written or locked a row. */
    private boolean close(Connection connection, Part part) throws SQLException {
        String sql = opened.path("closing").asText() + "; " + database.select("has_written", 1);
        return (Boolean) Database.queryAmong(connection, sql, part.xid());
    }

    @Override
    public void leaveFurther(Connection connection, Part part) throws SQLException {
        close(connection, part);
    }

    @Override
    public void limitIdleTime(Connection connection, Duration limit) throws SQLException {
        long milliseconds = Math.max(1, Math.min(limit.toMillis(), Integer.MAX_VALUE));
        Database.query(
                connection,
                "SELECT pg_catalog.set_config('idle_in_transaction_session_timeout', ?, true)",
                Long.toString(milliseconds));
    }

    @Override
    public boolean mayBePrepared() {
        return mayBePrepared;
    }

    @Override
    public boolean prepareJoined(Connection connection, Call call) throws SQLException {
        if (!claimBy(connection, "claim_joined", call.xid(), call.branch())) {
            return false;
        }
        prepare(connection);
        return true;
    }
}
