package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.zaxxer.hikari.HikariDataSource;

import concordat.Events;
import concordat.JoiningDataSource;
import concordat.KafkaRecord;
import concordat.Participants;
import concordat.Rehearsal;
import concordat.Reply;
import concordat.internal.events.Outages;
import concordat.spring.SpringTransactions;

import org.junit.jupiter.api.Test;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

import javax.sql.DataSource;

/** The refusal of old tables and privileges. {@link OnMysql} has the cases for MySQL. */
@NeedsDatabase
@NeedsNode
class OutdatedTest {
    private static final String OUTDATED =
            "Concordat's tables or this role's privileges are older than version 0.9.0. "
                    + "As the tables' owner, run: concordat schema apply --database URL --grant service=";
    private static final KafkaRecord RECORD =
            new KafkaRecord("order", 0, 0, System.currentTimeMillis(), Map.of());

    /** The command that the refusal names. */
    record Remedy(String ownerUrl, String role, String roleInText) {
        void run() throws IOException, InterruptedException {
            String program =
                    Path.of(System.getenv("CONCORDATD")).resolveSibling("concordat").toString();
            Process command =
                    new ProcessBuilder(
                                    program,
                                    "schema",
                                    "apply",
                                    "--database",
                                    ownerUrl,
                                    "--grant",
                                    "service=" + role)
                            .redirectErrorStream(true)
                            .start();
            String output =
                    new String(command.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertThat(command.waitFor()).as(output).isZero();
        }
    }

    private static HikariDataSource pool(String url, int size) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(url);
        pool.setMaximumPoolSize(size);
        return pool;
    }

    /** Keeps its services and their connections across the remedy. */
    static void refusesUntil(Remedy remedy, boolean refusesBranches, String url) throws Exception {
        String refusal = OUTDATED + remedy.roleInText;
        AtomicInteger runs = new AtomicInteger();
        Events.Effect count = connection -> runs.incrementAndGet();
        try (HikariDataSource pool = pool(url, 2);
                HikariDataSource single = pool(url, 1);
                Participants service = Databases.withSecret(new JoiningDataSource(pool)).build()) {
            service.on("seats", Object.class, (connection, payload) -> runs.incrementAndGet())
                    .start();
            assertThat(service.problem().orElse(null)).isEqualTo(refusesBranches ? refusal : null);
            for (String operation :
                    refusesBranches ? List.of("prepare", "abort") : List.<String>of()) {
                Reply reply = Databases.send(service, operation, "java-outdated", "seats");
                assertThat(reply.status()).isEqualTo(503);
                assertThat(reply.body()).contains(refusal);
            }

            // A listener repeats a record after an outage. It may have begun the transaction
            // itself.
            Events events = Participants.builder(single).build().events();
            var manager = new JdbcTransactionManager(single);
            Events joining =
                    Participants.builder(single)
                            .transactions(new SpringTransactions(manager, single))
                            .build()
                            .events();
            Runnable own = () -> events.once("own", RECORD, count);
            Runnable nested =
                    () ->
                            new TransactionTemplate(manager)
                                    .executeWithoutResult(
                                            status -> joining.once("nested", RECORD, count));
            Runnable park =
                    () -> events.park("parking", RECORD, new IllegalStateException("a bug"));
            for (Runnable call : List.of(own, nested, park)) {
                assertThatThrownBy(call::run).hasMessage(refusal).matches(Outages::isOutage);
            }
            assertThat(runs).hasValue(0);

            remedy.run();
            await().atMost(Duration.ofMinutes(1)).until(() -> service.problem().isEmpty());
            new Rehearsal(service).step("seats", 1);
            for (Runnable call : List.of(own, nested, park)) {
                await().atMost(Duration.ofMinutes(1))
                        .pollDelay(Duration.ZERO)
                        .ignoreExceptions()
                        .untilAsserted(call::run);
            }
            assertThat(runs).hasValue(3);
        }
    }

    /** Spring's listeners also serve applications that do not use the inbox. */
    static void aListenerWithoutTablesDoesNotWait(DataSource database, String problem) {
        Events events = Participants.builder(database).build().events();
        assertThatThrownBy(() -> events.park("parking", RECORD, new IllegalStateException("a bug")))
                .hasMessageContaining(problem)
                .matches(thrown -> !Outages.isOutage(thrown));
    }

    private static void refusesOnPostgres(int migrations, String revoked, boolean refusesBranches)
            throws Exception {
        PGSimpleDataSource database = Databases.empty();
        JdbcTemplate sql = new JdbcTemplate(database);
        try (Stream<Path> files = Files.list(Path.of("migrations/participant"))) {
            for (Path file :
                    files.filter(one -> one.toString().endsWith(".up.sql"))
                            .sorted()
                            .limit(migrations)
                            .toList()) {
                sql.execute(Files.readString(file));
            }
        }
        String role = database.getDatabaseName();
        sql.execute(
                "CREATE ROLE %s LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO %<s"
                        .formatted(role));
        if (!revoked.isEmpty()) {
            sql.execute("REVOKE ALL ON " + revoked + " FROM " + role);
        }
        String place =
                database.getServerNames()[0] + ":" + database.getPortNumbers()[0] + "/" + role;
        Remedy remedy = new Remedy("postgresql://" + database.getUser() + "@" + place, role, role);
        refusesUntil(remedy, refusesBranches, "jdbc:postgresql://" + place + "?user=" + role);
    }

    @Test
    void tablesWithoutARevisionAreRefusedUntilTheCommand() throws Exception {
        refusesOnPostgres(16, "", true);
    }

    @Test
    void tablesOneMigrationShortAreRefusedUntilTheCommand() throws Exception {
        refusesOnPostgres(34, "", true);
    }

    @Test
    void privilegesWithoutIdsAreRefusedUntilTheCommand() throws Exception {
        refusesOnPostgres(35, "concordat_identity, concordat_inbox_id", true);
    }

    @Test
    void privilegesWithoutTheStateStopOnlyConsumers() throws Exception {
        refusesOnPostgres(35, "concordat_inbox_state", false);
    }

    @Test
    void aDatabaseWithoutTablesIsNotOutdated() {
        aListenerWithoutTablesDoesNotWait(Databases.empty(), "lacks Concordat's functions");
    }
}
