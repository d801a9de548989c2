package concordat.spring;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;

import org.junit.jupiter.api.Test;
import org.springframework.boot.context.properties.bind.DataObjectPropertyName;
import org.springframework.boot.context.properties.bind.DefaultValue;

import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Editors complete the properties from the metadata in the jar. */
class MetadataTest {
    private static Stream<String> properties(String prefix, Class<?> type) {
        return Stream.of(type.getRecordComponents())
                .filter(one -> !one.getType().isRecord())
                .map(one -> {
                    DefaultValue given =
                            Stream.of(type.getDeclaredConstructors()[0].getParameters())
                                    .filter(each -> each.getName().equals(one.getName()))
                                    .findFirst()
                                    .orElseThrow()
                                    .getAnnotation(DefaultValue.class);
                    String implicit = one.getType() == boolean.class ? "false" : "";
                    return prefix
                            + DataObjectPropertyName.toDashedForm(one.getName())
                            + "="
                            + (given == null ? implicit : String.join(",", given.value()));
                });
    }

    @Test
    void theMetadataHasEachPropertyWithItsDefault() throws IOException {
        List<String> described = new ArrayList<>();
        URL jar = ConcordatProperties.class.getProtectionDomain().getCodeSource().getLocation();
        try (var loader = new URLClassLoader(new URL[] {jar}, null);
                var file =
                        loader.getResourceAsStream("META-INF/spring-configuration-metadata.json")) {
            new ObjectMapper()
                    .readTree(file)
                    .path("properties")
                    .forEach(one ->
                            described.add(
                                    one.path("name").asText()
                                            + "="
                                            + one.path("defaultValue").asText()));
        }
        assertThat(described)
                .containsExactlyInAnyOrderElementsOf(
                        Stream.of(
                                        properties("concordat.", ConcordatProperties.class),
                                        properties(
                                                "concordat.listener.",
                                                ConcordatProperties.Listener.class),
                                        properties("concordat.joining.", JoiningProperties.class))
                                .flatMap(some -> some)
                                .toList());
    }
}
