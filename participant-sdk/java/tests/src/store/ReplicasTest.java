package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;

import concordat.ConcordatSchema;
import concordat.DevNode;
import concordat.Participants;
import concordat.Submission;
import concordat.http.JdkRoutes;
import concordat.internal.shared.Json;
import concordat.spring.JoiningAutoConfiguration;
import concordat.spring.ParticipantsAutoConfiguration;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;

/** Replicas without a load balancer, with the properties of the migration guide. */
@SuppressWarnings("try") // the test kills a replica by closing it
@NeedsDatabase
@NeedsNode
class ReplicasTest {
    private final PGSimpleDataSource database = Databases.empty();
    private final JdbcTemplate sql = new JdbcTemplate(database);
    private final HttpClient http =
            HttpClient.newBuilder().proxy(HttpClient.Builder.NO_PROXY).build();

    @TempDir private Path folder;

    private final class Replica implements AutoCloseable {
        final HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        final String url = "http://127.0.0.1:" + server.getAddress().getPort();
        final AnnotationConfigApplicationContext beans = new AnnotationConfigApplicationContext();
        final Participants service;

        Replica(DevNode node, String name) throws Exception {
            String guide = Files.readString(Path.of("docs/guides/migrating.md"));
            String properties = guide.split("```properties\n")[1].split("```")[0];
            TestPropertyValues.of(properties.lines())
                    .and(
                            "spring.application.name=order",
                            "spring.cloud.client.ip-address=127.0.0.1",
                            "server.port=" + server.getAddress().getPort(),
                            "spring.datasource.url=" + database.getUrl(),
                            "spring.datasource.username=" + database.getUser(),
                            "spring.datasource.hikari.minimum-idle=0",
                            "concordat.coordinators=" + node.url(),
                            "concordat.secret-file=" + secretOf(name),
                            "concordat.grace=1h",
                            "concordat.stop-timeout=0s")
                    .applyTo(beans);
            beans.register(
                    DataSourceAutoConfiguration.class,
                    DataSourceTransactionManagerAutoConfiguration.class,
                    ParticipantsAutoConfiguration.class,
                    JoiningAutoConfiguration.class);
            beans.refresh();
            service = beans.getBean(Participants.class);
            server.setExecutor(Executors.newCachedThreadPool());
            server.createContext("/v1/branches/", new JdkRoutes(service));
            server.start();
        }

        @Override
        public void close() {
            server.stop(0);
            beans.close();
        }
    }

    private Path secretOf(String name) throws IOException, InterruptedException {
        Path file = folder.resolve(name);
        if (!Files.exists(file)) {
            String program =
                    Path.of(System.getenv("CONCORDATD")).resolveSibling("concordat").toString();
            String group = "--group-secret-file=" + folder.resolve("group");
            new ProcessBuilder(program, "participant", "secret", name, group)
                    .redirectOutput(file.toFile())
                    .start()
                    .waitFor();
        }
        return file;
    }

    private JsonNode send(DevNode node, String method, String path, String body) throws Exception {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create(node.url() + "/v1/" + path))
                        .header("Content-Type", "application/json")
                        .method(method, HttpRequest.BodyPublishers.ofString(body))
                        .build();
        return Json.parse(http.send(request, BodyHandlers.ofString()).body());
    }

    private String urlOf(DevNode node, String name) throws Exception {
        return send(node, "GET", "participants/" + name, "").path("base_url").asText();
    }

    private static void until(Callable<Boolean> condition) {
        await().atMost(Duration.ofSeconds(60)).until(condition);
    }

    private void serveStock(Replica replica) {
        replica.service.on(
                "stock",
                Object.class,
                (connection, none) -> {
                    Databases.execute(connection, "INSERT INTO note VALUES ('taken')");
                    return null;
                });
        replica.service.start();
        until(() -> replica.service.problem().isEmpty());
    }

    @Test
    void anotherReplicaEndsTheBranchOfTheRegisteredOne() throws Exception {
        ConcordatSchema.apply(database);
        sql.execute("CREATE TABLE note (id text)");
        Path secret = Files.writeString(folder.resolve("group"), "a secret of the group");
        CompletableFuture<Void> isKilled = new CompletableFuture<>();
        try (DevNode node =
                        DevNode.builder()
                                .setting("participants.secret_file", secret.toString())
                                .setting("node.level", "6")
                                // The gate must not keep the other branch from being prepared.
                                .setting("transactions.prepare_in_order", "false")
                                .start();
                Replica gate = new Replica(node, "gate");
                Replica survivor = new Replica(node, "stock");
                Replica victim = new Replica(node, "stock")) {
            assertThat(victim.beans.getBean(HikariDataSource.class).getTransactionIsolation())
                    .isEqualTo("TRANSACTION_READ_COMMITTED");
            gate.service.on("gate", Object.class, (connection, none) -> isKilled.get());
            serveStock(victim); // the address stays with the first replica while that answers
            serveStock(survivor);
            assertThat(urlOf(node, "stock")).isEqualTo(victim.url);
            until(() -> urlOf(node, "gate").equals(gate.url));
            String patient = "{\"base_url\": \"%s\", \"call_timeout\": \"42s\"}";
            send(node, "PUT", "participants/stock", patient.formatted(victim.url));
            Submission both = new Submission().branch("stock", 1).branch("gate", 1);
            node.client().start("order-1", both.timeout(Duration.ofMinutes(1)));
            until(() -> hasVoted(node));
            victim.close();
            isKilled.complete(null);
            until(() -> node.client().status("order-1").orElseThrow().completed());
            assertThat(sql.queryForList("SELECT id FROM note", String.class))
                    .containsExactly("taken");
            JsonNode stock = send(node, "GET", "participants/stock", "");
            assertThat(stock.path("base_url").asText()).isEqualTo(survivor.url);
            assertThat(stock.path("call_timeout").asText()).isEqualTo("42s");
        }
    }

    private boolean hasVoted(DevNode node) throws Exception {
        JsonNode stock = send(node, "GET", "participants/stock?health=true", "");
        return stock.at("/health/state").asText().equals("ok");
    }
}
