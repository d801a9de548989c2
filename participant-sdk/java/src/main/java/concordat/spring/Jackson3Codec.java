package concordat.spring;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.shared.ExactCodec;

import org.springframework.beans.factory.BeanFactory;

import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonGenerator;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.SerializationContext;
import tools.jackson.databind.ValueSerializer;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.module.SimpleModule;

import java.lang.reflect.Type;
import java.util.Objects;
import java.util.StringJoiner;

/** The codec for Jackson 3. This class is loaded only with Jackson 3. */
record Jackson3Codec(JsonMapper mapper) implements ExactCodec {
    /** Writes the trees of Jackson 2, because a payload may contain results of an earlier saga. */
    private static final class TreeSerializer extends ValueSerializer<JsonNode> {
        @Override
        public void serialize(JsonNode tree, JsonGenerator output, SerializationContext context) {
            output.writeRawValue(tree.toString());
        }
    }

    static SimpleModule trees() {
        return new SimpleModule("concordat").addSerializer(JsonNode.class, new TreeSerializer());
    }

    /** Returns null if the application has no such mapper. */
    static ExactCodec of(BeanFactory beans) {
        JsonMapper mapper = beans.getBeanProvider(JsonMapper.class).getIfUnique();
        if (mapper == null) {
            return null;
        }
        return new Jackson3Codec(mapper.rebuild().addModule(trees()).build());
    }

    @Override
    public Object read(String json, Type type) {
        try {
            return mapper.readValue(json, mapper.constructType(type));
        } catch (JacksonException e) {
            throw explained(e);
        }
    }

    @Override
    public Object readExactly(String json, Type type) {
        try {
            return mapper.readerFor(mapper.constructType(type))
                    .without(DeserializationFeature.ACCEPT_FLOAT_AS_INT)
                    .readValue(json);
        } catch (JacksonException e) {
            throw explained(e);
        }
    }

    @Override
    public String write(Object value) {
        try {
            return mapper.writeValueAsString(value);
        } catch (JacksonException e) {
            throw explained(e);
        }
    }

    private static IllegalArgumentException explained(JacksonException error) {
        StringJoiner path = new StringJoiner(".", "", ": ").setEmptyValue("");
        error.getPath()
                .forEach(one ->
                        path.add(Objects.toString(one.getPropertyName(), "" + one.getIndex())));
        return new IllegalArgumentException(path + error.getOriginalMessage(), error);
    }
}
