package concordat.internal.joining;

import concordat.internal.adapters.Pools;
import concordat.internal.participant.OtherConnection;
import concordat.internal.participant.Secrets;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.PartFailure.Code;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Scopes;
import concordat.internal.shared.Ticket;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** Keeps the open parts of a service, and signs and checks their tickets. Thread-safe. */
public final class OpenParts implements OpenPart.Registry {
    private static final String HMAC = "HmacSHA256";
    private static final int MAC_BYTES = 16;

    /** Services with one instance URL are one replica, so each forwards the others' tickets. */
    private static final Map<List<String>, OpenParts> OF_PROCESS = new ConcurrentHashMap<>();

    private final String instanceUrl; // or null
    private final Secrets secrets;
    private final Map<String, OpenPart> parts = new ConcurrentHashMap<>();
    private volatile String name; // null until the service joins
    private volatile boolean isClosed;

    public OpenParts(String instanceUrl, Secrets secrets) {
        this.instanceUrl = instanceUrl;
        this.secrets = secrets;
    }

    public void setName(String participant) {
        name = participant;
        if (instanceUrl != null) {
            OF_PROCESS.put(List.of(instanceUrl, name), this);
        }
    }

    public boolean areAllowed() {
        return instanceUrl != null && !isClosed;
    }

    /**
     * Checks the tickets of this replica's services, and returns the one whose owner must run the
     * request. It throws {@link PartFailure} for an invalid one.
     */
    public Optional<Ticket> check(String xid, List<Ticket> tickets) {
        Optional<Ticket> found = own(xid, tickets);
        for (Ticket ticket : instanceUrl == null ? List.<Ticket>of() : tickets) {
            OpenParts other = OF_PROCESS.get(List.of(instanceUrl, ticket.participant()));
            if (other != null && !ticket.participant().equals(name)) {
                Optional<Ticket> second = other.own(xid, tickets);
                found = found.or(() -> second);
            }
        }
        return found;
    }

    public boolean owns(Ticket ticket) {
        return ticket.owner().equals(instanceUrl);
    }

    private Optional<Ticket> own(String xid, List<Ticket> tickets) {
        List<Ticket> own = tickets.stream().filter(one -> one.participant().equals(name)).toList();
        if (own.size() > 1) {
            throw new PartFailure(Code.INVALID_TICKET, "the request has two tickets of " + name);
        } else if (!own.isEmpty() && !isSigned(xid, own.get(0))) {
            throw new PartFailure(
                    Code.INVALID_TICKET,
                    "no secret of " + name + " has signed its ticket for this transaction");
        }
        return own.stream().findFirst();
    }

    private boolean isSigned(String xid, Ticket ticket) {
        boolean isSigned = false;
        for (String secret : secrets()) {
            isSigned |= MessageDigest.isEqual(bytes(mac(secret, xid, ticket)), bytes(ticket.mac()));
        }
        return isSigned;
    }

    @Override
    public Ticket sign(String xid, String id, int count) {
        List<String> all = secrets();
        if (all.isEmpty()) {
            throw new PartFailure(Code.UNAVAILABLE, "the secret file is empty");
        }
        String mac = mac(all.get(0), xid, new Ticket(name, id, count, instanceUrl, ""));
        return new Ticket(name, id, count, instanceUrl, mac);
    }

    private List<String> secrets() {
        try {
            return secrets.ofFile();
        } catch (IOException e) {
            throw new PartFailure(
                    Code.UNAVAILABLE, "the secret file cannot be read: " + Failure.of(e).reason());
        }
    }

    private static String mac(String secret, String xid, Ticket ticket) {
        byte[] key = hmac(bytes(secret), "concordat-ticket");
        return HexFormat.of().formatHex(hmac(key, xid + "~" + ticket.signedFields()), 0, MAC_BYTES);
    }

    private static byte[] hmac(byte[] key, String text) {
        try {
            Mac mac = Mac.getInstance(HMAC);
            mac.init(new SecretKeySpec(key, HMAC));
            return mac.doFinal(bytes(text));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e); // every Java has it
        }
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    /** Returns the part that the work continues, or null if it has no ticket of this service. */
    OpenPart takeTurn(Part work) {
        Ticket ticket = own(work.xid(), work.tickets()).orElse(null);
        if (ticket == null) {
            return null;
        }
        OpenPart part = owns(ticket) ? parts.get(ticket.id()) : null;
        if (part == null || !part.xid().equals(work.xid())) {
            throw OpenPart.lost(name);
        }
        part.takeTurn(ticket.count());
        work.noteContinued();
        return part;
    }

    /** Lets the filters of a further request read in the parts of its checked tickets. */
    public Lending.Lender lenderForFilters(String xid, List<Ticket> tickets) {
        return (pool, source) -> {
            if (!(Scopes.current() instanceof Scopes.Request request)
                    || request.hasPrepared().get()) {
                return null;
            } else if (Pools.wrapsWatched(pool)) {
                return source.get();
            }
            for (Ticket ticket : tickets) {
                OpenParts service =
                        owns(ticket)
                                ? OF_PROCESS.get(List.of(instanceUrl, ticket.participant()))
                                : null;
                OpenPart part = service == null ? null : service.parts.get(ticket.id());
                if (part != null && part.xid().equals(xid) && part.isBehind(pool)) {
                    return new FilterConnection(
                                    part,
                                    ticket.count(),
                                    () -> OtherConnection.watch(source, false),
                                    part.hasAutoCommit())
                            .proxy();
                }
            }
            return null;
        };
    }

    @Override
    public void add(OpenPart part) {
        parts.put(part.id(), part);
    }

    @Override
    public void remove(OpenPart part) {
        parts.remove(part.id());
    }

    private List<OpenPart> of(String xid) {
        return parts.values().stream().filter(one -> one.xid().equals(xid)).toList();
    }

    /** Prepares the parts of a rehearsal. One without a ticket counts as seen in full. */
    public void prepare(String xid, List<Ticket> tickets) {
        for (OpenPart part : of(xid)) {
            part.close(
                    tickets.stream()
                            .filter(one -> one.id().equals(part.id()))
                            .map(Ticket::count)
                            .findFirst()
                            .orElseGet(part::count),
                    null);
        }
    }

    /** Rolls back the parts of a rehearsal. */
    public void abort(String xid) {
        of(xid).forEach(part -> part.giveUp(null));
    }

    /** Rolls back the parts for which no node will decide. */
    public void abortRehearsed() {
        parts.values().stream().filter(OpenPart::isRehearsed).forEach(part -> part.giveUp(null));
    }

    /** Rolls back the parts that remain at the end of a stop. */
    public void close() {
        isClosed = true;
        if (instanceUrl != null && name != null) {
            OF_PROCESS.remove(List.of(instanceUrl, name), this);
        }
        parts.values().stream()
                .map(part ->
                        CompletableFuture.runAsync(
                                () -> part.giveUp("its replica has stopped"), Requests.THREADS))
                .toList()
                .forEach(CompletableFuture::join);
    }
}
