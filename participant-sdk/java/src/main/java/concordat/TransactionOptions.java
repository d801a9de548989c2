package concordat;

import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.shared.Json;

import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;

/**
 * The options of a joined transaction, or of a saga as a function.
 *
 * @param timeout the time until the coordinators abort it, or null for their default
 * @param metadata texts by which operators find it
 */
public record TransactionOptions(Duration timeout, Map<String, String> metadata) {
    /** The coordinators' timeout, and no metadata. */
    public static final TransactionOptions DEFAULT = new TransactionOptions(null, Map.of());

    /** Copies the metadata. */
    public TransactionOptions {
        metadata = Map.copyOf(metadata);
    }

    /** Returns options with this timeout. */
    public static TransactionOptions ofTimeout(Duration timeout) {
        return new TransactionOptions(timeout, Map.of());
    }

    /** Returns a copy with this metadata. */
    public TransactionOptions withMetadata(Map<String, String> texts) {
        return new TransactionOptions(timeout, texts);
    }

    /** Returns the body that opens an interactive saga. Each process writes the same one. */
    ObjectNode opening() {
        ObjectNode body = Json.object().put("protocol", "saga").put("mode", "interactive");
        if (timeout != null) {
            body.put("timeout", timeout.toMillis() + "ms");
        }
        if (!metadata.isEmpty()) {
            new TreeMap<>(metadata).forEach(body.putObject("metadata")::put);
        }
        return body;
    }
}
