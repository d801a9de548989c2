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

import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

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
     * Writes a payload with sorted members. The coordinators compare bytes, and Map.of() has
     * another order in each JVM.
     */
    public static JsonNode sorted(PayloadCodec codec, Object payload) {
        return sort(parse(write(codec, payload)));
    }

    private static JsonNode sort(JsonNode value) {
        value.forEach(Json::sort);
        if (value instanceof ObjectNode object) {
            Map<String, JsonNode> members = new TreeMap<>();
            object.properties().forEach(one -> members.put(one.getKey(), one.getValue()));
            object.removeAll().setAll(members);
        }
        return value;
    }
}
