package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import concordat.Aborted;
import concordat.Client;
import concordat.Committed;
import concordat.NotBegun;
import concordat.OutcomeUnknown;
import concordat.Submission;
import java.io.IOException;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What a program that starts transactions hears, whatever the coordinators answer. */
class ClientTest {
    private static final String BUSY = "503 {\"effect\": \"none\", \"retryable\": true, \"detail\": \"busy\"}";
    private static final String LOST = "504 {\"effect\": \"unknown\", \"retryable\": true, \"detail\": \"the leader is gone\"}";
    private static final String WRONG = "400 {\"effect\": \"none\", \"retryable\": false, \"detail\": \"no such participant\"}";
    private static final String UNDECIDED = "202 {\"state\": \"preparing\"}";
    private static final String DONE = "200 {\"outcome\": \"committed\", \"branches\": [{\"step\": \"hotel\", \"result\": {\"booking\": 7}}, {\"step\": \"pay\"}]}";
    private static final String DEADLOCK = "200 {\"outcome\": \"aborted\", \"conflict\": true, \"detail\": \"orders: retryable: SQLSTATE 40P01: deadlock detected\"}";

    private final List<String> sent = Collections.synchronizedList(new ArrayList<>());
    private final Deque<String> answers = new ArrayDeque<>(); // the last one stays
    private HttpServer coordinator;
    private String url;

    @BeforeEach
    void serve() throws IOException {
        coordinator = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        coordinator.createContext("/", exchange -> {
            try (exchange) {
                sent.add(exchange.getRequestURI() + " " + new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8));
                String answer = answers.size() > 1 ? answers.pop() : answers.peek();
                byte[] body = answer.substring(4).getBytes(StandardCharsets.UTF_8);
                exchange.sendResponseHeaders(Integer.parseInt(answer.substring(0, 3)), body.length);
                exchange.getResponseBody().write(body);
            }
        });
        coordinator.start();
        url = "http://127.0.0.1:" + coordinator.getAddress().getPort();
    }

    @AfterEach
    void stop() {
        coordinator.stop(0);
    }

    private Committed submit(Submission what, String... told) {
        answers.addAll(List.of(told));
        return Client.builder(url).deadline(Duration.ofSeconds(20)).build().submit("x", what);
    }

    private static Submission order() {
        return new Submission().branch("orders", Map.of("order", "A-1"));
    }

    /** To the next coordinator, and with the same submission. */
    @Test
    void itGoesOnUntilThereIsAnOutcome() throws IOException {
        answers.addAll(List.of(BUSY, UNDECIDED, LOST, DONE));
        Submission trip = new Submission().step("hotel", "hotels", Map.of("city", "Rome")).lock("till").timeout(Duration.ofMinutes(1));
        try (Socket silent = nobody()) {
            Committed done = new Client("http://127.0.0.1:" + silent.getLocalPort(), url).submit("x", trip);
            assertThat(done.results()).hasToString("{hotel={\"booking\":7}}");
        }
        assertThat(sent).hasSize(4).allMatch(sent.get(0)::equals);
        assertThat(sent.get(0)).startsWith("/v1/transactions/x {\"protocol\":\"saga\",\"steps\":[{").contains("\"name\":\"hotel\"", "\"compensation\":{}",
                "\"locks\":[{\"name\":\"till\"}]", "\"timeout\":\"60000ms\"");
    }

    /** An address where nothing listens, and nothing will. */
    private static Socket nobody() throws IOException {
        Socket bound = new Socket();
        bound.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        return bound;
    }

    @Test
    void nothingWasBegunWhereNobodyListens() throws IOException {
        try (Socket silent = nobody()) {
            Client client = Client.builder("http://127.0.0.1:" + silent.getLocalPort()).deadline(Duration.ofSeconds(6)).build();
            assertThatThrownBy(() -> client.submit("x", order())).isInstanceOf(NotBegun.class).hasMessageContaining("no connection");
        }
    }

    @Test
    void itStaysWithTheNodeThatAnswers() {
        answers.addAll(List.of(BUSY, UNDECIDED, DONE));
        Client client = new Client(url + "/a", url + "/b");
        client.submit("x", order());
        client.submit("y", order());
        assertThat(sent).map(request -> request.split(" ")[0])
                .containsExactly("/a/v1/transactions/x", "/b/v1/transactions/x", "/b/v1/transactions/x", "/b/v1/transactions/y");
    }

    @Test
    void anXidDoesNotBecomeAnotherOneInTheUrl() {
        answers.add(DONE);
        assertThatThrownBy(() -> new Client(url).submit("order#1", order())).isInstanceOf(NotBegun.class).hasMessageContaining("does not match");
        assertThat(sent).isEmpty();
    }

    @Test
    void amountsKeepTheirDigits() {
        Committed done = submit(new Submission().step("pay", "bank", new BigDecimal("100.00")),
                "200 {\"outcome\": \"committed\", \"branches\": [{\"step\": \"pay\", \"result\": 12345678901234567.890}]}");
        assertThat(sent.get(0)).contains("\"payload\":100.00");
        assertThat(done.results()).hasToString("{pay=12345678901234567.890}");
    }

    /** The timeout of the JDK's client ends with the headers. */
    @Test
    @Timeout(100)
    void aBodyThatNeverComesEndsAtTheDeadline() {
        coordinator.createContext("/stalls/", exchange -> {
            exchange.sendResponseHeaders(200, 100);
            exchange.getResponseBody().flush();
        });
        Client client = Client.builder(url + "/stalls").deadline(Duration.ofSeconds(4)).build();
        assertThatThrownBy(() -> client.submit("x", order())).isInstanceOf(OutcomeUnknown.class);
    }

    @Test
    void anAbortIsAnException() {
        assertThatThrownBy(() -> submit(order(), DEADLOCK)).isInstanceOfSatisfying(Aborted.class, aborted -> assertThat(aborted.isConflict()).isTrue());
    }

    @Test
    void noOtherTextIsTakenForAConflict() {
        Map<String, Boolean> cases = Map.of(
                "'participant_refused', 'detail': 'p: locked', 'conflict': true", true,
                "'participant_refused', 'detail': 'p: retryable: x', 'conflict': false", false,
                "'participant_refused', 'detail': 'p: retryable: x'", true,
                "'participant_refused', 'detail': 'p: declined, not retryable: stolen card'", false,
                "'participant_refused', 'detail': 'p: the bank says: retryable: x'", false,
                "'participant_refused', 'detail': 'p'", false,
                "'operator_aborted', 'detail': 'ticket 7: retryable: x'", false);
        cases.forEach((members, isConflict) -> {
            answers.clear();
            String answer = ("200 {'outcome': 'aborted', 'reason': " + members + "}").replace('\'', '"');
            assertThatThrownBy(() -> submit(order(), answer)).isInstanceOfSatisfying(
                    Aborted.class, aborted -> assertThat(aborted.isConflict()).as(members).isEqualTo(isConflict));
        });
    }

    @Test
    void itSaysWhetherSomethingMayHaveBegun() {
        assertThatThrownBy(() -> submit(order(), WRONG)).isInstanceOf(NotBegun.class).hasMessage("no such participant");
        answers.clear();
        assertThatThrownBy(() -> submit(order(), LOST, WRONG)).isInstanceOf(OutcomeUnknown.class);
        answers.clear();
        assertThatThrownBy(() -> submit(order(), "500 {}", WRONG)).isInstanceOf(OutcomeUnknown.class);
    }
}
