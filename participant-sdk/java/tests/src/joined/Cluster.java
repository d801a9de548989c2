package joined;

import concordat.ConcordatSchema;
import concordat.DevNode;

import org.springframework.jdbc.core.JdbcTemplate;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.SQLException;

import javax.sql.DataSource;

/** A real node with a secret, which the tests share, and what its participants need. */
final class Cluster {
    private static final Path GROUP_SECRET = file("5c0e7a41d9b3f862".repeat(2));
    static final DevNode NODE =
            DevNode.builder()
                    .setting("participants.secret_file", GROUP_SECRET.toString())
                    .setting("node.level", "6")
                    .start();

    private Cluster() {}

    private static Path file(String text) {
        try {
            Path file = Files.writeString(Files.createTempFile("secret-", ""), text);
            file.toFile().deleteOnExit();
            return file;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static Path secretFile(String... participants) throws IOException {
        String program =
                Path.of(System.getenv("CONCORDATD")).resolveSibling("concordat").toString();
        Path file = file("");
        for (String name : participants) {
            Process secret =
                    new ProcessBuilder(
                                    program,
                                    "participant",
                                    "secret",
                                    name,
                                    "--group-secret-file",
                                    GROUP_SECRET.toString())
                            .start();
            Files.write(file, secret.getInputStream().readAllBytes(), StandardOpenOption.APPEND);
        }
        return file;
    }

    static <T extends DataSource> T withPurses(T database) {
        try {
            ConcordatSchema.apply(database);
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
        new JdbcTemplate(database)
                .execute("CREATE TABLE purse (id varchar(40) PRIMARY KEY, money int)");
        return database;
    }

    static int money(DataSource database, String id) {
        return new JdbcTemplate(database)
                .queryForObject("SELECT money FROM purse WHERE id = ?", int.class, id);
    }

    /** Waits for the row, so it fails while a part keeps it. */
    static void reset(DataSource database, String id) {
        new JdbcTemplate(database).update("DELETE FROM purse WHERE id = ?", id);
        new JdbcTemplate(database).update("INSERT INTO purse VALUES (?, 100)", id);
    }
}
