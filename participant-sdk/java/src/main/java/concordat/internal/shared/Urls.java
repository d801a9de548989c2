package concordat.internal.shared;

import java.net.URI;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Checks base URLs. java.net.URI finds no host in a name with an underscore, which Docker Compose
 * allows.
 */
public final class Urls {
    private static final Pattern WITH_UNDERSCORE =
            Pattern.compile("([\\w.-]*_[\\w.-]*)(:[0-9]{1,5})?");

    private Urls() {}

    /**
     * Returns the URLs without a slash at their end. It leaves out empty texts, as splitting an
     * empty setting gives them.
     */
    public static List<String> bases(String... urls) {
        return Arrays.stream(urls)
                .map(String::strip)
                .filter(url -> !url.isEmpty())
                .map(Urls::base)
                .toList();
    }

    public static String base(String url) {
        if (!url.matches("https?://.*") || host(url) == null) {
            throw new IllegalArgumentException(url + " is no http:// or https:// URL");
        }
        return url.replaceFirst("/+$", "");
    }

    /** Returns null if the URL has no host. */
    public static String host(String url) {
        URI uri = URI.create(url);
        Matcher name = WITH_UNDERSCORE.matcher(String.valueOf(uri.getAuthority()));
        return name.matches() ? name.group(1) : uri.getHost();
    }
}
