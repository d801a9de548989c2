package concordat.internal.joining;

/** Rolls back the work of a handler that has answered with an error. */
public final class Declined extends RuntimeException {
    private static final long serialVersionUID = 1;

    public Declined() {
        super(null, null, false, false);
    }
}
