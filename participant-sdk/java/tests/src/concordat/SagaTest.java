package concordat;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.shared.Requests;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** What sagas as functions do in Java beyond the shared scenes. */
class SagaTest {
    record Booking(String id) {}

    private final CountDownLatch arrived = new CountDownLatch(1);
    private final CompletableFuture<Void> released = new CompletableFuture<>();
    private final ScriptedNode node;
    private final Client client;

    SagaTest() throws IOException {
        node = new ScriptedNode(this::answer);
        client = node.client();
    }

    private String answer(String path, JsonNode body) {
        if (body.path("participant").asText().equals("slow")) {
            arrived.countDown();
            released.join();
        }
        if (path.endsWith("/steps")) {
            return body.path("participant").asText().equals("flights")
                    ? "{'phase': 'refused', 'last_error': 'retryable: locked'}"
                    : "{'phase': 'done', 'result': {'id': 'H-9'}}";
        }
        if (path.endsWith("/abort")) {
            return "{'outcome': 'aborted'}";
        }
        return path.endsWith("/commit") ? "{'outcome': 'committed'}" : "{'state': 'active'}";
    }

    @AfterEach
    void stop() {
        released.complete(null);
        node.close();
    }

    Booking trip(Saga saga) {
        Booking room = saga.step("hotels", "Rome", Compensation.SAME_PAYLOAD, Booking.class);
        try {
            saga.step("flights", room, Compensation.of("cancel"));
        } catch (Refused soldOut) {
            saga.hold("trains", room);
        }
        return room;
    }

    @Test
    void resultsHaveTypesAndCompensationsAreStated() {
        Booking room =
                client.saga(
                        "trip-17", TransactionOptions.ofTimeout(Duration.ofMinutes(5)), this::trip);
        assertThat(room.id()).isEqualTo("H-9");
        assertThat(node.bodies("/steps"))
                .map(step -> step.path("compensation").toString())
                .containsExactly("{}", "{\"payload\":\"cancel\"}", "");
        assertThat(node.bodies("/commit").get(0).path("steps")).hasToString("[\"1\",\"3\"]");
    }

    @Test
    void theOrderOfAMapDoesNotChangeAStep() {
        Object payload = List.of(new TreeMap<>(Map.of("a", 1, "b", 2)).descendingMap());
        client.saga("x", saga -> saga.step("hotels", payload, Compensation.NONE));
        assertThat(node.bodies("/steps").get(0).toString())
                .contains("[{\"a\":1,\"b\":2}]", "\"compensation\":null");
    }

    @Test
    void anInterruptOrAStepUnderWayStopsTheRun() {
        Saga.Program<Booking, Exception> interrupted =
                saga -> {
                    Thread.currentThread().interrupt();
                    return trip(saga);
                };
        assertThatThrownBy(() -> client.saga("x", interrupted)).isInstanceOf(SagaStopped.class);
        assertThat(Thread.interrupted()).isTrue();
        Saga.Program<Boolean, Exception> hasty =
                saga -> {
                    CompletableFuture.runAsync(() -> saga.hold("slow", 1), Requests.THREADS);
                    return arrived.await(2, TimeUnit.MINUTES);
                };
        assertThatThrownBy(() -> client.saga("x", hasty)).hasMessageContaining("still under way");
        assertThat(node.bodies("/commit")).isEmpty();
    }

    @Test
    void aSagaInsideJoinedWorkNeedsAnOutsideBlock() {
        client.joining("shop")
                .transaction(
                        "checkout",
                        none -> {
                            assertThatThrownBy(() -> client.saga("inner", this::trip))
                                    .isInstanceOf(NotBegun.class);
                            return TransactionContext.callOutside(
                                    () -> client.saga("intended", this::trip));
                        });
    }

    @Test
    void theSwitchesCannotBeTurnedOff() {
        Callees callees = Callees.of("stock");
        assertThat(callees.strict(true).isStrict()).isTrue();
        node.builder().requireOutside(true).build();
        List<Runnable> settings =
                List.of(
                        () -> node.builder().strict(false),
                        () -> node.builder().requireOutside(false),
                        () -> callees.strict(false),
                        () -> Participants.builder(null).strict(false));
        for (Runnable setting : settings) {
            assertThatThrownBy(setting::run)
                    .hasMessageContainingAll("cannot be turned off", "runOutside");
        }
    }

    @Test
    void strictImpliesReserveRetryXids() {
        Client strict = node.builder().strict(true).build();
        assertThatThrownBy(() -> strict.saga("trip-17.2", this::trip))
                .hasMessageContaining("is reserved");
    }

    @Test
    void theConflictOfAStepKeepsItsKind() {
        Saga.Program<JsonNode, RuntimeException> fly =
                saga -> saga.step("flights", 1, Compensation.SAME_PAYLOAD);
        assertThatThrownBy(() -> client.saga("x", fly)).matches(e -> ((Aborted) e).isConflict());
    }
}
