package concordat.internal.postgres;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.shared.Json;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * The result of concordat_catalog(). `defer` is null without deferrable constraints.
 * docs/internals/inner-transactions.md explains the members.
 */
record Catalog(List<String> settings, List<String> unclear, String defer, long readAt) {
    private static final Duration KEEP = Duration.ofSeconds(10);

    static Catalog parse(String text) {
        JsonNode members = Json.parse(text);
        return new Catalog(
                names(members.path("settings")),
                names(members.path("unclear")),
                members.path("defer").asText(null),
                System.nanoTime());
    }

    private static List<String> names(JsonNode array) {
        List<String> names = new ArrayList<>();
        array.forEach(one -> names.add(one.asText()));
        return List.copyOf(names);
    }

    boolean isOld() {
        return System.nanoTime() - readAt > KEEP.toNanos();
    }
}
