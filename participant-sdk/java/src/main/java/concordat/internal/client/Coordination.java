package concordat.internal.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Aborted;
import concordat.NotBegun;
import concordat.OutcomeUnknown;
import concordat.internal.shared.Ids;
import concordat.internal.shared.Part;
import concordat.internal.shared.PartFailure;

import java.util.List;

/** What a joined transaction asks of the coordinators. A rehearsal answers in their place. */
public interface Coordination {
    /** Returns the xid for a new transaction. */
    default String newXid() {
        return Ids.randomId();
    }

    /** Opens the transaction, or throws {@link NotBegun}. */
    void open(String xid, ObjectNode opening);

    /** Returns false if no node knows the transactions, so that recovery must not ask early. */
    default boolean hasNodes() {
        return false;
    }

    /**
     * Returns the `branch`, and perhaps a `prepare`, once the step is durable, or throws {@link
     * PartFailure}.
     */
    JsonNode addStep(Part part, ObjectNode step);

    /**
     * Returns when the step is prepared, or throws {@link PartFailure}. `vote` is the preference of
     * a yes, or null.
     */
    void awaitVote(Part part, ObjectNode step, String vote);

    /** Commits, or throws {@link Aborted} or {@link OutcomeUnknown}. */
    void commit(String xid, List<String> receipts);

    /** Aborts a transaction for which no commit was sent. It throws nothing. */
    void abort(String xid);
}
