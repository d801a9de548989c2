package concordat;

import concordat.internal.shared.Json;

import java.nio.charset.StandardCharsets;
import java.util.function.Function;

/** The payload of an {@link Event}, in a form that says which bytes Kafka gets. */
public final class Payload {
    private final Function<PayloadCodec, byte[]> encoding;

    private Payload(Function<PayloadCodec, byte[]> encoding) {
        this.encoding = encoding;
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

    static byte[] encode(PayloadCodec codec, Object value) {
        if (value instanceof Payload payload) {
            return payload.encoding.apply(codec);
        }
        return value == null
                ? null
                : encode(codec, value instanceof String text ? text(text) : json(value));
    }
}
