package scenes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.HeldLock;
import concordat.Isolation;
import concordat.Joining;
import concordat.Locks;
import concordat.Participants;
import concordat.TransactionContext;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.FutureTask;

/**
 * The actions of the comparing suite with plain JDBC. Outside a block and a function, the
 * connection is null.
 */
class Blocks {
    static final Set<String> ACTIONS =
            Set.of(
                    "block second savepoint read write parallel bypass locked fenced once"
                            .split(" "));

    private static final Duration WAIT = Duration.ofSeconds(60);
    static final ThreadLocal<String> LAST = ThreadLocal.withInitial(() -> "");

    /** What the application gets from the library. */
    record Library(Participants service, Joining joining, Locks locks) {}

    interface Body extends Joining.Work<Object, Exception> {}

    final Store store;
    private final Library library;

    Blocks(Store store, Library library) {
        this.store = store;
        this.library = library;
    }

    Object block(Isolation level, Body body) throws Exception {
        return library.joining.withConnection(level, body);
    }

    Object savepoint(Connection connection, Body body) throws Exception {
        Savepoint savepoint = connection.setSavepoint();
        try {
            return body.run(connection);
        } catch (Exception e) {
            connection.rollback(savepoint);
            throw e;
        }
    }

    String read(Connection connection, String sql) throws SQLException {
        if (connection == null) {
            return library.joining.withConnection(own -> read(own, sql));
        }
        try (Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(sql)) {
            rows.next();
            return rows.getString(1);
        }
    }

    Void write(Connection connection, String sql) throws SQLException {
        if (connection == null) {
            return library.joining.withConnection(own -> write(own, sql));
        }
        Store.execute(connection, sql);
        return null;
    }

    void bypass(String sql) throws Exception {
        store.executeInPool(sql);
    }

    Object evaluate(Connection connection, JsonNode action) throws Exception {
        String text = action.path(1).asText().replace("$last", LAST.get());
        switch (action.path(0).asText()) {
            case "block", "second":
                return block(levelOf(action.path(1)), rest(action, 2));
            case "savepoint":
                return savepoint(connection, rest(action, 1));
            case "read":
                LAST.set(read(connection, text));
                return LAST.get();
            case "write":
                return write(connection, text);
            case "parallel":
                runInParallel(action);
                return null;
            case "bypass":
                bypass(text);
                return null;
            case "once":
                Body work = rest(action, 3);
                String key = action.path(2).asText();
                return library.locks.once(text, key, WAIT, lock -> work.run(connection))
                        ? "ran"
                        : "skipped";
            default:
                return runUnderLock(connection, text, action);
        }
    }

    private static Isolation levelOf(JsonNode name) {
        return Isolation.valueOf(name.asText("default").toUpperCase(Locale.ROOT).replace(' ', '_'));
    }

    private Body rest(JsonNode action, int first) {
        ArrayNode actions = SceneService.JSON.createArrayNode();
        for (int i = first; i < action.size(); i++) {
            actions.add(action.get(i));
        }
        return connection -> store.run(connection, actions);
    }

    private Object runUnderLock(Connection connection, String name, JsonNode action)
            throws Exception {
        try (HeldLock lock = library.locks.acquire(name, WAIT)) {
            if (action.path(0).asText().equals("locked")) {
                return rest(action, 2).run(connection);
            }
            return block(
                    Isolation.DEFAULT,
                    own -> {
                        library.service.fence(own, name, lock.token());
                        return rest(action, 2).run(own);
                    });
        }
    }

    /** Spring binds its transactions to one thread, so other threads use withConnection(). */
    private void runInParallel(JsonNode actions) throws Exception {
        Store plain = store.plain();
        List<FutureTask<Object>> tasks = new ArrayList<>();
        for (int i = 1; i < actions.size(); i++) {
            JsonNode action = actions.get(i);
            tasks.add(new FutureTask<>(() -> plain.evaluate(null, action)));
            new Thread(TransactionContext.wrap(tasks.get(i - 1))).start();
        }
        for (FutureTask<Object> task : tasks) {
            task.get();
        }
    }
}
