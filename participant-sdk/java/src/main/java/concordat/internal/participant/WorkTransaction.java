package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.RealTransaction;
import concordat.internal.shared.Call;
import concordat.internal.shared.Part;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Optional;

/**
 * The library's statements before and after the work of one attempt, in the store's transaction.
 */
public interface WorkTransaction {
    /** The result of {@link #abandon}. */
    enum Remains {
        /** The store's own rollback does all that is needed. */
        LEFT_TO_STORE,
        ROLLED_BACK,
        /** The connection is lost, and the work with it. */
        DISCONNECTED,
        /** The work may be prepared or committed. */
        UNKNOWN
    }

    /** Why joined work needs a step. */
    enum Need {
        NOTHING,
        /** A reader with only hooks gives up its lock, so it does not stay open. */
        HOOKS,
        ROWS
    }

    /** The results of a record and of the claim after it. Both may be null. */
    record Entered(String answer, JsonNode claim) {}

    /** Returns why this transaction cannot be prepared. */
    Optional<String> refusal();

    /** Returns true if the library commits, and leaves the store an empty transaction. */
    default boolean commitsItself() {
        return false;
    }

    /** Returns true after such a commit. */
    default boolean hasCommitted() {
        return false;
    }

    /** Returns true if the server has nothing to roll back, although the driver cannot tell. */
    default boolean hasEnded() {
        return false;
    }

    /** Returns true if the work must not send this text. Any thread may call it. */
    default boolean isEndedBy(String sql) {
        return false;
    }

    /**
     * Returns null if another call has the branch. The object may have the `use` that is stored
     * with the work, or the `refusal` of an undo.
     */
    JsonNode claim(Connection connection, Call call) throws SQLException;

    /** Returns true if {@link #enterAndClaim} is likely to record the call. It sends nothing. */
    default boolean entersWithClaim() {
        return false;
    }

    /**
     * Does what {@link Dialect#enter} and {@link #claim} do, in one round trip. The result is empty
     * if that is impossible on this connection.
     */
    default Optional<Entered> enterAndClaim(Connection connection, Call call) throws SQLException {
        return Optional.empty();
    }

    /** Stores the result of work that is about to be prepared. */
    void keepResult(Connection connection, Call call, String result) throws Exception;

    void prepare(Connection connection) throws SQLException;

    /** Ends work that commits in one phase. */
    void leave(Connection connection, Call call, Integer undoes, String result) throws SQLException;

    /** Returns an object with the reservation's payload, or null if the function must not run. */
    JsonNode claimReservation(Connection connection, Call call) throws SQLException;

    /** `result` is null unless it must be stored. */
    void leaveReservation(Connection connection, Call call, String result) throws SQLException;

    /** Returns the transaction as inner transactions need it. It sends nothing. */
    RealTransaction on(Connection connection);

    /** Returns the result of concordat_open_part(), or null if the service already takes part. */
    JsonNode join(Connection connection, Call call, Part.Access access) throws SQLException;

    /** Ends joined work, or the first request of an open part. */
    Need leaveJoined(Connection connection, Part part, InnerTransactions inners, boolean hasHooks)
            throws SQLException;

    /** Ends a further request of an open part. */
    default void leaveFurther(Connection connection, Part part) throws SQLException {}

    /** Makes the database end the session if it stays idle for so long. */
    void limitIdleTime(Connection connection, Duration limit) throws SQLException;

    /** Follows the end of the transaction. */
    default void liftIdleLimit(Connection connection) throws SQLException {}

    /** Returns true if a step has found a synchronous standby, which readiness may not know yet. */
    default boolean needsConfirmation() {
        return false;
    }

    /** Returns true once the statement that prepares has been sent. */
    boolean mayBePrepared();

    /** Prepares joined work. Returns false if its branch is aborted. */
    boolean prepareJoined(Connection connection, Call call) throws SQLException;

    /** Gives the work up, so that the store can roll back and reuse the connection. */
    default Remains abandon(Connection connection) {
        return Remains.LEFT_TO_STORE;
    }
}
