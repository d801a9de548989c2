package concordat.internal.adapters;

import concordat.internal.inner.Inner;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Levels;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Part;
import concordat.internal.shared.Scopes;

import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.JdbcTransactionObjectSupport;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;

import java.sql.Connection;

/**
 * Binds the work's connection to its thread. Each transaction of Spring that finds it there joins
 * the work. The outermost ones are inner transactions, and {@link WatchedManager} reports them.
 */
final class LentHolder extends ConnectionHolder {
    private static final String UNWATCHED =
            "the library cannot see the level and the end of this manager's transaction: use the bean or SpringTransactions.watch(), with a class that is not final";

    /** The holder that this thread's latest getTransaction() of a watched manager has found. */
    static final ThreadLocal<LentHolder> FOUND = new ThreadLocal<>();

    private final InnerTransactions inners; // null outside a branch
    private Inner inner; // the outermost, or null
    private TransactionStatus status; // of that one

    LentHolder(Connection guarded) {
        super(guarded, true);
        this.inners = InnerTransactions.of(guarded).orElse(null);
    }

    /** Returns the holder that a manager's transaction object has found, or null. */
    static LentHolder of(Object transaction) {
        return transaction instanceof JdbcTransactionObjectSupport found
                        && found.hasConnectionHolder()
                        && found.getConnectionHolder() instanceof LentHolder holder
                        && holder.inners != null
                        && holder.inners.seesBoundaries()
                ? holder
                : null;
    }

    /** A manager for JDBC asks this before each transaction. */
    @Override
    protected boolean isTransactionActive() {
        if (inners != null
                && Scopes.current() instanceof Part part
                && FOUND.get() != this
                && inners.wouldBeOutermost()) {
            part.doubts().raise(Kind.STRONGER_LEVEL, UNWATCHED);
        }
        return super.isTransactionActive();
    }

    InnerTransactions inners() {
        return inners;
    }

    void begin(TransactionDefinition definition) {
        inner =
                inners.begin(
                        Levels.ofNumber(definition.getIsolationLevel()), definition.isReadOnly());
    }

    /** Names the status of the transaction that has just begun. */
    void identify(TransactionStatus begun) {
        if (inner != null && status == null) {
            status = begun;
        }
    }

    boolean isOutermost(TransactionStatus other) {
        return status == other;
    }

    void commit() {
        inners.commit(inner);
        forget();
    }

    void rollBack() {
        inners.rollBack(inner);
        forget();
    }

    private void forget() {
        inner = null;
        status = null;
    }
}
