package concordat;

import concordat.internal.events.OutboxRow;
import concordat.internal.shared.Json;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.UUID;
import java.util.function.Function;

/** The payload of an {@link Event}, in a form that says which bytes Kafka gets. */
public final class Payload {
    private final Function<PayloadCodec, byte[]> encoding;

    // These belong to the event, but a new component of Event would break record patterns.
    private final UUID id;
    private final byte[] key;

    private Payload(Function<PayloadCodec, byte[]> encoding) {
        this(encoding, null, null);
    }

    private Payload(Function<PayloadCodec, byte[]> encoding, UUID id, byte[] key) {
        this.encoding = encoding;
        this.id = id;
        this.key = key;
    }

    /** Sends the bytes as they are. */
    public static Payload bytes(byte[] value) {
        byte[] copy = value.clone();
        return new Payload(codec -> copy);
    }

    /** Sends the text in UTF-8, without quotes. */
    public static Payload text(String value) {
        return bytes(value.getBytes(StandardCharsets.UTF_8));
    }

    /** Sends the value as JSON. A String gets quotes, and null becomes the text `null`. */
    public static Payload json(Object value) {
        return new Payload(codec -> Json.write(codec, value).getBytes(StandardCharsets.UTF_8));
    }

    /** Sends no value, which deletes the key from a compacted topic. */
    public static Payload tombstone() {
        return new Payload(codec -> null);
    }

    static Payload of(Object value) {
        if (value instanceof Payload payload) {
            return payload;
        } else if (value instanceof String text) {
            return text(text);
        } else if (value instanceof byte[] || value instanceof ByteBuffer) {
            throw new IllegalStateException(
                    "bare bytes become base64 in JSON: use Payload.bytes() or Payload.json()");
        }
        return value == null ? tombstone() : json(value);
    }

    Payload withId(UUID value) {
        return new Payload(encoding, value, key);
    }

    Payload withKey(byte[] value) {
        return value == key ? this : new Payload(encoding, id, value);
    }

    OutboxRow.Content encode(PayloadCodec codec) {
        return new OutboxRow.Content(id, key, encoding.apply(codec));
    }
}
