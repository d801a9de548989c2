package concordat;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.locks.Lease;
import concordat.internal.shared.DefaultCodec;
import concordat.internal.shared.Json;

import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** Plays the vectors that all libraries share to the lease, with a clock of its own. */
class LeaseTest {
    private final Set<String> frees = new TreeSet<>();
    private final Set<String> cancels = new TreeSet<>();
    private long now;
    private Lease.Renewal renewal;
    private boolean isAccepted;

    private static JsonNode vectors() throws IOException {
        return Json.parse(Files.readString(Path.of("participant-sdk/contract/lease-vectors.json")));
    }

    @Test
    void anAttemptFitsTheTtl() throws IOException {
        assertThat(vectors().path("attempts"))
                .isNotEmpty()
                .allSatisfy(one ->
                        assertThat(open(one).attempt()).isEqualTo(one.path("timeout").asLong()));
    }

    @Test
    void eachCaseHolds() throws IOException {
        assertThat(vectors().path("cases")).isNotEmpty().allSatisfy(this::play);
    }

    private Lease open(JsonNode vector) {
        return new Lease(vector.path("ttl").asLong(), () -> now, frees::add);
    }

    private void play(JsonNode vector) {
        Lease lease = open(vector);
        Set<String> claims = new TreeSet<>(vector.findValuesAsText("claim"));
        for (JsonNode event : vector.path("events")) {
            frees.clear();
            cancels.clear();
            perform(lease, event);
            Map<String, Object> seen =
                    Map.of(
                            "left",
                            lease.left(),
                            "pause",
                            lease.pause(),
                            "held",
                            claims.stream().filter(lease::isHeld).toList(),
                            "accepted",
                            isAccepted,
                            "frees",
                            frees,
                            "cancels",
                            cancels);
            seen.forEach((name, value) -> {
                if (event.has(name)) {
                    assertThat(DefaultCodec.INSTANCE.write(value))
                            .as("%s of %s", name, event)
                            .isEqualTo(event.path(name).toString());
                }
            });
        }
    }

    private void perform(Lease lease, JsonNode event) {
        long at = event.path("at").asLong();
        String claim = event.path("claim").asText();
        now = at;
        switch (event.path("do").asText()) {
            case "ask" -> lease.request(claim);
            case "grant" -> isAccepted = lease.grant(claim, () -> cancels.add(claim));
            case "release" -> lease.release(claim);
            case "renew" -> renewal = lease.renew(() -> now - at);
            case "renewed" ->
                    lease.renewed(
                            renewal,
                            Set.of(Json.MAPPER.convertValue(event.path("claims"), String[].class)));
            case "end" -> lease.end();
            default -> assertThat(event.path("do").asText()).isEqualTo("wait");
        }
    }
}
