package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.NullNode;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * A participant's side of the protocol. It opens the transaction of the work; what a call means is
 * decided by SQL functions in the service's database. Thread-safe.
 */
final class Protocol {
    static final int FIRST_UNDO_BRANCH = 32768;
    private static final int SCHEMA_VERSION = 1;

    /**
     * There is no such prepared transaction, it is another database's, or another replica is ending
     * it.
     */
    private static final Set<String> NOT_HERE = Set.of("42704", "0A000", "55000");

    private static final String YES = "{\"status\": 200, \"vote\": \"yes\"}";
    private static final String COMMITTED = "{\"status\": 200, \"outcome\": \"committed\"";
    private static final System.Logger LOG = System.getLogger("concordat");

    /**
     * The work of a participant, or its undo, on JSON. `result` is null, or that of the step to
     * undo.
     */
    interface Action {
        Object run(Connection connection, JsonNode payload, JsonNode result) throws Exception;
    }

    /** What concordat_ready() said. */
    private record Home(String schema, String prefix, boolean confirm) {}

    /** Ends the work's transaction with a rollback. */
    private static final class Signal extends RuntimeException {
        private static final long serialVersionUID = 1;

        /**
         * The transaction is prepared. The one that is rolled back is empty, so that the framework
         * runs nothing that belongs after a commit.
         */
        static final Signal PREPARED = new Signal();

        /** Another delivery has done the work, or is doing it. */
        static final Signal KNOWN = new Signal();

        private Signal() {
            super(null, null, false, false);
        }
    }

    private static final class Done {
        String result; // JSON
    }

    final Map<String, Action> works = new ConcurrentHashMap<>();
    final Map<String, Action> undos = new ConcurrentHashMap<>();
    private final Database database;
    private final Transactions transactions;
    private final ObjectMapper json;
    private final int maxPrepares;
    private volatile Home home;

    Protocol(Database database, Transactions transactions, ObjectMapper json, int maxPrepares) {
        this.database = database;
        this.transactions = transactions;
        this.json = json;
        this.maxPrepares = maxPrepares;
    }

    /** What keeps the service from taking part, with what mends it. */
    Optional<String> look() {
        JsonNode ready;
        try {
            ready =
                    json.readTree(
                            (String) database.query("SELECT concordat_ready(?)", maxPrepares));
        } catch (Exception e) {
            Failure failure = Failure.of(e);
            return Optional.of(
                    failure.state().equals("42883")
                            ? "the database lacks Concordat's functions, or search_path does not lead to them: concordat schema apply --database URL"
                            : "the database does not answer: " + failure.reason());
        }
        if (ready.path("version").asInt() < SCHEMA_VERSION) {
            return Optional.of(
                    "Concordat's functions are of an earlier version: concordat schema apply --database URL");
        }
        home =
                new Home(
                        ready.path("schema").asText(),
                        ready.path("prefix").asText(),
                        ready.path("confirm").asBoolean());
        return Optional.ofNullable(ready.path("problem").asText(null));
    }

    private Home home() {
        if (home == null) {
            Optional<String> problem = look();
            if (home == null) {
                throw new Failure.Explained(problem.orElseThrow());
            }
        }
        return home;
    }

    /** The text that calls one of the SQL functions, wherever search_path leads to. */
    private String function(String name, int values) {
        return "SELECT "
                + home().schema
                + ".concordat_"
                + name
                + "("
                + String.join(", ", Collections.nCopies(values, "?"))
                + ")";
    }

    /** Calls one of the SQL functions by itself. */
    Object ask(String name, Object... values) throws Exception {
        return database.query(function(name, values.length), values);
    }

    Reply answer(Call call) throws Exception {
        String text =
                switch (call.operation()) {
                    case "prepare", "commit-one-phase" -> work(call);
                    case "commit", "abort" -> finish(call.operation(), call.xid(), call.branch());
                    default ->
                            (String)
                                    ask(
                                            "serve",
                                            call.operation(),
                                            call.xid(),
                                            call.branch(),
                                            call.body().toString(),
                                            call.capability());
                };
        return new Reply(json.readTree(text).path("status").asInt(200), text);
    }

    private String work(Call call) throws Exception {
        JsonNode payload =
                Objects.requireNonNullElse(call.body().remove("payload"), NullNode.getInstance());
        boolean isPrepared = call.operation().equals("prepare");
        Done done = new Done();
        if (isPrepared) {
            Object known =
                    ask(
                            "enter",
                            call.xid(),
                            call.branch(),
                            call.body().toString(),
                            payload.toString(),
                            call.work());
            if (known != null) {
                return (String) known;
            }
        }
        try {
            transactions.run(
                    isPrepared,
                    (connection, flush) -> done.result = workIn(connection, flush, call, payload));
        } catch (Exception thrown) {
            return answerAfter(thrown, call);
        }
        if (home().confirm) {
            return (String) ask("answer", call.operation(), call.xid(), call.branch());
        }
        return COMMITTED + (done.result == null ? "}" : ", \"result\": " + done.result + "}");
    }

    /** The work between its claim and its end. */
    private String workIn(Connection connection, Runnable flush, Call call, JsonNode payload)
            throws Exception {
        boolean inOnePhase = !call.operation().equals("prepare");
        Object ending =
                Database.query(
                        connection, function("claim", 3), call.xid(), call.branch(), inOnePhase);
        if (ending == null) {
            throw Signal.KNOWN;
        }
        boolean undoes =
                inOnePhase && call.branch() >= FIRST_UNDO_BRANCH && payload.has("compensates");
        Object value =
                undoes
                        ? actionOf(undos, "undo", call)
                                .run(
                                        connection,
                                        member(payload, "payload"),
                                        member(payload, "result"))
                        : actionOf(works, "participant", call).run(connection, payload, null);
        flush.run();
        Database.execute(connection, (String) ending);
        if (!inOnePhase) {
            throw Signal.PREPARED;
        }
        String result = value == null ? null : json.writeValueAsString(value);
        Database.query(
                connection,
                function("leave", 4),
                call.xid(),
                call.branch(),
                undoes ? payload.path("branch").asInt() : null,
                result);
        return result;
    }

    private static JsonNode member(JsonNode of, String name) {
        return Objects.requireNonNullElse(of.get(name), NullNode.getInstance());
    }

    /**
     * A service with one participant takes calls under any name, so that it can be registered under
     * another one.
     */
    private Action actionOf(Map<String, Action> actions, String kind, Call call) {
        String name =
                works.size() == 1
                        ? works.keySet().iterator().next()
                        : call.body().path("participant").asText();
        Action action = actions.get(name);
        if (action == null) {
            throw new Refused("this service has no " + kind + " " + name);
        }
        return action;
    }

    private String answerAfter(Exception thrown, Call call) throws Exception {
        for (Throwable cause = thrown; cause != null; cause = cause.getCause()) {
            if (cause == Signal.PREPARED && !home().confirm) {
                return YES;
            } else if (cause instanceof Signal) { // this call waits for the synchronous standby
                return (String) ask("answer", call.operation(), call.xid(), call.branch());
            }
        }
        Failure failure = Failure.of(thrown);
        if (failure.isConnectionLost()) {
            throw thrown; // the effect is unknown: the coordinator calls again
        }
        if (failure.refusal() == null) {
            LOG.log(
                    System.Logger.Level.WARNING,
                    call.xid() + "/" + call.branch() + ": " + failure.reason(),
                    failure.state().isEmpty() ? thrown : null);
        }
        return (String)
                ask(
                        "answer",
                        call.operation(),
                        call.xid(),
                        call.branch(),
                        failure.reason(),
                        failure.state());
    }

    /** Commits or aborts a branch, whatever its state. */
    String finish(String operation, String xid, int branch) throws Exception {
        boolean commits = operation.equals("commit");
        try {
            database.execute(
                    (commits ? "COMMIT" : "ROLLBACK")
                            + " PREPARED '"
                            + home().prefix
                            + ":"
                            + xid
                            + ":"
                            + branch
                            + "'");
            if (commits && !home().confirm) {
                return COMMITTED + "}";
            }
        } catch (SQLException error) {
            if (!NOT_HERE.contains(String.valueOf(error.getSQLState()))) {
                throw error;
            }
            look(); // the prefix may be another one now
        }
        return (String)
                ask(
                        "answer",
                        operation,
                        xid,
                        branch,
                        commits ? null : "the transaction was aborted");
    }
}
