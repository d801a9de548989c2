package concordat.spring;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.json.JsonMapper;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.util.ClassUtils;

import java.lang.reflect.Type;

/** Reads payloads and writes results as the application does with JSON elsewhere. */
interface PayloadMapper {
    Object read(String json, Type type) throws Exception;

    String write(Object value) throws Exception;

    /** With the application's mapper: of Jackson 3, which Spring Boot 4 has, else of Jackson 2. */
    static PayloadMapper of(BeanFactory beans) {
        if (ClassUtils.isPresent(
                "tools.jackson.databind.json.JsonMapper", PayloadMapper.class.getClassLoader())) {
            PayloadMapper newer = Jackson3Mapper.of(beans);
            if (newer != null) {
                return newer;
            }
        }
        ObjectMapper mapper =
                beans.getBeanProvider(ObjectMapper.class)
                        .getIfAvailable(() -> JsonMapper.builder().findAndAddModules().build());
        return new PayloadMapper() {
            @Override
            public Object read(String json, Type type) throws Exception {
                return mapper.readValue(json, mapper.constructType(type));
            }

            @Override
            public String write(Object value) throws Exception {
                return mapper.writeValueAsString(value);
            }
        };
    }
}
