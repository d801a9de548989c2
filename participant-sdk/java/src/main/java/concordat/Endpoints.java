package concordat;

import concordat.internal.joining.Declined;
import concordat.internal.joining.EndpointPattern;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;
import concordat.internal.shared.Scopes;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

/**
 * The endpoints of a service that join their callers' transactions. {@link Joining#endpoints}
 * returns them, and a filter of the server passes each request to them. Immutable.
 */
public final class Endpoints {
    /**
     * No endpoint joins, so each request with a transaction is rejected before it can commit by
     * itself.
     */
    public static final Endpoints NONE = new Endpoints(null, List.of());

    private final Joining joining;
    private final List<EndpointPattern> patterns;

    Endpoints(Joining joining, List<EndpointPattern> patterns) {
        this.joining = joining;
        this.patterns = patterns;
    }

    /**
     * Returns these endpoints and further ones, which one transaction may call repeatedly. Each
     * call is a branch of its own, and does not see the writes of the others.
     *
     * @throws IllegalArgumentException an entry is no pattern of {@link Joining#endpoints}
     */
    public Endpoints withIndependent(String... entries) {
        return with(entries, true);
    }

    Endpoints with(String[] entries, boolean areIndependent) {
        Objects.requireNonNull(joining, "begin the list with Joining.endpoints()");
        Stream<EndpointPattern> added =
                Arrays.stream(entries).map(entry -> EndpointPattern.parse(entry, areIndependent));
        return new Endpoints(
                joining,
                Stream.concat(patterns.stream(), added)
                        .sorted(EndpointPattern.PRECEDENCE)
                        .toList());
    }

    /** Tells the service how many threads its server has; see {@link Joining#setServerThreads}. */
    public void setServerThreads(int number) {
        if (joining != null) {
            joining.setServerThreads(number);
        }
    }

    /**
     * Answers a request, in its caller's transaction if it has one. Exceptions of the handler pass
     * unchanged.
     */
    public <E extends Exception> void serve(ServerExchange<E> exchange) throws IOException, E {
        String xid = exchange.header(Part.TRANSACTION);
        String method = exchange.method();
        EndpointPattern listed = find(method, exchange.path());
        if (xid == null) {
            pass(exchange, listed != null);
        } else if (!Client.isXid(xid)) {
            exchange.reject(Code.INVALID_XID.reply(Part.TRANSACTION + " is no xid"));
        } else if (listed == null) {
            exchange.reject(
                    Code.ENDPOINT_DOES_NOT_JOIN.reply(
                            "this endpoint does not join transactions: list it, or call it outside the transaction"));
        } else {
            join(
                    exchange,
                    joining.newPart(
                            xid,
                            new Part.Origin(
                                    method + " " + listed.path(),
                                    listed.access(method),
                                    exchange::header)));
        }
    }

    private EndpointPattern find(String method, String path) {
        if (patterns.isEmpty()) {
            return null;
        }
        List<String> segments = EndpointPattern.segmentsOf(path);
        return patterns.stream()
                .filter(one -> one.matches(method, segments))
                .findFirst()
                .orElse(null);
    }

    private static <E extends Exception> void pass(ServerExchange<E> exchange, boolean isListed)
            throws IOException, E {
        Scopes.Scope outer =
                Scopes.enter(isListed ? new Scopes.Unjoined(new AtomicInteger()) : null);
        try {
            exchange.pass();
        } finally {
            Scopes.enter(outer);
        }
    }

    private <E extends Exception> void join(ServerExchange<E> exchange, Part part)
            throws IOException, E {
        ServerExchange.Body body = new ServerExchange.Body();
        try {
            joining.runCallee(
                    part,
                    connection -> {
                        if (!exchange.hold(body) || body.isTooLarge()) {
                            throw new Declined();
                        }
                        part.setRedirected(exchange.status() >= 300);
                    });
        } catch (PartFailure failure) {
            Log.LOG.log(Level.WARNING, part.xid() + ": " + failure.getMessage());
            exchange.reject(failure.reply());
            return;
        } catch (Exception thrown) {
            if (body.isTooLarge()) {
                exchange.reject(Code.RESPONSE_TOO_LARGE.reply(ServerExchange.Body.TOO_LARGE));
            } else if (thrown instanceof Declined) {
                exchange.release(Map.of(), body.toByteArray());
            } else {
                throw Failure.<E>rethrow(thrown);
            }
            return;
        }
        exchange.release(receiptHeaders(part, exchange.status()), body.toByteArray());
    }

    /** A redirect without a step may lead to a login page, so it must not count as a success. */
    private static Map<String, String> receiptHeaders(Part part, int status) {
        String receipts = String.join(",", part.receipts());
        if (receipts.isEmpty() && status / 100 == 3) {
            return Map.of();
        }
        return Map.of(
                ServerExchange.RECEIPTS,
                receipts.isEmpty() ? "-" : receipts,
                "Cache-Control",
                "no-store");
    }
}
