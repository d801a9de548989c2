package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import concordat.Aborted;
import concordat.ConcordatSchema;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.Participants;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.web.server.LocalServerPort;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.support.TransactionTemplate;

import store.NeedsDatabase;
import store.NeedsNode;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;

import javax.sql.DataSource;

/** What only Spring can get wrong: a joined handler does what it does alone, or says why not. */
@SpringBootTest(
        classes = Tenants.class,
        webEnvironment = SpringBootTest.WebEnvironment.RANDOM_PORT,
        properties = {"spring.config.location=classpath:tenants.properties"})
@NeedsDatabase
@NeedsNode
class TenantsTest {
    private final String id = UUID.randomUUID().toString();

    @Autowired private Joining joining;
    @Autowired private Participants participants;
    @Autowired private Tenants.Bank bank;
    @Autowired private JpaTransactionManager manager;
    @LocalServerPort private int port;
    private JoiningRehearsal rehearsal;
    private String xid;
    private String tickets = "-";

    @DynamicPropertySource
    static void connect(DynamicPropertyRegistry properties) throws IOException {
        properties.add("concordat.coordinators", () -> Peer.URL);
        properties.add("concordat.url", () -> "");
        properties.add("concordat.instance-url", () -> Peer.URL);
        String secrets = Cluster.secretFile("tenants").toString();
        properties.add("concordat.secret-file", () -> secrets);
    }

    @BeforeEach
    void open() {
        rehearsal = new JoiningRehearsal(joining);
        for (DataSource one : List.of(Tenants.MAIN, Tenants.OTHER)) {
            new JdbcTemplate(one).update("INSERT INTO purse VALUES (?, 100)", id);
        }
    }

    @AfterEach
    void end() {
        rehearsal.close();
    }

    private HttpResponse<String> send(String method, String path) throws Exception {
        xid = rehearsal.begin();
        return Peer.send(method, "http://127.0.0.1:" + port + "/purses/" + path, xid);
    }

    private String commit(String steps) throws Exception {
        String answer = send("POST", id + "/" + steps).body();
        rehearsal.commit(xid);
        return answer;
    }

    private List<Integer> money() {
        return Stream.of(Tenants.MAIN, Tenants.OTHER)
                .map(one ->
                        new JdbcTemplate(one)
                                .queryForObject(
                                        "SELECT money FROM purse WHERE id = ?", int.class, id))
                .toList();
    }

    @Test
    void aRouterNeverLeadsAWriteToTheWrongDatabase() throws Exception {
        ConcordatSchema.apply(Tenants.OTHER);
        for (String steps :
                List.of("debit?tenant=other", "pay?tenant=other", "debit?filtered=other")) {
            assertThat(commit(steps)).as(steps).contains("part-failed", "a router has chosen");
        }
        assertThat(money()).containsExactly(100, 100);
        commit("debit?tenant=main");
        assertThat(money()).containsExactly(99, 100);
    }

    @Test
    void aLaterTransactionLoadsItsEntitiesAgain() throws Exception {
        commit("load,meanwhile,debit");
        assertThat(money()).containsExactly(49, 100);
    }

    @Test
    void aChangeOutsideATransactionIsNotWritten() throws Exception {
        assertThat(List.of(commit("change"), commit("change,debit"), commit("merge")))
                .containsOnly("");
        assertThat(commit("change,query")).contains("read-only:", "outside a transaction");
        assertThat(money()).containsExactly(89, 100);
    }

    @Test
    void aReadOutsideATransactionSeesAnEarlierWrite() throws Exception {
        commit("halve,halve");
        assertThat(money()).containsExactly(25, 100);
    }

    @Test
    void aCallbackBeforeTheCommitMayChangeAnEntity() throws Exception {
        commit("callback");
        assertThat(money()).containsExactly(99, 100);
    }

    @Test
    void anotherThreadCannotMissAWrite() throws Exception {
        assertThat(commit("debit,async-query")).contains("unseen-write:");
    }

    @Test
    void aReadOnlyTransactionCannotWrite() throws Exception {
        assertThat(List.of(commit("read-only"), commit("debit,read-only")))
                .allMatch(answer -> answer.contains("read-only:"));
        assertThat(money()).containsExactly(100, 100);
    }

    @Test
    void aHandlerThatWaitsForTheWriteOfATaskAborts() throws Exception {
        assertThat(commit("async")).contains("bypass:", "request's thread");
        assertThat(money()).containsExactly(100, 100);
    }

    @Test
    void aCacheFollowsTheOutcome() throws Exception {
        send("POST", id + "/debit");
        assertThat(bank.cached(id)).isEqualTo(100);
        rehearsal.commit(xid);
        assertThat(bank.cached(id)).isEqualTo(99);
        assertThat(commit("debit,cached")).isEmpty();
        assertThat(bank.cached(id)).isEqualTo(98);
    }

    @Test
    void sqlAfterThePrepareNamesWhatItWaitsFor() throws Exception {
        assertThat(
                        send("POST", id + "/debit?seen=" + id)
                                .headers()
                                .firstValue("X-Error")
                                .orElse(""))
                .contains("has prepared its part");
    }

    @Test
    void anExceptionThatMeansNotFoundHasAReceipt() throws Exception {
        var response = send("GET", "nobody");
        assertThat(response.statusCode()).isEqualTo(404);
        assertThat(response.headers().firstValue("Concordat-Steps")).contains("-");
    }

    @Test
    void aFurtherRequestHasItsOwnSessionAndTenantAndMayFindNothing() throws Exception {
        xid = rehearsal.begin();
        assertThat(
                        List.of(
                                further("POST", id + "/debit").statusCode(),
                                further("GET", "nobody").statusCode(),
                                further("POST", id + "/pay,debit").statusCode()))
                .containsExactly(200, 404, 200);
        assertThat(further("GET", id).body()).isEqualTo("has 97");
        rehearsal.commit(xid);
        xid = rehearsal.begin();
        tickets = "-";
        further("POST", id + "/debit");
        assertThat(further("POST", id + "/debit?filtered=other").body())
                .contains("a router has chosen");
        assertThatThrownBy(() -> rehearsal.commit(xid)).isInstanceOf(Aborted.class);
        assertThat(money()).containsExactly(97, 100);
    }

    private HttpResponse<String> further(String method, String path) throws Exception {
        var response =
                Peer.HTTP.send(
                        Peer.request(method, "http://127.0.0.1:" + port + "/purses/" + path)
                                .headers("Concordat-Transaction", xid, "Concordat-Open", tickets)
                                .build(),
                        HttpResponse.BodyHandlers.ofString());
        tickets = response.headers().firstValue("Concordat-Open").orElse(tickets);
        return response;
    }

    @Test
    void aCallerGetsItsLevel() {
        assertThat(List.of(bank.level(), bank.declaredLevel()))
                .containsExactly("serializable", "repeatable read");
    }

    @Test
    void aFenceWorksInALocalTransaction() {
        new TransactionTemplate(manager).executeWithoutResult(status -> participants.fence(id, 7));
        assertThat(
                        new JdbcTemplate(Tenants.MAIN)
                                .queryForObject(
                                        "SELECT token FROM concordat_fence WHERE name = ?",
                                        int.class,
                                        id))
                .isEqualTo(7);
    }
}
