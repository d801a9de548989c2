package concordat;

import concordat.internal.shared.Beside;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.Scopes;
import concordat.internal.shared.Ticket;
import concordat.internal.shared.Tracing;

import java.lang.System.Logger.Level;
import java.net.URI;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * One HTTP call that carries a joined transaction. The hook of an HTTP client begins it, adds the
 * headers, and then calls either {@link #answered} or {@link #failed}, from any thread.
 */
public final class OutgoingCall {
    /**
     * The headers that a hook first removes from each request, also outside a transaction.
     * Applications copy them from incoming requests.
     */
    public static final List<String> REMOVED_HEADERS = List.of(Ticket.HEADER, Ticket.FORWARDED);

    private static final Pattern RECEIPT = Pattern.compile("[a-z0-9-]{1,32}");

    private final Part part;
    private final String description;
    private final boolean isRead;

    private OutgoingCall(Part part, String description, boolean isRead) {
        this.part = part;
        this.description = description;
        this.isRead = isRead;
    }

    /** Runs {@link #begin(String, URI)}. `isStrict` has no effect, and must be true. */
    public static Optional<OutgoingCall> begin(String method, URI url, boolean isStrict) {
        Doubts.requireOn("strict", isStrict);
        return begin(method, url);
    }

    /**
     * Begins a call in the context of this thread. Returns nothing if the call must be sent
     * unchanged.
     *
     * @throws IllegalStateException the call needs a context, and the thread has none. Do not send
     *     it
     */
    public static Optional<OutgoingCall> begin(String method, URI url) {
        String description = method + " " + url.getRawPath();
        boolean isRead = Part.isRead(method);
        Scopes.Scope scope = Scopes.current();
        if (scope instanceof Part part && part.begin(description)) {
            return Optional.of(new OutgoingCall(part, description, isRead));
        } else if ((isRead && scope instanceof Scopes.Handler)
                || (isRead && scope instanceof Beside task && task.part() == null)
                || scope instanceof Scopes.Outside
                || (scope instanceof Scopes.Unjoined endpoint
                        && endpoint.transactions().get() == 0)) {
            return Optional.empty();
        }
        String problem =
                description
                        + (isRead ? " could read outdated rows" : " would commit by itself")
                        + ", because its thread is in no running transaction: "
                        + "open one, pass it on with TransactionContext.wrap(), "
                        + "or make the call in TransactionContext.runOutside()";
        Log.LOG.log(Level.WARNING, problem); // a fallback may hide the exception
        throw new IllegalStateException(problem);
    }

    /**
     * Sets the transaction's headers, and the trace context unless the request has one.
     *
     * @param has tells whether the request has a header
     * @param set replaces a header
     */
    public void addHeaders(Predicate<String> has, BiConsumer<String, String> set) {
        part.outgoingHeaders().forEach(set);
        if (!has.test(Tracing.PARENT)) {
            Tracing.headers().forEach(set);
        }
    }

    /**
     * Collects receipts and tickets from the headers of the response, whose names may have any
     * case.
     */
    public void answered(int status, Map<String, ? extends Collection<String>> headers) {
        List<String> names = entriesOf(headers, ServerExchange.RECEIPTS);
        List<String> texts = part.acceptsTickets() ? entriesOf(headers, Ticket.HEADER) : List.of();
        Optional<List<Ticket>> tickets =
                Ticket.parse(texts.isEmpty() ? "-" : String.join(",", texts));
        boolean hasContinued =
                tickets.orElse(List.of()).stream().anyMatch(one -> names.contains(one.id()));
        boolean findsNothing =
                isRead && status == 404 && (hasContinued || names.equals(List.of("-")));
        if (status == 503) {
            part.noteUnavailableCallee();
        }
        if (status >= 400 && !findsNothing) {
            finish("has answered " + status);
        } else if (names.isEmpty() && status / 100 == 3) {
            finish(
                    "has answered "
                            + status
                            + " without a receipt: a redirect without a write has none, "
                            + "because it may lead to a login page");
        } else if (names.isEmpty() || !names.stream().allMatch(RECEIPT.asMatchPredicate())) {
            finish(
                    "has answered without a receipt: its handler has failed, "
                            + "or it does not join and may have committed by itself");
        } else if (tickets.isEmpty()) {
            finish("has answered with a malformed " + Ticket.HEADER);
        } else {
            if (!names.equals(List.of("-"))) {
                part.noteEffect();
            }
            part.addTickets(tickets.get());
            part.addReceipts(names.stream().filter(name -> !name.equals("-")).toList());
            finish(null);
        }
    }

    private static List<String> entriesOf(
            Map<String, ? extends Collection<String>> headers, String name) {
        return headers.entrySet().stream()
                .filter(header -> name.equalsIgnoreCase(header.getKey()))
                .flatMap(header -> header.getValue().stream())
                .flatMap(value -> Arrays.stream(value.split(",", -1)))
                .map(String::strip)
                .toList();
    }

    /** Records that the call got no response. */
    public void failed() {
        finish("has not answered");
    }

    private void finish(String problem) {
        part.finish(description, problem);
    }
}
