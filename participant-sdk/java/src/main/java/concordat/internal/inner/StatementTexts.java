package concordat.internal.inner;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Follows the calls of one JDBC statement, and tells what each execution sends. */
public final class StatementTexts {
    private final String prepared; // or null
    private final boolean isMysql;
    private final Map<Integer, Object> parameters = new HashMap<>();
    private final Set<SqlText> batch = new LinkedHashSet<>();
    private SqlText preparedText; // or null
    private boolean usesParameters;

    /** `arguments` are those of the method that has created the statement. */
    public StatementTexts(Object[] arguments, boolean isMysql) {
        this.prepared = sqlIn(arguments);
        this.isMysql = isMysql;
        this.preparedText = prepared == null ? null : read(prepared);
    }

    private static String sqlIn(Object[] arguments) {
        return arguments != null && arguments[0] instanceof String sql ? sql : null;
    }

    private SqlText read(String sql) {
        return SqlText.of(
                sql,
                isMysql,
                number -> {
                    usesParameters = true;
                    return parameters.get(number);
                });
    }

    /** Returns null unless the statement is prepared. */
    public SqlText prepared() {
        return preparedText;
    }

    /** Returns what the call sends to the database, or null. */
    public SqlText sentBy(String method, Object[] arguments) {
        switch (method) {
            case "execute", "executeQuery", "executeUpdate", "executeLargeUpdate":
                return textOf(arguments);
            case "executeBatch", "executeLargeBatch":
                SqlText all = SqlText.ofBatch(batch);
                batch.clear();
                return all;
            case "addBatch":
                Optional.ofNullable(textOf(arguments)).ifPresent(batch::add);
                return null;
            case "clearBatch":
                batch.clear();
                return null;
            default:
                if (usesParameters
                        && method.startsWith("set")
                        && arguments.length > 1
                        && arguments[0] instanceof Integer number) {
                    parameters.put(number, method.equals("setNull") ? null : arguments[1]);
                    preparedText = null;
                }
                return null;
        }
    }

    private SqlText textOf(Object[] arguments) {
        if (sqlIn(arguments) != null) {
            return read(sqlIn(arguments));
        } else if (preparedText == null && prepared != null) {
            preparedText = read(prepared);
        }
        return preparedText;
    }
}
