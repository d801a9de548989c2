package concordat;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.client.Exchange;
import concordat.internal.client.GroupList;
import concordat.internal.shared.Doubts;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.UnaryOperator;

/**
 * Spreads transactions over several groups of coordinators. A key, such as a tenant, chooses the
 * group to ask in place of the xid. Nodes that have a list of groups pass the request on to its
 * home. Thread-safe.
 *
 * <p>Sharding is beta: see docs/reference/stability.md.
 */
public final class Groups {
    /** The client of a transaction's group, and the xid to pass to that client. */
    public record Route(Client client, String xid) {}

    private final GroupList list;
    private final Map<Group, Client> clients = new HashMap<>();
    private final Map<Group, Exchange.Group> nodes = new HashMap<>();

    /**
     * Creates a client with the default options for each group.
     *
     * @throws IllegalArgumentException the list is invalid
     */
    public Groups(List<Group> groups) {
        this(groups, UnaryOperator.identity());
    }

    /**
     * Creates a client for each group. The function sets its options.
     *
     * @throws IllegalArgumentException the list is invalid
     */
    public Groups(List<Group> groups, UnaryOperator<Client.Builder> options) {
        list = new GroupList(groups);
        for (Group group : list.all()) {
            String[] urls = group.coordinators().toArray(String[]::new);
            Client client = options.apply(Client.builder(urls)).build();
            clients.put(group, client);
            nodes.put(group, client.nodes());
        }
    }

    /** Returns the client of the first group, which has all locks. */
    public Client first() {
        return clients.get(list.first());
    }

    /** Returns the name of the group that gets new transactions with this key. */
    public String owner(String key) {
        return list.ranked(key).get(0).name();
    }

    /** Runs {@link #submit(String, String, Submission)} with the xid as the key. */
    public Committed submit(String xid, Submission what) {
        return submit(xid, null, what);
    }

    /**
     * Does what {@link Client#submit} does, at the key's group. A transaction with locks goes to
     * the first group.
     */
    public Committed submit(String xid, String key, Submission what) {
        Route route = what.hasLocks() ? new Route(first(), xid) : route(xid, key);
        return route.client.submit(route.xid, what);
    }

    /** Runs {@link #route(String, String)} with the xid as the key. */
    public Route route(String xid) {
        return route(xid, null);
    }

    /**
     * Returns the client and the xid with which to begin or repeat a transaction. It sends nothing.
     *
     * @throws NotBegun the xid is invalid
     */
    public Route route(String xid, String key) {
        return fixed(xid).orElseGet(() -> in(list.ranked(keyOf(xid, key)).get(0), xid));
    }

    /** Runs {@link #find(String, String)} with the xid as the key. */
    public Optional<Route> find(String xid) {
        return find(xid, null);
    }

    /**
     * Returns the route of an existing transaction. It only reads.
     *
     * @throws OutcomeUnknown a group has not answered, or the transaction is moving
     * @throws NotBegun the xid is invalid
     */
    public Optional<Route> find(String xid, String key) {
        Optional<Route> fixed = fixed(xid);
        List<Route> routes =
                fixed.isPresent()
                        ? List.of(fixed.get())
                        : list.ranked(keyOf(xid, key)).stream().map(one -> in(one, xid)).toList();
        boolean isClaimed = false;
        for (Route route : routes) {
            Optional<TransactionState> state = route.client.status(route.xid);
            if (state.isPresent() && !isClaim(state.get().answer())) {
                return Optional.of(route);
            }
            isClaimed |= state.isPresent();
        }
        if (isClaimed) {
            throw new OutcomeUnknown(
                    xid,
                    xid + " has moved to a group that has not got it yet, or is not in the list");
        }
        return Optional.empty();
    }

    /** Does what {@link Client#joining} does. Each transaction is opened at a random group. */
    public Joining joining(String service) {
        return new Joining(service, list.coordination(nodes), null, new Doubts(kind -> {}));
    }

    private static String keyOf(String xid, String key) {
        return key == null || key.isEmpty() ? xid : key;
    }

    private Route in(Group group, String xid) {
        return new Route(clients.get(group), list.placed(group, xid));
    }

    /** Returns the route of an xid that a result or an error has given, if that names a group. */
    private Optional<Route> fixed(String xid) {
        Client.checkXid(xid);
        Optional<Group> group = list.namedBy(xid);
        if (group.isEmpty() && GroupList.nameIn(xid).isPresent()) {
            throw new NotBegun(xid, "the xid " + xid + " names a group that is not in the list");
        }
        return group.map(one -> new Route(clients.get(one), xid));
    }

    /** A client up to 0.9.0 has moved an xid with such an empty transaction. Nodes keep those. */
    private static boolean isClaim(JsonNode transaction) {
        boolean isEmptyAbort =
                transaction.path("outcome").asText().equals("aborted")
                        && transaction.path("branches").isEmpty();
        return transaction.path("protocol").asText().equals("3pc")
                && transaction.path("mode").asText().equals("interactive")
                && (isEmptyAbort || transaction.path("metadata").has("moved_to_group"));
    }
}
