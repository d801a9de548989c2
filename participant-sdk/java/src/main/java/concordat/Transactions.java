package concordat;

import java.sql.Connection;

/**
 * How a service runs its database transactions. There are two implementations, for a plain
 * DataSource and for Spring. Write one for a framework that binds transactions to something of its
 * own. Several threads call it at once.
 */
public interface Transactions {
    /**
     * Begins a new transaction, runs the body in it, and commits. When the body throws, it rolls
     * back and throws the same exception.
     *
     * @param isPrepared the body prepares the transaction and then throws. Callbacks that the
     *     framework runs before a commit must run in `flush` then.
     */
    void run(boolean isPrepared, Body body) throws Exception;

    /** The part that runs in the transaction. */
    @FunctionalInterface
    interface Body {
        /** `flush` writes to the database what the framework has put off. */
        void run(Connection connection, Runnable flush) throws Exception;
    }
}
