package concordat.internal.postgres;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.Refused;
import concordat.TryLater;
import concordat.internal.adapters.Pgjdbc;
import concordat.internal.events.InboxRecord;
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
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The SQL for PostgreSQL. The functions in the service's database decide what a call means;
 * docs/reference/contract.md describes them. Thread-safe.
 */
public final class Postgres implements Dialect, PostgresCalls {
    private static final String NOT_INSTALLED =
            "the database lacks Concordat's functions, or search_path does not lead to them: "
                    + "concordat schema apply --database URL, or run ConcordatSchema.sql() as a migration";

    private static final String SHARED_POOL =
            "a result needs a connection for decisions: enlarge the pool, or set decisions() to a second one";

    /**
     * There is no such prepared transaction, it is another database's or role's, or another replica
     * is ending it.
     */
    private static final Set<String> NOT_HERE = Set.of("42704", "0A000", "42501", "55000");

    /**
     * Version 0.9.0 has 35 migrations. Where PUBLIC may not call functions, a role may lack the
     * later ones.
     */
    private static final String READINESS =
            """
            SELECT (concordat_ready(?)::jsonb || jsonb_build_object('role', current_user,
                       'has_metadata', concordat_revision() >= 37, 'is_current', concordat_revision() >= 35
                       AND has_function_privilege(to_regproc('concordat_blockers')::oid, 'EXECUTE')))::text
            """;

    private static final String INBOX_READINESS =
            """
            SELECT (%s() >= 35 AND %s() AND has_table_privilege(to_regclass(?), 'UPDATE')
                    AND has_table_privilege(to_regclass(?), 'UPDATE')) IS TRUE
            """;

    private static final String ROLE_AT_TABLES =
            "SELECT current_user::text WHERE to_regclass(?) IS NOT NULL";

    /** The result of concordat_ready(). */
    private record SchemaInfo(String schema, String prefix, boolean confirm, boolean hasMetadata) {}

    private final Database application;
    private final DecisionConnections decisions;
    private final int maxPrepares; // 0 without prepared transactions
    private volatile SchemaInfo info;
    private volatile boolean isOutdated; // `info` stays for the calls that are running
    private volatile Catalog catalog; // or null
    private volatile boolean mayConsume;
    private volatile Boolean mayChain; // null before the first claim

    public Postgres(Database application, DecisionConnections decisions, int maxPrepares) {
        this.application = application;
        this.decisions = decisions;
        this.maxPrepares = maxPrepares;
    }

    /** The commit of a failed transaction would roll back without an error. */
    @Override
    public void runIntact(Connection connection, Database.Action effect) throws Exception {
        Pgjdbc.requireHooks(connection);
        effect.run(connection);
        if (Pgjdbc.isInState(connection, "FAILED")) {
            throw new SQLException("a statement has failed, and its exception was caught", "25P02");
        }
    }

    @Override
    public Optional<String> refresh() throws Exception {
        JsonNode ready = decisions.use(this::ready);
        if (!ready.path("is_current").asBoolean() || !ready.path("identity").asBoolean()) {
            isOutdated = true;
            return Optional.of(Dialect.outdated(ready.path("role").asText()));
        }
        info =
                new SchemaInfo(
                        ready.path("schema").asText(),
                        ready.path("prefix").asText(),
                        ready.path("confirm").asBoolean(),
                        ready.path("has_metadata").asBoolean());
        isOutdated = false;
        return Optional.ofNullable(ready.path("problem").asText(null));
    }

    private JsonNode ready(Connection connection) throws SQLException {
        String product = connection.getMetaData().getDatabaseProductName();
        if (!product.equals("PostgreSQL")) {
            throw new Failure.Explained(
                    "this library needs PostgreSQL, MySQL or MariaDB, and the DataSource leads to "
                            + product
                            + ": pass the DataSource of such a database");
        }
        try {
            return Json.parse((String) Database.query(connection, READINESS, maxPrepares));
        } catch (SQLException e) {
            if (!Failure.of(e).lacksRoutine()) {
                throw e;
            }
            return Json.object().put("role", role(connection));
        }
    }

    /** Returns the current role. It throws if the database has no tables of Concordat. */
    private String role(Connection connection) throws SQLException {
        Object role = Database.query(connection, ROLE_AT_TABLES, qualified("outcome"));
        if (role == null) {
            throw new Failure.Explained(NOT_INSTALLED);
        }
        return (String) role;
    }

    @Override
    public WorkTransaction newTransaction() {
        return new PostgresTransaction(this, maxPrepares > 0);
    }

    @Override
    public boolean expectsChain() {
        return Boolean.TRUE.equals(mayChain);
    }

    @Override
    public boolean checkChain(Connection connection) throws SQLException {
        boolean isPossible =
                !Boolean.FALSE.equals(mayChain) && Pgjdbc.mayCommitAndChain(connection);
        if (!isPossible || mayChain == null) {
            mayChain = isPossible;
        }
        return isPossible;
    }

    @Override
    public boolean isInstalled() {
        return info != null && !isOutdated;
    }

    @Override
    public boolean hasMetadata() {
        return info.hasMetadata;
    }

    @Override
    public String identify(String earlier) throws Exception {
        return decide("identify", earlier);
    }

    @Override
    public String facts() throws Exception {
        return decide("facts");
    }

    @Override
    public boolean needsConfirmation() {
        return info.confirm;
    }

    @Override
    public Object call(Connection connection, String function, Object... values)
            throws SQLException {
        return Database.query(connection, select(function, values.length), values);
    }

    @Override
    public String select(String function, int arguments) {
        String parameters = String.join(", ", Collections.nCopies(arguments, "?"));
        return "SELECT " + qualified(function) + "(" + parameters + ")";
    }

    @Override
    public String qualified(String name) {
        return (info == null ? "" : info.schema + ".") + "concordat_" + name;
    }

    private String decide(String function, Object... values) throws Exception {
        return (String) decisions.use(connection -> call(connection, function, values));
    }

    @Override
    public String enter(Call call) throws Exception {
        try {
            Select record = recordOf(call);
            return (String)
                    application.useBeforeWork(connection ->
                            Database.query(connection, record.sql(), record.values()));
        } catch (TryLater unavailable) {
            return earlierVote(call).orElseThrow(() -> unavailable);
        }
    }

    @Override
    public Set<Integer> enterAll(List<Call> calls) throws Exception {
        ArrayNode listed = Json.MAPPER.createArrayNode();
        for (Call call : calls) {
            ArrayNode arguments = listed.addArray().add(call.xid()).add(call.branch());
            String payload = needsNoPayload(call) ? null : call.payload().toString();
            arguments.add(call.body().toString()).add(payload).add(call.work());
        }
        String text = listed.toString();
        Object positions =
                application.useBeforeWork(connection -> call(connection, "enter_all", text));
        Set<Integer> entered = new HashSet<>();
        Json.parse((String) positions).forEach(position -> entered.add(position.asInt()));
        return entered;
    }

    @Override
    public Optional<String> earlierVote(Call call) throws Exception {
        try {
            return Optional.ofNullable(decide("enter", enterValues(call, call.work())));
        } catch (SQLException | TryLater unavailable) {
            return Optional.empty();
        }
    }

    @Override
    public String enterReservation(Call call, boolean releaseWhenBegun) throws Exception {
        Object[] values = enterValues(call, releaseWhenBegun);
        return (String)
                application.useBeforeWork(
                        connection -> call(connection, "enter_reservation", values));
    }

    private static Object[] enterValues(Call call, Object last) {
        return new Object[] {
            call.xid(), call.branch(), call.body().toString(), call.payload().toString(), last
        };
    }

    /**
     * Tells whether the coordinator's digest stands for the payload. A repeated call may meet a
     * record that lacks that digest.
     */
    private static boolean needsNoPayload(Call call) {
        boolean hasDigest = call.work() != null && !call.work().isEmpty();
        return hasDigest && call.body().path("attempt").intValue() == 1;
    }

    @Override
    public String thinUse(Call call) {
        boolean isThin =
                info != null && info.hasMetadata && call.isPrepare() && needsNoPayload(call);
        return isThin ? call.body().path("use").textValue() : null;
    }

    @Override
    public Select recordOf(Call call) {
        String use = thinUse(call);
        String body = call.body().toString();
        JsonNode epoch = call.body().path("epoch");
        String work = Objects.requireNonNullElse(call.work(), "");
        if (use != null && epoch.isIntegralNumber()) {
            return new Select(
                    select("record", 6),
                    call.xid(),
                    call.branch(),
                    body,
                    work,
                    epoch.asLong(),
                    use);
        }
        String sql = "SELECT " + qualified("enter") + "(?, ?, ?, nullif(?, ''), nullif(?, ''))";
        String payload = needsNoPayload(call) ? "" : call.payload().toString();
        return new Select(sql, call.xid(), call.branch(), body, payload, work);
    }

    @Override
    public Catalog catalog() throws SQLException {
        Catalog known = catalog;
        if (known == null || known.isOld()) {
            try {
                known = Catalog.parse(decide("catalog"));
            } catch (Exception e) {
                throw new SQLException(Failure.of(e).reason(), "08000", e);
            }
            catalog = known;
        }
        return known;
    }

    @Override
    public void dropCatalog() {
        catalog = null;
    }

    @Override
    public boolean keepResult(Call call, String result, String attempt) throws Exception {
        if (attempt == null || decisions.sharesThePool()) {
            throw new Refused(attempt == null ? NEEDS_MIGRATION : SHARED_POOL);
        }
        Object[] values = {call.xid(), call.branch(), result, attempt};
        try {
            return (Boolean) decisions.use(connection -> call(connection, "keep_result", values));
        } catch (SQLException e) {
            Failure failure = Failure.of(e);
            throw failure.needsNewConnection() ? failure.noConnection() : Dialect.explainKeeping(e);
        }
    }

    /** Prepares the role of a test. Concurrent grants would fail, so it asks first. */
    public void allowPublishing(String role) throws Exception {
        String sql =
                "SELECT format('GRANT INSERT ON %s TO %I', t, r) FROM (VALUES (?::text, ?::name)) v (t, r)"
                        + " WHERE NOT has_table_privilege(r, t, 'INSERT')";
        decisions.use(connection ->
                Database.query(connection, sql, qualified("outbox"), role) instanceof String grant
                        ? Database.execute(connection, grant)
                        : null);
    }

    @Override
    public String vote(Call call) throws Exception {
        return decide("vote", call.xid(), call.branch(), call.body().toString());
    }

    @Override
    public String answer(String operation, Call call) throws Exception {
        String reason = operation.equals("abort") ? "the transaction was aborted" : null;
        return answer(operation, call, reason, "");
    }

    @Override
    public String refuse(String operation, Call call, Failure failure) throws Exception {
        String reason = failure.reason();
        String state = failure.state();
        if (failure.isConflict()) {
            reason = "retryable: " + (state.isEmpty() ? "" : "SQLSTATE " + state + ": ") + reason;
            state = "";
        }
        return answer(operation, call, reason, state);
    }

    private String answer(String operation, Call call, String reason, String state)
            throws Exception {
        if (Stream.of("use", "wants_result", "code", "details").anyMatch(call.body()::has)) {
            String body = call.body().toString();
            return decide("answer_call", operation, call.xid(), call.branch(), reason, state, body);
        }
        return decide("answer", operation, call.xid(), call.branch(), reason, state);
    }

    @Override
    public Optional<String> checkAbort(Call call) throws Exception {
        if (!call.body().has("use")) {
            return Optional.empty();
        }
        return Optional.ofNullable(
                decide("check_abort", call.xid(), call.branch(), call.body().toString()));
    }

    @Override
    public String serve(Call call) throws Exception {
        return decide(
                "serve",
                call.operation(),
                call.xid(),
                call.branch(),
                call.body().toString(),
                call.capability());
    }

    @Override
    public String finish(Call call, boolean isPart, Runnable onEnded) throws Exception {
        boolean commits = call.operation().equals("commit");
        if (endPrepared(call, commits)) {
            onEnded.run();
            if (commits && !needsConfirmation()) {
                return Replies.committed(null).body();
            }
        }
        return answer(call.operation(), call);
    }

    /** Commits or rolls back a prepared transaction. Returns false if there is none. */
    private boolean endPrepared(Call call, boolean commits) throws Exception {
        String sql = ending(call, commits);
        try {
            decisions.use(connection -> Database.execute(connection, sql));
            return true;
        } catch (SQLException e) {
            if (!NOT_HERE.contains(String.valueOf(e.getSQLState()))) {
                throw e;
            }
            refresh(); // the prefix may have changed
            return false;
        }
    }

    private String ending(Call call, boolean commits) {
        String name = info.prefix + ":" + call.xid() + ":" + call.branch();
        return (commits ? "COMMIT" : "ROLLBACK") + " PREPARED '" + name + "'";
    }

    @Override
    public boolean pipelinesCommits() {
        return !needsConfirmation();
    }

    @Override
    public boolean commitAll(List<Call> calls) {
        try {
            return decisions.use(connection -> commitAll(connection, calls));
        } catch (Exception e) {
            Log.LOG.log(Level.DEBUG, "branches are committed one by one", e);
            return false;
        }
    }

    /** Each statement is a message of its own, because COMMIT PREPARED refuses to share one. */
    private boolean commitAll(Connection connection, List<Call> calls) throws SQLException {
        try (Statement statement = Database.own(connection).createStatement()) {
            for (Call call : calls) {
                statement.addBatch(ending(call, true));
            }
            statement.executeBatch();
            Pgjdbc.requireReplicated(connection, statement);
            return true;
        }
    }

    @Override
    public Blockers.Answer blockers() throws Exception {
        Set<String> xids = new HashSet<>();
        Json.parse(decide("blockers")).forEach(xid -> xids.add(xid.asText()));
        return new Blockers.Answer(xids, true);
    }

    @Override
    public JsonNode inDoubt(Duration age) throws Exception {
        return Json.parse(decide("in_doubt", (int) age.toMillis()));
    }

    @Override
    public JsonNode reservationsInDoubt(Set<String> participants, Duration age) throws Exception {
        return Json.parse(
                decide(
                        "reservations_in_doubt",
                        Json.MAPPER.writeValueAsString(participants),
                        (int) age.toMillis()));
    }

    @Override
    public JsonNode outcomes(ArrayNode branches) throws Exception {
        return Json.parse(decide("outcomes", branches.toString()));
    }

    @Override
    public JsonNode propose(Call call, int overdueMs) throws Exception {
        return Json.parse(decide("propose", call.xid(), call.branch(), overdueMs));
    }

    @Override
    public JsonNode tally(Call call, String ballot, ArrayNode answers) throws Exception {
        return Json.parse(decide("tally", call.xid(), call.branch(), ballot, answers.toString()));
    }

    @Override
    public boolean forget() throws Exception {
        return (Integer) decisions.use(connection -> call(connection, "forget")) >= 1000;
    }

    @Override
    public void fence(Connection connection, String lock, long token) throws Exception {
        String isRaised =
                "SELECT true FROM "
                        + info.schema
                        + ".concordat_fence WHERE name = ? AND token >= ?";
        if (Database.query(connection, isRaised, lock, token) == null) {
            Object timeout = Database.query(connection, "SHOW lock_timeout");
            application
                    .unwrapped()
                    .run(
                            false,
                            (apart, flush) -> {
                                Database.query(
                                        apart,
                                        "SELECT set_config('lock_timeout', ?, true)",
                                        timeout);
                                call(apart, "fence", lock, token);
                            });
        }
        call(connection, "fenced", lock, token);
    }

    @Override
    public void publish(Connection connection, List<OutboxRow> rows) throws SQLException {
        String insert =
                "INSERT INTO "
                        + qualified("outbox")
                        + " (event_id, topic, key, type, headers, payload)"
                        + " VALUES (?::uuid, ?, ?, ?, ?::jsonb, ?)"
                        + ", (?::uuid, ?, ?, ?, ?::jsonb, ?)".repeat(rows.size() - 1);
        Database.queryAll(connection, insert, OutboxRow.values(rows));
    }

    @Override
    public String callInbox(Connection connection, String function, Object... values)
            throws SQLException {
        if (!mayConsume) {
            checkInbox(connection);
            mayConsume = true;
        }
        try {
            return Objects.toString(call(connection, function, values), null);
        } catch (SQLException e) {
            mayConsume = false; // a restore may have brought an older schema
            throw e;
        }
    }

    @Override
    public void receive(
            Connection connection, String consumer, List<InboxRecord> records, Receiver receiver)
            throws Exception {
        if (records.size() == 1) {
            Dialect.super.receive(connection, consumer, records, receiver);
        } else {
            InboxBatch.receive(this, connection, consumer, records, receiver);
        }
    }

    /** It reads the role first, because a missing function ends the transaction. */
    private void checkInbox(Connection connection) throws SQLException {
        String role = role(connection);
        String sql = INBOX_READINESS.formatted(qualified("revision"), qualified("may_receive"));
        try {
            if ((Boolean)
                    Database.query(
                            connection, sql, qualified("inbox_state"), qualified("inbox_retry"))) {
                return;
            }
        } catch (SQLException e) {
            if (!Failure.of(e).lacksRoutine()) {
                throw e;
            }
        }
        throw Outages.mark(new Failure.Explained(Dialect.outdated(role)));
    }
}
