package concordat.internal.client;

import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Aborted;
import concordat.OutcomeUnknown;
import concordat.TransactionException;
import concordat.TransactionState;
import concordat.internal.shared.Json;
import concordat.internal.shared.Requests.Response;
import concordat.internal.shared.Ticket;

import java.util.List;

/**
 * Commits and aborts interactive sagas. A request returns an answer with the outcome, or a
 * rejection. Without either it throws {@link OutcomeUnknown}.
 */
public final class Decisions {
    public static final String ALREADY_DECIDED = "already-decided";

    private Decisions() {}

    public static Response commit(Exchange.Group group, String xid, List<String> steps) {
        return commit(group, xid, steps, List.of());
    }

    /** Tells the coordinator how many requests of each open part the caller has seen. */
    public static ObjectNode withCounts(ObjectNode body, List<Ticket> tickets) {
        if (!tickets.isEmpty()) {
            ObjectNode counts = body.putObject("counts");
            tickets.forEach(one -> counts.put(one.id(), one.count()));
        }
        return body;
    }

    static Response commit(
            Exchange.Group group, String xid, List<String> steps, List<Ticket> tickets) {
        ObjectNode body = withCounts(Json.object(), tickets);
        steps.forEach(body.putArray("steps")::add);
        return decide(group, xid, "/commit", body);
    }

    public static Response abort(Exchange.Group group, String xid) {
        return decide(group, xid, "/abort", Json.object());
    }

    private static Response decide(
            Exchange.Group group, String xid, String suffix, ObjectNode body) {
        body.put("wait_for", "completion");
        try {
            return group.exchange()
                    .request(
                            new Exchange.Message("POST", xid, suffix, body.toString(), 3),
                            answer -> new TransactionState(xid, answer.body()).decided());
        } catch (TransactionException e) {
            throw unknown(group, xid, e.reason());
        }
    }

    /**
     * Throws {@link Aborted} or {@link OutcomeUnknown} unless the answer to a commit says
     * committed.
     */
    public static void checkCommitted(Exchange.Group group, String xid, Response response) {
        TransactionState state = new TransactionState(xid, response.body());
        if (state.aborted() || response.code().equals(ALREADY_DECIDED)) {
            throw group.exceptions().aborted().apply(state);
        } else if (!state.committed()) {
            throw unknown(group, xid, response.detail());
        }
    }

    public static OutcomeUnknown unknown(Exchange.Group group, String xid, String reason) {
        return group.exceptions()
                .outcomeUnknown()
                .apply(xid, "the outcome of " + xid + " is unknown: " + reason);
    }
}
