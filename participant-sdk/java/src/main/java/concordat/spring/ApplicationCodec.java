package concordat.spring;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.json.JsonMapper;

import concordat.PayloadCodec;
import concordat.internal.shared.ExactCodec;
import concordat.internal.shared.JacksonCodec;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.util.ClassUtils;
import org.springframework.util.function.SingletonSupplier;

import java.lang.reflect.Type;

/**
 * Uses the application's mapper: that of Jackson 3, which Spring Boot 4 has, or else that of
 * Jackson 2. It looks for the mapper at the first use.
 */
final class ApplicationCodec implements PayloadCodec, ExactCodec {
    private final SingletonSupplier<ExactCodec> codec;

    ApplicationCodec(BeanFactory beans) {
        codec = SingletonSupplier.of(() -> find(beans));
    }

    private static ExactCodec find(BeanFactory beans) {
        if (ClassUtils.isPresent(
                "tools.jackson.databind.json.JsonMapper",
                ApplicationCodec.class.getClassLoader())) {
            ExactCodec newer = Jackson3Codec.of(beans);
            if (newer != null) {
                return newer;
            }
        }
        ObjectMapper mapper =
                beans.getBeanProvider(ObjectMapper.class)
                        .getIfUnique(() -> JsonMapper.builder().findAndAddModules().build());
        return new JacksonCodec(() -> mapper);
    }

    @Override
    public Object read(String json, Type type) {
        return codec.obtain().read(json, type);
    }

    @Override
    public Object readExactly(String json, Type type) {
        return codec.obtain().readExactly(json, type);
    }

    @Override
    public String write(Object value) {
        return codec.obtain().write(value);
    }
}
