package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alibaba.druid.pool.DruidDataSource;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;

import concordat.Branch;
import concordat.Callees;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.OutgoingCall;
import concordat.Participants;
import concordat.Rehearsal;
import concordat.TransactionContext;
import concordat.http.JoiningHandler;
import concordat.http.JoiningHttpClient;
import concordat.spring.ParticipantsAutoConfiguration;
import concordat.spring.SpringTransactions;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

import store.Databases;
import store.NeedsDatabase;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.function.Supplier;

import javax.sql.DataSource;

/** Joined transactions with JDBC and the JDK's HTTP server and client. */
@SuppressWarnings("try") // a rehearsal works by being open
@NeedsDatabase
class PlainTest {
    private final Participants service =
            Participants.builder(Databases.shared()).coordinators(Peer.URL).build();
    private final List<String> heard = new CopyOnWriteArrayList<>();
    private HttpServer server;

    @BeforeEach
    void listen() throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    }

    @AfterEach
    void stop() {
        server.stop(0);
        service.close();
    }

    private String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    private int debit(Connection connection) throws SQLException {
        Databases.execute(connection, "SELECT 1");
        Branch.current().afterCommit(() -> heard.add("commit"));
        OutgoingCall call = OutgoingCall.begin("GET", URI.create(url())).orElseThrow();
        call.addHeaders(name -> false, (name, value) -> heard.add(name + ": " + value));
        call.answered(200, Map.of("Concordat-Steps", List.of("-")));
        return 1;
    }

    private Joining serve() {
        Joining joining = service.joining("account");
        HttpHandler debit =
                exchange -> {
                    try (exchange) {
                        joining.withConnection(connection -> debit(connection));
                        exchange.sendResponseHeaders(204, -1);
                    } catch (SQLException e) {
                        throw new IOException(e);
                    }
                };
        server.createContext("/debit", new JoiningHandler(joining.endpoints("POST /debit"), debit));
        server.start();
        return joining;
    }

    @Test
    void aHandlerJoinsAndPassesTheTraceOn() throws Exception {
        server.setExecutor(Executors.newFixedThreadPool(2));
        String trace = "00-" + "a".repeat(32) + "-" + "b".repeat(16) + "-01";
        try (JoiningRehearsal caller = new JoiningRehearsal(serve())) {
            String xid = caller.begin();
            Peer.HTTP.send(
                    Peer.request("POST", url() + "/debit")
                            .headers("Concordat-Transaction", xid, "traceparent", trace)
                            .build(),
                    BodyHandlers.discarding());
            assertThat(heard).contains("traceparent: " + trace).doesNotContain("commit");
            caller.commit(xid);
            assertThat(heard).contains("commit");
            service.stop();
            assertThat(Peer.send("POST", url() + "/debit", caller.begin()).body())
                    .contains("stopping");
        }
    }

    @Test
    void aServerWithOneThreadNamesTheRemedy() throws Exception {
        serve();
        assertThat(Peer.send("POST", url() + "/debit", "x").body()).contains("more threads");
    }

    @Test
    void aCallerPassesItsTransactionToOtherThreads() throws Exception {
        Joining joining = service.joining("shop");
        String stockUrl = Peer.URL;
        HttpRequest take = Peer.request("POST", stockUrl).build();
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
            HttpClient http =
                    new JoiningHttpClient(HttpClient.newHttpClient(), Callees.of(stockUrl));
            String price =
                    joining.transaction(
                            "purchase",
                            connection -> {
                                debit(connection);
                                return http.send(take, BodyHandlers.ofString()).body();
                            });
            assertThat(heard).contains("Concordat-Transaction: " + price, "commit");

            Executor threads = TransactionContext.propagating(task -> new Thread(task).start());
            Supplier<String> call =
                    () -> http.sendAsync(take, BodyHandlers.ofString()).join().body();
            assertThat(
                            joining.<String, Exception>transaction(
                                    "parallel",
                                    connection ->
                                            CompletableFuture.supplyAsync(call, threads).get()))
                    .hasSize(32);
            Runnable late =
                    joining.transaction("late", connection -> TransactionContext.wrap(call::get));
            assertThatThrownBy(late::run).hasMessageContaining("no running transaction");
        }
    }

    @Test
    void anOutermostNestedTransactionHasItsLevelAndCanRollBack() {
        DataSource pool = Databases.shared();
        JdbcTransactionManager manager = SpringTransactions.watch(new JdbcTransactionManager(pool));
        TransactionTemplate nested = new TransactionTemplate(manager);
        nested.setPropagationBehavior(TransactionDefinition.PROPAGATION_NESTED);
        nested.setIsolationLevel(TransactionDefinition.ISOLATION_SERIALIZABLE);
        JdbcTemplate sql = new JdbcTemplate(pool);
        try (Participants spring =
                Participants.builder(pool)
                        .coordinators(Peer.URL)
                        .transactions(new SpringTransactions(manager, pool))
                        .build()) {
            Joining joining = spring.joining("nested");
            try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
                String level =
                        joining.transaction(
                                "nested",
                                connection -> {
                                    assertThatThrownBy(() ->
                                                    nested.execute(status ->
                                                            sql.queryForObject(
                                                                    "SELECT 1 / 0", int.class)))
                                            .hasMessageContaining("division by zero");
                                    return nested.execute(status ->
                                            sql.queryForObject(
                                                    "SHOW transaction_isolation", String.class));
                                });
                assertThat(level).isEqualTo("serializable");
            }
        }
    }

    @Test
    void aWriteThroughAnotherConnectionOfDruidIsRefused() {
        DruidDataSource druid = new DruidDataSource();
        druid.setUrl(System.getenv("JDBC_DATABASE_URL"));
        new ApplicationContextRunner()
                .withBean("pool", DruidDataSource.class, () -> druid)
                .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(druid))
                .withConfiguration(AutoConfigurations.of(ParticipantsAutoConfiguration.class))
                .run(beans -> {
                    DataSource pool = beans.getBean(DruidDataSource.class);
                    Participants service = beans.getBean(Participants.class);
                    service.on(
                            "druid",
                            Object.class,
                            (connection, none) -> {
                                new JdbcTemplate(pool).execute("SELECT 1");
                                try (Connection other = pool.getConnection()) {
                                    Databases.execute(
                                            other, "DELETE FROM concordat_fence WHERE false");
                                }
                                return null;
                            });
                    assertThatThrownBy(() -> new Rehearsal(service).step("druid", 1))
                            .hasMessageContaining("bypass:");
                });
    }

    @Test
    void badListsNameTheRemedy() {
        try (Participants service =
                Participants.builder(Databases.shared()).coordinators(Peer.URL).build()) {
            Joining joining = service.joining("account");
            for (String entry : List.of("debit", "post /debit", "/**/debit", "/{id:[0-9]+}", "")) {
                assertThatThrownBy(() -> joining.endpoints(entry))
                        .hasMessageContaining("write it as");
            }
        }
    }
}
