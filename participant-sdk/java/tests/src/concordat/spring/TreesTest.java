package concordat.spring;

import static org.assertj.core.api.Assertions.assertThat;

import concordat.internal.shared.Json;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.jackson.autoconfigure.JacksonAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** A controller can return the result of a step. */
class TreesTest {
    /** It uses reflection, because the tests also compile without Jackson 3. */
    @Test
    void theApplicationsMapperWritesTheContentOfAResult() throws Exception {
        Class<?> mapper = Class.forName("tools.jackson.databind.json.JsonMapper");
        var write = mapper.getMethod("writeValueAsString", Object.class);
        new ApplicationContextRunner()
                .withConfiguration(
                        AutoConfigurations.of(
                                ClientAutoConfiguration.class, JacksonAutoConfiguration.class))
                .run(beans -> {
                    Object written = write.invoke(beans.getBean(mapper), Json.parse("[17]"));
                    assertThat(written).isEqualTo("[17]");
                });
    }
}
