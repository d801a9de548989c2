package concordat.internal.mysql;

import concordat.internal.participant.Database;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Finds what an installation lacks. Even with IF NOT EXISTS, a CREATE waits for prepared branches,
 * and stalls all claims meanwhile.
 */
public final class MysqlSchema {
    private static final Pattern CREATE =
            Pattern.compile("(?m)^CREATE (TABLE|PROCEDURE) IF NOT EXISTS (\\w+)");
    private static final List<String> LISTS =
            List.of(
                    "SELECT 'TABLE', table_name FROM information_schema.tables "
                            + "WHERE table_schema = DATABASE()",
                    "SELECT routine_type, routine_name FROM information_schema.routines "
                            + "WHERE routine_schema = DATABASE()");

    private MysqlSchema() {}

    /** Returns the statements to run. There are none if all tables and procedures exist. */
    public static List<String> missing(Connection connection, List<String> statements)
            throws SQLException {
        Set<String> existing = new HashSet<>();
        for (String sql : LISTS) {
            try (Statement query = Database.own(connection).createStatement();
                    ResultSet rows = query.executeQuery(sql)) {
                while (rows.next()) {
                    existing.add(rows.getString(1) + " " + rows.getString(2));
                }
            }
        }
        List<String> left =
                statements.stream().filter(sql -> !createsOneOf(existing, sql)).toList();
        return left.stream().anyMatch(CREATE.asPredicate()) ? left : List.of();
    }

    private static boolean createsOneOf(Set<String> objects, String sql) {
        Matcher created = CREATE.matcher(sql);
        return created.find() && objects.contains(created.group(1) + " " + created.group(2));
    }
}
