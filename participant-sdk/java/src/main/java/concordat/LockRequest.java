package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.shared.Json;

import java.util.Objects;

/**
 * A lock and the way to hold it. Each name that matches `[A-Za-z0-9._:/-]{1,128}` is a lock.
 * Immutable.
 */
public final class LockRequest {
    private final ObjectNode members;

    private LockRequest(String name, ObjectNode mode) {
        members = mode.put("name", Objects.requireNonNull(name));
    }

    /** Asks to be the only holder. */
    public static LockRequest exclusive(String name) {
        return new LockRequest(name, Json.object().put("mode", "exclusive"));
    }

    /** Asks to share the lock with other readers. */
    public static LockRequest shared(String name) {
        return new LockRequest(name, Json.object().put("mode", "shared"));
    }

    /**
     * Asks for one of at most 1,000 slots. If holders name different numbers, the lowest counts.
     */
    public static LockRequest slots(String name, int number) {
        return new LockRequest(name, Json.object().put("slots", number));
    }

    /** Returns the name of the lock. */
    public String name() {
        return members.path("name").asText();
    }

    JsonNode encode() {
        return members;
    }
}
