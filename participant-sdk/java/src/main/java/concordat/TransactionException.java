package concordat;

/**
 * A transaction or saga that a client submitted was not committed, as far as the client knows. The
 * message is the reason.
 */
public abstract sealed class TransactionException extends RuntimeException
        permits Aborted, OutcomeUnknown, NotBegun {
    private static final long serialVersionUID = 1;
    private final String xid;

    TransactionException(String xid, String reason) {
        super(reason);
        this.xid = xid;
    }

    public String xid() {
        return xid;
    }

    public String reason() {
        return getMessage();
    }
}
