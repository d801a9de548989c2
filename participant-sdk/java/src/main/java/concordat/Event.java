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
 * @param id null for a random one
 * @param keyBytes takes the place of `key`, unless it is null
 */
public record Event(
        String topic,
        Object payload,
        String key,
        String type,
        Map<String, String> headers,
        UUID id,
        byte[] keyBytes) {
    /** Creates an event, and copies the headers. */
    public Event {
        Objects.requireNonNull(topic, "topic");
        headers = Map.copyOf(headers);
    }

    /** Creates an event that gets a random id. */
    public Event(
            String topic, Object payload, String key, String type, Map<String, String> headers) {
        this(topic, payload, key, type, headers, null, null);
    }

    /** Returns an event without key, type and headers. */
    public static Event of(String topic, Object payload) {
        return new Event(topic, payload, null, "", Map.of());
    }

    /** Returns a copy with this key. */
    public Event withKey(String value) {
        return new Event(topic, payload, value, type, headers, id, null);
    }

    /** Returns a copy with a key that is not text. */
    public Event withKeyBytes(byte[] value) {
        return new Event(topic, payload, null, type, headers, id, value.clone());
    }

    /** Returns a copy with this id. Consumers skip a second event with the same id. */
    public Event withId(UUID value) {
        return new Event(topic, payload, key, type, headers, value, keyBytes);
    }

    /** Returns a copy with this type, for example `order.placed`. */
    public Event withType(String value) {
        return new Event(topic, payload, key, value, headers, id, keyBytes);
    }

    /** Returns a copy with one more header. */
    public Event withHeader(String name, String value) {
        Map<String, String> all = new HashMap<>(headers);
        all.put(name, value);
        return new Event(topic, payload, key, type, all, id, keyBytes);
    }
}
