package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Branch;
import concordat.Client;
import concordat.JoiningDataSource;
import concordat.Participants;
import concordat.Refused;
import concordat.Rehearsal;
import concordat.Reply;
import concordat.Submission;
import concordat.Transactions;
import concordat.http.ServletRoutes;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.mock.web.MockFilterChain;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.mock.web.MockHttpServletResponse;

import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.SubmissionPublisher;
import java.util.concurrent.atomic.AtomicBoolean;

/** A service without a framework. */
@NeedsDatabase
class JdbcTest {
    record Goods(String sku, int quantity) {}

    private static final Goods LAMP = new Goods("lamp", 2);
    private final PGSimpleDataSource database = new PGSimpleDataSource();
    private final Participants service = Databases.withSecret(database).build();

    @BeforeEach
    void makeTable() throws SQLException {
        database.setUrl(System.getenv("JDBC_DATABASE_URL"));
        execute("CREATE TABLE stock (sku text PRIMARY KEY, quantity integer NOT NULL)");
        service.on(
                "inventory",
                Goods.class,
                (connection, goods) -> {
                    run(
                            connection,
                            "INSERT INTO stock VALUES ('"
                                    + goods.sku()
                                    + "', "
                                    + goods.quantity()
                                    + ")");
                    return Map.of("shelf", 7);
                });
        service.undo(
                "inventory",
                Goods.class,
                JsonNode.class,
                (connection, goods, done) ->
                        run(
                                connection,
                                "DELETE FROM stock WHERE sku = '"
                                        + goods.sku()
                                        + "' AND 7 = "
                                        + done.path("shelf")));
    }

    @AfterEach
    void dropTable() throws SQLException {
        execute("DROP TABLE stock");
    }

    /** Nothing is started, so no coordinator is called. */
    @Test
    void anUnspecifiedAddressNeedsCoordinatorsOnThisMachine() {
        for (String url : List.of("http://0.0.0.0:8080", "https://[::]:8080")) {
            Participants.Builder builder = Participants.builder(database).url(url);
            builder.coordinators("http://localhost:1", "http://[::1]:1").build();
            assertThatThrownBy(() ->
                            builder.coordinators("http://127.0.0.1:1", "http://c1.invalid").build())
                    .hasMessageContaining("set url");
        }
    }

    private void execute(String sql) throws SQLException {
        try (Connection connection = database.getConnection()) {
            run(connection, sql);
        }
    }

    private static void run(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    private List<String> stock() throws SQLException {
        List<String> found = new ArrayList<>();
        try (Connection connection = database.getConnection();
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery("SELECT sku FROM stock ORDER BY sku")) {
            while (rows.next()) {
                found.add(rows.getString(1));
            }
        }
        return found;
    }

    @Test
    void aStepIsUndoneWithItsResult() throws SQLException {
        Rehearsal.Step taken = new Rehearsal(service).step("inventory", LAMP);
        assertThat(stock()).containsExactly("lamp");
        taken.undo();
        assertThat(stock()).isEmpty();
    }

    @Test
    void aFutureDecidesTheVoteAndAPublisherIsRefused() {
        service.on(
                "late",
                Goods.class,
                (connection, goods) -> CompletableFuture.supplyAsync(goods::quantity));
        service.on(
                "failed",
                Goods.class,
                (connection, goods) -> CompletableFuture.failedStage(new Refused("no")));
        service.on("lazy", Goods.class, (connection, goods) -> new SubmissionPublisher<>());
        try (Rehearsal shop = new Rehearsal(service)) {
            assertThatThrownBy(() -> shop.prepare("failed", LAMP)).hasMessage("no");
            assertThatThrownBy(() -> shop.prepare("lazy", LAMP)).hasMessageContaining("publisher");
            assertThat(shop.step("late", LAMP).result()).hasToString("2");
        }
    }

    /** Doing the work once more would be worse than no undo. */
    @Test
    void aStepWithoutAnUndoStays() throws SQLException {
        service.on("shelves", Goods.class, (connection, goods) -> null);
        Rehearsal.Step taken = new Rehearsal(service).step("shelves", LAMP);
        assertThatThrownBy(taken::undo)
                .isInstanceOf(Refused.class)
                .hasMessage("this service has no undo shelves");
    }

    @Test
    void workThatEndsItsTransactionIsRefused() {
        service.on(
                "hasty",
                Goods.class,
                (connection, goods) -> {
                    connection.commit();
                    return null;
                });
        assertThatThrownBy(() -> new Rehearsal(service).prepare("hasty", LAMP))
                .isInstanceOf(Refused.class)
                .hasMessageContaining("the work has ended its transaction");
    }

    @Test
    void aCallThatIsTooLongIsNotRead() {
        assertThat(post("/v1/branches/x/0/prepare", " ".repeat((1 << 20) + 1)).status())
                .isEqualTo(413);
        assertThat(post("/v1/branches/x/0/prepare", "{").status()).isEqualTo(400);
    }

    /** The starter adds the filter to applications that only start transactions, too. */
    @Test
    void withoutParticipantsTheFilterPassesRequestsOn() throws Exception {
        MockFilterChain others = new MockFilterChain();
        MockHttpServletRequest request =
                new MockHttpServletRequest("POST", "/v1/branches/x/0/abort");
        new ServletRoutes(Participants.builder(database).build())
                .doFilter(request, new MockHttpServletResponse(), others);
        assertThat(others.getRequest()).isSameAs(request);
    }

    @Test
    void batchesNeedTheOptionAndRunOutsideTheirRequest() {
        String batch =
                """
                {"requests": [{"path": "/%s/0/commit-one-phase", "headers": {},
                               "body": "{\\"operation\\": \\"commit-one-phase\\", \\"epoch\\": 1}"}]}
                """
                        .formatted(UUID.randomUUID());
        assertThat(post("/v1/branches/batch", batch).status()).isEqualTo(404);
        assertThat(service.replyHeaders()).isEmpty();

        InheritableThreadLocal<String> tenant = new InheritableThreadLocal<>();
        try (Participants batched = Databases.withSecret(database).batches(true).build()) {
            batched.on("tenants", JsonNode.class, (connection, payload) -> "of " + tenant.get());
            tenant.set("acme");
            Reply reply =
                    batched.serve(
                            "POST",
                            "/v1/branches/batch",
                            Databases::header,
                            new ByteArrayInputStream(batch.getBytes(StandardCharsets.UTF_8)));
            assertThat(reply.body()).contains("\"of null\"");
        }
    }

    @Test
    void theRowOfTheClaimIsNoWriteOfTheFunction() throws SQLException {
        execute(
                "CREATE OR REPLACE FUNCTION restock() RETURNS void LANGUAGE sql"
                        + " AS $$ INSERT INTO stock VALUES ('desk', 1) $$");
        Participants locker = Participants.builder(database).build();
        locker.on(
                "locker",
                String.class,
                (connection, sql) -> {
                    run(connection, "SELECT pg_advisory_lock(80)");
                    run(connection, sql);
                    run(connection, "SELECT pg_advisory_unlock(80)");
                    return null;
                });
        try (Rehearsal shop = new Rehearsal(locker)) {
            shop.prepare("locker", "SELECT * FROM stock").commit();
            assertThatThrownBy(() -> shop.prepare("locker", "SELECT restock()"))
                    .hasMessageContainingAll("a session lock ends", "pg_advisory_xact_lock");
        }
    }

    @Test
    void aHandlerBeginsNoOtherTransaction() {
        Client client =
                Client.builder("http://127.0.0.1:1").deadline(Duration.ofMillis(200)).build();
        List<Runnable> beginnings =
                List.of(
                        () -> client.submit("inner", new Submission()),
                        () -> client.saga("inner", saga -> 1),
                        () -> client.joining(null).transaction("inner", none -> 1));
        Participants nesting = Participants.builder(database).build();
        nesting.on(
                "nesting",
                int.class,
                (connection, number) -> {
                    beginnings.get(number).run();
                    return null;
                });
        try (Rehearsal shop = new Rehearsal(nesting)) {
            for (int number : List.of(0, 1, 2)) {
                assertThatThrownBy(() -> shop.prepare("nesting", number))
                        .hasMessageContaining("callOutside");
            }
        }
    }

    @Test
    void theRecordOfAPrepareKeepsWhatTheStoreHasSet() {
        AtomicBoolean hasTenant = new AtomicBoolean();
        Transactions store =
                (isPrepared, body) -> {
                    try (Connection connection = database.getConnection()) {
                        connection.setAutoCommit(false);
                        if (hasTenant.get()) {
                            run(connection, "SET LOCAL shop.tenant = '7'");
                        }
                        body.run(connection, () -> {});
                        connection.commit();
                    }
                };
        Participants own = Participants.builder(database).transactions(store).build();
        own.on(
                "reader",
                String.class,
                (connection, sql) -> {
                    run(connection, sql);
                    return null;
                });
        try (Rehearsal shop = new Rehearsal(own)) {
            shop.prepare("reader", "SELECT 1").commit();
            hasTenant.set(true);
            shop.prepare("reader", "SELECT current_setting('shop.tenant')::int").commit();
        }
    }

    private Reply post(String path, String body) {
        return service.serve(
                "POST",
                path,
                Databases::header,
                new ByteArrayInputStream(body.getBytes(StandardCharsets.UTF_8)));
    }

    @Test
    void aRehearsalAbortsWhatAFailedTestHasLeft() throws SQLException {
        assertThatThrownBy(
                        () -> {
                            try (Rehearsal inventory = new Rehearsal(service)) {
                                inventory.prepare("inventory", LAMP);
                                throw new AssertionError("as a test fails");
                            }
                        })
                .isInstanceOf(AssertionError.class);
        new Rehearsal(service).prepare("inventory", LAMP);
        service.stop();
        execute("SET lock_timeout = '20s'; INSERT INTO stock VALUES ('lamp', 1)");
    }

    /** A deferred trigger ends the session, as a crash of the server would. */
    @Test
    void aConnectionThatBreaksInTheEndingRunsNoHook() throws SQLException {
        execute(
                """
                CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS
                $$ BEGIN PERFORM pg_terminate_backend(pg_backend_pid()); RETURN NULL; END $$;
                CREATE CONSTRAINT TRIGGER dies AFTER INSERT ON stock INITIALLY DEFERRED
                FOR EACH ROW EXECUTE FUNCTION die()\
                """);
        AtomicBoolean hasRun = new AtomicBoolean();
        try (Participants mortal =
                Databases.withSecret(new JoiningDataSource(database))
                        .stopTimeout(Duration.ofMinutes(1))
                        .build()) {
            mortal.on(
                            "mortal",
                            Object.class,
                            (connection, payload) -> {
                                Branch.current().afterCommit(() -> hasRun.set(true));
                                Branch.current().afterAbort(() -> hasRun.set(true));
                                run(connection, "INSERT INTO stock VALUES ('lamp', 1)");
                                return null;
                            })
                    .start();
            for (String operation : List.of("prepare", "commit-one-phase")) {
                assertThat(
                                Databases.send(
                                                mortal,
                                                operation,
                                                UUID.randomUUID().toString(),
                                                "mortal")
                                        .status())
                        .isEqualTo(500);
            }
        }
        assertThat(hasRun).isFalse();
    }
}
