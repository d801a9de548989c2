package concordat.internal.postgres;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.Events;
import concordat.TryLater;
import concordat.internal.adapters.Pgjdbc;
import concordat.internal.events.InboxRecord;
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
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The SQL for PostgreSQL. The functions in the service's database decide what a call means;
 * docs/reference/contract.md describes them. Thread-safe.
 */
public final class Postgres implements Dialect {
    public static final String INSTALL =
            "concordat schema apply --database URL, or run ConcordatSchema.sql() as a migration";
    static final String UNDEFINED_FUNCTION = "42883";
    private static final int NEWEST_VERSION = 2;

    /**
     * There is no such prepared transaction, it is another database's, or another replica is ending
     * it.
     */
    private static final Set<String> NOT_HERE = Set.of("42704", "0A000", "55000");

    /** Takes the place of concordat_outcomes() in version 1 of the functions. */
    private static final String OUTCOMES_OF_VERSION_1 =
            """
            SELECT coalesce(jsonb_agg(jsonb_build_object('xid', b.xid, 'branch', b.branch, 'outcome',
                       CASE s.state WHEN 'committed' THEN s.state ELSE 'aborted' END)), '[]')::text
              FROM jsonb_to_recordset(?::jsonb) AS b (xid text, branch integer),
                   concordat_state(b.xid, b.branch) AS s
             WHERE s.state <> 'prepared'
            """;

    private static final String MAY_CALL =
            "SELECT has_function_privilege(to_regproc(?)::oid, 'EXECUTE') IS TRUE";

    /** The result of concordat_ready(). */
    private record SchemaInfo(
            int version, String schema, String prefix, boolean confirm, boolean identity) {}

    private final Database application;
    private final DecisionConnections decisions;
    private final int maxPrepares; // 0 without prepared transactions
    private final AtomicBoolean hasWarned = new AtomicBoolean();
    private volatile SchemaInfo info;
    private volatile boolean canJoin;
    private volatile Catalog catalog; // or null
    private volatile boolean mayReceive;
    private volatile Boolean mayChain; // null before the first claim
    private volatile Boolean knowsBlockers; // null until it is asked after a refresh

    public Postgres(Database application, DecisionConnections decisions, int maxPrepares) {
        this.application = application;
        this.decisions = decisions;
        this.maxPrepares = maxPrepares;
    }

    /** The commit of a failed transaction would roll back without an error. */
    @Override
    public void runIntact(Connection connection, Events.Effect effect) throws Exception {
        Pgjdbc.requireHooks(connection);
        effect.run(connection);
        if (Pgjdbc.isInState(connection, "FAILED")) {
            throw new SQLException("a statement has failed, and its exception was caught", "25P02");
        }
    }

    @Override
    public Optional<String> refresh() throws Exception {
        JsonNode ready = Json.parse(decisions.use(this::ready));
        info =
                new SchemaInfo(
                        ready.path("version").asInt(),
                        ready.path("schema").asText(),
                        ready.path("prefix").asText(),
                        ready.path("confirm").asBoolean(),
                        ready.path("identity").asBoolean());
        knowsBlockers = null;
        if (!isCurrent() && !hasWarned.getAndSet(true)) {
            Log.LOG.log(
                    Level.WARNING,
                    "Concordat's functions are of version 0.4.0, so no ballot starts and there are no reservations: "
                            + INSTALL);
        }
        return Optional.ofNullable(ready.path("problem").asText(null));
    }

    private String ready(Connection connection) throws SQLException {
        String product = connection.getMetaData().getDatabaseProductName();
        if (!product.equals("PostgreSQL")) {
            throw new Failure.Explained(
                    "this library needs PostgreSQL, MySQL or MariaDB, and the DataSource leads to "
                            + product
                            + ": pass the DataSource of such a database");
        }
        try {
            return (String) Database.query(connection, "SELECT concordat_ready(?)", maxPrepares);
        } catch (SQLException e) {
            if (UNDEFINED_FUNCTION.equals(e.getSQLState())) {
                throw new Failure.Explained(
                        "the database lacks Concordat's functions, or search_path does not lead to them: "
                                + INSTALL);
            }
            throw e;
        }
    }

    @Override
    public boolean awaitsRepair() {
        return !isCurrent();
    }

    @Override
    public WorkTransaction newTransaction() {
        return new PostgresTransaction(this, maxPrepares > 0);
    }

    /** Returns true if no store has sent a statement before a claim, as far as is known. */
    boolean expectsChain() {
        return Boolean.TRUE.equals(mayChain);
    }

    /** Call it before a claim. A commit must not end what the store has set or written. */
    boolean checkChain(Connection connection) throws SQLException {
        boolean isPossible =
                !Boolean.FALSE.equals(mayChain) && Pgjdbc.mayCommitAndChain(connection);
        if (!isPossible || mayChain == null) {
            mayChain = isPossible;
        }
        return isPossible;
    }

    @Override
    public boolean isInstalled() {
        return info != null;
    }

    @Override
    public boolean isCurrent() {
        return info != null && info.version >= NEWEST_VERSION;
    }

    @Override
    public boolean hasIdentity() {
        return info.identity;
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

    /** Calls a function in its own schema, because the work may have changed search_path. */
    Object call(Connection connection, String function, Object... values) throws SQLException {
        return Database.query(connection, select(function, values.length), values);
    }

    String select(String function, int arguments) {
        String parameters = String.join(", ", Collections.nCopies(arguments, "?"));
        return "SELECT " + qualified(function) + "(" + parameters + ")";
    }

    String qualified(String name) {
        return (info == null ? "" : info.schema + ".") + "concordat_" + name;
    }

    private String decide(String function, Object... values) throws Exception {
        return (String) decisions.use(connection -> call(connection, function, values));
    }

    @Override
    public String enter(Call call) throws Exception {
        try {
            return enter("enter", call, call.work());
        } catch (TryLater unavailable) {
            return earlierVote(call).orElseThrow(() -> unavailable);
        }
    }

    @Override
    public Set<Integer> enterAll(List<Call> calls) throws Exception {
        if (!isCurrent()) {
            return Set.of();
        }
        ArrayNode listed = Json.MAPPER.createArrayNode();
        for (Call call : calls) {
            ArrayNode arguments = listed.addArray().add(call.xid()).add(call.branch());
            arguments.add(call.body().toString()).add(call.payload().toString()).add(call.work());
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
        return enter("enter_reservation", call, releaseWhenBegun);
    }

    static Object[] enterValues(Call call, Object last) {
        return new Object[] {
            call.xid(), call.branch(), call.body().toString(), call.payload().toString(), last
        };
    }

    private String enter(String function, Call call, Object lastArgument) throws Exception {
        Object[] values = enterValues(call, lastArgument);
        return (String) application.useBeforeWork(connection -> call(connection, function, values));
    }

    @Override
    public Optional<String> joiningProblem() {
        try {
            if (!canJoin) {
                canJoin =
                        (Boolean)
                                decisions.use(
                                        connection ->
                                                Database.query(
                                                        connection,
                                                        "SELECT to_regproc(?) IS NOT NULL",
                                                        info.schema + ".concordat_join"));
            }
        } catch (Exception e) {
            return Optional.of(Failure.of(e).reason());
        }
        return canJoin
                ? Optional.empty()
                : Optional.of("joined transactions need newer functions: " + INSTALL);
    }

    /** The work's own connection may have a role that cannot call the function. */
    Catalog catalog() throws SQLException {
        Catalog known = catalog;
        if (known == null || known.isOld()) {
            try {
                known = Catalog.parse(decide("catalog"));
            } catch (Exception e) {
                if (Failure.of(e).state().equals(UNDEFINED_FUNCTION)) {
                    known = Catalog.parse("{}");
                } else {
                    throw new SQLException(Failure.of(e).reason(), "08000", e);
                }
            }
            catalog = known;
        }
        return known;
    }

    void dropCatalog() {
        catalog = null;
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
        if (hasUse(call)) {
            String body = call.body().toString();
            return decide("answer_call", operation, call.xid(), call.branch(), reason, state, body);
        }
        return decide("answer", operation, call.xid(), call.branch(), reason, state);
    }

    private boolean hasUse(Call call) {
        return hasIdentity() && call.body().has("use");
    }

    @Override
    public Optional<String> checkAbort(Call call) throws Exception {
        if (!hasUse(call)) {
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
        Boolean isKnown = knowsBlockers;
        if (isKnown == null) {
            String name = qualified("blockers");
            isKnown = (Boolean) decisions.use(own -> Database.query(own, MAY_CALL, name));
            knowsBlockers = isKnown;
        }
        if (!isKnown) {
            return Blockers.Answer.UNKNOWN;
        }
        try {
            Set<String> xids = new HashSet<>();
            Json.parse(decide("blockers")).forEach(xid -> xids.add(xid.asText()));
            return new Blockers.Answer(xids, true);
        } catch (SQLException e) {
            knowsBlockers = null; // a restore may have brought an older schema
            throw e;
        }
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
        if (isCurrent()) {
            return Json.parse(decide("outcomes", branches.toString()));
        }
        return Json.parse(
                (String)
                        decisions.use(
                                connection ->
                                        Database.query(
                                                connection,
                                                OUTCOMES_OF_VERSION_1,
                                                branches.toString())));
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
    public void publish(Connection connection, OutboxRow row) throws SQLException {
        String insert =
                "INSERT INTO "
                        + qualified("outbox")
                        + " (event_id, topic, key, type, headers, payload)"
                        + " VALUES (?::uuid, ?, ?, ?, ?::jsonb, ?) RETURNING 1";
        Database.query(connection, insert, row.values());
    }

    @Override
    public Optional<String> receive(Connection connection, String consumer, InboxRecord record)
            throws SQLException {
        if (!mayReceive) {
            if (Database.query(connection, "SELECT to_regproc(?)::text", qualified("receive"))
                            == null
                    || !(Boolean) call(connection, "may_receive")) {
                return Optional.empty();
            }
            mayReceive = true;
        }
        try {
            return Optional.of(
                    callInbox(connection, "receive", record.receiveArguments(consumer, false)));
        } catch (SQLException e) {
            mayReceive = false; // a restore may have brought an older schema
            throw e;
        }
    }

    @Override
    public boolean seen(Connection connection, String consumer, InboxRecord record)
            throws SQLException {
        return (Boolean) call(connection, "seen", record.seenArguments(consumer));
    }

    @Override
    public String callInbox(Connection connection, String function, Object... values)
            throws SQLException {
        return Objects.toString(call(connection, function, values), null);
    }
}
