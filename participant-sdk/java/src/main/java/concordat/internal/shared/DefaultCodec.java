package concordat.internal.shared;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;

import concordat.PayloadCodec;

/** The codec of a service or client that names none. */
public final class DefaultCodec extends JacksonCodec implements PayloadCodec {
    public static final PayloadCodec INSTANCE = new DefaultCodec();

    /** Searches the class path for modules when the first payload needs them. */
    private static final class DefaultMapper {
        static final ObjectMapper INSTANCE =
                Json.builder()
                        .findAndAddModules()
                        .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
                        .build();
    }

    private DefaultCodec() {
        super(() -> DefaultMapper.INSTANCE);
    }
}
