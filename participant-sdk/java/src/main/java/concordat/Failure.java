package concordat;

import java.sql.SQLException;

/**
 * What an exception tells about the database. Frameworks wrap the driver's exception in their own,
 * so the innermost one counts.
 */
record Failure(Throwable thrown, SQLException ofDatabase, Refused refusal) {
    /** An exception of this package, whose message is a sentence for the log. */
    static final class Explained extends RuntimeException {
        private static final long serialVersionUID = 1;

        Explained(String message) {
            super(message);
        }
    }

    static Failure of(Throwable thrown) {
        SQLException ofDatabase = null;
        Refused refusal = null;
        int depth = 0;
        for (Throwable cause = thrown;
                cause != null && depth < 50;
                cause = cause.getCause(), depth++) {
            if (cause instanceof SQLException error) {
                ofDatabase = error;
            } else if (cause instanceof Refused refused) {
                refusal = refused;
            }
        }
        return new Failure(thrown, ofDatabase, refusal);
    }

    /** PostgreSQL's code, or an empty text. */
    String state() {
        return ofDatabase == null || ofDatabase.getSQLState() == null
                ? ""
                : ofDatabase.getSQLState();
    }

    /**
     * The connection broke, or the server takes no writes after a fail-over: it is unknown whether
     * the last statement had an effect.
     */
    boolean isConnectionLost() {
        String state = state();
        return ofDatabase != null
                && (state.isEmpty()
                        || state.startsWith("08")
                        || state.equals("25006")
                        || (state.startsWith("57") && !state.equals("57014")));
    }

    /** One line for clients. It leaves out the rows that PostgreSQL quotes after the first line. */
    String reason() {
        if (refusal != null) {
            return firstLine(refusal);
        }
        if (!state().isEmpty()) {
            return firstLine(ofDatabase)
                    .replaceFirst("^\\p{L}+: +", ""); // the severity, in the server's language
        }
        return (thrown instanceof Explained ? "" : thrown.getClass().getSimpleName() + ": ")
                + firstLine(thrown);
    }

    private static String firstLine(Throwable of) {
        return String.valueOf(of.getMessage()).replace("\0", "").lines().findFirst().orElse("");
    }
}
