package concordat;

/**
 * A run of a saga's function could not go on, and has decided nothing. Run it again with the same
 * xid, or the saga is undone at its timeout.
 */
public final class SagaStopped extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String xid;
    private final boolean isAlreadyCommitted;

    SagaStopped(String xid, String reason, boolean isAlreadyCommitted) {
        super(
                isAlreadyCommitted
                        ? "the saga is already committed, and its results are forgotten"
                        : "the run of " + xid + " has stopped: " + reason);
        this.xid = xid;
        this.isAlreadyCommitted = isAlreadyCommitted;
    }

    /** Returns the id of the saga. */
    public String xid() {
        return xid;
    }

    /**
     * Returns true if an earlier run has committed, and the group has forgotten its results. Do not
     * run the saga again then.
     */
    public boolean isAlreadyCommitted() {
        return isAlreadyCommitted;
    }
}
