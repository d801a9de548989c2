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

    /** What a ticket can carry as its owner. */
    public static final String INSTANCE = "https?://[A-Za-z0-9._:\\[\\]-]{1,200}";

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

    /** Returns the URL of one replica without a slash at its end, or null for an empty one. */
    public static String instance(String url) {
        if (url == null || url.isEmpty()) {
            return null;
        }
        String base = url.replaceFirst("/$", "");
        if (!base.matches(INSTANCE) || !hasHost(base)) {
            throw new IllegalArgumentException(
                    "instance-url must be http://HOST:PORT or https://HOST:PORT without a path, but is "
                            + url);
        } else if (host(base).matches("0(\\.0){0,3}|\\[[0:]+]")) {
            throw new IllegalArgumentException(
                    "instance-url has the wildcard address "
                            + host(base)
                            + ": set the address at which other replicas reach this process");
        } else if (URI.create(base).getPort() == 0 || URI.create(base).getPort() > 65535) {
            throw new IllegalArgumentException(
                    "instance-url must have the port on which this process listens, but is " + url);
        }
        return base;
    }

    private static boolean hasHost(String url) {
        try {
            return host(url) != null;
        } catch (IllegalArgumentException malformed) {
            return false;
        }
    }

    /** Returns null if the URL has no host. */
    public static String host(String url) {
        URI uri = URI.create(url);
        Matcher name = WITH_UNDERSCORE.matcher(String.valueOf(uri.getAuthority()));
        return name.matches() ? name.group(1) : uri.getHost();
    }
}
