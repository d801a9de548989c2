package concordat;

import concordat.internal.shared.Doubts;
import concordat.internal.shared.Urls;

import java.net.URI;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The services whose calls carry the transaction. A client hook leaves all other calls alone.
 * Immutable.
 */
public final class Callees {
    private static final Pattern NAME = Pattern.compile("[\\w.-]+");

    private final Set<String> names = new HashSet<>();
    private final List<String> bases = new ArrayList<>();

    private Callees() {}

    /**
     * Lists base URLs such as `http://stock:8080/api`, and names of hosts or Feign clients.
     *
     * @throws IllegalArgumentException an entry is neither
     */
    public static Callees of(String... entries) {
        Callees callees = new Callees();
        for (String entry : entries) {
            if (NAME.matcher(entry).matches()) {
                callees.names.add(entry.toLowerCase(Locale.ROOT));
            } else if (entry.matches("https?://[^*?#]+")) {
                callees.bases.add(normalize(URI.create(Urls.base(entry))));
            } else {
                throw new IllegalArgumentException(
                        "\""
                                + entry
                                + "\" names no service: write a base URL such as http://stock:8080, "
                                + "or the name of a host or a Feign client");
            }
        }
        return callees;
    }

    /** Has no effect, and rejects false. */
    public Callees strict(boolean isOn) {
        Doubts.requireOn("strict", isOn);
        return this;
    }

    /** Returns true. */
    public boolean isStrict() {
        return true;
    }

    /** Returns true if the URL is below a listed base URL, or its host is listed. */
    public boolean contains(URI url) {
        return containsName(Urls.host(url.toString()))
                || bases.stream().anyMatch(normalize(url)::startsWith);
    }

    /** Returns true if the name is listed, in any case. */
    public boolean containsName(String name) {
        return name != null && names.contains(name.toLowerCase(Locale.ROOT));
    }

    /**
     * Leaves out the user and a default port. The final slash keeps /stock from matching
     * /stockholm.
     */
    private static String normalize(URI url) {
        String defaultPort = "https".equalsIgnoreCase(url.getScheme()) ? ":443$" : ":80$";
        String authority =
                String.valueOf(url.getRawAuthority())
                        .replaceFirst(".*@", "")
                        .replaceFirst(defaultPort, "");
        return (url.getScheme() + "://" + authority).toLowerCase(Locale.ROOT)
                + url.getRawPath()
                + "/";
    }
}
