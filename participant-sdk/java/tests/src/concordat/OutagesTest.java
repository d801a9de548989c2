package concordat;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.events.Outages;
import concordat.internal.shared.Json;

import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** The consumer and Spring's listeners both ask Outages whether a record waits. */
class OutagesTest {
    @Test
    void eachCallFollowsTheTableOfAnswers() throws IOException {
        Path file = Path.of("participant-sdk/contract/event-vectors.json");
        JsonNode answers = Json.parse(Files.readString(file)).get("answers");
        assertThat(answers).isNotEmpty();
        for (JsonNode answer : answers) {
            String problem =
                    ((ObjectNode) answer).remove(List.of("why")).put("effect", "none").toString();
            try (var node =
                    new ScriptedNode((path, body) ->
                            path.endsWith("/open") ? "{'state': 'active'}" : problem)) {
                check(node, answer);
            }
        }
    }

    private static void check(ScriptedNode node, JsonNode answer) {
        int status = answer.get("status").asInt();
        boolean isRepeated = status >= 500 || status == 408 || status == 429;
        Client client =
                node.builder().deadline(Duration.ofMillis(isRepeated ? 20 : 60_000)).build();
        try (Locks locks = client.locks("shop").build()) {
            List<ThrowingCallable> calls =
                    List.of(
                            () -> client.submit("x", new Submission().branch("orders", 1)),
                            () -> client.saga("x", saga -> 1),
                            () ->
                                    client.saga(
                                            "open",
                                            saga ->
                                                    saga.step(
                                                            "orders",
                                                            1,
                                                            Compensation.SAME_PAYLOAD,
                                                            Integer.class)),
                            () -> client.joining("shop").transaction("buy", none -> 1),
                            () -> client.cut(CutOptions.of().withAttempts(1), cut -> 1),
                            () -> locks.holders("till"));
            for (ThrowingCallable call : calls) {
                assertThatThrownBy(call)
                        .as("%s", answer)
                        .matches(thrown ->
                                Outages.isOutage(thrown)
                                        == (answer.get("waits").asBoolean()
                                                || thrown instanceof OutcomeUnknown));
            }
        }
    }
}
