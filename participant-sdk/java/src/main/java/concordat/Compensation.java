package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.NullNode;

import concordat.internal.shared.Json;

import java.util.function.Function;

/** How a step of a {@link Saga} is undone. The step's own participant undoes it. */
public final class Compensation {
    /** The undo gets the payload of the step. */
    public static final Compensation SAME_PAYLOAD = new Compensation(codec -> Json.object());

    /** The step has nothing to undo. */
    public static final Compensation NONE = new Compensation(codec -> NullNode.getInstance());

    private final Function<PayloadCodec, JsonNode> encoder;

    private Compensation(Function<PayloadCodec, JsonNode> encoder) {
        this.encoder = encoder;
    }

    /** The undo gets this payload. */
    public static Compensation of(Object payload) {
        return new Compensation(codec -> Json.object().set("payload", Json.sorted(codec, payload)));
    }

    JsonNode encode(PayloadCodec codec) {
        return encoder.apply(codec);
    }
}
