package concordat.internal.recovery;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import concordat.Reply;
import concordat.internal.participant.Secrets;
import concordat.internal.shared.Json;
import concordat.internal.shared.Requests;

import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** What a service without a secret file makes of the answers to its registration. */
class RegistrationTest {
    private static final String NO_SECRET =
            "orders has no secret from its cluster yet: start and upgrade all nodes, or set secret-file";

    private final Secrets secrets = new Secrets(null);
    private Registration registration = declaring();

    private Registration declaring(String... keys) {
        return new Registration(
                "orders",
                List.of("http://node"),
                new RecoverySettings(
                        null,
                        secrets,
                        List.of(),
                        List.of(),
                        "http://orders",
                        Duration.ZERO,
                        List.of(keys)));
    }

    /** Returns the problem after an answer, which has single quotes in place of double ones. */
    private String hear(int status, String answer) {
        var response =
                new Requests.Response(status, Json.parse(answer.replace('\'', '"')), "", true);
        Throwable logged =
                catchThrowable(() -> registration.attempt((node, request) -> response, Map.of()));
        assertThat(logged == null).isEqualTo(status == 200 && registration.problem() == null);
        return registration.problem();
    }

    private List<Integer> statuses(String... shown) throws IOException {
        List<Integer> statuses = new ArrayList<>();
        for (String secret : shown) {
            var rejection = secrets.rejection(Map.of("Concordat-Secret", secret)::get);
            statuses.add(rejection.map(Reply::status).orElse(200));
        }
        return statuses;
    }

    @Test
    void aSuccessReplacesTheSecretsAndAFailureAddsToThem() throws IOException {
        assertThat(statuses("", "a")).containsExactly(503, 503);
        hear(503, "{'secrets': ['a', '']}");
        assertThat(statuses("", "a", "b")).containsExactly(401, 200, 401);
        hear(200, "{'secrets': ['b', 'c']}");
        assertThat(statuses("a", "b", "c")).containsExactly(401, 200, 200);
        assertThat(hear(200, "{}")).isNull();
        hear(503, "{'secrets': ['d']}");
        assertThat(statuses("b", "c", "d")).containsExactly(200, 200, 200);
        for (int number = 0; number < 1000; number++) {
            hear(503, "{'secrets': ['s" + number + "']}");
        }
        assertThat(statuses("b", "s999")).containsExactly(401, 200);
    }

    @Test
    void aServiceWithMetadataKeysIsNotReadyUntilANodeHasTakenThem() {
        registration = declaring("tenant");
        assertThat(hear(0, "{}")).isNull();
        assertThat(hear(400, "{}")).contains("metadata keys", "upgrade all nodes");
        assertThat(hear(503, "{}")).contains("metadata keys");
        assertThat(hear(403, "{}")).contains("if an operator registers it, set secret-file");
        assertThat(hear(200, "{'secrets': ['a']}")).isNull();
        assertThat(hear(503, "{}")).isNull();
    }

    @Test
    void readinessSaysWhyThereIsNoSecret() {
        for (int outage : List.of(0, 408, 429, 503)) {
            assertThat(hear(outage, "{}")).isNull();
        }
        assertThat(hear(400, "{'detail': 'unknown field'}"))
                .isEqualTo(NO_SECRET + " (http://node answers 400: unknown field)");
        assertThat(hear(403, "{}")).contains("secret-file");
        assertThat(hear(200, "{}")).isEqualTo(NO_SECRET);
        assertThat(hear(403, "{}")).contains("secret-file");
        assertThat(hear(200, "{'secrets': ['a']}")).isNull();
        assertThat(hear(400, "{}")).isNull();
    }
}
