package concordat;

import concordat.internal.participant.RunningWork;

import java.sql.Connection;
import java.util.Optional;

/**
 * Runs the database transactions of a service. The library has implementations for a plain
 * DataSource and for Spring. Write one for a framework that binds transactions to something of its
 * own. Several threads call it at once.
 */
public interface Transactions {
    /**
     * Begins a new transaction, runs the body in it, and commits. When the body throws, it rolls
     * back and throws the same exception.
     *
     * @param isPrepared the body prepares the transaction and then throws. Callbacks that the
     *     framework runs before a commit must run in `flush` then. On MySQL with XA it is also true
     *     if the body commits by itself; see {@link Context#hasCommitted}.
     */
    void run(boolean isPrepared, Body body) throws Exception;

    /**
     * Runs the body in the transaction that this thread has open, and returns true. Returns false
     * if there is none. {@link Events} uses it.
     */
    default boolean join(Body body) throws Exception {
        return false;
    }

    /**
     * Returns true if the open transaction cannot commit after a body of {@link #join} has thrown.
     * Otherwise {@link Events#once} sets a savepoint.
     */
    default boolean rollsBackAfterFailedJoin() {
        return false;
    }

    /**
     * Returns true if {@link #run} returns only after a commit has succeeded. Otherwise the library
     * asks the database, which costs a round trip.
     */
    default boolean reportsFailedCommits() {
        return false;
    }

    /**
     * Returns a store that works in this thread's ORM session, if that stays open after its
     * transactions, as with open-in-view. The caller of a joined transaction uses it.
     */
    default Optional<Transactions> inOpenSession() {
        return Optional.empty();
    }

    /** The part that runs in the transaction. */
    @FunctionalInterface
    interface Body {
        /** Does the work. `flush` writes to the database what the framework has put off. */
        void run(Connection connection, Runnable flush) throws Exception;
    }

    /** What has become of the work of a transaction. */
    enum Outcome {
        COMMITTED,
        ABORTED,
        UNKNOWN
    }

    /**
     * The callbacks of a framework that need the outcome. The library calls each method once, after
     * {@link Transactions#run} has ended.
     */
    interface Completion {
        /**
         * Unlocks or evicts cached rows. It runs before the coordinator gets its answer, so it must
         * not wait.
         */
        default void updateCaches(Outcome outcome) {}

        /**
         * Runs the application's callbacks. For a prepared branch that happens on another thread.
         */
        void complete(Outcome outcome);

        /**
         * Returns true if the application has registered callbacks. The library asks after the
         * flush, still in the transaction. Joined work without callbacks and writes needs no step.
         */
        default boolean hasHooks() {
            return true;
        }
    }

    /** What the library offers to {@link Transactions#run} for the work of a branch. */
    interface Context {
        /** Returns the context of the branch that this thread works on, if any. */
        static Optional<Context> current() {
            return Optional.ofNullable((Context) RunningWork.current());
        }

        /**
         * Returns the connection as the work gets it: it cannot end the transaction, and it stops
         * working when the work ends. Pass the original to the body.
         */
        Connection guard(Connection connection);

        /** Keeps the callbacks until the outcome is known. */
        void defer(Completion completion);

        /**
         * Returns true if the body has committed the work with XA. The rollback that follows is
         * empty.
         */
        default boolean hasCommitted() {
            return false;
        }
    }
}
