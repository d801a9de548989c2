package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;

import concordat.Client;
import concordat.Event;
import concordat.Events;
import concordat.Participants;
import concordat.Refused;
import concordat.Rehearsal;
import concordat.Submission;
import concordat.TransactionContext;

import io.micrometer.core.instrument.MeterRegistry;

import jakarta.persistence.EntityManager;
import jakarta.persistence.LockModeType;
import jakarta.transaction.Status;
import jakarta.transaction.Synchronization;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.awaitility.Awaitility;
import org.hibernate.Session;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.context.request.RequestContextHolder;

import store.Branches.PlaceOrder;

import java.io.IOException;
import java.math.BigDecimal;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;

import javax.sql.DataSource;

/**
 * The starter in an application with JPA: its own transactions become branches. Flyway installs all
 * tables.
 */
@SpringBootTest(
        webEnvironment = SpringBootTest.WebEnvironment.RANDOM_PORT,
        properties = "spring.config.location=classpath:store.properties")
@NeedsDatabase
class StoreTest {
    private static final AtomicReference<String> SUBMITTED = new AtomicReference<>();
    private static HttpServer coordinator;

    private final Participants participants;
    private final JdbcClient database;
    private final Store.Callbacks callbacks;

    @Autowired private Bank bank;
    @Autowired private Features features;
    @Autowired private EntityManager entities;

    @DynamicPropertySource
    static void connect(DynamicPropertyRegistry properties) throws IOException {
        coordinator = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        coordinator.createContext(
                "/v1/transactions/",
                exchange -> {
                    try (exchange) {
                        SUBMITTED.set(
                                new String(
                                        exchange.getRequestBody().readAllBytes(),
                                        StandardCharsets.UTF_8));
                        exchange.sendResponseHeaders(200, 0);
                        exchange.getResponseBody()
                                .write(
                                        "{\"state\": \"committed\", \"outcome\": \"committed\"}"
                                                .getBytes(StandardCharsets.UTF_8));
                    }
                });
        coordinator.start();
        properties.add(
                "concordat.coordinators",
                () -> "http://127.0.0.1:" + coordinator.getAddress().getPort());
        properties.add("concordat.secret-file", Databases.SECRET_FILE::toString);
        String url = Databases.empty().getUrl();
        properties.add("spring.datasource.url", () -> url);
        properties.add("spring.datasource.username", () -> Databases.shared().getUser());
    }

    @Autowired
    StoreTest(Participants participants, JdbcClient database, Store.Callbacks callbacks) {
        this.participants = participants;
        this.database = database;
        this.callbacks = callbacks;
    }

    @AfterAll
    static void stop() {
        coordinator.stop(0);
    }

    @BeforeEach
    void empty() {
        database.sql("DELETE FROM orders").update();
        callbacks.heard.clear();
    }

    private List<String> orders() {
        return database.sql("SELECT id || ' ' || quantity FROM orders ORDER BY id")
                .query(String.class)
                .list();
    }

    @Test
    void anOrderIsPlacedWithTheCommit() {
        try (Rehearsal shop = new Rehearsal(participants)) {
            Rehearsal.Branch placed = shop.prepare("orders", new PlaceOrder("A-1", 2));
            assertThat(orders()).isEmpty();
            placed.commit();
            assertThat(orders()).containsExactly("A-1 2");
        }
        assertThat(callbacks.heard)
                .containsExactly("before the commit of A-1", "after the commit of A-1");
    }

    @Test
    void whatSpringRunsAfterACommitWaitsForOne() {
        Rehearsal shop = new Rehearsal(participants);
        shop.prepare("orders", new PlaceOrder("A-1", 1)).abort();
        assertThat(orders()).isEmpty();
        assertThat(callbacks.heard)
                .containsExactly("before the commit of A-1", "after the rollback of A-1");
        callbacks.heard.clear();
        shop.step("orders", new PlaceOrder("A-2", 1));
        assertThat(callbacks.heard)
                .containsExactly("before the commit of A-2", "after the commit of A-2");
    }

    @Test
    void onlyNewWorkRefusesAFractionForAnInteger() {
        Rehearsal shop = new Rehearsal(participants);
        var fraction = Map.of("order", "A-1", "quantity", 1.9);
        assertThatThrownBy(() -> shop.step("orders", fraction))
                .isInstanceOf(Refused.class)
                .hasMessageStartingWith("the payload does not fit PlaceOrder: quantity: ");
        Rehearsal.Step placed = shop.step("orders", Map.of("order", "A-1", "quantity", 2.0));
        assertThat(orders()).containsExactly("A-1 2");
        placed.undo(fraction);
        assertThat(orders()).isEmpty();
    }

    @Test
    void aStepIsUndone() {
        Rehearsal.Step placed =
                new Rehearsal(participants).step("orders", new PlaceOrder("A-1", 2));
        assertThat(placed.result()).hasToString("{\"order\":\"A-1\",\"quantity\":2}");
        assertThat(orders()).containsExactly("A-1 2");
        placed.undo();
        assertThat(orders()).isEmpty();
    }

    @Test
    void amountsKeepTheirDigits() {
        List<BigDecimal> amounts =
                List.of(new BigDecimal("100.00"), new BigDecimal("12345678901234567.89"));
        assertThat(new Rehearsal(participants).step("bank", amounts).result())
                .hasToString("[100.00,12345678901234567.89]");
    }

    @Test
    void clientsReadTheReasonButNoRows() {
        Rehearsal shop = new Rehearsal(participants);
        shop.prepare("orders", new PlaceOrder("A-1", 1)).commit();
        assertThatThrownBy(() -> shop.prepare("orders", new PlaceOrder("A-1", 1)))
                .isInstanceOf(Refused.class)
                .hasMessage(
                        "SQLSTATE 23505: duplicate key value violates unique constraint \"orders_pkey\"");
        assertThatThrownBy(() -> shop.prepare("orders", new PlaceOrder("A-2", 0)))
                .hasMessage("IllegalArgumentException: quantity must be positive");
        assertThatThrownBy(() -> shop.prepare("orders", "A-3"))
                .isInstanceOf(Refused.class)
                .hasMessageStartingWith("the payload does not fit PlaceOrder: ");
    }

    /**
     * Spring's commit() would fail. PREPARE TRANSACTION does not know that the transaction is
     * marked for rollback.
     */
    @Test
    void aTransactionThatIsMarkedForRollbackIsRefused() {
        assertThatThrownBy(() ->
                        new Rehearsal(participants).prepare("careless", new PlaceOrder("A-1", 1)))
                .isInstanceOf(Refused.class)
                .hasMessageContaining("marked the transaction for rollback");
        assertThat(orders()).isEmpty();
    }

    @Test
    void aFailedFutureIsARefusal() {
        try (Rehearsal shop = new Rehearsal(participants)) {
            assertThatThrownBy(() -> shop.prepare("promised", new PlaceOrder("A-1", 2)))
                    .hasMessage("too many");
            assertThatThrownBy(shop.step("promised", new PlaceOrder("A-2", 1))::undo)
                    .hasMessage("too late");
        }
        assertThat(orders()).containsExactly("A-2 1");
    }

    private String text(String query) {
        return database.sql(query).query(String.class).single();
    }

    @Test
    void enversAndForcedVersionsArePrepared() {
        database.sql("INSERT INTO account VALUES ('a', 100), ('a-limit', 0)").update();
        String books =
                "SELECT concat_ws(' ', money, (SELECT count(*) FROM account_aud WHERE id = 'a'), "
                        + "(SELECT version FROM account WHERE id = 'a-limit')) FROM account WHERE id = 'a'";
        try (Rehearsal shop = new Rehearsal(participants)) {
            shop.prepare("debit", new Bank.Debit("a", 1, null)).commit();
            assertThat(text(books)).isEqualTo("99 1 1");
            shop.prepare("debit", new Bank.Debit("a", 1, null)).abort();
            shop.step("debit", new Bank.Debit("a", 1, null));
            assertThat(text(books)).isEqualTo("98 2 2");
        }
    }

    @Test
    void anOptimisticLockIsCheckedBeforeThePrepare(@Autowired DataSource pool) {
        database.sql("INSERT INTO account VALUES ('b', 100)").update();
        bank.inWork =
                () -> {
                    entities.find(Bank.Account.class, "b", LockModeType.OPTIMISTIC);
                    try (Connection other = TransactionContext.callOutside(pool::getConnection)) {
                        Databases.execute(
                                other, "UPDATE account SET version = version + 1 WHERE id = 'b'");
                    } catch (SQLException e) {
                        throw new IllegalStateException(e);
                    }
                };
        try (Rehearsal shop = new Rehearsal(participants)) {
            assertThatThrownBy(() -> shop.prepare("any", 1)).hasMessageStartingWith("retryable: ");
            assertThatThrownBy(() -> shop.step("any", 1)).hasMessageStartingWith("retryable: ");
        }
    }

    private List<Boolean> blocked(String id) {
        return List.of(
                entities.find(Bank.Card.class, id).blocked,
                entities.find(Bank.Voucher.class, id).blocked);
    }

    @Test
    void theCacheKeepsNoRowFromBeforeTheCommit() {
        database.sql(
                        "INSERT INTO card VALUES ('c', false); INSERT INTO voucher VALUES ('c', false)")
                .update();
        assertThat(blocked("c")).containsOnly(false);
        assertThat(entities.getEntityManagerFactory().getCache().contains(Bank.Card.class, "c"))
                .isTrue();
        try (Rehearsal shop = new Rehearsal(participants)) {
            shop.prepare("block", "c").abort();
            assertThat(blocked("c")).containsOnly(false);
            Rehearsal.Branch branch = shop.prepare("block", "c");
            assertThat(blocked("c")).containsOnly(false);
            branch.commit();
            assertThat(blocked("c")).containsOnly(true);
            database.sql("UPDATE card SET blocked = false; UPDATE voucher SET blocked = false")
                    .update();
            assertThat(blocked("c")).as("the cache serves again").containsOnly(true);
        }
    }

    @Test
    void synchronizationsGetTheOutcomeAndTheirResources() {
        List<Object> calls = new CopyOnWriteArrayList<>();
        bank.inWork =
                () -> {
                    ((Session) entities.getDelegate())
                            .getTransaction()
                            .registerSynchronization(
                                    new Synchronization() {
                                        @Override
                                        public void beforeCompletion() {
                                            calls.add("before");
                                        }

                                        @Override
                                        public void afterCompletion(int status) {
                                            calls.add(status);
                                        }
                                    });
                    TransactionSynchronizationManager.bindResource("key", "resource");
                    TransactionSynchronizationManager.registerSynchronization(
                            new TransactionSynchronization() {
                                @Override
                                public void afterCompletion(int status) {
                                    calls.add(
                                            TransactionSynchronizationManager.unbindResource(
                                                    "key"));
                                }
                            });
                };
        try (Rehearsal shop = new Rehearsal(participants)) {
            Rehearsal.Branch branch = shop.prepare("any", 1);
            assertThat(calls).containsExactly("before");
            assertThat(TransactionSynchronizationManager.getResourceMap()).isEmpty();
            branch.commit();
            assertThat(calls).containsExactly("before", Status.STATUS_COMMITTED, "resource");
        }
    }

    @Test
    void theSessionOfAStepIsOpenAfterItsCommit() {
        List<Boolean> isOpen = new CopyOnWriteArrayList<>();
        bank.inWork =
                () -> {
                    Session session = (Session) entities.getDelegate();
                    TransactionSynchronizationManager.registerSynchronization(
                            new TransactionSynchronization() {
                                @Override
                                public void afterCommit() {
                                    isOpen.add(session.isOpen());
                                    throw new IllegalStateException("the step stays committed");
                                }

                                @Override
                                public void afterCompletion(int status) {
                                    isOpen.add(session.isOpen());
                                }
                            });
                };
        new Rehearsal(participants).step("any", 1);
        assertThat(isOpen).containsExactly(true, true);
    }

    /** Hibernate turns autocommit on after a rollback, and would commit a second transaction. */
    @Test
    void workCannotEscapeThroughHibernatesTransaction() {
        bank.inWork =
                () -> {
                    Session session = (Session) entities.getDelegate();
                    session.getTransaction().rollback();
                    session.doWork(connection ->
                            Databases.execute(connection, "INSERT INTO orders VALUES ('A-1', 1)"));
                    session.getTransaction().begin();
                    session.getTransaction().commit();
                };
        assertThatThrownBy(() -> new Rehearsal(participants).prepare("any", 1))
                .isInstanceOf(Refused.class)
                .hasMessageMatching(".*(commit|ended).*");
        assertThat(orders()).isEmpty();
    }

    @Test
    void theClientWritesWithTheMapperOfTheParticipants(@Autowired Client client) {
        database.sql("INSERT INTO account VALUES ('d', 5000), ('d-limit', 0)").update();
        Bank.Debit debit = new Bank.Debit("d", 4200, LocalDate.of(2026, 12, 24));
        client.submit("x", new Submission().branch("debit", debit));
        String json = "{\"account_id\":\"d\",\"amount_in_cents\":4200,\"due_date\":\"2026-12-24\"}";
        assertThat(SUBMITTED.get()).contains(json);
        assertThat(new Rehearsal(participants).step("debit", debit).result()).hasToString(json);
    }

    @Test
    void theRoutesHaveARequestAndMetrics(
            @Value("${local.server.port}") int port, @Autowired MeterRegistry registry)
            throws Exception {
        bank.inWork = RequestContextHolder::currentRequestAttributes;
        String url = "http://127.0.0.1:" + port;
        HttpClient http = HttpClient.newHttpClient();
        HttpRequest step =
                HttpRequest.newBuilder(URI.create(url + "/v1/branches/store-1/0/commit-one-phase"))
                        .header("Authorization", Databases.header("Authorization"))
                        .POST(
                                HttpRequest.BodyPublishers.ofString(
                                        "{\"operation\": \"commit-one-phase\", \"epoch\": "
                                                + "1, \"participant\": \"any\"}"))
                        .build();
        assertThat(http.send(step, HttpResponse.BodyHandlers.ofString()).body())
                .contains("committed");
        assertThat(
                        registry.get("concordat.branch.outcomes")
                                .tag("outcome", "committed")
                                .functionCounter()
                                .count())
                .isPositive();
        Awaitility.await()
                .atMost(Duration.ofMinutes(1))
                .until(() ->
                        registry.find("http.server.requests").tag("uri", "/v1/branches/**").timer()
                                != null);
        HttpRequest health =
                HttpRequest.newBuilder(URI.create(url + "/actuator/health/readiness")).build();
        assertThat(http.send(health, HttpResponse.BodyHandlers.ofString()).body())
                .contains("\"concordat\":{\"status\":\"UP\"}");
    }

    @Test
    void eventsGoOutWithTheirTransaction(
            @Autowired Events events, @Autowired TransactionTemplate transaction) {
        Rehearsal shop = new Rehearsal(participants);
        shop.prepare("announced", new PlaceOrder("A-1", 2)).commit();
        shop.prepare("announced", new PlaceOrder("A-2", 2)).abort();
        assertThat(features.mails).containsExactly("thank you for A-1");
        transaction.executeWithoutResult(status -> events.publish(Event.of("order", "A-3")));
        transaction.executeWithoutResult(status -> {
            events.publish(Event.of("order", "A-4"));
            status.setRollbackOnly();
        });
        assertThatThrownBy(() -> events.publish(Event.of("order", "A-5")))
                .hasMessageContaining("needs a transaction");
        assertThat(
                        database.sql("SELECT convert_from(payload, 'UTF8') FROM concordat_outbox")
                                .query(String.class)
                                .list())
                .containsExactlyInAnyOrder("{\"order\":\"A-1\",\"quantity\":2}", "A-3");
    }

    @Test
    void aConsumerRecordIsActedOnOnce(
            @Autowired TransactionTemplate transaction, @Autowired MeterRegistry registry) {
        List<ConsumerRecord<String, String>> records =
                List.of(
                        new ConsumerRecord<>("order", 0, 7, "A-1", ""),
                        new ConsumerRecord<>("order", 0, 8, "A-2", ""));
        records.forEach(
                record -> record.headers().add("id", "e-1".getBytes(StandardCharsets.UTF_8)));
        transaction.executeWithoutResult(status -> {
            features.receive(records.get(0));
            status.setRollbackOnly();
        });
        records.forEach(features::receive);
        assertThat(orders()).containsExactly("A-1 1");
        assertThat(
                        registry.get("concordat.inbox.records")
                                .tag("result", "duplicate")
                                .functionCounter()
                                .count())
                .isOne();
    }

    @Test
    void aSeatIsReservedUntilTheDecision() {
        String seats = "SELECT string_agg(id || ' ' || state, ', ' ORDER BY id) FROM seat";
        try (Rehearsal shop = new Rehearsal(participants)) {
            shop.prepare("seats", new Features.Seat("1A")).commit();
            shop.prepare("seats", new Features.Seat("1B"));
            assertThat(text(seats)).isEqualTo("1A sold, 1B reserved");
        }
        assertThat(text(seats)).isEqualTo("1A sold");
    }
}
