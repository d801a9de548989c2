package concordat;

import com.fasterxml.jackson.databind.ObjectMapper;

import concordat.internal.shared.JacksonCodec;

import java.lang.reflect.Type;

/**
 * Converts payloads, results and events to and from JSON. Give the same codec to the client and to
 * the participants. Several threads call it at once.
 */
public interface PayloadCodec {
    /**
     * Reads a JSON text as a value of the type.
     *
     * @throws IllegalArgumentException the text does not fit the type
     */
    Object read(String json, Type type);

    /**
     * Writes a value as JSON text.
     *
     * @throws IllegalArgumentException the value cannot be written
     */
    String write(Object value);

    /** Returns a codec that uses a mapper of Jackson 2. */
    static PayloadCodec of(ObjectMapper mapper) {
        final class OfMapper extends JacksonCodec implements PayloadCodec {
            OfMapper() {
                super(() -> mapper);
            }
        }
        return new OfMapper();
    }
}
