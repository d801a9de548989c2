package concordat.internal.shared;

/** A framework or driver lacks a private member without which the work would be unguarded. */
public final class MissingHook extends IllegalStateException {
    private static final long serialVersionUID = 1;

    public MissingHook(String message) {
        super(message);
    }
}
