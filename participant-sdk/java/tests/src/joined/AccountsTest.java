package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.Participants;
import concordat.Steps;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.web.server.LocalServerPort;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.support.TransactionTemplate;

import store.Databases;
import store.NeedsDatabase;

import java.net.http.HttpResponse;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;

/** An existing Spring Boot service joins by its settings alone. */
@SpringBootTest(
        classes = Accounts.class,
        webEnvironment = SpringBootTest.WebEnvironment.RANDOM_PORT,
        properties = {"spring.config.location=classpath:joined.properties", "concordat.grace=1h"})
@NeedsDatabase
class AccountsTest {
    private final String id = UUID.randomUUID().toString();

    @Autowired private Joining joining;
    @Autowired private Participants participants;
    @Autowired private Accounts.Ledger ledger;
    @Autowired private Accounts.Fees fees;
    @Autowired private TransactionTemplate local;
    @LocalServerPort private int port;
    private JoiningRehearsal rehearsal;

    @DynamicPropertySource
    static void connect(DynamicPropertyRegistry properties) {
        PGSimpleDataSource database = Databases.empty();
        properties.add("spring.datasource.url", database::getUrl);
        properties.add("spring.datasource.username", database::getUser);
        properties.add("concordat.coordinators", () -> Peer.URL);
        properties.add("concordat.secret-file", Databases.SECRET_FILE::toString);
    }

    @BeforeEach
    void rehearse() {
        rehearsal = new JoiningRehearsal(joining);
    }

    @AfterEach
    void end() {
        rehearsal.close();
    }

    private HttpResponse<String> send(String method, String path, String xid) throws Exception {
        return Peer.send(method, "http://127.0.0.1:" + port + "/shop" + path, xid);
    }

    private static Optional<String> receipt(HttpResponse<?> response) {
        return response.headers().firstValue("Concordat-Steps");
    }

    @Test
    void aTransactionalHandlerWaitsForTheDecision() throws Exception {
        ledger.open("ann");
        try (JoiningRehearsal caller = new JoiningRehearsal(joining)) {
            String xid = caller.begin();
            send("POST", "/accounts/ann/debit", xid);
            assertThat(ledger.money("ann")).isEqualTo(100);
            caller.commit(xid);
            assertThat(ledger.money("ann")).isEqualTo(70);
        }
    }

    @Test
    void aServiceWithoutFunctionsHasItsNameAndIsReady() {
        assertThat(participants.names()).containsExactly("account");
        assertThat(participants.problem()).isEmpty();
    }

    @Test
    void aBatchOfMyBatisIsPreparedAndAReadTakesNoStep() throws Exception {
        String xid = rehearsal.begin();
        var response = send("POST", "/ledger/" + id + "/text", xid);
        assertThat(response.body()).isEqualTo("eröffnet");
        assertThat(receipt(response).orElseThrow()).matches("[0-9a-f]{32}");
        assertThat(ledger.money(id)).isNull();
        rehearsal.commit(xid);
        var read = send("GET", "/ledger/" + id, rehearsal.begin());
        assertThat(read.body()).isEqualTo("100 100");
        assertThat(receipt(read)).contains("-");
    }

    @Test
    void aStepHasTheMatchedRouteAndNotTheListedPattern() throws Exception {
        List<String> endpoints = new CopyOnWriteArrayList<>();
        Steps.watch(joining, step -> endpoints.add(step.at("/joined/endpoint").asText()));
        send("POST", "/ledger/" + id + "/text", rehearsal.begin());
        assertThat(endpoints).containsOnly("POST /ledger/{id}/{ending}");
    }

    @Test
    void aRedirectHasItsReceipt() throws Exception {
        var response = send("POST", "/ledger/" + id + "/redirect", rehearsal.begin());
        assertThat(response.statusCode()).isEqualTo(302);
        assertThat(receipt(response)).isPresent();
    }

    @Test
    void aFailedHandlerGivesNoReceipt() throws Exception {
        for (var ending :
                Map.of("handled", 200, "marked", 409, "error", 403, "later", 500).entrySet()) {
            String xid = rehearsal.begin();
            var response = send("POST", "/ledger/" + id + "/" + ending.getKey(), xid);
            rehearsal.commit(xid);
            assertThat(response.statusCode()).as(ending.getKey()).isEqualTo(ending.getValue());
            assertThat(receipt(response)).as(ending.getKey()).isEmpty();
            assertThat(ledger.money(id)).isNull();
        }
    }

    @Test
    void aRejectionKeepsOnlyTheHeadersOfFilters() throws Exception {
        var response = send("POST", "/ledger/" + id + "/text", "made-up");
        assertThat(response.body()).contains("transaction-closed");
        assertThat(response.headers().allValues("Set-Cookie")).isEmpty();
        assertThat(response.headers().allValues("X-Login")).containsExactly("first");
    }

    @Test
    void pathsMatchAsInTheRouter() throws Exception {
        ledger.open(id);
        String xid = rehearsal.begin();
        for (String path :
                List.of("/accounts/a/debit/", "/ledgers", "/ledger/../accounts/a/fee/1")) {
            assertThat(send("POST", path, xid).body()).contains("endpoint-does-not-join");
        }
        assertThat(send("PUT", "/accounts/a/debit", xid).statusCode()).isEqualTo(400);
        assertThat(send("POST", "/accounts;v=1/" + id + "/%64ebit", xid).body())
                .isEqualTo("left: 70");
    }

    @Test
    void aCallerWorksInTheSessionOfItsViewAndACheckedExceptionRollsBack() throws Exception {
        ledger.open(id);
        assertThat(send("POST", "/accounts/" + id + "/fee/60", null).body())
                .isEqualTo("[commit] cards: 0");
        assertThat(send("POST", "/accounts/" + id + "/fee/60", null).body())
                .isEqualTo("[rollback] overdrawn");
        assertThat(ledger.money(id)).isEqualTo(40);
    }

    @Test
    void aCallerInALocalTransactionIsRefused() {
        local.executeWithoutResult(status ->
                assertThatThrownBy(() -> fees.charge(null, 1, null))
                        .hasMessageContaining("Fees.charge was called in a local transaction"));
    }
}
