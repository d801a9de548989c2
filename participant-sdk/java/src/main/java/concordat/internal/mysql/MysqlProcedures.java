package concordat.internal.mysql;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.participant.Database;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.function.LongSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Calls the highest revision of each stored procedure that one database has. Thread-safe. */
final class MysqlProcedures {
    private static final int MOST_CALLS = 8;
    private static final int OLDEST_SCHEMA = 25; // the last migration of version 0.9.0
    private static final Pattern NAME = Pattern.compile("concordat_(\\w+)_([1-9][0-9]{0,8})");
    private static final String LATER_REVISIONS =
            """
            SELECT CAST(JSON_ARRAYAGG(routine_name) AS CHAR) FROM information_schema.routines
             WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE'
               AND LEFT(routine_name, 10) = 'concordat_' AND RIGHT(routine_name, 2) <> '_1'
            """;

    /** It exists from the oldest supported schema on, and reads no table of InnoDB. */
    private static final String PROBE = "CALL concordat_status_25('', @concordat_setting)";

    private record Revisions(Map<String, Integer> byName, long readAt) {}

    private final LongSupplier nanoTime;
    private volatile Revisions revisions; // null until they are read

    MysqlProcedures(LongSupplier nanoTime) {
        this.nanoTime = nanoTime;
    }

    boolean isOlderThan(Duration age) {
        Revisions known = revisions;
        return known == null || nanoTime.getAsLong() - known.readAt >= age.toNanos();
    }

    /** Tells whether the last list has a later revision of the procedure than the first. */
    boolean lists(String name) {
        Revisions known = revisions;
        return known != null && known.byName.containsKey(name);
    }

    /**
     * Returns false if the last list lacks the oldest supported schema, and drops that list.
     * Without a list it calls a procedure, which may throw: the query for the list would fix the
     * snapshot of a caller's transaction.
     */
    boolean areCurrent(Connection connection) throws SQLException {
        Revisions known = revisions;
        if (known == null) {
            Database.execute(connection, PROBE);
        } else if (known.byName.values().stream().allMatch(one -> one < OLDEST_SCHEMA)) {
            revisions = null;
            return false;
        }
        return true;
    }

    Void readRevisions(Connection connection) throws SQLException {
        String names = Objects.toString(text(Database.query(connection, LATER_REVISIONS)), "[]");
        Map<String, Integer> highest = new HashMap<>();
        for (JsonNode name : Json.parse(names)) {
            Matcher parts = NAME.matcher(name.asText());
            if (parts.matches()) {
                highest.merge(parts.group(1), Integer.valueOf(parts.group(2)), Math::max);
            }
        }
        revisions = new Revisions(highest, nanoTime.getAsLong());
        return null;
    }

    /** Returns the procedure's text, or null. Until the revisions are read, it calls the first. */
    String call(Connection connection, String name, Object... values) throws SQLException {
        return callSince(1, connection, name, values);
    }

    /** Calls a procedure that has no revision before `first`. */
    String callSince(int first, Connection connection, String name, Object... values)
            throws SQLException {
        String parameters = String.join(", ", Collections.nCopies(values.length, "?"));
        Revisions known = revisions;
        int revision = known == null ? first : known.byName.getOrDefault(name, first);
        String sql = "CALL concordat_" + name + "_" + revision + "(" + parameters + ")";
        try (PreparedStatement statement = Database.own(connection).prepareStatement(sql)) {
            Database.bind(statement, values);
            try (ResultSet rows = statement.executeQuery()) {
                if (!rows.next()) {
                    return null;
                }
                // With cacheResultSetMetadata the driver keeps the column type of the first answer.
                // If that was an untyped NULL, only getBytes() sees the later answers.
                Object answer = rows.getObject(1);
                return text(answer == null ? rows.getBytes(1) : answer);
            }
        }
    }

    /**
     * Calls a procedure whose last parameter is `heard`, and sends the XA statements that it asks
     * for. `onEnded` runs when one of them has ended a prepared branch.
     */
    String converse(Connection connection, Runnable onEnded, String name, Object... values)
            throws SQLException {
        Object[] withHeard = Arrays.copyOf(values, values.length + 1);
        for (int calls = 0; calls < MOST_CALLS; calls++) {
            String answer = call(connection, name, withHeard);
            if (answer == null || !answer.startsWith("{\"send\"")) {
                return answer;
            }
            withHeard[values.length] = send(connection, (ObjectNode) Json.parse(answer), onEnded);
        }
        throw new Failure.Explained("other calls keep changing the branch");
    }

    /** Returns the request with the server's response. */
    private static String send(Connection connection, ObjectNode request, Runnable onEnded)
            throws SQLException {
        String sql = request.path("send").asText();
        try (Statement statement = Database.own(connection).createStatement()) {
            request.set(
                    "rows", statement.execute(sql) ? rows(statement.getResultSet()) : Json.array());
            if (sql.startsWith("XA COMMIT") || sql.startsWith("XA ROLLBACK")) {
                onEnded.run();
            }
        } catch (SQLException e) {
            Failure failure = Failure.of(e);
            if (failure.number() == 0 || failure.isConnectionLost()) {
                throw e;
            }
            request.put("error", failure.number());
        }
        return request.toString();
    }

    private static ArrayNode rows(ResultSet result) throws SQLException {
        ArrayNode rows = Json.array();
        int columns = result.getMetaData().getColumnCount();
        while (result.next()) {
            StringJoiner row = new StringJoiner(" ");
            for (int column = 1; column <= columns; column++) {
                row.add(text(result.getObject(column)));
            }
            rows.add(row.toString());
        }
        return rows;
    }

    private static String text(Object cell) {
        return cell instanceof byte[] bytes
                ? new String(bytes, StandardCharsets.UTF_8)
                : Objects.toString(cell, null);
    }
}
