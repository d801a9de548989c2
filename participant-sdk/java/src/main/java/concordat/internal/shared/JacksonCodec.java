package concordat.internal.shared;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.ObjectMapper;

import java.lang.reflect.Type;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.function.Supplier;

/** The codec for Jackson 2. Subclasses add the interface `PayloadCodec`, which needs this class. */
public class JacksonCodec implements ExactCodec {
    private final Supplier<ObjectMapper> mapper;

    public JacksonCodec(Supplier<ObjectMapper> mapper) {
        this.mapper = mapper;
    }

    @Override
    public Object read(String json, Type type) {
        try {
            return mapper.get().readValue(json, mapper.get().constructType(type));
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException(member(e) + e.getOriginalMessage(), e);
        }
    }

    @Override
    public Object readExactly(String json, Type type) {
        try {
            return mapper.get()
                    .readerFor(mapper.get().constructType(type))
                    .without(DeserializationFeature.ACCEPT_FLOAT_AS_INT)
                    .readValue(json);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException(member(e) + e.getOriginalMessage(), e);
        }
    }

    @Override
    public String write(Object value) {
        try {
            return mapper.get().writeValueAsString(value);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException(member(e) + e.getOriginalMessage(), e);
        }
    }

    private static String member(JsonProcessingException error) {
        StringJoiner path = new StringJoiner(".", "", ": ").setEmptyValue("");
        if (error instanceof JsonMappingException mapping) {
            mapping.getPath()
                    .forEach(one ->
                            path.add(Objects.toString(one.getFieldName(), "" + one.getIndex())));
        }
        return path.toString();
    }
}
