package concordat.internal.adapters;

import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.Requests;
import concordat.internal.shared.SlowStatements;

import java.lang.System.Logger.Level;
import java.net.SocketTimeoutException;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Optional;

/**
 * Ends the library's own statements if their server has vanished. Java cannot limit TCP's
 * retransmissions, so this limits the wait for each answer.
 */
public final class SilenceLimit {
    static final int MILLISECONDS = 10_000;
    private static final int SLOW_MILLISECONDS = 300_000;

    /** Statements of the library. */
    public interface Statements<T, E extends Exception> {
        T run() throws E;
    }

    private SilenceLimit() {}

    /** Runs the statements with the limit, unless the connection has one of the application. */
    public static <T, E extends Exception> T run(Connection connection, Statements<T, E> statements)
            throws E, SQLException {
        Optional<Runnable> canceller = Pgjdbc.canceller(connection);
        int limit = SlowStatements.areExpected() ? SLOW_MILLISECONDS : MILLISECONDS;
        boolean isLimited = replace(connection, 0, limit);
        try {
            return statements.run();
        } catch (Exception e) {
            if (hasExpired(e)) { // a session that waits for a standby would outlast its connection
                canceller.ifPresent(Requests.THREADS::execute);
            }
            throw e;
        } finally {
            if (isLimited) {
                replace(connection, limit, 0);
            }
        }
    }

    public static boolean hasExpired(Exception failure) {
        return Failure.of(failure).find(SocketTimeoutException.class).isPresent();
    }

    private static boolean replace(Connection connection, int expected, int limit) {
        try {
            if (connection.getNetworkTimeout() == expected) {
                connection.setNetworkTimeout(Runnable::run, limit);
                return true;
            }
        } catch (SQLException | UnsupportedOperationException | AbstractMethodError e) {
            Log.LOG.log(Level.DEBUG, "a connection is closed, or has no network timeout", e);
        }
        return false;
    }
}
