package concordat;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.inner.Levels;
import concordat.internal.inner.SqlText;
import concordat.internal.inner.SqlText.Trait;
import concordat.internal.shared.Json;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/** The lexer reads what participant-sdk/contract/statement-vectors.json says. */
class SqlTextTest {
    private static final Pattern PLACEHOLDER = Pattern.compile("\\$(\\d)");

    @Test
    void theVectorsHold() throws IOException {
        Path file = Path.of("participant-sdk/contract/statement-vectors.json");
        for (JsonNode vector : Json.parse(Files.readString(file)).path("statements")) {
            List<String> values = new ArrayList<>();
            String sql =
                    PLACEHOLDER
                            .matcher(vector.path("sql").asText())
                            .replaceAll(found -> {
                                values.add(
                                        vector.path("parameters")
                                                .path(Integer.parseInt(found.group(1)) - 1)
                                                .asText());
                                return "?";
                            });
            boolean isMysql = vector.path("dialect").asText().equals("mysql");
            SqlText text = SqlText.of(sql, isMysql, number -> values.get(number - 1));
            Map<String, Boolean> settings = new HashMap<>();
            vector.path("local").forEach(name -> settings.put(name.asText(), true));
            vector.path("session").forEach(name -> settings.put(name.asText(), false));
            assertThat(text.effect().name())
                    .as(sql)
                    .isEqualToIgnoringCase(vector.path("effect").asText());
            assertThat(text.settings()).as(sql).isEqualTo(settings);
            assertThat(text.level())
                    .as(sql)
                    .isEqualTo(Levels.ofName(vector.path("level").asText("default")));
            assertThat(text.has(Trait.READ_ONLY)).as(sql).isEqualTo(vector.has("read_only"));
            assertThat(text.has(Trait.UNLOCKS)).as(sql).isEqualTo(vector.has("unlocks"));
            if (!vector.has("dialect")) {
                assertThat(SqlText.of(sql, true, number -> null).effect())
                        .as(sql)
                        .isEqualTo(text.effect());
            }
        }
    }

    @Test
    @Timeout(60)
    void theCostIsLinear() {
        for (String piece :
                List.of("set_config(", "/*", "$a$ $b", "'", "set a.", "begin set transaction ")) {
            String repeated = piece.repeat(100_000);
            for (String sql : List.of(repeated + ")".repeat(100_000), "DO $$" + repeated + "$$")) {
                assertThat(SqlText.of(sql, false, number -> null).effect())
                        .isNotEqualTo(SqlText.Effect.WRITES);
            }
        }
    }
}
