package concordat.internal.events;

import java.util.UUID;

/** A row of concordat_outbox. `key`, `headers` (JSON) and `payload` may be null. */
public record OutboxRow(
        UUID id, String topic, byte[] key, String type, String headers, byte[] payload) {
    /** Returns the parameters of the INSERT. */
    public Object[] values() {
        return new Object[] {id.toString(), topic, key, type, headers, payload};
    }
}
