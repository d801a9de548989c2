package scenes;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Branch;
import concordat.Conflict;
import concordat.Event;
import concordat.Isolation;
import concordat.KafkaRecord;
import concordat.Participants;
import concordat.Refused;
import concordat.Reply;
import concordat.TransactionContext;
import concordat.Transactions;
import concordat.TryLater;

import java.io.EOFException;
import java.io.InputStream;
import java.math.BigDecimal;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.function.UnaryOperator;

import javax.sql.DataSource;

/**
 * The actions and routes of the scenes. This class works with plain JDBC, and frameworks override
 * what they do differently.
 */
class Store {
    record Order(String id, int quantity) {}

    record Receipt(String id, BigDecimal amount, UUID uuid, LocalDate date) {
        static Receipt of(Order order) {
            return new Receipt(
                    order.id(),
                    new BigDecimal("12.5"),
                    UUID.randomUUID(),
                    LocalDate.of(2026, 12, 24));
        }
    }

    interface Kept {
        void insert(String id) throws Exception;
    }

    static final HttpClient HTTP =
            HttpClient.newBuilder()
                    .version(HttpClient.Version.HTTP_1_1)
                    .proxy(HttpClient.Builder.NO_PROXY)
                    .build();

    final DataSource pool;
    private final List<CompletableFuture<Void>> detached = new CopyOnWriteArrayList<>();
    private volatile Kept kept;
    private volatile JoinedCalls joined;
    private volatile Blocks.Library library;
    private volatile Blocks blocks;

    Store(DataSource pool) {
        this.pool = pool;
    }

    /** Returns null for plain JDBC. */
    Transactions transactions() {
        return null;
    }

    void join(JoinedCalls calls, Participants service) {
        joined = calls;
        library =
                new Blocks.Library(
                        service, calls.joining(), calls.client().locks("scenes").build());
        blocks = blocks(library);
    }

    Blocks blocks(Blocks.Library given) {
        return new Blocks(this, given);
    }

    /** Returns the store for another thread, which can share only the connection. */
    Store plain() {
        Store plain = new Store(pool);
        plain.joined = joined;
        plain.blocks = plain.blocks(library);
        return plain;
    }

    static String insertion(String table, String id) {
        return "INSERT INTO " + table + " (id) VALUES ('" + id + "')";
    }

    static void execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    void executeInPool(String sql) {
        try (Connection connection = pool.getConnection()) {
            execute(connection, sql);
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
    }

    void note(String id) {
        executeInPool(insertion("note", id));
    }

    void insert(Connection connection, String id) throws SQLException {
        sql(connection, insertion("item", id));
    }

    void sql(Connection connection, String sql) throws SQLException {
        execute(connection, sql);
    }

    void end(Connection connection, boolean commits) throws SQLException {
        if (commits) {
            connection.commit();
        } else {
            connection.rollback();
        }
    }

    Kept keep(Connection connection) {
        return id -> {
            execute(connection, insertion("item", id));
            connection.commit();
        };
    }

    void afterCommit(Runnable callback) {
        Branch.current().afterCommit(callback);
    }

    Executor executor() {
        throw new UnsupportedOperationException("task");
    }

    /** Does the work of the application's filter before the handler. */
    void filter(UnaryOperator<String> header) {
        if (header.apply("X-Load") != null) {
            try {
                Blocks.LAST.set(blocks.read(null, header.apply("X-Load")));
            } catch (SQLException e) {
                throw new IllegalStateException(e);
            }
        }
        if (header.apply("X-Audit") != null) {
            executeInPool(header.apply("X-Audit"));
        }
    }

    /** Performs an action that only a framework has. */
    void performInFramework(Connection connection, String action, String id) throws SQLException {
        throw new UnsupportedOperationException(action);
    }

    Object work(Connection connection, JsonNode payload) throws Exception {
        return run(connection, payload.has("do") ? payload.path("do") : payload.at("/payload/do"));
    }

    Object run(Connection connection, JsonNode actions) throws Exception {
        Object result = null;
        for (JsonNode action : actions) {
            Object value = evaluate(connection, action);
            result = value == null ? result : value;
        }
        return result;
    }

    Object evaluate(Connection connection, JsonNode action) throws Exception {
        if (Blocks.ACTIONS.contains(action.path(0).asText())) {
            return blocks.evaluate(connection, action);
        }
        return switch (action.path(0).asText()) {
            case "describe" -> describe(Branch.current());
            case "echo" -> action.path(1);
            case "call", "answer", "no-context", "outside", "submit", "transaction" ->
                    joined.evaluate(connection, action);
            default -> {
                perform(connection, action);
                yield null;
            }
        };
    }

    private static Object describe(Branch branch) {
        return Map.of(
                "xid",
                branch.xid(),
                "branch",
                branch.number(),
                "participant",
                branch.participant(),
                "is_step",
                branch.isStep(),
                "results",
                branch.results(),
                "tenant",
                branch.header("X-Tenant").orElse(""));
    }

    private void perform(Connection connection, JsonNode action) throws Exception {
        String name = action.path(0).asText();
        String text = action.path(1).asText();
        switch (name) {
            case "insert" -> {
                if (connection == null) {
                    blocks.block(Isolation.DEFAULT, own -> evaluate(own, action));
                } else {
                    insert(connection, text);
                }
            }
            case "sql" -> sql(connection, text);
            case "commit", "rollback" -> end(connection, name.equals("commit"));
            case "try" -> swallow(() -> evaluate(connection, action.path(1)));
            case "detach" -> detach(connection, action);
            case "callback" ->
                    afterCommit(() ->
                            swallow(() -> {
                                executeInPool(text);
                                joined.call(
                                        "POST",
                                        action.path(2).asText(),
                                        SceneService.JSON.createArrayNode());
                            }));
            case "task" ->
                    start(
                            executor(),
                            () ->
                                    swallow(() -> {
                                        get(text);
                                        executeInPool(action.path(2).asText());
                                    }));
            case "keep" -> kept = keep(connection);
            case "hooks" -> {
                Branch.current().afterCommit(() -> note(text + ":commit"));
                Branch.current().afterAbort(() -> note(text + ":abort"));
            }
            case "fence" -> Branch.current().fence(text, action.path(2).asLong());
            case "note-tenant" -> {
                String tenant = Branch.current().metadata("tenant").orElse("-").replace("'", "''");
                String header = Branch.current().header("X-Tenant").orElse("-");
                sql(connection, insertion("note", text + ":" + tenant + ":" + header));
            }
            case "refuse" -> throw new Refused(text, action.path(2).textValue(), action.get(3));
            case "conflict" -> throw new Conflict("as the scene says");
            case "later" -> throw new TryLater(Duration.ofMillis(action.path(1).asLong()));
            case "fail" -> fail(text, action.path(2).asText());
            case "publish" ->
                    Branch.current()
                            .publish(
                                    Event.of(text, action.path(3))
                                            .withKey(action.path(2).asText()));
            case "publish-all" -> {
                List<Event> events = new ArrayList<>();
                for (JsonNode payload : action.path(3)) {
                    events.add(Event.of(text, payload).withKey(action.path(2).asText()));
                }
                Branch.current().publishAll(events);
            }
            default -> performInFramework(connection, name, text);
        }
    }

    private static void fail(String how, String argument) throws Exception {
        switch (how) {
            case "bug" -> throw new AssertionError();
            case "network" -> get(argument);
            case "eof" -> throw new EOFException();
            default -> throw new IllegalStateException(argument);
        }
    }

    private static void get(String url) throws Exception {
        HTTP.send(
                HttpRequest.newBuilder(URI.create(url)).build(),
                HttpResponse.BodyHandlers.discarding());
    }

    private interface Action {
        void run() throws Exception;
    }

    private static void swallow(Action action) {
        try {
            action.run();
        } catch (Exception e) {
            System.out.println("swallowed: " + e);
        }
    }

    private void detach(Connection connection, JsonNode actions) {
        Store plain = plain();
        Runnable task =
                () -> {
                    for (int i = 1; i < actions.size(); i++) {
                        JsonNode action = actions.get(i);
                        swallow(() -> plain.evaluate(connection, action));
                    }
                };
        start(TransactionContext.propagating(one -> new Thread(one).start()), task);
    }

    private void start(Executor executor, Runnable task) {
        detached.add(CompletableFuture.runAsync(task, executor));
    }

    Reply serve(Participants service, String path, String query, InputStream request) {
        try {
            JsonNode body = SceneService.JSON.readTree(request);
            return switch (path) {
                case "/readyz" ->
                        service.problem()
                                .map(problem -> new Reply(503, problem))
                                .orElse(new Reply(200, "ready"));
                case "/joined", "/required", "/independent", "/unlisted" ->
                        joined.handle(query, body);
                case "/handler", "/serializable" -> joined.handleBare(body);
                case "/transaction" -> joined.transaction(body);
                case "/saga" -> SagaCalls.call(body);
                case "/cut" -> CutCalls.call(body);
                case "/groups" -> GroupCalls.callGroups(body);
                case "/node" -> GroupCalls.runNode(body);
                case "/locks" -> LockOwner.call(body);
                case "/metrics" -> new Reply(200, service.metrics());
                case "/client" -> new Reply(200, ClientCalls.call(body).toString());
                default -> command(service, path, body);
            };
        } catch (Exception e) {
            return new Reply(500, e.toString());
        }
    }

    private Reply command(Participants service, String path, JsonNode body) throws Exception {
        switch (path) {
            case "/sql" -> executeInPool(body.path("sql").asText());
            case "/kept" -> kept.insert(body.path("id").asText());
            case "/once" -> once(service, body);
            case "/stop" -> service.stop();
            case "/detached" -> detached.forEach(CompletableFuture::join);
            default -> throw new IllegalArgumentException(path);
        }
        return new Reply(200, "{}");
    }

    private void once(Participants service, JsonNode body) {
        String id = body.at("/headers/id").asText();
        KafkaRecord record =
                new KafkaRecord(
                        body.path("topic").asText(),
                        body.path("partition").asInt(),
                        body.path("offset").asLong(),
                        body.path("time_ms").asLong(),
                        Map.of("id", id));
        service.events()
                .once("scenes", record, connection -> sql(connection, insertion("note", id)));
    }
}
