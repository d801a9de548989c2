package concordat.internal.mysql;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.TryLater;
import concordat.internal.events.Outages;
import concordat.internal.events.OutboxRow;
import concordat.internal.participant.Blockers;
import concordat.internal.participant.Database;
import concordat.internal.participant.DecisionConnections;
import concordat.internal.participant.Dialect;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;
import concordat.internal.shared.Replies;

import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;

/**
 * The SQL for MySQL and MariaDB. Stored procedures decide what a call means;
 * docs/reference/contract.md describes them. Thread-safe.
 */
public final class Mysql implements Dialect {
    private static final int KEEP_DAYS = 30;
    private static final int DOES_NOT_EXIST = 1305;
    private static final Duration KEEP_REVISIONS = Duration.ofMinutes(1);
    private static final int INBOX_REVISION = 19;
    private static final int NO_TABLE = 1146;
    private static final Set<Integer> MISSING_OR_DENIED =
            Set.of(DOES_NOT_EXIST, NO_TABLE, 1142, 1370);
    private static final String OUTDATED = Dialect.outdated("ROLE");
    private static final String PUBLISH =
            "INSERT INTO concordat_outbox (event_id, topic, event_key, type, headers, payload) "
                    + "VALUES (?, ?, ?, ?, ?, ?)";
    private static final String NEEDS_SECOND_POOL =
            "on MySQL, commits need connections that the application never uses: pass a second pool to "
                    + "decisions(), or in Spring Boot define it as the bean concordatDecisions";
    private static final Map<Integer, String> REMEDIES =
            Map.of(
                    DOES_NOT_EXIST,
                    "the database lacks Concordat's procedures (mysqldump needs --routines): "
                            + "run concordat schema apply --database URL, or on a new database the migrations",
                    1370,
                    "the user cannot call Concordat's procedures: GRANT EXECUTE on the database",
                    1046,
                    "the JDBC URL names no database: add its name after the host");

    private final Database application;
    private final DecisionConnections decisions;
    private final boolean mayPrepare;
    private final List<String> ignoredTables;
    private final MysqlProcedures procedures;
    private final AtomicBoolean hasWarned = new AtomicBoolean();
    private final AtomicBoolean needsRollback = new AtomicBoolean();
    private volatile Installation installation;
    private volatile boolean isOutdated; // `installation` stays for the calls that are running
    private volatile boolean mayConsume;

    public Mysql(
            Database application,
            DecisionConnections decisions,
            boolean mayPrepare,
            List<String> ignoredTables,
            LongSupplier nanoTime) {
        this.procedures = new MysqlProcedures(nanoTime);
        this.application = application;
        this.decisions = decisions;
        this.mayPrepare = mayPrepare;
        this.ignoredTables = ignoredTables;
    }

    @Override
    public Optional<String> refresh() throws Exception {
        JsonNode ready = ready();
        if (!ready.path("identity").asBoolean() || !decisions.use(this::hasProcedures)) {
            isOutdated = true;
            decisions.closeIdle();
            return Optional.of(OUTDATED);
        } else if (isOutdated) {
            application
                    .closeIdle(); // its sessions keep the old privileges, and would refuse branches
        }
        if (ready.hasNonNull("warning") && !hasWarned.getAndSet(true)) {
            Log.LOG.log(Level.WARNING, ready.path("warning").asText());
        }
        Installation found =
                new Installation(
                        ready.path("tag").asText(),
                        ready.path("xa").asBoolean(),
                        ready.path("refusal").asText(null),
                        ready.path("problem").asText(null));
        if (found.problem() != null) {
            decisions.closeIdle();
        }
        if (found.hasXa() && !decisions.keepApart()) {
            found = new Installation(found.tag(), false, NEEDS_SECOND_POOL, NEEDS_SECOND_POOL);
        }
        installation = found;
        isOutdated = false;
        return Optional.ofNullable(found.problem());
    }

    @Override
    public String facts() throws Exception {
        return inspect("facts");
    }

    /** Reads the revisions, and calls a procedure that has the arguments of `ready`. */
    private String inspect(String procedure) throws Exception {
        decisions.use(procedures::readRevisions);
        return converse(
                procedure, mayPrepare ? 1 : 0, Json.MAPPER.writeValueAsString(ignoredTables));
    }

    private JsonNode ready() throws Exception {
        try {
            return Json.parse(inspect("ready"));
        } catch (SQLException e) {
            if (!REMEDIES.containsKey(e.getErrorCode())) {
                throw e;
            }
            decisions.closeIdle();
            throw new Failure.Explained(REMEDIES.get(e.getErrorCode()));
        }
    }

    @Override
    public void pollRevisions() throws Exception {
        if (procedures.isOlderThan(KEEP_REVISIONS.dividedBy(2))) { // before a consumer has to
            decisions.use(procedures::readRevisions);
        }
    }

    @Override
    public boolean readRevisionsIfDue(Connection connection) throws SQLException {
        boolean isDue = procedures.isOlderThan(KEEP_REVISIONS);
        if (isDue) {
            procedures.readRevisions(connection);
        }
        return isDue;
    }

    @Override
    public boolean isInstalled() {
        return installation != null && !isOutdated;
    }

    @Override
    public boolean hasMetadata() {
        return procedures.lists("keep_result");
    }

    @Override
    public boolean awaitsRepair() {
        Installation known = installation;
        return known.problem() != null && known.problem().equals(known.refusal());
    }

    @Override
    public String identify(String earlier) throws Exception {
        return decisions.use(connection -> procedures.call(connection, "identify", earlier));
    }

    @Override
    public boolean needsConfirmation() {
        return false;
    }

    @Override
    public WorkTransaction newTransaction() {
        return new MysqlTransaction(installation, procedures, needsRollback);
    }

    private JsonNode query(String procedure, Object... values) throws Exception {
        return Json.parse(
                decisions.use(connection -> procedures.call(connection, procedure, values)));
    }

    private String converse(String procedure, Object... values) throws Exception {
        return converse(() -> {}, procedure, values);
    }

    private String converse(Runnable onEnded, String procedure, Object... values) throws Exception {
        return decisions.use(
                connection -> procedures.converse(connection, onEnded, procedure, values));
    }

    /** The claim records the prepare. */
    @Override
    public String enter(Call call) throws Exception {
        return call.body().path("attempt").asInt() > 1 ? earlierVote(call).orElse(null) : null;
    }

    @Override
    public String enterReservation(Call call, boolean releaseWhenBegun) throws Exception {
        if (!releaseWhenBegun) {
            return null;
        }
        Object[] values = {
            call.xid(),
            call.branch(),
            call.body().toString(),
            call.work(),
            call.payload().toString()
        };
        String entered =
                application.useBeforeWork(
                        connection -> procedures.call(connection, "enter_reservation", values));
        return entered == null ? vote(call) : null;
    }

    @Override
    public Optional<String> earlierVote(Call call) throws Exception {
        try {
            return Optional.of(vote(call)).filter(answer -> Replies.of(answer).status() != 503);
        } catch (SQLException | TryLater unavailable) {
            return Optional.empty();
        }
    }

    @Override
    public String vote(Call call) throws Exception {
        return answer("prepare", call);
    }

    @Override
    public String answer(String operation, Call call) throws Exception {
        return answer(call.as(operation), null, null, () -> {});
    }

    private String answer(Call call, String why, Integer error, Runnable onEnded) throws Exception {
        return converse(
                onEnded,
                "answer",
                call.operation(),
                call.xid(),
                call.branch(),
                call.body().toString(),
                call.work(),
                why,
                error);
    }

    @Override
    public String refuse(String operation, Call call, Failure failure) throws Exception {
        Integer error = failure.isDeliberate() || failure.number() == 0 ? null : failure.number();
        String kind = error == null && failure.isConflict() ? "retryable: " : "";
        if (!hasMetadata()) { // older procedures would store them in the context
            call.body().remove(List.of("code", "details"));
        }
        return answer(call.as(operation), kind + failure.reason(), error, () -> {});
    }

    @Override
    public String finish(Call call, boolean isPart, Runnable onEnded) throws Exception {
        if (call.operation().equals("commit") && !isPart && commitAtOnce(call)) {
            onEnded.run();
            return Replies.committed(null).body();
        }
        AtomicBoolean hasEnded = new AtomicBoolean();
        try {
            return answer(call, null, null, () -> hasEnded.set(true));
        } finally {
            if (hasEnded.get()) { // the connection is free again
                onEnded.run();
            }
        }
    }

    /**
     * Returns false if the procedure must end the branch. MySQL runs XA COMMIT on a read-only
     * server, whose successor may never get it. The second check covers a commit that has waited
     * meanwhile.
     */
    private boolean commitAtOnce(Call call) throws Exception {
        if (!installation.hasXa() || !decisions.takesSeveralStatements()) {
            return false;
        }
        String commit = "XA COMMIT " + installation.xaId(call);
        String check = MysqlTransaction.FAILS_IF_READ_ONLY;
        String sql = String.join("; ", check, commit, check);
        try {
            return decisions.use(connection -> Database.queryAll(connection, sql)).size() == 2;
        } catch (SQLException e) {
            Log.LOG.log(Level.DEBUG, "the procedure takes the commit over", e);
            return false;
        }
    }

    @Override
    public String serve(Call call) throws Exception {
        return converse(
                "serve",
                call.operation(),
                call.xid(),
                call.branch(),
                call.body().toString(),
                call.capability());
    }

    /** The server does not tell which prepared transaction holds a lock. */
    @Override
    public Blockers.Answer blockers() throws Exception {
        Set<String> xids = installation.hasXa() ? decisions.use(this::preparedXids) : Set.of();
        return new Blockers.Answer(xids, xids.isEmpty());
    }

    /** The list is the whole server's. The id of a joined part does not name its database. */
    private Set<String> preparedXids(Connection connection) throws SQLException {
        Set<String> xids = new HashSet<>();
        try (Statement statement = Database.own(connection).createStatement();
                ResultSet rows = statement.executeQuery("XA RECOVER")) {
            while (rows.next()) {
                String id = new String(rows.getBytes("data"), StandardCharsets.ISO_8859_1);
                int length = rows.getInt("gtrid_length");
                String half = id.substring(length);
                if (half.startsWith(installation.tag() + ":") || half.matches("j[0-9a-f]{15}")) {
                    xids.add(id.substring(0, length));
                }
            }
        }
        return xids;
    }

    @Override
    public JsonNode inDoubt(Duration age) throws Exception {
        return installation.hasXa()
                ? Json.parse(converse("in_doubt", age.toMillis()))
                : Json.array();
    }

    @Override
    public JsonNode reservationsInDoubt(Set<String> participants, Duration age) throws Exception {
        return query(
                "reservations_in_doubt",
                Json.MAPPER.writeValueAsString(participants),
                age.toMillis());
    }

    @Override
    public JsonNode outcomes(ArrayNode branches) throws Exception {
        return query("outcomes", branches.toString());
    }

    @Override
    public JsonNode propose(Call call, int overdueMs) throws Exception {
        return Json.parse(converse("propose", call.xid(), call.branch(), overdueMs));
    }

    @Override
    public JsonNode tally(Call call, String ballot, ArrayNode answers) throws Exception {
        return Json.parse(converse("tally", call.xid(), call.branch(), ballot, answers.toString()));
    }

    @Override
    public boolean forget() throws Exception {
        return query("forget", KEEP_DAYS).asInt() >= 1000;
    }

    @Override
    public void fence(Connection connection, String lock, long token) throws Exception {
        application.unwrapped().use(apart -> procedures.call(apart, "fence", lock, token));
        procedures.call(connection, "fenced", lock, token);
    }

    @Override
    public void publish(Connection connection, List<OutboxRow> rows) throws SQLException {
        String sql = PUBLISH + ", (?, ?, ?, ?, ?, ?)".repeat(rows.size() - 1);
        try (PreparedStatement insert = Database.own(connection).prepareStatement(sql)) {
            Database.bind(insert, OutboxRow.values(rows));
            insert.executeUpdate();
        }
    }

    @Override
    public String callInbox(Connection connection, String function, Object... values)
            throws SQLException {
        if (!mayConsume) {
            checkInbox(connection);
            mayConsume = true;
        }
        try {
            return procedures.callSince(INBOX_REVISION, connection, function, values);
        } catch (SQLException e) {
            mayConsume = false; // a restore may have brought an older schema
            throw e;
        }
    }

    private void checkInbox(Connection connection) throws SQLException {
        boolean isCurrent = hasProcedures(connection);
        for (String table : List.of("inbox", "inbox_id", "inbox_state", "inbox_retry")) {
            try { // It needs the table and a privilege, but changes nothing and fixes no snapshot.
                Database.execute(connection, "DELETE FROM concordat_" + table + " WHERE FALSE");
            } catch (SQLException e) {
                if (e.getErrorCode() == NO_TABLE && table.equals("inbox")) {
                    throw new Failure.Explained(REMEDIES.get(DOES_NOT_EXIST));
                } else if (!MISSING_OR_DENIED.contains(e.getErrorCode())) {
                    throw e;
                }
                isCurrent = false;
            }
        }
        if (!isCurrent) {
            // A session sees new privileges on its database only after USE.
            String name = (String) Database.query(connection, "SELECT DATABASE()");
            Database.execute(connection, "USE `" + name.replace("`", "``") + "`");
            throw Outages.mark(new Failure.Explained(OUTDATED));
        }
    }

    private boolean hasProcedures(Connection connection) throws SQLException {
        try {
            return procedures.areCurrent(connection);
        } catch (SQLException e) {
            if (!MISSING_OR_DENIED.contains(e.getErrorCode())) {
                throw e;
            }
            return false;
        }
    }

    /**
     * A deadlock takes the savepoint with it. Connector/J's own releaseSavepoint() may send
     * nothing.
     */
    @Override
    public void runIntact(Connection connection, Database.Action effect) throws Exception {
        String savepoint = "SAVEPOINT `" + UUID.randomUUID() + "`";
        Database.execute(connection, savepoint);
        effect.run(connection);
        try {
            Database.execute(connection, "RELEASE " + savepoint);
        } catch (SQLException e) {
            throw e.getErrorCode() == DOES_NOT_EXIST
                    ? new SQLException(
                            "the work has ended its transaction, or has caught a deadlock", "40000")
                    : e;
        }
    }
}
