package concordat;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;

/**
 * An event for the outbox.
 *
 * @param payload a {@link Payload}. Otherwise a String is text, null is a tombstone, and any other
 *     value is JSON
 * @param key events with the same key keep their order. It may be null
 */
public record Event(
        String topic, Object payload, String key, String type, Map<String, String> headers) {
    /** Creates an event, and copies the headers. */
    public Event {
        Objects.requireNonNull(topic, "topic");
        headers = Map.copyOf(headers);
    }

    /** Returns an event without key, type and headers. */
    public static Event of(String topic, Object payload) {
        return new Event(topic, payload, null, "", Map.of());
    }

    /** Returns a copy with this key. */
    public Event withKey(String value) {
        Object content = payload instanceof Payload explicit ? explicit.withKey(null) : payload;
        return new Event(topic, content, value, type, headers);
    }

    /** Returns a copy with a key that is not text. Its payload is a {@link Payload}. */
    public Event withKeyBytes(byte[] value) {
        return new Event(topic, Payload.of(payload).withKey(value.clone()), null, type, headers);
    }

    /**
     * Returns a copy with this id. Its payload is a {@link Payload}. Consumers skip a second event
     * with the same id.
     */
    public Event withId(UUID value) {
        return new Event(topic, Payload.of(payload).withId(value), key, type, headers);
    }

    /** Returns a copy with this type, for example `order.placed`. */
    public Event withType(String value) {
        return new Event(topic, payload, key, value, headers);
    }

    /** Returns a copy with one more header. */
    public Event withHeader(String name, String value) {
        Map<String, String> all = new HashMap<>(headers);
        all.put(name, value);
        return new Event(topic, payload, key, type, all);
    }
}
