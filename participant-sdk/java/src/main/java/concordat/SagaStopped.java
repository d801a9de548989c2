package concordat;

/**
 * A run of a saga's function could not go on, and has decided nothing. Run it again with the same
 * xid, or the saga is undone at its timeout.
 */
public final class SagaStopped extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String xid;

    SagaStopped(String xid, String reason) {
        super("the run of " + xid + " has stopped: " + reason);
        this.xid = xid;
    }

    /** Returns the id of the saga. */
    public String xid() {
        return xid;
    }
}
