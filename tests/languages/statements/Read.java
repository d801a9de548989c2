import static java.nio.charset.StandardCharsets.UTF_8;

import concordat.internal.inner.SqlText;
import concordat.internal.inner.SqlText.Trait;

import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.StringJoiner;
import java.util.regex.Pattern;

/**
 * Prints what the Java library reads from each statement. ../test_statement_readers.py describes
 * the format.
 */
final class Read {
    private static final Pattern PLACEHOLDER = Pattern.compile("\\$(\\d)");
    private static final Map<Trait, String> FLAGS =
            Map.of(
                    Trait.HIDES_SETTING,
                    "hides_setting",
                    Trait.UNLOCKS,
                    "unlocks",
                    Trait.NOTIFIES,
                    "notifies",
                    Trait.LOCKS_TABLE,
                    "locks_table");

    public static void main(String[] arguments) throws IOException {
        for (String line : new String(System.in.readAllBytes(), UTF_8).split("\u001e")) {
            String[] fields = line.split("\u001f");
            List<String> values =
                    PLACEHOLDER
                            .matcher(fields[1])
                            .results()
                            .map(found -> fields[1 + Integer.parseInt(found.group(1))])
                            .toList();
            String sql = PLACEHOLDER.matcher(fields[1]).replaceAll("?");
            SqlText text =
                    SqlText.of(sql, fields[0].equals("mysql"), number -> values.get(number - 1));
            StringJoiner facts = new StringJoiner(" ", "", "\n");
            facts.add(text.effect().name().toLowerCase(Locale.ROOT));
            text.settings()
                    .forEach(
                            (name, isLocal) -> facts.add((isLocal ? "local:" : "session:") + name));
            FLAGS.keySet().stream().filter(text::has).map(FLAGS::get).forEach(facts::add);
            System.out.write(facts.toString().getBytes(UTF_8));
        }
    }
}
