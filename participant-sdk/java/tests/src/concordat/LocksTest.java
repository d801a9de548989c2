package concordat;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.internal.shared.Json;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** What locks do in Java beyond the shared scenes. */
class LocksTest {
    private static final Duration WAIT = Duration.ofMinutes(1);

    private final List<Long> sent = new ArrayList<>();
    private final ArrayNode claims = Json.array();
    private final ScriptedNode node;
    private final Locks locks;

    LocksTest() throws IOException {
        node = new ScriptedNode(this::answer);
        Client client = node.client();
        Locks locks = client.locks("billing-2").ttl(Duration.ofSeconds(60)).build();
        this.locks = locks;
    }

    private String answer(String path, JsonNode body) {
        if (path.equals("/v1/locks")) {
            claims.add(body);
            return "{'state': 'held', 'locks': [{'name': %s, 'token': 7}]}"
                    .formatted(body.at("/locks/0/name"));
        } else if (path.equals("/v1/locks/a%2Fb")) {
            return "{'token': 7, 'version': 'v', 'holders': [{'owner': 'x', 'metadata': {'at': 'y'}}]}";
        }
        return path.endsWith("?unless_version=v")
                ? "{'token': 0}"
                : "{'session': 's', 'claims': " + claims + "}";
    }

    @AfterEach
    void stop() {
        locks.close();
        node.close();
    }

    private void sendInvoices(long token) {
        sent.add(token);
    }

    @Test
    void aNestedHoldNamesTheOuterOneUnlessTheyOverlap() throws InterruptedException {
        try (HeldLock lock = locks.acquire("invoices", Duration.ofSeconds(30))) {
            lock.run(held -> sendInvoices(held.token()));
        }
        HeldLock outer = locks.acquire("a", WAIT);
        locks.acquire("b", WAIT);
        locks.acquire("a", WAIT);
        assertThat(sent).containsExactly(7L);
        assertThat(node.bodies("/locks"))
                .map(one -> one.path("under").asText())
                .containsExactly("", "", outer.claim(), "");
    }

    @Test
    void aLossInterruptsOnlyTheWork() throws Exception {
        HeldLock lock = locks.acquire("a", WAIT);
        HeldLock.Work<RuntimeException> work =
                held -> {
                    locks.close();
                    assertThat(Thread.currentThread().isInterrupted()).isTrue();
                };
        assertThatThrownBy(() -> lock.run(work)).hasMessage("the lock a was lost");
        assertThat(Thread.interrupted()).isFalse();
        lock.lost().get(2, TimeUnit.MINUTES);
        assertThat(lock.timeLeft()).isZero();
        assertThatThrownBy(() -> locks.tryAcquire("a")).hasMessage("the locks are closed");
    }

    @Test
    void aFollowerSeesEachChange() throws InterruptedException {
        List<LockHolder> first = locks.holders("a/b");
        assertThat(first).containsExactly(new LockHolder("x", Map.of("at", "y"), 7, 0));
        List<List<LockHolder>> seen = new ArrayList<>();
        locks.follow(
                "a/b",
                holders -> {
                    seen.add(holders);
                    if (holders.isEmpty()) {
                        locks.close();
                    }
                });
        assertThat(seen).isEqualTo(List.of(first, List.of()));
    }
}
