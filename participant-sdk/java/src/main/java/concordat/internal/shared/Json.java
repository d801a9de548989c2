package concordat.internal.shared;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.cfg.JsonNodeFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.NullNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.util.RawValue;

import concordat.PayloadCodec;
import concordat.Refused;

import java.lang.reflect.Type;
import java.util.Objects;

/** The JSON of the protocol. The settings of the application's mapper do not affect it. */
public final class Json {
    public static final ObjectMapper MAPPER =
            builder().enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS).build();

    /** A value that has its own codec. It is written only if it is needed. */
    public record WithCodec(Object value, PayloadCodec codec) {}

    private Json() {}

    /**
     * Keeps all digits of a decimal number. By default Jackson's trees round it to a double, or
     * turn 100.00 into 1E+2.
     */
    static JsonMapper.Builder builder() {
        return JsonMapper.builder()
                .enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS)
                .disable(JsonNodeFeature.STRIP_TRAILING_BIGDECIMAL_ZEROES);
    }

    public static ObjectNode object() {
        return JsonNodeFactory.instance.objectNode();
    }

    public static ArrayNode array() {
        return JsonNodeFactory.instance.arrayNode();
    }

    /** Parses a text that a codec or an SQL function has written. */
    public static JsonNode parse(String text) {
        try {
            return MAPPER.readTree(text);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException(e.getOriginalMessage(), e);
        }
    }

    /** Returns the member, or JSON's null if it is missing. */
    public static JsonNode member(JsonNode object, String name) {
        return Objects.requireNonNullElse(object.get(name), NullNode.getInstance());
    }

    /** Writes a value of the application. Trees and finished texts need no codec. */
    public static String write(PayloadCodec codec, Object value) {
        if (value instanceof RawValue raw) {
            return raw.rawValue().toString();
        } else if (value instanceof WithCodec own) {
            return own.codec.write(own.value);
        }
        return value instanceof JsonNode ? value.toString() : codec.write(value);
    }

    public @SuppressWarnings("unchecked") // Class.cast() rejects the boxes of primitive types
    static <T> T read(PayloadCodec codec, JsonNode value, Class<T> type) {
        return (T) (type == JsonNode.class ? value : codec.read(value.toString(), type));
    }

    /**
     * Reads a payload. One that does not fit now will not fit in a later call, so the branch is
     * refused. {@link ExactCodec} explains `isNewWork`.
     */
    @SuppressWarnings("unchecked")
    public static <T> T readPayload(
            PayloadCodec codec, JsonNode payload, Type type, boolean isNewWork) {
        if (type == JsonNode.class) {
            return (T) payload;
        }
        try {
            return (T)
                    (isNewWork
                            ? ExactCodec.readNewWork(codec, payload, type)
                            : codec.read(payload.toString(), type));
        } catch (IllegalArgumentException e) {
            String name =
                    type instanceof Class<?> plain ? plain.getSimpleName() : type.getTypeName();
            throw new Refused("the payload does not fit " + name + ": " + e.getMessage());
        }
    }
}
