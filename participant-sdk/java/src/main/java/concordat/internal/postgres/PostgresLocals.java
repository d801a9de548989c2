package concordat.internal.postgres;

import concordat.internal.inner.RealTransaction;
import concordat.internal.inner.SqlText;
import concordat.internal.participant.Database;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Failure;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Ends the local settings and the deferred constraints of one inner transaction. */
final class PostgresLocals implements RealTransaction.Locals {
    /** A change of the user resets the role, and the role decides what else may be set. */
    private static final List<String> FIRST = List.of("session_authorization", "role");

    private final PostgresCalls database;
    private final Connection connection;
    private final Doubts doubts;
    private final boolean mayWait;
    private final Map<String, String> saved = new LinkedHashMap<>(); // null: it was never set
    private final Set<String> unclear = new HashSet<>();
    private Map<String, String> suspended = Map.of();
    private boolean hasCatalogNames;

    PostgresLocals(PostgresCalls database, Connection connection, Doubts doubts, boolean mayWait) {
        this.database = database;
        this.connection = connection;
        this.doubts = doubts;
        this.mayWait = mayWait;
    }

    @Override
    public void before(SqlText text) throws SQLException {
        Set<String> names = new LinkedHashSet<>();
        if (!hasCatalogNames) {
            hasCatalogNames = true;
            Catalog catalog = database.catalog();
            names.addAll(catalog.settings());
            names.addAll(catalog.unclear());
            unclear.addAll(catalog.unclear());
        }
        text.settings()
                .forEach((name, isLocal) -> {
                    unclear.remove(name);
                    if (isLocal) {
                        names.add(name);
                    } else {
                        names.remove(name);
                        saved.remove(name);
                    }
                });
        names.removeAll(saved.keySet());
        saved.putAll(read(names));
    }

    @Override
    public void suspend() throws SQLException {
        suspended = read(changeable().keySet());
        send(restoring(changeable()));
    }

    /** Another transaction may have set a name for the session meanwhile. */
    @Override
    public void resume() throws SQLException {
        Map<String, String> own = new LinkedHashMap<>(suspended);
        own.keySet().removeIf(name -> Objects.equals(suspended.get(name), saved.get(name)));
        saved.putAll(read(suspended.keySet()));
        suspended = Map.of();
        send(restoring(own));
    }

    @Override
    public void end(boolean runsConstraints) throws SQLException {
        for (var now : read(unclear).entrySet()) {
            if (!Objects.toString(now.getValue(), "")
                    .equals(Objects.toString(saved.get(now.getKey()), ""))) {
                doubts.raise(
                        Kind.UNCLEAR_SETTING,
                        "stored functions set "
                                + now.getKey()
                                + " both locally and for the session: use one of the two");
            }
        }
        String restoring = restoring(changeable());
        String defer = runsConstraints ? database.catalog().defer() : null;
        if (defer == null) {
            send(restoring);
            return;
        }
        try {
            send(
                    "SAVEPOINT concordat_commit; SET CONSTRAINTS ALL IMMEDIATE; "
                            + restoring
                            + defer
                            + "; RELEASE concordat_commit");
        } catch (SQLException e) {
            Failure failure = Failure.of(e);
            if (!failure.state().startsWith("23")) {
                database.dropCatalog();
            }
            if (!mayWait || failure.isConflict() || failure.state().equals("25P02")) {
                throw e;
            }
            // The violation waits for the prepare.
            send("ROLLBACK TO concordat_commit; RELEASE concordat_commit; " + restoring);
        }
    }

    private Map<String, String> changeable() {
        Map<String, String> values = new LinkedHashMap<>(saved);
        values.keySet().removeAll(unclear);
        return values;
    }

    private void send(String sql) throws SQLException {
        if (!sql.isEmpty()) {
            Database.execute(connection, sql);
        }
    }

    private Map<String, String> read(Set<String> names) throws SQLException {
        Map<String, String> values = new LinkedHashMap<>();
        if (names.isEmpty()) {
            return values;
        }
        String sql =
                names.stream()
                        .map(PostgresLocals::current)
                        .collect(Collectors.joining(", ", "SELECT ", ""));
        try (Statement statement = Database.own(connection).createStatement();
                ResultSet row = statement.executeQuery(sql)) {
            row.next();
            for (String name : names) {
                values.put(name, row.getString(values.size() + 1));
            }
        }
        return values;
    }

    private static String restoring(Map<String, String> values) {
        return Stream.concat(FIRST.stream().filter(values::containsKey), values.keySet().stream())
                .distinct()
                .map(name ->
                        "SELECT pg_catalog.set_config(%s, %s, true) WHERE coalesce(%s, '') <> %2$s; "
                                .formatted(literal(name), literal(values.get(name)), current(name)))
                .collect(Collectors.joining());
    }

    private static String current(String name) {
        return "pg_catalog.current_setting(" + literal(name) + ", true)";
    }

    private static String literal(String text) {
        return "E'" + Objects.toString(text, "").replace("\\", "\\\\").replace("'", "''") + "'";
    }
}
