package concordat.internal.joining;

import concordat.Isolation;
import concordat.internal.shared.Part;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An entry in the list of endpoints that join. `method` is null for all methods. */
public record EndpointPattern(
        String method, String path, List<String> segments, Option option, Isolation level) {
    public enum Option {
        NONE,
        INDEPENDENT,
        REQUIRED
    }

    private static final Pattern ENTRY =
            Pattern.compile(
                    "(?:([A-Z]+) +)?((?=/)(?:/(?:[^/*{}?;\\s]*|\\*|\\{[\\w-]+}))*(?:/\\*\\*)?)");

    /** Sorts the most specific pattern first. */
    public static final Comparator<EndpointPattern> PRECEDENCE =
            Comparator.comparing(EndpointPattern::isPrefix)
                    .thenComparing(one -> -one.literals())
                    .thenComparing(one -> one.method == null)
                    .thenComparing(one -> one.option != Option.INDEPENDENT);

    public static EndpointPattern parse(String entry, Option option, Isolation level) {
        Matcher parts = ENTRY.matcher(entry.strip());
        if (!parts.matches()) {
            throw new IllegalArgumentException(
                    "\""
                            + entry
                            + "\" is no endpoint: write it as /debit, POST /accounts/{id}/debit or /stock/**");
        }
        String path = parts.group(2);
        return new EndpointPattern(
                parts.group(1),
                path,
                List.of(path.replaceAll("\\{[^}]*}", "*").split("/", -1)),
                option,
                level);
    }

    /**
     * Returns the decoded segments without matrix variables. Routers disagree about dot segments
     * and broken escapes, so such a path has no segments and matches nothing.
     */
    public static List<String> segmentsOf(String rawPath) {
        List<String> segments = new ArrayList<>();
        try {
            for (String raw : rawPath.split("/", -1)) {
                segments.add(
                        URLDecoder.decode(
                                raw.split(";", 2)[0].replace("+", "%2B"), StandardCharsets.UTF_8));
            }
        } catch (IllegalArgumentException brokenEscape) {
            return List.of();
        }
        return segments.contains(".") || segments.contains("..") ? List.of() : segments;
    }

    public boolean matches(String requestMethod, List<String> request) {
        int length = segments.size() - (isPrefix() ? 1 : 0);
        if (request.size() < length || (request.size() > length && !isPrefix())) {
            return false;
        }
        for (int i = 0; i < length; i++) {
            String wanted = segments.get(i);
            if (wanted.equals("*") ? request.get(i).isEmpty() : !wanted.equals(request.get(i))) {
                return false;
            }
        }
        return method == null
                || method.equals(requestMethod)
                || (method.equals("GET") && requestMethod.equals("HEAD"));
    }

    public Part.Access access(String requestMethod) {
        if (option == Option.INDEPENDENT) {
            return Part.Access.INDEPENDENT;
        }
        return Part.isRead(requestMethod) ? Part.Access.READ : Part.Access.WRITE;
    }

    private boolean isPrefix() {
        return path.endsWith("/**");
    }

    private long literals() {
        return segments.stream().filter(one -> !one.startsWith("*")).count();
    }
}
