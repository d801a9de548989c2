package concordat.internal.joining;

import concordat.Isolation;
import concordat.Transactions;
import concordat.internal.inner.Inner;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Levels;
import concordat.internal.participant.Attempt;
import concordat.internal.shared.Part;
import concordat.internal.shared.Proxies;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Wrapper;

/**
 * The connection of a part, as a pool hands it out. Its transactions are inner ones. One thread
 * uses it at a time.
 */
final class LentConnection implements InvocationHandler {
    private static final String TRANSACTION = "a local transaction";

    private final Part part;
    private final Attempt attempt;
    private final InnerTransactions inners;
    private final Connection guarded;
    private Integer level; // null for that of the pool
    private boolean isReadOnly;
    private volatile Inner inner; // null in autocommit mode
    private volatile boolean isClosed;

    LentConnection(Part part, Attempt attempt, Connection guarded, boolean autoCommit) {
        this.part = part;
        this.attempt = attempt;
        this.inners = attempt.inners();
        this.guarded = guarded;
        if (!autoCommit) {
            begin();
        }
    }

    Connection proxy() {
        return Proxies.of(guarded, Connection.class, this);
    }

    boolean isClosed() {
        return isClosed;
    }

    boolean isInTransaction() {
        return inner != null;
    }

    @Override
    public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
        String name = method.getName();
        if (name.equals("isClosed")) {
            return isClosed || guarded.isClosed();
        } else if (name.equals("close")) {
            end(false);
            isClosed = true;
            return null;
        } else if (isClosed) {
            throw new SQLException("the connection is closed", "08003");
        } else if (method.getDeclaringClass() == Wrapper.class
                && arguments[0] == Transactions.Context.class) {
            return name.equals("unwrap") ? attempt : true;
        }
        return switch (name) {
            case "getAutoCommit" -> inner == null;
            case "isReadOnly" -> isReadOnly;
            case "getWarnings", "clearWarnings" -> null;
            case "getTransactionIsolation" ->
                    level == null ? guarded.getTransactionIsolation() : level;
            default ->
                    changes(name, arguments) ? null : Proxies.forward(guarded, method, arguments);
        };
    }

    /** Returns false unless the method begins, configures or ends a transaction. */
    private boolean changes(String method, Object[] arguments) throws SQLException {
        switch (method) {
            case "setAutoCommit" -> {
                if ((Boolean) arguments[0]) {
                    end(true);
                } else if (inner == null) {
                    begin();
                }
            }
            case "commit", "rollback" -> {
                if (arguments != null) { // to a savepoint
                    return false;
                } else if (inner != null) {
                    end(method.equals("commit"));
                    begin();
                }
            }
            case "setReadOnly" -> {
                isReadOnly = (Boolean) arguments[0];
                return inner == null || inners.configure(inner, Isolation.DEFAULT, isReadOnly);
            }
            case "setTransactionIsolation" -> {
                level = (Integer) arguments[0];
                return inner == null || inners.configure(inner, Levels.ofNumber(level), false);
            }
            default -> {
                return false;
            }
        }
        return true;
    }

    private void begin() {
        inner =
                inners.begin(
                        level == null ? Isolation.DEFAULT : Levels.ofNumber(level), isReadOnly);
    }

    private void end(boolean commits) {
        Inner ended = inner;
        inner = null;
        if (ended != null && commits) {
            inners.commit(ended);
        } else if (ended != null) {
            if (!hasOnlyRead(ended) && part.begin(TRANSACTION)) {
                part.finish(TRANSACTION, "was rolled back, and the work went on");
            }
            inners.rollBack(ended);
        }
    }

    private boolean hasOnlyRead(Inner ended) {
        try {
            return part.isRunning() && inners.hasOnlyRead(ended);
        } catch (SQLException | RuntimeException cannotTell) {
            return false;
        }
    }
}
