package concordat;

import java.sql.Connection;

/**
 * A participant whose work commits at once and is confirmed or released later (try, confirm,
 * cancel). Each method runs in a transaction of its own, and may run again after a crash.
 *
 * @param <P> the type of the payload
 */
public interface Reservation<P> {
    /**
     * Reserves what the payload asks for. An exception has the same meaning as in {@link
     * Participants.Work}.
     */
    void reserve(Connection connection, P payload) throws Exception;

    /** Makes the reservation final. After an exception the library calls it again. */
    void confirm(Connection connection, P payload) throws Exception;

    /** Cancels the reservation. After an exception the library calls it again. */
    void release(Connection connection, P payload) throws Exception;

    /**
     * Returns true if {@link #release} must also run after a {@link #reserve} that failed or was
     * interrupted. That suits effects outside the database.
     */
    default boolean releaseWhenBegun() {
        return false;
    }

    /**
     * A reservation that has a result for clients that ask for one.
     *
     * @param <P> the type of the payload
     */
    interface WithResult<P> extends Reservation<P> {
        /** Takes the place of {@link #reserve}, and returns the result or null. */
        Object reserveWithResult(Connection connection, P payload) throws Exception;

        @Override
        default void reserve(Connection connection, P payload) throws Exception {
            reserveWithResult(connection, payload);
        }
    }
}
