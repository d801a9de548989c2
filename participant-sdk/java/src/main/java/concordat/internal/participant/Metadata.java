package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Refused;
import concordat.TryLater;
import concordat.internal.shared.Call;
import concordat.internal.shared.Log;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** The keys of metadata that a service declares, and the settings that get their values. */
public record Metadata(List<String> keys, Map<String, String> settings) {
    public Metadata {
        keys =
                Stream.concat(keys.stream(), settings.values().stream())
                        .distinct()
                        .sorted()
                        .toList();
    }

    /** Puts into a test's call what a node would. No request can have a POJO, and so a role. */
    public void rehearse(ObjectNode body, Map<String, String> values, String role) {
        keys.forEach(key -> body.withObjectProperty("metadata").put(key, values.get(key)));
        if (role != null) {
            body.putPOJO("role", role);
        }
    }

    /** Returns the request for a later call if this one lacks a key altogether. */
    Optional<TryLater> lack(Call call) {
        return keys.stream()
                .filter(key -> !call.body().path("metadata").has(key))
                .findFirst()
                .map(key ->
                        new TryLater(
                                Duration.ofSeconds(1),
                                "the call lacks the metadata key %s: let the service register, or run: concordat participant set %s --metadata-keys %s"
                                        .formatted(
                                                key, call.participant(), String.join(",", keys))));
    }

    /** Gives a confirm or a release what its reserve had. The call only fills the gaps. */
    void restore(Call call, JsonNode claim) {
        for (String member : List.of("metadata", "headers")) {
            if (claim.get(member) instanceof ObjectNode stored) {
                call.body().withObjectProperty(member).setAll(stored);
            }
        }
    }

    /** Makes the settings for the open transaction. Only a release may lack a value. */
    void apply(Connection connection, Call call) throws SQLException {
        JsonNode given = call.body().path("metadata");
        for (String key : keys) {
            if (settings.containsValue(key)
                    ? given.path(key).asText("").isEmpty()
                    : !given.has(key)) {
                if (!call.operation().equals("abort")) { // a confirm is then repeated
                    throw new Refused("the transaction needs a value for the metadata " + key);
                }
                Log.LOG.log(Level.WARNING, call.key() + " is released without the metadata " + key);
            }
        }
        List<String> values = new ArrayList<>();
        settings.forEach((setting, key) -> {
            if (!given.path(key).asText("").isEmpty()) {
                Collections.addAll(values, setting, given.path(key).asText());
            }
        });
        if (call.body().path("role").isPojo()) {
            Collections.addAll(values, "role", call.body().path("role").asText());
        }
        if (!values.isEmpty()) {
            var calls = Collections.nCopies(values.size() / 2, "pg_catalog.set_config(?, ?, true)");
            Database.query(connection, "SELECT " + String.join(", ", calls), values.toArray());
        }
    }
}
