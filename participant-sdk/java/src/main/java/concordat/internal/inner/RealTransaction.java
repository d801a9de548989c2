package concordat.internal.inner;

import concordat.Isolation;
import concordat.internal.shared.Doubts;

import java.sql.SQLException;

/** The database transaction in which {@link InnerTransactions} runs the application's own. */
public interface RealTransaction {
    /** What a COMMIT of one inner transaction ends: local settings and deferred constraints. */
    interface Locals {
        Locals NONE = new Locals() {};

        /** Saves the values that the statement may change. */
        default void before(SqlText text) throws SQLException {}

        /** Takes the settings away from another transaction, until {@link #resume}. */
        default void suspend() throws SQLException {}

        default void resume() throws SQLException {}

        default void end(boolean runsConstraints) throws SQLException {}
    }

    boolean isMysql();

    /** Returns the level of the connection. */
    Isolation defaultLevel() throws SQLException;

    /**
     * Ends the transaction of a part, and begins another one. Returns false and changes nothing if
     * it has written. `isClean` says that the caller has seen no statement that could.
     */
    boolean restart(Isolation level, boolean isClean) throws SQLException;

    /** Precedes each statement that may write although its text does not show that. */
    default void watchWrites() throws SQLException {}

    boolean hasWritten() throws SQLException;

    /** Returns a number that grows with each write. */
    long changes() throws SQLException;

    /** Returns the argument for one call of {@link #hasWrittenSince}. */
    long mark() throws SQLException;

    boolean hasWrittenSince(long mark) throws SQLException;

    /** With `mayWait`, a violated constraint is left to the prepare. */
    default Locals newLocals(Doubts doubts, boolean mayWait) {
        return Locals.NONE;
    }
}
