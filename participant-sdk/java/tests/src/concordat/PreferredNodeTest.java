package concordat;

import static org.assertj.core.api.Assertions.assertThat;

import concordat.internal.client.Exchange;
import concordat.internal.client.PreferredNode;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Token;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

class PreferredNodeTest {
    private static String answeringNode(Exchange exchange) {
        var message = new Exchange.Message("GET", "x", "", null, 0);
        return exchange.request(message, answer -> answer.body().has("node"))
                .body()
                .path("node")
                .asText();
    }

    @Test
    @Timeout(120)
    void aClientReturnsToItsFirstNode() throws Exception {
        AtomicInteger requests = new AtomicInteger();
        try (ScriptedNode first =
                        new ScriptedNode((path, body) ->
                                requests.getAndIncrement() == 0 ? "{}" : "{'node': 'first'}");
                ScriptedNode second = new ScriptedNode((path, body) -> "{'node': 'second'}")) {
            var group =
                    new Exchange.Group(
                            List.of(first.url(), second.url()),
                            new Requests(new Token(null, null), null),
                            Duration.ofMinutes(1),
                            new PreferredNode(Duration.ZERO),
                            Client.EXCEPTIONS);
            assertThat(answeringNode(group.exchange())).isEqualTo("second");
            Exchange slow = group.exchange();
            while (answeringNode(group.exchange()).equals("second")) {
                Thread.onSpinWait();
            }
            assertThat(first.bodies("/healthz")).isNotEmpty();
            assertThat(answeringNode(slow)).isEqualTo("second");
            assertThat(answeringNode(group.exchange())).isEqualTo("first");
        }
    }
}
