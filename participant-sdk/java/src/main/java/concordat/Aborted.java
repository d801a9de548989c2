package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;

/** The transaction had no effect anywhere, or was undone. */
public final class Aborted extends TransactionException {
    private static final long serialVersionUID = 1;
    private final boolean isConflict;
    private final String code;

    @SuppressWarnings("serial") // each kind of node is serializable
    private final JsonNode details;

    Aborted(String xid, String reason, boolean isConflict) {
        this(xid, reason, isConflict, "", MissingNode.getInstance());
    }

    Aborted(TransactionState state) {
        this(state.xid(), state.reason(), state.conflict(), state.code(), state.details());
    }

    Aborted(String xid, String reason, boolean isConflict, String code, JsonNode details) {
        super(xid, reason);
        this.isConflict = isConflict;
        this.code = code;
        this.details = details;
    }

    /** Returns the code of the refusal, or an empty text. */
    public String code() {
        return code;
    }

    /** Returns the details of the refusal, or a missing node. */
    public JsonNode details() {
        return details;
    }

    /**
     * Returns true if another transaction was in the way: the same work may succeed under a new
     * xid.
     */
    public boolean isConflict() {
        return isConflict;
    }
}
