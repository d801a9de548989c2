package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.Filter;
import com.sun.net.httpserver.HttpContext;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;

import concordat.Aborted;
import concordat.Branch;
import concordat.Callees;
import concordat.Endpoints;
import concordat.Joining;
import concordat.JoiningDataSource;
import concordat.JoiningRehearsal;
import concordat.Participants;
import concordat.TransactionContext;
import concordat.feign.JoiningCapability;
import concordat.http.JdkRoutes;
import concordat.http.JoiningFilter;
import concordat.http.JoiningHandler;
import concordat.http.JoiningHttpClient;
import concordat.internal.adapters.Pools;
import concordat.internal.participant.Database;
import concordat.internal.shared.Proxies;
import concordat.spring.JoiningInterceptor;

import feign.Feign;
import feign.Headers;
import feign.RequestLine;

import jakarta.servlet.Servlet;
import jakarta.servlet.ServletInputStream;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequestWrapper;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.mock.web.DelegatingServletInputStream;
import org.springframework.mock.web.MockFilterChain;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.mock.web.MockHttpServletResponse;
import org.springframework.web.client.RestClient;
import org.springframework.web.filter.ForwardedHeaderFilter;

import store.Databases;
import store.NeedsDatabase;
import store.NeedsNode;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.SequenceInputStream;
import java.net.InetSocketAddress;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.KeyStore;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.function.UnaryOperator;

import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import javax.sql.DataSource;

/** Open parts without Spring: a second database, TLS between replicas, and bad settings. */
@SuppressWarnings("try") // a rehearsal works by being open
@NeedsDatabase
@NeedsNode
class ReplicasTest {
    private static final DataSource BANK = Cluster.withPurses(Databases.empty());
    private static final DataSource LEDGER = Cluster.withPurses(Databases.empty());

    private final String id = UUID.randomUUID().toString().substring(0, 8);
    private final List<AutoCloseable> running = new ArrayList<>();
    private final HttpClient http = new JoiningHttpClient(Peer.HTTP, Callees.of("127.0.0.1"));
    private final List<Object> seen = new CopyOnWriteArrayList<>();
    private Path secrets;
    private DataSource bankPool = BANK;
    private Joining.Work<?, SQLException> beforeDebit = connection -> null;

    /** A process with two databases. Its endpoint debits those that the path names. */
    private final class Replica {
        final String url;
        final List<Participants> services = new ArrayList<>();
        final Joining bank;
        final Joining ledger;
        final Endpoints endpoints;
        final HttpContext context;

        Replica(HttpServer server, UnaryOperator<Participants.Builder> options) {
            url =
                    (server instanceof HttpsServer ? "https" : "http")
                            + "://127.0.0.1:"
                            + server.getAddress().getPort();
            bank = join(server, "bank", bankPool, options);
            ledger = join(server, "ledger", LEDGER, options);
            endpoints = bank.endpoints("/debit/**");
            context = server.createContext("/debit/", new JoiningHandler(endpoints, this::handle));
            server.setExecutor(Executors.newCachedThreadPool());
            server.start();
            running.add(() -> server.stop(0));
        }

        private Joining join(
                HttpServer server,
                String name,
                DataSource database,
                UnaryOperator<Participants.Builder> options) {
            Participants service =
                    options.apply(
                                    Participants.builder(
                                                    Pools.isWatched(database)
                                                            ? database
                                                            : new JoiningDataSource(database))
                                            .coordinators(Cluster.NODE.url())
                                            .url(url + "/" + name)
                                            .instanceUrl(url)
                                            .secretFile(secrets))
                            .build();
            services.add(service);
            running.add(service);
            server.createContext("/" + name + "/v1/branches/", new JdkRoutes(service));
            return service.joining(name + "-" + id);
        }

        Replica register() {
            services.forEach(Participants::start);
            await().atMost(Duration.ofMinutes(1))
                    .until(() -> services.stream().allMatch(one -> one.problem().isEmpty()));
            return this;
        }

        private void handle(HttpExchange exchange) throws IOException {
            try (exchange) {
                for (String name :
                        exchange.getRequestURI()
                                .getPath()
                                .substring("/debit/".length())
                                .split(",")) {
                    debit(name.equals("bank") ? bank : ledger);
                }
                byte[] body = exchange.getRequestBody().readAllBytes();
                exchange.sendResponseHeaders(200, 0);
                exchange.getResponseBody().write(body);
            } catch (SQLException e) {
                throw new IOException(e);
            }
        }
    }

    @BeforeEach
    void open() throws IOException {
        secrets = Cluster.secretFile("bank-" + id, "ledger-" + id);
        List.of(BANK, LEDGER).forEach(one -> Cluster.reset(one, id));
    }

    @AfterEach
    void stop() throws Exception {
        for (AutoCloseable one : running) {
            one.close();
        }
    }

    private Replica replica(UnaryOperator<Participants.Builder> options) throws IOException {
        return new Replica(HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0), options);
    }

    private Void debit(Joining service) throws SQLException {
        return service.withConnection(connection -> {
            beforeDebit.run(connection);
            Databases.execute(
                    connection, "UPDATE purse SET money = money - 1 WHERE id = '" + id + "'");
            return null;
        });
    }

    private List<Integer> money() {
        return List.of(Cluster.money(BANK, id), Cluster.money(LEDGER, id));
    }

    /** The body has no known length, so it travels in chunks. */
    private HttpResponse<String> post(HttpClient client, String url) throws Exception {
        var body =
                HttpRequest.BodyPublishers.fromPublisher(
                        HttpRequest.BodyPublishers.ofString("größe"));
        return client.send(Peer.request("POST", url).POST(body).build(), BodyHandlers.ofString());
    }

    @Test
    void aSecondDatabaseIsASecondPart() throws Exception {
        Replica owner = replica(options -> options).register();
        Replica other = replica(options -> options);
        Joining shop = Cluster.NODE.client().joining("shop");
        Joining.Work<Object, Exception> calls =
                none -> {
                    post(http, owner.url + "/debit/ledger,ledger");
                    assertThat(post(http, other.url + "/debit/ledger,bank").body())
                            .isEqualTo("größe");
                    return post(http, other.url + "/debit/bank,ledger");
                };
        shop.transaction("commits", calls);
        assertThat(money()).containsExactly(98, 96);
        assertThatThrownBy(() ->
                        shop.transaction(
                                "aborts",
                                none -> {
                                    calls.run(none);
                                    throw new IOException("no");
                                }))
                .hasMessage("no");
        owner.bank.transaction(
                "caller",
                own -> {
                    debit(owner.ledger);
                    debit(owner.bank);
                    return debit(owner.ledger);
                });
        assertThat(money()).containsExactly(97, 94);
    }

    @Test
    void withoutAnInstanceUrlASecondDatabaseHasOneBlock() throws Exception {
        Replica only = replica(options -> options.instanceUrl(null));
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(only.bank)) {
            only.bank.transaction("once", own -> debit(only.ledger));
            assertThatThrownBy(() ->
                            only.bank.transaction(
                                    "twice",
                                    own -> {
                                        debit(only.ledger);
                                        return debit(only.ledger);
                                    }))
                    .isInstanceOf(Aborted.class)
                    .hasMessageContaining("instance_url");
        }
        assertThat(money()).containsExactly(100, 99);
    }

    private static SSLContext certificateForLocalhost(Path folder) throws Exception {
        Path file = folder.resolve("keys.p12");
        String keytool = Path.of(System.getProperty("java.home"), "bin", "keytool").toString();
        new ProcessBuilder(
                        keytool,
                        "-genkeypair",
                        "-keyalg",
                        "EC",
                        "-dname",
                        "CN=localhost",
                        "-ext",
                        "san=dns:localhost",
                        "-storepass",
                        "password",
                        "-keystore",
                        file.toString())
                .inheritIO()
                .start()
                .waitFor();
        KeyStore keys = KeyStore.getInstance(file.toFile(), "password".toCharArray());
        KeyManagerFactory own = KeyManagerFactory.getInstance("PKIX");
        own.init(keys, "password".toCharArray());
        TrustManagerFactory trusted = TrustManagerFactory.getInstance("PKIX");
        trusted.init(keys);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(own.getKeyManagers(), trusted.getTrustManagers(), null);
        return context;
    }

    @Test
    void anOwnerNeedsACertificateForTheHostOfTheUrl(@TempDir Path folder) throws Exception {
        SSLContext tls = certificateForLocalhost(folder);
        HttpsServer server = HttpsServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.setHttpsConfigurator(new HttpsConfigurator(tls));
        Replica owner = new Replica(server, options -> options);
        HttpClient secure =
                HttpClient.newBuilder().sslContext(tls).proxy(HttpClient.Builder.NO_PROXY).build();
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(owner.bank)) {
            String xid = rehearsal.begin();
            String ticket =
                    send(secure, owner.url.replace("127.0.0.1", "localhost"), xid, "-")
                            .headers()
                            .firstValue("Concordat-Open")
                            .orElseThrow();
            for (UnaryOperator<Participants.Builder> wrong :
                    List.<UnaryOperator<Participants.Builder>>of(
                            options -> options.tls(tls).url("https://other.localhost"),
                            options -> options.tls(tls).url(null),
                            options -> options.url("https://localhost"))) {
                assertThat(send(Peer.HTTP, replica(wrong).url, xid, ticket).body())
                        .contains("unavailable", "SSLHandshakeException");
            }
            Replica other = replica(options -> options.tls(tls).url("https://localhost"));
            assertThat(send(Peer.HTTP, other.url, xid, ticket).statusCode()).isEqualTo(200);
            rehearsal.commit(xid);
        }
        assertThat(money()).containsExactly(98, 100);
    }

    private static HttpResponse<String> send(
            HttpClient client, String url, String xid, String tickets) throws Exception {
        return client.send(
                Peer.request("POST", url + "/debit/bank")
                        .headers("Concordat-Transaction", xid, "Concordat-Open", tickets)
                        .build(),
                BodyHandlers.ofString());
    }

    @Test
    void aFilterThatMayHaveReadTheBodyStopsTheForwarding() throws Exception {
        Replica owner = replica(options -> options);
        Replica other = replica(options -> options);
        other.context.getFilters().add(Filter.beforeHandler("parser", exchange -> {}));
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(owner.bank)) {
            String xid = rehearsal.begin();
            String ticket =
                    send(Peer.HTTP, owner.url, xid, "-")
                            .headers()
                            .firstValue("Concordat-Open")
                            .orElseThrow();
            assertThat(send(Peer.HTTP, other.url, xid, ticket).body())
                    .contains("unavailable", "outermost");
            other.context.getFilters().add(0, JoiningHandler.outermost(other.endpoints));
            assertThat(send(Peer.HTTP, other.url, xid, ticket).statusCode()).isEqualTo(200);
        }
        List.of(BANK, LEDGER).forEach(one -> Cluster.reset(one, id));
    }

    private static String ticketOf(HttpResponse<String> response) {
        return response.headers().firstValue("Concordat-Open").orElse("-");
    }

    /** Returns the answer to the second of two requests. */
    private String debitTwice() throws Exception {
        Replica owner = replica(options -> options);
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(owner.bank)) {
            String xid = rehearsal.begin();
            HttpResponse<String> first = send(Peer.HTTP, owner.url, xid, "-");
            assertThat(first.statusCode()).isEqualTo(200);
            return send(Peer.HTTP, owner.url, xid, ticketOf(first)).body();
        }
    }

    /** Gives each connection the tenant of its request. */
    private DataSource withTenants(DataSource pool) {
        return new DelegatingDataSource(pool) {
            @Override
            public Connection getConnection() throws SQLException {
                Connection connection = super.getConnection();
                Databases.execute(connection, "SET app.tenant = 't" + seen.size() + "'");
                return connection;
            }
        };
    }

    @Test
    void aFurtherRequestNeverHasTheTenantOfTheFirst() throws Exception {
        beforeDebit = own -> seen.add(Database.query(own, "SHOW app.tenant"));
        bankPool = withTenants(BANK);
        assertThat(debitTwice()).contains("already-joined");
        bankPool = withTenants(new JoiningDataSource(BANK));
        assertThat(debitTwice()).isEmpty();
        assertThat(seen).containsExactly("t0", "t1", "t2");
    }

    @Test
    void aSchemaEndsWithItsRequest() throws Exception {
        beforeDebit =
                own -> {
                    seen.add(Database.query(own, "SHOW search_path"));
                    own.setSchema("public");
                    return null;
                };
        assertThat(debitTwice()).isEmpty();
        assertThat(seen).containsExactly("\"$user\", public", "\"$user\", public");
    }

    @Test
    void aBodyThatAFilterReplaysIsNotForwarded() throws Exception {
        Replica owner = replica(options -> options);
        Endpoints other = replica(options -> options).endpoints;
        MockHttpServletResponse response = new MockHttpServletResponse();
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(owner.bank)) {
            String xid = rehearsal.begin();
            MockHttpServletRequest request =
                    new MockHttpServletRequest("POST", "/debit/bank") {
                        @Override
                        public long getContentLengthLong() {
                            return -1;
                        }
                    };
            request.addHeader("Concordat-Transaction", xid);
            request.addHeader("Concordat-Open", ticketOf(send(Peer.HTTP, owner.url, xid, "-")));
            request.addHeader("Transfer-Encoding", "chunked");
            request.setContent(new byte[] {1, 2});
            var start = new ByteArrayInputStream(request.getInputStream().readNBytes(1));
            var whole = new SequenceInputStream(start, request.getInputStream());
            var replaying =
                    new HttpServletRequestWrapper(request) {
                        @Override
                        public ServletInputStream getInputStream() {
                            return new DelegatingServletInputStream(whole);
                        }
                    };
            JoiningFilter.outermost(other).doFilter(replaying, response, new MockFilterChain());
        }
        assertThat(response.getContentAsString()).contains("unavailable", "outermost");
    }

    @Test
    void aSettingThatCannotBeRestoredStopsTheNextRequest() throws Exception {
        beforeDebit = own -> Database.query(own, "SELECT set_config('app.' || 'a', 'b', true)");
        assertThat(debitTwice()).contains("unclear-setting");
        bankPool = Cluster.withPurses(Databases.empty());
        Cluster.reset(bankPool, id);
        try (Connection connection = bankPool.getConnection()) {
            for (boolean isLocal : List.of(true, false)) {
                Databases.execute(
                        connection,
                        "CREATE FUNCTION set_%s() RETURNS text LANGUAGE sql AS $$SELECT set_config('app.a', 'b', %<s)$$"
                                .formatted(isLocal));
            }
        }
        beforeDebit = own -> Database.query(own, "SELECT set_true()");
        Replica owner = replica(options -> options);
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(owner.bank)) {
            assertThat(send(Peer.HTTP, owner.url, rehearsal.begin(), "-").body())
                    .contains("unclear-setting");
        }
    }

    @Test
    void aSecondDatabaseWithAnInstanceUrlIsNeverIndependent() throws Exception {
        Replica only = replica(options -> options);
        Joining gateway = replica(options -> options.instanceUrl(null)).bank;
        only.context.getServer().removeContext(only.context);
        only.context
                .getServer()
                .createContext(
                        "/debit/",
                        new JoiningHandler(
                                gateway.endpoints().withIndependent("/debit/**"),
                                exchange -> {
                                    try (exchange) {
                                        debit(only.ledger);
                                        exchange.sendResponseHeaders(204, -1);
                                    } catch (SQLException e) {
                                        throw new IOException(e);
                                    }
                                }));
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(gateway)) {
            String xid = rehearsal.begin();
            String ticket = ticketOf(send(Peer.HTTP, only.url, xid, "-"));
            assertThat(ticket).startsWith("ledger-");
            assertThat(send(Peer.HTTP, only.url, xid, ticket).statusCode()).isEqualTo(204);
            rehearsal.commit(xid);
        }
        assertThat(money()).containsExactly(100, 98);
    }

    /** The answer to a prepare is lost, after the branch has been committed. */
    private Statement losingThePrepare(Statement statement) {
        return Proxies.of(
                statement,
                Statement.class,
                (self, method, arguments) -> {
                    Object result = Proxies.forward(statement, method, arguments);
                    if (arguments != null && ("" + arguments[0]).contains("PREPARE TRANSACTION")) {
                        await().atMost(Duration.ofMinutes(1)).until(() -> money().get(0) == 99);
                        throw new SQLException("the connection is lost", "08006");
                    }
                    return result;
                });
    }

    @Test
    void theDatabaseChoosesTheHooksAfterALostPrepare() throws Exception {
        bankPool =
                new DriverManagerDataSource("unused") {
                    @Override
                    protected Connection getConnectionFromDriverManager(String url, Properties none)
                            throws SQLException {
                        Connection real = BANK.getConnection();
                        return Proxies.of(
                                real,
                                Connection.class,
                                (self, method, arguments) ->
                                        method.getName().equals("createStatement")
                                                ? losingThePrepare(real.createStatement())
                                                : Proxies.forward(real, method, arguments));
                    }
                };
        beforeDebit =
                own -> {
                    Branch.current().afterCommit(() -> seen.add("commit"));
                    Branch.current().afterAbort(() -> seen.add("abort"));
                    return null;
                };
        String url = replica(options -> options).register().url + "/debit/bank";
        Cluster.NODE.client().joining("shop").transaction("lost", none -> post(http, url));
        await().atMost(Duration.ofSeconds(30)).until(() -> seen.equals(List.of("commit")));
    }

    /** A request of HTTP/2 has no header Host. */
    @Test
    @SuppressWarnings({"try", "removal"}) // Spring 6 has no other constructor for its filter
    void theOwnerSeesTheRequestAsItHasArrived() throws Exception {
        Replica owner = replica(options -> options);
        Endpoints other = replica(options -> options).endpoints;
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(owner.bank)) {
            String xid = rehearsal.begin();
            MockHttpServletRequest request = new MockHttpServletRequest("POST", "/debit/bank");
            request.setServerName("tenant.localhost");
            request.setServerPort(81);
            request.addHeader("Concordat-Transaction", xid);
            request.addHeader("Concordat-Open", ticketOf(send(Peer.HTTP, owner.url, xid, "-")));
            request.addHeader("Connection", "Host, Concordat-Transaction");
            request.addHeader("X-Forwarded-Prefix", "/shop");
            owner.context
                    .getFilters()
                    .add(
                            Filter.beforeHandler(
                                    "watches",
                                    exchange -> {
                                        seen.addAll(exchange.getRequestHeaders().get("Host"));
                                        seen.add(
                                                exchange.getRequestHeaders()
                                                        .getFirst("X-Forwarded-Prefix"));
                                    }));
            Servlet unused = new HttpServlet() {};
            new MockFilterChain(unused, new ForwardedHeaderFilter(), JoiningFilter.outermost(other))
                    .doFilter(request, new MockHttpServletResponse());
            rehearsal.commit(xid);
        }
        assertThat(seen).containsExactly("tenant.localhost:81", "/shop");
        assertThat(money()).containsExactly(98, 100);
    }

    interface Copying {
        @RequestLine("GET /")
        @Headers({"concordat-open: -", "Concordat-Forwarded: 1"})
        String get();
    }

    @Test
    void eachHookRemovesCopiedHeaders() throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext(
                "/",
                exchange -> {
                    try (exchange) {
                        exchange.sendResponseHeaders(200, 0);
                        exchange.getResponseBody()
                                .write(
                                        exchange.getRequestHeaders()
                                                .keySet()
                                                .toString()
                                                .getBytes(StandardCharsets.UTF_8));
                    }
                });
        server.start();
        running.add(() -> server.stop(0));
        String url = "http://127.0.0.1:" + server.getAddress().getPort();
        Callees callees = Callees.of(url);
        assertThat(
                        TransactionContext.callOutside(() ->
                                List.of(
                                        http.send(
                                                        Peer.request("GET", url)
                                                                .headers(
                                                                        "concordat-open",
                                                                        "-",
                                                                        "Concordat-Forwarded",
                                                                        "1")
                                                                .build(),
                                                        BodyHandlers.ofString())
                                                .body(),
                                        Feign.builder()
                                                .addCapability(new JoiningCapability(callees))
                                                .target(Copying.class, url)
                                                .get(),
                                        RestClient.builder()
                                                .requestInterceptor(new JoiningInterceptor(callees))
                                                .build()
                                                .get()
                                                .uri(url)
                                                .header("concordat-open", "-")
                                                .header("Concordat-Forwarded", "1")
                                                .retrieve()
                                                .body(String.class))))
                .allMatch(names -> names.contains("Host") && !names.contains("Concordat"));
    }

    @Test
    void aBadInstanceUrlNamesTheCause() throws IOException {
        Endpoints endpoints = replica(options -> options).endpoints;
        assertThatThrownBy(() -> endpoints.withIndependent("/log"))
                .hasMessageContaining("excludes");
        Participants.Builder options = Participants.builder(BANK);
        for (String url : List.of("http://127.0.0.1:80/shop", "127.0.0.1:80", "http://a:b")) {
            assertThatThrownBy(() -> options.instanceUrl(url))
                    .hasMessageContaining("without a path");
        }
        for (String url : List.of("http://0.0.0.0:80", "http://[::]:80")) {
            assertThatThrownBy(() -> options.instanceUrl(url)).hasMessageContaining("wildcard");
        }
        assertThatThrownBy(() -> options.instanceUrl("http://127.0.0.1:0"))
                .hasMessageContaining("port");
        assertThatThrownBy(options.instanceUrl("http://127.0.0.1:80/")::build)
                .hasMessageContaining("secret");
    }
}
