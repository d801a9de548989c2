package concordat;

import concordat.internal.inner.InnerTransactions;
import concordat.internal.joining.Declined;
import concordat.internal.joining.EndpointPattern;
import concordat.internal.joining.EndpointPattern.Option;
import concordat.internal.joining.Forwarder;
import concordat.internal.joining.HttpAnswer;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Log;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;
import concordat.internal.shared.Scopes;
import concordat.internal.shared.Ticket;

import java.io.IOException;
import java.io.InputStream;
import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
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

    private static final String NOT_FORWARDED =
            "another replica has this transaction's part, and a filter has seen the request before the library: "
                    + "put outermost(endpoints) of JoiningFilter or JoiningHandler before all other filters";

    private static final String REQUIRED =
            "this endpoint runs only in a distributed transaction: call it inside one, through an HTTP client that has Concordat's hook";

    /** The service that has the endpoints. */
    interface Service {
        /**
         * Returns the checked ticket whose owner must run a request, or throws {@link PartFailure}.
         */
        Optional<Ticket> ownTicket(String xid, List<Ticket> tickets);

        Lending.Lender lenderForFilters(String xid, List<Ticket> tickets);

        boolean keepsPartsOpen();

        boolean owns(Ticket ticket);

        Forwarder forwarder();

        /** Throws the work's own exception, or {@link PartFailure}. */
        void runCallee(Part part, Events.Effect work) throws Exception;

        void setServerThreads(int number);

        Part newPart(String xid, Part.Origin origin);
    }

    private final Service joining;
    private final List<EndpointPattern> patterns;

    Endpoints(Service joining, List<EndpointPattern> patterns) {
        this.joining = joining;
        this.patterns = patterns;
    }

    /**
     * Returns these endpoints and further ones, which one transaction may call repeatedly. Each
     * call is a branch of its own, and does not see the writes of the others.
     *
     * @throws IllegalArgumentException an entry is no pattern of {@link Joining#endpoints}, or the
     *     service has `instanceUrl`
     */
    public Endpoints withIndependent(String... entries) {
        if (entries.length > 0 && joining != null && joining.keepsPartsOpen()) {
            throw new IllegalArgumentException(
                    "instance-url excludes independent endpoints, because a further request would miss their writes: list "
                            + entries[0]
                            + " as an ordinary endpoint");
        }
        return with(entries, Option.INDEPENDENT, Isolation.DEFAULT);
    }

    /**
     * Returns these endpoints and further ones, whose joined work is one transaction at this level.
     * An entry may repeat an independent endpoint.
     *
     * @throws IllegalArgumentException an entry is no pattern of {@link Joining#endpoints}
     */
    public Endpoints withIsolation(Isolation level, String... entries) {
        return with(entries, Option.NONE, Objects.requireNonNull(level));
    }

    /**
     * Returns these endpoints and further ones, which answer a request without a transaction with
     * status 400. So a client that lacks the hook cannot make them commit by themselves. An entry
     * may repeat another endpoint.
     *
     * @throws IllegalArgumentException an entry is no pattern of {@link Joining#endpoints}
     */
    public Endpoints withRequired(String... entries) {
        return with(entries, Option.REQUIRED, Isolation.DEFAULT);
    }

    Endpoints with(String[] entries, Option option, Isolation level) {
        Objects.requireNonNull(joining, "begin the list with Joining.endpoints()");
        Stream<EndpointPattern> added =
                Arrays.stream(entries).map(entry -> EndpointPattern.parse(entry, option, level));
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
     * Lets the replica that has the request's open part answer it. Returns false and does nothing
     * if there is no such other replica. Call it before authentication, and before the body is
     * read.
     */
    public boolean forward(ForwardableExchange exchange) throws IOException {
        String owner =
                ownTicket(exchange)
                        .filter(one -> !joining.owns(one))
                        .map(Ticket::owner)
                        .orElse(null);
        if (owner == null || exchange.header(Ticket.FORWARDED) != null) {
            return false;
        }
        InputStream body = exchange.body();
        HttpAnswer answer;
        try {
            answer =
                    body == null
                            ? unavailable(NOT_FORWARDED)
                            : joining.forwarder().send(owner, exchange, body);
        } catch (IOException e) {
            answer =
                    unavailable(
                            "the replica "
                                    + owner
                                    + ", which has this transaction's part, has not answered: "
                                    + Failure.of(e).reason());
        }
        exchange.respond(answer.status(), answer.headers(), answer.body());
        return true;
    }

    /**
     * Runs the filters and the handler of a request that {@link #forward} has left here. If the
     * request continues an open part, the queries of those filters see what the part has written.
     * Their writes commit by themselves. The pool must be a bean or a {@link JoiningDataSource}.
     */
    public <E extends Exception> void runFilters(
            ForwardableExchange exchange, TransactionContext.Action<E> chain) throws E {
        String xid = exchange.header(Part.TRANSACTION);
        if (xid == null) {
            Scopes.Scope scope = Scopes.current();
            TransactionContext.runWithin(
                    scope == null ? new Scopes.Unjoined(new AtomicInteger()) : scope, chain);
            return;
        }
        boolean isFurther = ownTicket(exchange).isPresent();
        Lending.Lender outer =
                Lending.enter(
                        isFurther
                                ? joining.lenderForFilters(xid, ticketsOf(exchange))
                                : Lending.current());
        try {
            TransactionContext.runWithin(new Scopes.Request(new AtomicBoolean(), isFurther), chain);
        } finally {
            Lending.enter(outer);
        }
    }

    /** Returns nothing for an invalid ticket, which {@link #serve} rejects. */
    private Optional<Ticket> ownTicket(ForwardableExchange exchange) {
        String xid = exchange.header(Part.TRANSACTION);
        try {
            return joining == null || xid == null
                    ? Optional.empty()
                    : joining.ownTicket(xid, ticketsOf(exchange));
        } catch (PartFailure invalid) {
            return Optional.empty();
        }
    }

    private static List<Ticket> ticketsOf(ForwardableExchange exchange) {
        return Optional.ofNullable(exchange.header(Ticket.HEADER))
                .flatMap(Ticket::parse)
                .orElse(List.of());
    }

    private static HttpAnswer unavailable(String detail) {
        Log.LOG.log(Level.WARNING, detail);
        Reply problem = Code.UNAVAILABLE.reply(detail);
        return new HttpAnswer(
                problem.status(),
                Map.of("Content-Type", List.of("application/problem+json")),
                problem.body().getBytes(StandardCharsets.UTF_8));
    }

    /** Gives the part the tickets of its request, or throws {@link PartFailure}. */
    private void readTickets(ServerExchange<?> exchange, Part part) {
        String header = exchange.header(Ticket.HEADER);
        List<Ticket> tickets =
                Ticket.parse(header == null ? "-" : header)
                        .orElseThrow(() ->
                                new PartFailure(
                                        Code.INVALID_TICKET, Ticket.HEADER + " is malformed"));
        if (header != null) {
            part.acceptTickets(tickets);
        }
        Optional<Ticket> own = joining.ownTicket(part.xid(), tickets);
        if (own.filter(joining::owns).isPresent()) {
            part.noteFurther();
        } else if (exchange.header(Ticket.FORWARDED) != null) {
            throw new PartFailure(
                    Code.PART_LOST,
                    "the request was forwarded to a process that does not have its part: instance-url must name one process");
        } else if (own.isPresent()) {
            throw new PartFailure(Code.UNAVAILABLE, NOT_FORWARDED);
        }
    }

    /**
     * Answers a request, in its caller's transaction if it has one. Exceptions of the handler pass
     * unchanged.
     */
    public <E extends Exception> void serve(ServerExchange<E> exchange) throws IOException, E {
        String xid = exchange.header(Part.TRANSACTION);
        if (xid == null && isRequired(exchange)) {
            exchange.reject(Code.TRANSACTION_REQUIRED.reply(REQUIRED));
            return;
        } else if (xid == null) {
            pass(exchange);
            return;
        }
        String method = exchange.method();
        List<EndpointPattern> matching = find(method, exchange.path());
        if (!Ids.isXid(xid)) {
            exchange.reject(Code.INVALID_XID.reply(Part.TRANSACTION + " is no xid"));
        } else if (matching.isEmpty()) {
            exchange.reject(
                    Code.ENDPOINT_DOES_NOT_JOIN.reply(
                            "this endpoint does not join transactions: list it, or call it outside the transaction"));
        } else {
            EndpointPattern listed = matching.get(0);
            Isolation level =
                    matching.stream()
                            .map(EndpointPattern::level)
                            .filter(one -> one != Isolation.DEFAULT)
                            .findFirst()
                            .orElse(Isolation.DEFAULT);
            join(
                    exchange,
                    joining.newPart(
                            xid,
                            new Part.Origin(
                                    method + " " + listed.path(),
                                    listed.access(method),
                                    level,
                                    exchange::header)));
        }
    }

    private boolean isRequired(ServerExchange<?> exchange) {
        return patterns.stream()
                .filter(one -> one.option() == Option.REQUIRED)
                .anyMatch(one ->
                        one.matches(
                                exchange.method(), EndpointPattern.segmentsOf(exchange.path())));
    }

    private List<EndpointPattern> find(String method, String path) {
        List<String> segments = EndpointPattern.segmentsOf(path);
        return patterns.stream().filter(one -> one.matches(method, segments)).toList();
    }

    private static <E extends Exception> void pass(ServerExchange<E> exchange)
            throws IOException, E {
        Scopes.Scope outer = Scopes.enter(new Scopes.Unjoined(new AtomicInteger()));
        try {
            exchange.pass();
        } finally {
            Scopes.enter(outer);
        }
    }

    private <E extends Exception> void join(ServerExchange<E> exchange, Part part)
            throws IOException, E {
        ServerExchange.Body body = new ServerExchange.Body();
        AtomicBoolean findsNothing = new AtomicBoolean();
        Lending.Lender ofFilters = Lending.enter(null);
        try {
            readTickets(exchange, part);
            joining.runCallee(
                    part,
                    connection -> {
                        if (exchange.hold(body) && !body.isTooLarge()) {
                            part.setRedirects(exchange.status() / 100 == 3);
                            return;
                        } else if (part.hasContinued()
                                && isMissingResource(exchange)
                                && !body.isTooLarge()) {
                            part.noteNothingFound();
                        } else {
                            findsNothing.set(isMissingResource(exchange) && !mayHaveWritten(part));
                            throw new Declined();
                        }
                    });
        } catch (Exception thrown) {
            PartFailure failure =
                    part.doubts()
                            .failure()
                            .orElse(
                                    thrown instanceof PartFailure own
                                            ? own
                                            : explainPropagation(thrown));
            if (failure != null) {
                Level level = part.doubts().hasNoted() ? Level.DEBUG : Level.WARNING;
                Log.LOG.log(level, part.xid() + ": " + failure.getMessage());
                exchange.reject(failure.reply());
            } else if (body.isTooLarge()) {
                exchange.reject(Code.RESPONSE_TOO_LARGE.reply(ServerExchange.Body.TOO_LARGE));
            } else if (thrown instanceof Declined) {
                boolean hasReceipt =
                        findsNothing.get() && !part.hasFailed() && part.hasOnlyContinuedCallees();
                exchange.release(
                        hasReceipt ? receiptHeaders(part, 404) : Map.of(), body.toByteArray());
            } else {
                throw Failure.<E>rethrow(thrown);
            }
            return;
        } finally {
            Lending.enter(ofFilters);
        }
        if (part.hasStep() && Scopes.current() instanceof Scopes.Request request) {
            request.hasPrepared().set(true);
        }
        exchange.release(receiptHeaders(part, exchange.status()), body.toByteArray());
    }

    /**
     * Returns null unless Spring has refused a method because a transaction encloses the request.
     */
    private static PartFailure explainPropagation(Throwable thrown) {
        String causes =
                Stream.iterate(thrown, Objects::nonNull, Throwable::getCause)
                        .limit(20)
                        .toList()
                        .toString();
        String remedy = null;
        if (causes.contains("marked with propagation 'never'")) {
            remedy = "propagation NEVER fails in it: use SUPPORTS";
        } else if (causes.contains("transaction.NestedTransactionNotSupportedException")) {
            remedy =
                    "JPA cannot nest another in it: use @Transactional in place of NESTED or jOOQ's transaction()";
        }
        return remedy == null
                ? null
                : new PartFailure(
                        Code.PART_FAILED,
                        "a joined request is one Spring transaction, and " + remedy);
    }

    private static boolean isMissingResource(ServerExchange<?> exchange) {
        return Part.isRead(exchange.method()) && exchange.status() == 404;
    }

    private static boolean mayHaveWritten(Part part) {
        return part.connections().values().stream().anyMatch(Endpoints::mayHaveWritten);
    }

    private static boolean mayHaveWritten(Connection connection) {
        Optional<InnerTransactions> inners = InnerTransactions.of(connection);
        try {
            return inners.isPresent() && inners.get().flushAndAskForWrites();
        } catch (SQLException | RuntimeException failed) {
            return true;
        }
    }

    /** A redirect without a step may lead to a login page, so it must not count as a success. */
    private static Map<String, String> receiptHeaders(Part part, int status) {
        String receipts = String.join(",", part.receipts());
        if (receipts.isEmpty() && status / 100 == 3) {
            return Map.of();
        }
        Map<String, String> headers = new HashMap<>();
        headers.put(ServerExchange.RECEIPTS, receipts.isEmpty() ? "-" : receipts);
        headers.put("Cache-Control", "no-store");
        if (!part.tickets().isEmpty()) {
            headers.put(Ticket.HEADER, Ticket.header(part.tickets()));
        }
        return headers;
    }
}
