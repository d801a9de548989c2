package concordat;

import concordat.internal.mysql.MysqlSchema;
import concordat.internal.participant.Database;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;

import javax.sql.DataSource;

/** Installs or upgrades Concordat's tables and functions without the program `concordat`. */
public final class ConcordatSchema {
    private ConcordatSchema() {}

    /**
     * Returns one SQL statement for PostgreSQL that skips what the database already has. It is also
     * the resource concordat/participant.sql.
     */
    public static String sql() {
        return read("participant.sql");
    }

    /**
     * Returns the statements for MySQL and MariaDB, which skip what the database already has. Run
     * each without parameters. They are also the resource concordat/participant-mysql.sql.
     */
    public static List<String> mysqlStatements() {
        return List.of(read("participant-mysql.sql").split("(?m)^-- statement-breakpoint\\R"));
    }

    private static String read(String name) {
        try (InputStream resource = ConcordatSchema.class.getResourceAsStream(name)) {
            return new String(resource.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Runs the statements for this kind of database, and commits. Several replicas may call it at
     * the same time.
     *
     * @throws SQLException the role may not create the tables, or a lock was not free in time
     */
    public static void apply(DataSource database) throws SQLException {
        try (Connection connection = database.getConnection()) {
            applyOn(connection);
            if (!connection.getAutoCommit()) {
                connection.commit();
            }
        }
    }

    /**
     * Runs the statements for this kind of database in a migration tool's transaction. MySQL and
     * MariaDB commit them at once.
     *
     * @throws SQLException as {@link #apply} does
     */
    public static void applyOn(Connection connection) throws SQLException {
        List<String> statements =
                Database.isMysql(connection)
                        ? MysqlSchema.missing(connection, mysqlStatements())
                        : List.of(sql());
        for (String statement : statements) {
            Database.execute(connection, statement);
        }
    }
}
