package concordat.internal.client;

import concordat.Group;
import concordat.internal.shared.Ids;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Comparator;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A list of coordinator groups, and the rules by which an xid belongs to one of them. */
public record GroupList(List<Group> all) {
    /** The number is that of a run after a conflict. */
    private static final Pattern SUFFIX =
            Pattern.compile("\\._(" + Ids.GROUP_NAME + ")(?:\\.[0-9]+)?\\z");

    private static final int LONGEST_STEM = 42; // leaves room for a suffix

    public GroupList {
        all = List.copyOf(all);
        if (all.isEmpty()) {
            throw new IllegalArgumentException("the list needs at least one group");
        }
        Set<String> seen = new HashSet<>();
        for (Group group : all) {
            Stream<String> urls = group.coordinators().stream().distinct();
            for (String word : Stream.concat(Stream.of(group.name()), urls).toList()) {
                if (!seen.add(word)) {
                    throw new IllegalArgumentException(
                            word + " is listed twice: give each group its own name and nodes");
                }
            }
        }
    }

    public Group first() {
        return all.get(0);
    }

    /** Returns the groups by falling score. The first owns the key. */
    public List<Group> ranked(String key) {
        return all.stream()
                .map(group -> Map.entry(sha256(group.name() + ":" + key), group))
                .sorted(Map.Entry.comparingByKey(Comparator.reverseOrder()))
                .map(Map.Entry::getValue)
                .toList();
    }

    /**
     * Returns the xid under which the group runs a request.
     *
     * <p>Groups never share an xid. A leader that fails can leave a prepared branch, which its
     * group aborts later. The participant would take that branch for the work of another group with
     * the same xid.
     */
    public String placed(Group group, String xid) {
        if (group.equals(first())) {
            return xid;
        }
        String stem = xid.length() <= LONGEST_STEM ? xid : sha256(xid).substring(0, LONGEST_STEM);
        return stem + "._" + group.name();
    }

    /** Returns the name in the xid's suffix, if it has one. */
    public static Optional<String> nameIn(String xid) {
        Matcher suffix = SUFFIX.matcher(xid);
        return suffix.find() ? Optional.of(suffix.group(1)) : Optional.empty();
    }

    /** Returns the group in the xid's suffix, if it has one and the list has that group. */
    public Optional<Group> namedBy(String xid) {
        return nameIn(xid)
                .flatMap(name -> all.stream().filter(one -> one.name().equals(name)).findFirst());
    }

    /** Returns what opens joined transactions at a random group, and joins those of any. */
    public Coordination coordination(Map<Group, Exchange.Group> nodes) {
        return new RemoteCoordination(
                xid -> nodes.get(namedBy(xid).orElse(first())),
                () -> {
                    String xid = Ids.orderedXid();
                    return placed(ranked(xid).get(0), xid);
                });
    }

    private static String sha256(String text) {
        try {
            byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
            return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e); // every Java has it
        }
    }
}
