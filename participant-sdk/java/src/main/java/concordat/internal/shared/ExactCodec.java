package concordat.internal.shared;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.LongNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.PayloadCodec;

import java.lang.reflect.Type;

/**
 * A codec that can refuse 1.9 for an integer, which Jackson would read as 1. Only new work is read
 * this way. An older version may have accepted such a payload, and its confirm, release or undo
 * must still run.
 */
public interface ExactCodec extends PayloadCodec {
    /** Does what {@link #read} does, but takes no floating-point number for an integer. */
    Object readExactly(String json, Type type);

    /** Reads the payload of new work. A codec of the application keeps its own rules. */
    static Object readNewWork(PayloadCodec codec, JsonNode payload, Type type) {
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
