package concordat;

import com.fasterxml.jackson.databind.node.ObjectNode;

import java.util.List;

/** What a joined transaction asks of the coordinators. A rehearsal answers in their place. */
interface Coordination {
    /** Returns the xid for a new transaction. */
    default String newXid() {
        return Client.randomId();
    }

    /** Opens the transaction, or throws {@link NotBegun}. */
    void open(String xid, TransactionOptions options);

    /** Returns the branch of the step once the step is durable, or throws {@link PartFailure}. */
    int addStep(Part part, ObjectNode step);

    /** Returns when the step is prepared, or throws {@link PartFailure}. */
    void awaitVote(Part part, ObjectNode step);

    /** Commits, or throws {@link Aborted} or {@link OutcomeUnknown}. */
    void commit(String xid, List<String> receipts);

    /** Aborts a transaction for which no commit was sent. It throws nothing. */
    void abort(String xid);
}
