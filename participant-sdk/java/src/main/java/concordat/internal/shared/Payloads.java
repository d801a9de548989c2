package concordat.internal.shared;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.LongNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.PayloadCodec;
import concordat.Refused;

import java.lang.reflect.Type;

/** Reads the payloads of calls as the types of the application. */
public final class Payloads {
    private Payloads() {}

    /**
     * Reads a payload. One that does not fit now will not fit in a later call, so the branch is
     * refused. {@link ExactCodec} explains `isNewWork`.
     */
    @SuppressWarnings("unchecked")
    public static <T> T read(PayloadCodec codec, JsonNode payload, Type type, boolean isNewWork) {
        if (type == JsonNode.class) {
            return (T) payload;
        }
        try {
            return (T)
                    (isNewWork
                            ? readNewWork(codec, payload, type)
                            : codec.read(payload.toString(), type));
        } catch (IllegalArgumentException e) {
            String name =
                    type instanceof Class<?> plain ? plain.getSimpleName() : type.getTypeName();
            throw new Refused("the payload does not fit " + name + ": " + e.getMessage());
        }
    }

    /** Reads the payload of new work. A codec of the application keeps its own rules. */
    private static Object readNewWork(PayloadCodec codec, JsonNode payload, Type type) {
        if (codec instanceof ExactCodec exact) {
            try {
                return exact.readExactly(payload.toString(), type);
            } catch (IllegalArgumentException refused) {
                // Jackson also refuses 2.0, which loses nothing. This read only checks for other
                // errors, because its result would lack the scale of decimals such as 100.00.
                exact.readExactly(withIntegers(payload).toString(), type);
            }
        }
        return codec.read(payload.toString(), type);
    }

    /** Returns a copy in which whole numbers such as 2.0 are integers. */
    private static JsonNode withIntegers(JsonNode value) {
        if (value.isObject()) {
            ObjectNode copy = Json.object();
            value.properties().forEach(one -> copy.set(one.getKey(), withIntegers(one.getValue())));
            return copy;
        } else if (value.isArray()) {
            ArrayNode copy = Json.array();
            value.forEach(one -> copy.add(withIntegers(one)));
            return copy;
        }
        return value.canConvertToLong() && value.canConvertToExactIntegral()
                ? LongNode.valueOf(value.longValue())
                : value;
    }
}
