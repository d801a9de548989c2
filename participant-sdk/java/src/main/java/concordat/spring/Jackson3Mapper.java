package concordat.spring;

import org.springframework.beans.factory.BeanFactory;

import tools.jackson.databind.json.JsonMapper;

import java.lang.reflect.Type;

/** A class of its own, for Jackson 3 may be missing. */
record Jackson3Mapper(JsonMapper mapper) implements PayloadMapper {
    /** Null where the application has no such mapper. */
    static PayloadMapper of(BeanFactory beans) {
        JsonMapper mapper = beans.getBeanProvider(JsonMapper.class).getIfAvailable();
        return mapper == null ? null : new Jackson3Mapper(mapper);
    }

    @Override
    public Object read(String json, Type type) {
        return mapper.readValue(json, mapper.constructType(type));
    }

    @Override
    public String write(Object value) {
        return mapper.writeValueAsString(value);
    }
}
