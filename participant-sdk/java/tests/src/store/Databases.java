package store;

import concordat.Participants;
import concordat.Reply;

import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.jdbc.core.JdbcTemplate;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.UUID;

import javax.sql.DataSource;

/** Creates databases on the tests' server, and has what several tests need to use them. */
public final class Databases {
    public static final String SECRET = "7b1d3f52a8c96e04".repeat(2);
    public static final Path SECRET_FILE = secretFile();

    private Databases() {}

    private static Path secretFile() {
        try {
            Path file = Files.writeString(Files.createTempFile("secret-", ""), SECRET);
            file.toFile().deleteOnExit();
            return file;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Returns the options of a service that does not register itself, and accepts {@link #send}.
     */
    public static Participants.Builder withSecret(DataSource database) {
        return Participants.builder(database).secretFile(SECRET_FILE);
    }

    /** Returns a header of a coordinator's call, or null. */
    public static String header(String name) {
        return name.equals("Authorization") ? "Bearer " + SECRET : null;
    }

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
                Databases::header,
                new ByteArrayInputStream(body.getBytes(StandardCharsets.UTF_8)));
    }
}
