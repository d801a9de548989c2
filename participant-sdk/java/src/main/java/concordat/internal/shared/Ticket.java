package concordat.internal.shared;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The right to continue an open part. docs/internals/open-parts.md defines its form. */
public record Ticket(String participant, String id, int count, String owner, String mac) {
    public static final String HEADER = "Concordat-Open";
    public static final String FORWARDED = "Concordat-Forwarded";

    private static final int MOST_IN_HEADER = 64;
    private static final Pattern FORM =
            Pattern.compile(
                    "([a-z0-9-]{1,63})~([a-z0-9-]{1,32})~([1-9][0-9]{0,8})~(%s)~([0-9a-f]{32})"
                            .formatted(Urls.INSTANCE));

    /** The result is empty if the header is malformed. */
    public static Optional<List<Ticket>> parse(String header) {
        if (header.strip().equals("-")) {
            return Optional.of(List.of());
        }
        List<Ticket> tickets = new ArrayList<>();
        for (String text : header.split(",", -1)) {
            Matcher fields = FORM.matcher(text.strip());
            if (!fields.matches() || tickets.size() == MOST_IN_HEADER) {
                return Optional.empty();
            }
            tickets.add(
                    new Ticket(
                            fields.group(1),
                            fields.group(2),
                            Integer.parseInt(fields.group(3)),
                            fields.group(4),
                            fields.group(5)));
        }
        return Optional.of(tickets);
    }

    public static String header(Collection<Ticket> tickets) {
        return tickets.isEmpty()
                ? "-"
                : tickets.stream()
                        .map(one -> one.signedFields() + "~" + one.mac)
                        .collect(Collectors.joining(","));
    }

    /** Returns what the MAC covers after the xid. */
    public String signedFields() {
        return participant + "~" + id + "~" + count + "~" + owner;
    }
}
