package concordat;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import concordat.internal.participant.Route;
import concordat.internal.shared.Json;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.core.JdbcTemplate;

import store.Databases;
import store.NeedsDatabase;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;

/** Which callers a service obeys. The routes come from the table by which it dispatches. */
@NeedsDatabase
class SecretsTest {
    /** Peers use these to end a branch without the coordinators. They show the capability. */
    private static final Set<Route> OF_PEERS = Set.of(Route.STATUS, Route.PROMISE, Route.ACCEPT);

    private static final String CAPABILITY = "4f2a";

    /** It gives "drawn-for-NAME" to each participant, asked or not. */
    private final ScriptedNode node =
            new ScriptedNode((path, body) ->
                    "{'secrets': ['drawn-for-%s']}".formatted(path.replaceAll(".*/|\\?.*", "")));

    /** What each run of a handler has seen of the secret. */
    private final List<Optional<String>> runs = new CopyOnWriteArrayList<>();

    private Participants service;

    SecretsTest() throws IOException {}

    @AfterEach
    void stop() {
        service.stop();
        node.close();
    }

    private void start(Participants.Builder options) {
        service = options.batches(true).grace(Duration.ofHours(1)).build();
        for (String name : List.of("orders", "returns")) {
            service.on(
                    name,
                    Object.class,
                    (connection, none) -> {
                        runs.add(Branch.current().header("Concordat-Secret"));
                        connection.createStatement().execute("SELECT txid_current()");
                        return null;
                    });
        }
        service.start();
    }

    private void register(Participants.Builder options) {
        start(options.coordinators(node.url()).url("http://127.0.0.1:1"));
        await().atMost(Duration.ofMinutes(1)).until(() -> service.problem().isEmpty());
    }

    private Reply call(Route route, String xid, String capability, Map<String, String> headers) {
        var body = Json.object().put("operation", route.operation()).put("epoch", 1);
        body.put("protocol", "3pc").put("participant", "orders").put("value", "aborted");
        body.putObject("ballot").put("round", 1).put("proposer", 1);
        if (!capability.isEmpty()) {
            body.put("capability", capability);
        }
        return service.serve(
                route.method(),
                "/v1/branches" + (route.isOfBranch() ? "/" + xid + "/0" : "") + route.path(),
                headers::get,
                new ByteArrayInputStream(body.toString().getBytes(StandardCharsets.UTF_8)));
    }

    private static Map<String, String> drawn(String secret) {
        return Map.of("Concordat-Secret", secret);
    }

    private static Map<String, String> bearer(String secret) {
        return Map.of("Authorization", "Bearer " + secret);
    }

    private static List<String> rows(String id) {
        String rows =
                """
                SELECT b::text FROM concordat_branch b WHERE xid ~ ? UNION ALL
                SELECT o::text FROM concordat_outcome o WHERE xid ~ ? UNION ALL
                SELECT gid FROM pg_prepared_xacts WHERE gid ~ ?\
                """;
        return new JdbcTemplate(Databases.shared()).queryForList(rows, String.class, id, id, id);
    }

    private void checkAllRoutes(Map<String, String> right, List<Map<String, String>> others) {
        String prepared = UUID.randomUUID().toString();
        List<Map<String, String>> wrong = new ArrayList<>(others);
        wrong.addAll(List.of(Map.of(), drawn(""), drawn("null"), bearer("")));
        assertThat(call(Route.PREPARE, prepared, CAPABILITY, right).body()).contains("\"yes\"");
        try {
            List<String> before = rows(prepared);
            for (Route route : Route.values()) {
                for (Map<String, String> headers : wrong) {
                    boolean isOfPeers = OF_PEERS.contains(route);
                    List<Reply> replies =
                            isOfPeers
                                    ? List.of(
                                            call(route, prepared, "", headers),
                                            call(route, prepared, "of-another-one", headers))
                                    : List.of(
                                            call(route, prepared, CAPABILITY, headers),
                                            call(route, prepared + "-new", CAPABILITY, headers));
                    assertThat(replies.stream().map(Reply::status))
                            .as(route + " with " + headers)
                            .containsOnly(isOfPeers ? 403 : 401);
                }
            }
            assertThat(rows(prepared)).isNotEmpty().isEqualTo(before);
            assertThat(runs).containsExactly(Optional.empty());
            assertThat(call(Route.FACTS, "", "", right).body())
                    .contains("\"has_secret\":true")
                    .doesNotContain("drawn-for");
            for (Route route : OF_PEERS.stream().sorted().toList()) {
                assertThat(call(route, prepared, CAPABILITY, Map.of()).status()).isEqualTo(200);
            }
        } finally {
            call(Route.ABORT, prepared, CAPABILITY, right);
        }
    }

    @Test
    void eachRouteNeedsTheDrawnSecret() {
        register(Participants.builder(new JoiningDataSource(Databases.shared())));
        checkAllRoutes(
                drawn("drawn-for-returns"),
                List.of(
                        drawn("drawn-for-order"),
                        drawn("drawn-for-stock"),
                        bearer("drawn-for-orders")));
        assertThat(node.bodies("/orders").get(0).path("wants_secret").booleanValue()).isTrue();
    }

    @Test
    void withASecretFileEachRouteNeedsItsSecret() {
        register(Databases.withSecret(new JoiningDataSource(Databases.shared())));
        checkAllRoutes(
                bearer(Databases.SECRET),
                List.of(
                        bearer(Databases.SECRET.substring(1)),
                        bearer("of-another-service"),
                        drawn(Databases.SECRET),
                        drawn("drawn-for-orders")));
        assertThat(node.bodies("/orders").get(0).has("wants_secret")).isFalse();
    }

    @Test
    void aServiceThatDoesNotRegisterNeedsASecretFile() {
        try (Participants consumer = Participants.builder(Databases.shared()).build()) {
            consumer.start();
            assertThat(consumer.problem()).isEmpty();
        }
        start(
                Participants.builder(new JoiningDataSource(Databases.shared()))
                        .coordinators(node.url()));
        assertThat(service.problem().orElseThrow())
                .contains("does not register itself, so it needs secret-file");
        String xid = UUID.randomUUID().toString();
        assertThat(call(Route.COMMIT_ONE_PHASE, xid, "", Map.of()).status()).isEqualTo(503);
        assertThat(runs).isEmpty();
        new Rehearsal(service).step("orders", 1);
        assertThat(runs).hasSize(1);
    }
}
