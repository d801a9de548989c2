package scenes;

import com.fasterxml.jackson.databind.JsonNode;
import com.sun.net.httpserver.Filter;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;

import concordat.Client;
import concordat.Endpoints;
import concordat.Isolation;
import concordat.Joining;
import concordat.JoiningDataSource;
import concordat.Participants;
import concordat.Reply;
import concordat.Reservation;
import concordat.http.JdkRoutes;
import concordat.http.JoiningHandler;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.Executors;
import java.util.function.Function;

import javax.sql.DataSource;

/** Starts a store without Spring Boot, on the JDK's HTTP server. */
final class JdbcStore {
    private static final Set<String> DUPLICATE_COLUMN = Set.of("42701", "42S21");

    private record Seats(Store store) implements Reservation.WithResult<JsonNode> {
        @Override
        public Object reserveWithResult(Connection connection, JsonNode payload) throws Exception {
            return store.run(connection, payload.path("reserve"));
        }

        @Override
        public void confirm(Connection connection, JsonNode payload) throws Exception {
            store.run(connection, payload.path("confirm"));
        }

        @Override
        public void release(Connection connection, JsonNode payload) throws Exception {
            store.run(connection, payload.path("release"));
        }

        @Override
        public boolean releaseWhenBegun() {
            return true;
        }
    }

    private JdbcStore() {}

    private static void migrate(DataSource pool) throws SQLException {
        try (Connection connection = pool.getConnection()) {
            Store.execute(connection, "ALTER TABLE item ADD COLUMN label text");
        } catch (SQLException e) {
            if (!DUPLICATE_COLUMN.contains(e.getSQLState())) {
                throw e;
            }
        }
    }

    static void start(
            SceneService.Settings settings,
            Function<DataSource, Store> newStore,
            Senders.Sender sender)
            throws IOException, SQLException {
        HikariDataSource hikari = new HikariDataSource();
        hikari.setJdbcUrl(settings.jdbcUrl());
        hikari.setMaximumPoolSize(6);
        hikari.setConnectionTimeout(8000);
        Store store = newStore.apply(new JoiningDataSource(hikari));
        Participants.Builder builder = Participants.builder(store.pool);
        if (settings.groups() == null) {
            builder.coordinators(settings.coordinators());
        } else {
            builder.groups(settings.groups()).url("http://127.0.0.1:" + settings.port());
        }
        Participants service =
                builder.grace(Duration.ofMillis(300))
                        .maxPrepares(4)
                        .batches(true)
                        .metadata(settings.metadata())
                        .settings(settings.settings())
                        .instanceUrl(settings.instanceUrl())
                        .secretFile(settings.secretFile())
                        .tokenFile(settings.tokenFile())
                        .stopTimeout(Duration.ofMinutes(1))
                        .json(SceneService.JSON)
                        .transactions(store.transactions())
                        .build();
        service.on(settings.participant(), JsonNode.class, store::work);
        service.undo(
                settings.participant(),
                JsonNode.class,
                JsonNode.class,
                (connection, payload, result) -> store.work(connection, payload));
        service.on(
                settings.participant() + "-typed",
                Store.Order.class,
                (connection, order) -> Store.Receipt.of(order));
        service.reservation(settings.participant() + "-seats", JsonNode.class, new Seats(store));
        Joining joining = service.joining(settings.participant());
        Client client =
                Client.builder(settings.coordinators()).tokenFile(settings.tokenFile()).build();
        store.join(new JoinedCalls(store, joining, client, sender), service);
        service.startRecovery();
        migrate(store.pool);
        service.start();

        HttpServer server =
                HttpServer.create(new InetSocketAddress("127.0.0.1", settings.port()), 0);
        server.setExecutor(Executors.newCachedThreadPool());
        server.createContext("/v1/branches/", new JdkRoutes(service));
        HttpHandler routes =
                exchange -> {
                    try (exchange) {
                        Reply reply =
                                store.serve(
                                        service,
                                        exchange.getRequestURI().getPath(),
                                        exchange.getRequestURI().getRawQuery(),
                                        exchange.getRequestBody());
                        byte[] body = reply.body().getBytes(StandardCharsets.UTF_8);
                        exchange.getResponseHeaders().set("Content-Type", "application/json");
                        exchange.getResponseHeaders().set("X-Scene", "yes");
                        exchange.sendResponseHeaders(reply.status(), body.length);
                        exchange.getResponseBody().write(body);
                    }
                };
        Endpoints endpoints =
                joining.endpoints("/joined", "/handler")
                        .withRequired("/required")
                        .withIsolation(Isolation.SERIALIZABLE, "/serializable")
                        .withIndependent(settings.independentEndpoints());
        server.createContext("/", new JoiningHandler(endpoints, routes));
        var filters =
                server.createContext("/handler", new JoiningHandler(endpoints, routes))
                        .getFilters();
        filters.add(JoiningHandler.outermost(endpoints));
        filters.add(
                Filter.beforeHandler(
                        "loads and audits",
                        exchange -> store.filter(exchange.getRequestHeaders()::getFirst)));
        server.start();
    }
}
