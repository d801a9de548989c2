package concordat.internal.shared;

import java.lang.reflect.Type;

/**
 * A codec that can refuse 1.9 for an integer, which Jackson would read as 1. Only new work is read
 * this way. An older version may have accepted such a payload, and its confirm, release or undo
 * must still run. `read` and `write` are those of `PayloadCodec`.
 */
public interface ExactCodec {
    Object read(String json, Type type);

    String write(Object value);

    /** Does what {@link #read} does, but takes no floating-point number for an integer. */
    Object readExactly(String json, Type type);
}
