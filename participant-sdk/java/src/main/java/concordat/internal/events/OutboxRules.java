package concordat.internal.events;

import concordat.Event;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Json;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Pattern;

/** Rejects events that the relay cannot send as they are. Thread-safe. */
public final class OutboxRules {
    public static final int DEFAULT_PAYLOAD_BYTES = 900_000;
    static final Pattern TOPIC = Pattern.compile("[A-Za-z0-9._-]{1,249}");
    private static final Set<String> RESERVED = Set.of("id", "ce_id", "outbox-created-at");

    private final Doubts doubts;
    private final int maxPayloadBytes;

    public OutboxRules(Doubts doubts, int maxPayloadBytes) {
        this.doubts = doubts;
        this.maxPayloadBytes = maxPayloadBytes;
    }

    /** Returns the row, or throws IllegalStateException. */
    public OutboxRow rowOf(
            Event event,
            OutboxRow.Content content,
            Map<String, String> headers,
            boolean isAutoCommit)
            throws IOException {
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
            throw new IllegalStateException("the headers of an event may have 8192 bytes as JSON");
        }
        if (payload != null && payload.length > maxPayloadBytes) {
            throw new IllegalStateException(
                    "the payload of an event may have "
                            + maxPayloadBytes
                            + " bytes: if the relay takes more, raise maxPayloadBytes");
        }
        if (RESERVED.stream().anyMatch(headers::containsKey)) {
            throw new IllegalStateException(
                    "the relay drops the headers id, ce_id and outbox-created-at: use withId()");
        }
        if (isAutoCommit) {
            doubts.raise(
                    Kind.AUTOCOMMIT, "the connection of an event is in no transaction: begin one");
        }
        UUID id = Objects.requireNonNullElseGet(content.id(), UUID::randomUUID);
        return new OutboxRow(id, event.topic(), key, type, json, payload);
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
