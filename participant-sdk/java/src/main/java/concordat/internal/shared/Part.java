package concordat.internal.shared;

import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Isolation;
import concordat.internal.shared.Doubts.Kind;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The share of one request or caller in a joined transaction: its outgoing calls, and their
 * receipts and tickets. Thread-safe.
 */
public final class Part implements Tracing.Carrier {
    public static final String TRANSACTION = "Concordat-Transaction";
    static final String CALLERS = "Concordat-Callers";
    public static final Pattern SERVICE_NAME = Pattern.compile("[a-z0-9-]{1,63}");

    private static final int MOST_CALLERS = 16;
    private static final int MOST_ENDPOINT_BYTES = 200;

    /** How the part locks its service against other requests of the transaction. */
    public enum Access {
        READ,
        WRITE,
        INDEPENDENT;

        /** Returns the name that the SQL has for it. */
        public String word() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /** What has started the part. `headers` are those of the request, and a caller has none. */
    public record Origin(
            String endpoint, Access access, Isolation level, UnaryOperator<String> headers) {}

    /** Work whose databases join at their pools. */
    public interface Pooled {
        /** Returns the guarded connection of the database to which a service's pool leads now. */
        Connection connectionOf(Object store);
    }

    private final String xid;
    private final String service; // or null
    private final Origin origin;
    private final List<String> callers;
    private final Map<String, String> trace;
    private final Set<String> receipts = new LinkedHashSet<>();
    private final List<String> underWay = new ArrayList<>();
    private final Set<String> fences = new HashSet<>();
    private final Doubts doubts;
    private String route; // null until a framework has matched one
    private String failure;
    private String guardedFailure;
    private boolean hasEnded;
    private Map<String, Ticket> tickets; // by their ids. Null below a caller that knows none
    private final Map<Object, Connection> connections = new HashMap<>();
    private final Set<String> databases = ConcurrentHashMap.newKeySet();
    private volatile Connection connection;
    private volatile Pooled pooled; // or null
    private volatile Object rehearsal; // or null
    private volatile CallerHooks callerHooks; // null in a callee
    private volatile boolean isFurther;
    private volatile boolean hasContinued;
    private volatile boolean findsNothing;
    private volatile boolean hasUnavailableCallee;
    private volatile boolean redirects;
    private volatile boolean hasEffect;
    private List<String> idsOfRequest = List.of(); // those of its tickets
    private volatile boolean hasViewSession;
    private volatile boolean hasStep;

    public Part(String xid, String service, Origin origin, Doubts doubts) {
        this.doubts = doubts;
        this.xid = xid;
        this.service = service;
        this.origin = origin;
        this.trace = Tracing.headers(origin.headers);
        this.callers =
                Arrays.stream(Objects.toString(origin.headers.apply(CALLERS), "").split(","))
                        .map(String::strip)
                        .filter(SERVICE_NAME.asMatchPredicate())
                        .limit(MOST_CALLERS)
                        .toList();
    }

    public static boolean isRead(String method) {
        return method.equals("GET") || method.equals("HEAD");
    }

    public String xid() {
        return xid;
    }

    public Access access() {
        return origin.access;
    }

    @Override
    public Map<String, String> trace() {
        return trace;
    }

    /** Returns the guarded connection, or null in a service without a database. */
    public Connection connection() {
        return connection;
    }

    public void setConnection(Connection guarded) {
        connection = guarded;
    }

    /** Returns the guarded connections that are in use, by the stores of their services. */
    public synchronized Map<Object, Connection> connections() {
        return Map.copyOf(connections);
    }

    public synchronized void addConnection(Object store, Connection guarded) {
        connections.put(store, guarded);
    }

    public synchronized void removeConnection(Object store) {
        connections.remove(store);
    }

    /** Returns the names of the databases that have joined, also after the work has ended. */
    public Set<String> databases() {
        return databases;
    }

    /** Returns null unless the databases join at their pools. */
    public Pooled pooled() {
        return pooled;
    }

    public void setPooled(Pooled databases) {
        pooled = databases;
    }

    public CallerHooks callerHooks() {
        return callerHooks;
    }

    public void setCallerHooks(CallerHooks hooks) {
        callerHooks = hooks;
    }

    /** Lets parts stay open. `known` are the tickets of the request. */
    public synchronized void acceptTickets(List<Ticket> known) {
        tickets = new LinkedHashMap<>();
        addTickets(known);
        idsOfRequest = List.copyOf(tickets.keySet());
    }

    /** Returns true if each receipt is that of a part that was open before the request. */
    public synchronized boolean hasOnlyContinuedCallees() {
        return idsOfRequest.containsAll(receipts);
    }

    public void setRedirects(boolean isRedirect) {
        redirects = isRedirect;
    }

    /** The request has a write, a hook, or the receipt of a call. */
    public void noteEffect() {
        hasEffect = true;
    }

    /** Returns true for a further request that only redirects, perhaps to a login page. */
    public boolean onlyRedirects() {
        return hasContinued && redirects && !hasEffect;
    }

    public synchronized boolean acceptsTickets() {
        return tickets != null;
    }

    public synchronized void addTickets(List<Ticket> more) {
        more.forEach(one -> tickets.merge(one.id(), one, (a, b) -> a.count() < b.count() ? b : a));
    }

    public synchronized List<Ticket> tickets() {
        return tickets == null ? List.of() : List.copyOf(tickets.values());
    }

    /** Returns true if the request has a ticket of this process. */
    public boolean isFurther() {
        return isFurther;
    }

    public void noteFurther() {
        isFurther = true;
    }

    /** Returns true if the request has taken the turn of an open part. */
    public boolean hasContinued() {
        return hasContinued;
    }

    public void noteContinued() {
        hasContinued = true;
    }

    /** Returns what plays the coordinators for all databases of the work, or null. */
    public Object rehearsal() {
        return rehearsal;
    }

    public void setRehearsal(Object coordination) {
        rehearsal = coordination;
    }

    /** Returns true if the request is a GET or HEAD whose answer is 404. */
    public boolean findsNothing() {
        return findsNothing;
    }

    public void noteNothingFound() {
        findsNothing = true;
    }

    public Isolation level() {
        return origin.level;
    }

    public Doubts doubts() {
        return doubts;
    }

    /** Returns true if the request would keep one session of its ORM also without the library. */
    public boolean hasViewSession() {
        return hasViewSession;
    }

    public void noteViewSession() {
        hasViewSession = true;
    }

    /** Returns true if the part has prepared its own work, or keeps it open. */
    public boolean hasStep() {
        return hasStep;
    }

    public void noteStep() {
        hasStep = true;
    }

    public synchronized void addFence(String lock, long token) {
        fences.add(lock + " " + token);
    }

    public synchronized boolean isFenced(String lock, long token) {
        return fences.contains(lock + " " + token);
    }

    /** Describes the work as a branch that has no number yet. */
    public Call asCall(String participant) {
        return Call.of(
                "prepare",
                xid,
                Call.UNNUMBERED,
                Json.object().put("participant", participant),
                origin.headers);
    }

    /** Names the step's endpoint by the framework's route. Only the first one counts. */
    public synchronized void noteRoute(String endpoint) {
        route = route == null ? endpoint : route;
    }

    /** Returns the body of the request that adds the part's step, under a new name. */
    public synchronized ObjectNode newStep(String participant) {
        noteRoute(origin.endpoint);
        String endpoint = route;
        while (endpoint.getBytes(StandardCharsets.UTF_8).length > MOST_ENDPOINT_BYTES) {
            endpoint = endpoint.substring(0, endpoint.offsetByCodePoints(endpoint.length(), -1));
        }
        ObjectNode step = Json.object().put("name", Ids.randomId()).put("participant", participant);
        callers.forEach(
                step.putObject("joined").put("endpoint", endpoint).putArray("callers")::add);
        return step;
    }

    public Map<String, String> outgoingHeaders() {
        String chain =
                Stream.concat(callers.stream(), Stream.ofNullable(service))
                        .collect(Collectors.joining(","));
        Map<String, String> headers = new HashMap<>(Map.of(TRANSACTION, xid));
        if (!chain.isEmpty()) {
            headers.put(CALLERS, chain);
        }
        if (acceptsTickets()) {
            headers.put(Ticket.HEADER, Ticket.header(tickets()));
        }
        return headers;
    }

    public synchronized boolean isRunning() {
        return !hasEnded;
    }

    /** Records a call or a nested block that must succeed. Returns false if the part has ended. */
    public synchronized boolean begin(String activity) {
        return !hasEnded && underWay.add(activity);
    }

    /**
     * Ends what {@link #begin} has recorded. `problem` is null after a success. For a GET or HEAD
     * it is a doubt.
     */
    public synchronized void finish(String activity, String problem) {
        underWay.remove(activity);
        if (problem == null || hasEnded) {
            return;
        } else if (isRead(activity.split(" ", 2)[0])) {
            doubtCall(activity + " " + problem, "reads");
        } else if (failure == null) {
            failure = activity + " " + problem;
        }
    }

    /** Records the doubt that a guard has hidden a call, whose method is unknown. */
    public synchronized void lacksGuardedCall(String problem) {
        if (!hasEnded && !hasFailed()) {
            doubtCall(problem, "calls");
        }
    }

    /** Records a failure that becomes a doubt if the work succeeds, because then it was hidden. */
    public synchronized void noteGuardedFailure(String problem) {
        if (!hasEnded && guardedFailure == null) {
            guardedFailure = problem;
        }
    }

    /** Records that a callee has answered 503, so the same work may succeed later. */
    public void noteUnavailableCallee() {
        hasUnavailableCallee = true;
    }

    public boolean hasUnavailableCallee() {
        return hasUnavailableCallee;
    }

    private void doubtCall(String problem, String calls) {
        doubts.note(
                Kind.NO_RECEIPT,
                problem + ": make optional " + calls + " in TransactionContext.runOutside()");
    }

    public synchronized void addReceipts(List<String> names) {
        receipts.addAll(names);
    }

    public synchronized List<String> receipts() {
        return List.copyOf(receipts);
    }

    /** Refuses further calls. */
    public synchronized void end() {
        if (!hasEnded && !underWay.isEmpty()) {
            finish(underWay.get(0), "was still under way when the work ended");
        }
        hasEnded = true;
    }

    public synchronized boolean hasFailed() {
        return failure != null || doubts.failure().isPresent();
    }

    /** Throws if work that has succeeded must not commit. */
    public synchronized void checkCalls() {
        if (guardedFailure != null && !hasFailed()) {
            doubtCall(guardedFailure, "calls");
        }
        doubts.check();
        if (failure != null) {
            throw new PartFailure(PartFailure.Code.PART_FAILED, failure);
        }
    }
}
