package concordat.internal.events;

import concordat.Event;
import concordat.Payload;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Json;
import concordat.internal.shared.Log;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/** Rejects events that the relay cannot send as they are. Thread-safe. */
public final class OutboxRules {
    /** What a Payload holds. Each part may be null. */
    public record Content(UUID id, byte[] key, byte[] payload) {}

    public static final String BARE_BYTES =
            "bare bytes become base64 in JSON: use Payload.bytes() or Payload.json()";
    public static final int DEFAULT_PAYLOAD_BYTES = 900_000;
    static final Pattern TOPIC = Pattern.compile("[A-Za-z0-9._-]{1,249}");
    private static final int RELAY_BYTES = 1_000_000;
    private static final int ENVELOPE_BYTES = 500; // what the relay and Kafka add to a record
    private static final Set<String> RESERVED = Set.of("id", "ce_id", "outbox-created-at");

    private final Doubts doubts;
    private final int maxPayloadBytes;
    private final Set<String> warnings = ConcurrentHashMap.newKeySet();

    public OutboxRules(Doubts doubts, int maxPayloadBytes) {
        this.doubts = doubts;
        this.maxPayloadBytes = maxPayloadBytes;
    }

    /** Returns the row, or throws IllegalStateException. */
    public OutboxRow rowOf(
            Event event, Content content, Map<String, String> headers, boolean isAutoCommit)
            throws IOException {
        boolean refuses = doubts.isStrict() || event.payload() instanceof Payload;
        byte[] payload = content.payload();
        byte[] key = event.key() == null ? content.key() : utf8(event.key());
        String type = Objects.toString(event.type(), "");
        String json = headers.isEmpty() ? null : Json.MAPPER.writeValueAsString(headers);
        if (!TOPIC.matcher(event.topic()).matches()) {
            throw new IllegalStateException("the topic of an event must match " + TOPIC);
        }
        if (key != null && key.length > 4096 || utf8(type).length > 255) {
            throw new IllegalStateException(
                    "the key of an event may have 4096 bytes, and its type 255");
        }
        // The database puts a space after each colon and comma.
        if (json != null && utf8(json).length + 2 * headers.size() - 1 > 8192) {
            report(refuses, "the headers of an event may have 8192 bytes as JSON");
        }
        if (payload != null && payload.length > maxPayloadBytes) {
            int rest =
                    (key == null ? 0 : key.length) + utf8(type + Objects.toString(json, "")).length;
            report(
                    refuses || payload.length > RELAY_BYTES - ENVELOPE_BYTES - rest,
                    "the payload of an event may have "
                            + maxPayloadBytes
                            + " bytes: if the relay takes more, raise maxPayloadBytes");
        }
        if (RESERVED.stream().anyMatch(headers::containsKey)) {
            report(
                    refuses,
                    "the relay drops the headers id, ce_id and outbox-created-at: use withId()");
        }
        if (isBareBytes(event.payload())) {
            report(refuses, BARE_BYTES);
        }
        if (isAutoCommit) {
            String problem =
                    doubts.note(
                            Kind.AUTOCOMMIT,
                            "the connection of an event is in no transaction: begin one");
            if (refuses) {
                throw new IllegalStateException(problem);
            }
        }
        UUID id = Objects.requireNonNullElseGet(content.id(), UUID::randomUUID);
        return new OutboxRow(id, event.topic(), key, type, json, payload);
    }

    public static boolean isBareBytes(Object value) {
        return value instanceof byte[] || value instanceof ByteBuffer;
    }

    private void report(boolean refuses, String problem) {
        if (refuses) {
            throw new IllegalStateException(problem);
        } else if (warnings.add(problem)) {
            Log.LOG.log(Level.WARNING, problem);
        }
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
