package store;

import concordat.Participants;
import concordat.Reply;

import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.jdbc.core.JdbcTemplate;

import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.UUID;

/** Creates databases on the tests' server, and has what several tests need to use them. */
public final class Databases {
    private Databases() {}

    /** Returns the database that has Concordat's tables. */
    public static PGSimpleDataSource shared() {
        PGSimpleDataSource database = new PGSimpleDataSource();
        database.setUrl(System.getenv("JDBC_DATABASE_URL"));
        return database;
    }

    public static PGSimpleDataSource empty() {
        PGSimpleDataSource database = shared();
        String name = "java_" + UUID.randomUUID().toString().replace("-", "");
        new JdbcTemplate(database).execute("CREATE DATABASE " + name + " TEMPLATE template0");
        database.setDatabaseName(name);
        return database;
    }

    public static void execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    /** Makes a coordinator's call for branch 0. */
    public static Reply send(
            Participants service, String operation, String xid, String participant) {
        String body =
                "{\"operation\": \"%s\", \"epoch\": 1, \"participant\": \"%s\", \"payload\": {}}"
                        .formatted(operation, participant);
        return service.serve(
                "POST",
                "/v1/branches/" + xid + "/0/" + operation,
                header -> null,
                new ByteArrayInputStream(body.getBytes(StandardCharsets.UTF_8)));
    }
}
