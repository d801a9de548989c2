package concordat;

/** The inbox cannot know whether a record was processed. `concordat inbox settle` tells it. */
public final class UnknownRecord extends IllegalStateException {
    private static final long serialVersionUID = 1;

    /** Creates the exception. The message names the record. */
    public UnknownRecord(String message) {
        super(message);
    }
}
