package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;

import concordat.Aborted;
import concordat.Client;
import concordat.Committed;
import concordat.NotBegun;
import concordat.OutcomeUnknown;
import concordat.Submission;

import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceState;
import io.opentelemetry.context.Context;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import java.io.IOException;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;

/** What the client vectors do not cover. */
class ClientTest {
    private static final String BUSY =
            "503 {\"effect\": \"none\", \"retryable\": true, \"detail\": \"busy\"}";
    private static final String LOST = "the connection closes without an answer";
    private static final String UNDECIDED = "202 {\"state\": \"preparing\"}";
    private static final String DONE =
            "200 {\"state\": \"committed\", \"outcome\": \"committed\", \"branches\": [{\"step\": "
                    + "\"hotel\", \"result\": {\"number\": \"H-9\"}}, {\"step\": \"pay\"}]}";
    private static final String DEADLOCK =
            "200 {\"outcome\": \"aborted\", \"conflict\": true, \"detail\": \"orders: "
                    + "retryable: SQLSTATE 40P01: deadlock detected\"}";

    private final List<String> sent = Collections.synchronizedList(new ArrayList<>());
    private final Deque<String> answers = new ArrayDeque<>(); // the last one stays
    private HttpServer coordinator;
    private String url;
    private volatile String traceparent;

    @BeforeEach
    void serve() throws IOException {
        coordinator =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        coordinator.createContext(
                "/",
                exchange -> {
                    try (exchange) {
                        sent.add(
                                exchange.getRequestURI()
                                        + " "
                                        + new String(
                                                exchange.getRequestBody().readAllBytes(),
                                                StandardCharsets.UTF_8));
                        traceparent = exchange.getRequestHeaders().getFirst("traceparent");
                        String answer = answers.size() > 1 ? answers.pop() : answers.peek();
                        if (answer.equals(LOST)) {
                            return;
                        }
                        byte[] body = answer.substring(4).getBytes(StandardCharsets.UTF_8);
                        exchange.sendResponseHeaders(
                                Integer.parseInt(answer.substring(0, 3)), body.length);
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

    @Test
    void itStaysWithTheNodeThatAnswers() {
        answers.addAll(List.of(BUSY, UNDECIDED, DONE));
        Client client = new Client(url + "/a", url + "/b");
        client.submit("x", order());
        client.submit("y", order());
        assertThat(sent)
                .map(request -> request.split(" ")[0])
                .containsExactly(
                        "/a/v1/transactions/x",
                        "/b/v1/transactions/x",
                        "/b/v1/transactions/x",
                        "/b/v1/transactions/y");
    }

    @Test
    void amountsKeepTheirDigits() {
        Committed done =
                submit(
                        new Submission().step("pay", "bank", new BigDecimal("100.00")),
                        "200 {\"state\": \"committed\", \"outcome\": \"committed\", \"branches\": "
                                + "[{\"step\": \"pay\", \"result\": 12345678901234567.890}]}");
        assertThat(sent.get(0)).contains("\"payload\":100.00");
        assertThat(done.results()).hasToString("{pay=12345678901234567.890}");
    }

    /** The timeout of the JDK's client ends with the headers. */
    @Test
    @Timeout(300)
    void aBodyThatNeverComesEndsAtTheDeadline() {
        HttpHandler withoutBody =
                exchange -> {
                    exchange.sendResponseHeaders(200, 100);
                    exchange.getResponseBody().flush();
                };
        assertThat(failureAtDeadline(withoutBody, 1)).isInstanceOf(OutcomeUnknown.class);
    }

    /** The deadline cuts the last request off while a healthy node waits for the decision. */
    @Test
    @Timeout(300)
    void theDeadlineDoesNotBlameANodeThatAnswers() {
        HttpHandler undecided =
                exchange -> {
                    try (exchange) {
                        exchange.sendResponseHeaders(202, 0);
                        exchange.getResponseBody()
                                .write(UNDECIDED.substring(4).getBytes(StandardCharsets.UTF_8));
                    }
                };
        assertThat(failureAtDeadline(undecided, 2))
                .isInstanceOf(OutcomeUnknown.class)
                .hasMessageEndingWith("undecided");
    }

    /**
     * Submits to a node that handles only the first request. It submits again if the deadline has
     * ended before the node got that many requests, which happens on a busy machine.
     */
    private Throwable failureAtDeadline(HttpHandler first, int requests) {
        for (int run = 0; run < 20; run++) {
            AtomicInteger arrived = new AtomicInteger();
            coordinator.createContext(
                    "/" + run + "/",
                    exchange -> {
                        if (arrived.incrementAndGet() == 1) {
                            first.handle(exchange);
                        }
                    });
            Client client = Client.builder(url + "/" + run).deadline(Duration.ofSeconds(4)).build();
            Throwable failure = catchThrowable(() -> client.submit("x", order()));
            if (arrived.get() >= requests) {
                return failure;
            }
        }
        throw new AssertionError("the node never got " + requests + " requests");
    }

    @Test
    void aFutureHasTheResultOrTheException() {
        answers.addAll(List.of(UNDECIDED, DONE, DEADLOCK));
        Client client = new Client(url);
        assertThat(Features.book(client, "x").join()).isEqualTo(new Features.Booking("H-9"));
        assertThat(sent.get(0))
                .contains(
                        "\"protocol\":\"saga\"", "\"compensation\":{}", "\"timeout\":\"60000ms\"");
        assertThat(client.submitAsync("y", order()).handle((done, thrown) -> thrown).join())
                .isInstanceOf(Aborted.class);
    }

    @Test
    void aResultIsUndecidedAfterBegun() {
        Committed begun = submit(order().lock("till").waitFor("begun"), UNDECIDED);
        assertThat(List.of(begun.decided(), begun.completed())).containsOnly(false);
        assertThat(sent).singleElement().asString().contains("\"locks\":[{\"name\":\"till\"}]");
    }

    /** The file `hosts` beside the tests resolves the name. */
    @Test
    void aHostNameMayHaveAnUnderscore() {
        answers.addAll(List.of(BUSY, DONE));
        assertThat(
                        new Client(url.replace("127.0.0.1", "concordat_node_1"))
                                .submit("x", order())
                                .completed())
                .isTrue();
        assertThat(sent.get(1)).contains("A-1");
    }

    @ParameterizedTest
    @ValueSource(strings = {"127.0.0.1", "concordat_node_1"})
    void aLostAnswerLeavesTheOutcomeUnknown(String host) {
        answers.addAll(List.of(BUSY, LOST, BUSY, "403 {\"effect\": \"none\"}"));
        Client client = new Client(url.replace("127.0.0.1", host));
        assertThat(catchThrowable(() -> client.submit("x", order())))
                .isInstanceOf(OutcomeUnknown.class);
    }

    @ParameterizedTest
    @ValueSource(strings = {"127.0.0.1", "concordat_node_1"})
    void aRejectedTokenBeginsNothing(String host) {
        answers.add("401 {\"effect\": \"none\"}");
        Client client = new Client(url.replace("127.0.0.1", host));
        assertThat(catchThrowable(() -> client.submit("x", order()))).isInstanceOf(NotBegun.class);
    }

    @Test
    void itSendsTheActiveSpan() {
        answers.addAll(List.of(BUSY, DONE));
        Span span =
                Span.wrap(
                        SpanContext.create(
                                "1".repeat(32),
                                "2".repeat(16),
                                TraceFlags.getSampled(),
                                TraceState.getDefault()));
        Context.root()
                .with(span)
                .wrap(() -> {
                    new Client(url).submit("x", order());
                })
                .run();
        assertThat(traceparent).isEqualTo("00-" + "1".repeat(32) + "-" + "2".repeat(16) + "-01");
    }
}
