package concordat.internal.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Aborted;
import concordat.NotBegun;
import concordat.OutcomeUnknown;
import concordat.Transactions.Outcome;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;
import concordat.internal.shared.Ticket;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** What a joined transaction asks of the coordinators. A rehearsal answers in their place. */
public interface Coordination {
    /** Returns the xid for a new transaction. */
    default String newXid() {
        return Ids.orderedXid();
    }

    /** Opens the transaction, or throws {@link NotBegun}. */
    void open(String xid, ObjectNode opening);

    /** Returns false if no node knows the transactions, so that recovery must not ask early. */
    default boolean hasNodes() {
        return false;
    }

    /**
     * Returns the `branch`, and perhaps a `prepare` or a `part`, once the step is durable, or
     * throws {@link PartFailure}.
     */
    JsonNode addStep(Part part, ObjectNode step, boolean staysOpen);

    /**
     * Repeats the step of an open part, and waits for news. The result is empty if no node has
     * answered within the limit. A rejection has no members.
     */
    default Optional<JsonNode> pollStep(Part part, ObjectNode step, Duration limit) {
        throw new UnsupportedOperationException("only nodes are polled");
    }

    /** Aborts the transaction of an open part. It throws nothing. */
    void reportFailure(Part part, ObjectNode step, String why);

    /** Names a service whose work is about to join. `service` is its `Participants`. */
    default void expect(String name, Object service) {}

    /**
     * Returns when the step is prepared, or throws {@link PartFailure}. `vote` is the preference of
     * a yes, or null.
     */
    void awaitVote(Part part, ObjectNode step, String vote);

    /** Commits, or throws {@link Aborted} or {@link OutcomeUnknown}. */
    void commit(String xid, List<String> receipts, List<Ticket> tickets);

    /** Aborts a transaction for which no commit was sent. It throws nothing. */
    void abort(String xid);

    /** Returns UNKNOWN until the decision. It throws if the coordinators do not tell. */
    Outcome outcomeOf(String xid);
}
