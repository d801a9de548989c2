package concordat.internal.recovery;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;

import concordat.internal.shared.Requests;
import concordat.internal.shared.Token;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;

/** When a replica leaves the registration alone. ReplicasTest has a real node. */
class TakeoverTest {
    private static final String OWN = "http://stock-2:8080";

    private final AtomicInteger registrations = new AtomicInteger();
    private HttpServer server;
    private String node;
    private volatile String known;
    private volatile int readStatus = 200;

    /** The server is the node, and below /living and /dead two other replicas. */
    @BeforeEach
    void listen() throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        node = "http://127.0.0.1:" + server.getAddress().getPort();
        server.createContext("/dead", exchange -> exchange.close());
        server.createContext(
                "/",
                exchange -> {
                    try (exchange) {
                        boolean isPut = exchange.getRequestMethod().equals("PUT");
                        registrations.addAndGet(isPut ? 1 : 0);
                        exchange.sendResponseHeaders(isPut ? 200 : readStatus, 0);
                        exchange.getResponseBody().write(known.getBytes(StandardCharsets.UTF_8));
                    }
                });
        server.start();
    }

    @AfterEach
    void stop() {
        server.stop(0);
    }

    private boolean takesOver(String url, String registered, String health) {
        known =
                "{\"base_url\": \"%s\", \"health\": {\"state\": \"%s\"}}"
                        .formatted(node + registered, health);
        Requests requests = new Requests(new Token(null, null), null);
        var settings =
                new Recovery.Settings(requests, List.of(), List.of(), url, OWN, Duration.ZERO);
        Registration registration = new Registration("stock", List.of(node), settings);
        registration.attempt((host, request) -> request.get(), Map.of());
        registrations.set(0);
        registration.replaceSilentReplica((host, request) -> request.get(), Map.of());
        return registrations.get() > 0;
    }

    @Test
    void onlyAReplicaThatIsGoneIsReplaced() {
        assertThat(takesOver(OWN, "/dead", "silent")).isTrue();
        assertThat(takesOver(OWN, "/living", "silent")).isFalse();
        assertThat(takesOver(OWN, "/dead", "ok")).isFalse();
    }

    @Test
    void aServiceWithABalancerNeverTakesOver() {
        assertThat(takesOver("http://stock", "/dead", "silent")).isFalse();
    }

    @Test
    void aTokenThatCannotReadLearnsTheRemedy() {
        readStatus = 403;
        assertThatThrownBy(() -> takesOver(OWN, "/dead", "silent"))
                .hasMessageContaining("the role client");
    }
}
