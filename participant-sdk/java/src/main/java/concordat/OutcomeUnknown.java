package concordat;

/**
 * The transaction may have been committed, or may still be. Submit the same again, with the same
 * xid.
 */
public final class OutcomeUnknown extends TransactionException {
    private static final long serialVersionUID = 1;

    OutcomeUnknown(String xid, String reason) {
        super(xid, reason);
    }
}
