package concordat.internal.participant;

import concordat.Isolation;
import concordat.internal.adapters.Pgjdbc;
import concordat.internal.inner.Inner;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Levels;
import concordat.internal.inner.RealTransaction;
import concordat.internal.inner.Routing;
import concordat.internal.inner.SqlText;
import concordat.internal.inner.SqlText.Trait;
import concordat.internal.inner.StatementTexts;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Proxies;

import java.lang.reflect.Array;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransactionRollbackException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.sql.Wrapper;
import java.util.Optional;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The connection as the work gets it. It cannot end the transaction, shows each statement to {@link
 * InnerTransactions}, and stops working when the work ends. Thread-safe.
 */
public final class GuardedConnection {
    static final String ENDED =
            "the work has ended its transaction: it must neither commit nor roll back";

    private static final String INVALID_TERMINATION = "2D000";
    private static final String INVALID_STATE = "25000";
    private static final int MYSQL_DEADLOCK = 1213;

    /** The work of an inner transaction. */
    public interface Block<T> {
        T run(Connection connection) throws Exception;
    }

    /** Work that takes its connection only at the first use. */
    public interface Opening {
        /** Returns true until then. */
        default boolean isUnused() {
            return false;
        }

        /** Precedes each use. */
        default void beforeUse() throws SQLException {}
    }

    private final Connection target;
    private final Opening opening;
    private final Connection handle;
    private final WorkTransaction transaction;
    private final InnerTransactions inners;
    private final boolean isMysql;
    private final ReadWriteLock calls = new ReentrantReadWriteLock();
    private volatile boolean isOpen = true;
    private volatile boolean isMisused;
    private volatile SQLException deadlock; // MySQL has then rolled the transaction back

    GuardedConnection(
            Connection target,
            WorkTransaction transaction,
            Doubts doubts,
            Routing routing,
            Opening opening) {
        this.opening = opening;
        RealTransaction real = transaction.on(target);
        this.transaction = transaction;
        this.target = target;
        this.isMysql = real.isMysql();
        this.inners = new InnerTransactions(real, doubts, routing);
        this.handle = new Handle(null).proxy;
    }

    /** Returns the guard behind a connection of the work. */
    public static Optional<GuardedConnection> of(Connection connection) throws SQLException {
        return connection.isWrapperFor(GuardedConnection.class)
                ? Optional.of(connection.unwrap(GuardedConnection.class))
                : Optional.empty();
    }

    Connection handle() {
        return handle;
    }

    public InnerTransactions inners() {
        return inners;
    }

    /**
     * Runs the work as an inner transaction, with a handle of its own. Without `hasSavepoint` the
     * caller must fail the branch after an exception.
     */
    public <T> T transact(Isolation level, boolean hasSavepoint, Block<T> work) throws Exception {
        Inner inner = inners.begin(level, false);
        Connection own = new Handle(inner).proxy;
        Savepoint savepoint = null;
        try {
            savepoint = hasSavepoint ? own.setSavepoint() : null;
            T value = work.run(own);
            if (hasSavepoint) {
                own.releaseSavepoint(savepoint);
            }
            inners.commit(inner);
            return value;
        } catch (Throwable thrown) {
            try {
                if (savepoint != null) {
                    own.rollback(savepoint);
                }
            } catch (SQLException lost) {
                thrown.addSuppressed(lost);
            } finally {
                inners.rollBack(inner);
            }
            throw thrown;
        }
    }

    /**
     * Call it during the work. The result tells whether the work may have written to the database
     * with a name. After the work nobody may ask the connection, so then it may have.
     */
    Predicate<String> writes() {
        String own = databaseName();
        return name -> {
            calls.readLock().lock();
            try {
                return DatabaseNames.mayBeSame(name, own)
                        && (!isOpen || inners.hasWrittenOrCannotTell());
            } finally {
                calls.readLock().unlock();
            }
        };
    }

    private String databaseName() {
        try {
            return DatabaseNames.of(target);
        } catch (SQLException lost) {
            return "";
        }
    }

    boolean isOpenFor(Connection connection) {
        return isOpen && connection == target;
    }

    /** Rejects further calls, and waits for those that are under way. */
    void close() {
        isOpen = false;
        calls.writeLock().lock();
        calls.writeLock().unlock();
    }

    /**
     * Throws if the work has ended its transaction or has tried to, even if it caught the error.
     */
    void checkTransaction() throws SQLException {
        if (deadlock != null) {
            throw new SQLTransactionRollbackException(
                    deadlock.getMessage(), deadlock.getSQLState(), MYSQL_DEADLOCK, deadlock);
        } else if (isMisused
                || target.getAutoCommit()
                || (!opening.isUnused() && Pgjdbc.isOutsideTransaction(target))) {
            throw misuse();
        }
    }

    private SQLException misuse() {
        isMisused = true;
        return new SQLException(ENDED, INVALID_TERMINATION);
    }

    /** A rollback to a savepoint has an argument. */
    private boolean endsTransaction(String method, Object[] arguments) {
        return switch (method) {
            case "commit", "rollback" -> arguments == null;
            case "setAutoCommit" -> (Boolean) arguments[0];
            case "execute",
                    "executeQuery",
                    "executeUpdate",
                    "executeLargeUpdate",
                    "addBatch",
                    "prepareStatement",
                    "prepareCall" ->
                    arguments != null
                            && arguments[0] instanceof String sql
                            && transaction.isEndedBy(sql);
            default -> false;
        };
    }

    /** A wrapper of the connection, and of its statements. */
    private final class Handle {
        private final Inner inner; // or null for the transaction of the calling thread
        private final Connection proxy;

        Handle(Inner inner) {
            this.inner = inner;
            this.proxy = wrap(target, Connection.class, null);
        }

        private <T> T wrap(Object object, Class<T> type, StatementTexts texts) {
            return Proxies.of(
                    object,
                    type,
                    (self, method, arguments) -> {
                        Object own =
                                method.getDeclaringClass() == Wrapper.class
                                        ? ownObject(self, (Class<?>) arguments[0])
                                        : null;
                        if (own != null) {
                            return method.getName().equals("unwrap") ? own : true;
                        }
                        return switch (method.getName()) {
                            case "getConnection" -> proxy;
                            case "close" ->
                                    object == target
                                            ? null
                                            : Proxies.forward(object, method, arguments);
                            case "isClosed" ->
                                    isOpen ? Proxies.forward(object, method, arguments) : true;
                            default -> whileOpen(object, texts, method, arguments);
                        };
                    });
        }

        private Object ownObject(Object self, Class<?> type) {
            return Stream.of(self, GuardedConnection.this, inners)
                    .filter(type::isInstance)
                    .findFirst()
                    .orElse(null);
        }

        private Object whileOpen(
                Object object, StatementTexts texts, Method method, Object[] arguments)
                throws Throwable {
            calls.readLock().lock();
            try {
                if (!isOpen) {
                    throw new SQLException(
                            "the work of the branch has ended, and its connection with it",
                            INVALID_STATE);
                } else if (endsTransaction(method.getName(), arguments)) {
                    throw misuse();
                } else if (!method.getName().equals("getAutoCommit")) {
                    opening.beforeUse();
                }
                if (method.getName().equals("unwrap")
                        || !method.getDeclaringClass().getName().startsWith("java.")) {
                    inners.allowUnseenStatements();
                }
                return texts == null
                        ? onConnection(method, arguments)
                        : send(
                                texts.sentBy(method.getName(), arguments),
                                object,
                                method,
                                arguments);
            } catch (SQLException e) {
                if (deadlock == null && e.getErrorCode() == MYSQL_DEADLOCK) {
                    deadlock = e;
                }
                throw e;
            } finally {
                calls.readLock().unlock();
            }
        }

        private Object onConnection(Method method, Object[] arguments) throws Throwable {
            boolean isTaken =
                    switch (method.getName()) {
                        case "setTransactionIsolation" ->
                                inners.configure(
                                        inner, Levels.ofNumber((Integer) arguments[0]), false);
                        case "setReadOnly" ->
                                inners.configure(inner, Isolation.DEFAULT, (Boolean) arguments[0]);
                        default -> false;
                    };
            if (isTaken) {
                return null;
            } else if (!Statement.class.isAssignableFrom(method.getReturnType())) {
                return send(
                        method.getName().equals("setSavepoint") ? SqlText.SAVEPOINT : null,
                        target,
                        method,
                        arguments);
            }
            StatementTexts texts = new StatementTexts(arguments, isMysql);
            inners.beforeNewStatement(inner, texts.prepared());
            return wrap(Proxies.forward(target, method, arguments), method.getReturnType(), texts);
        }

        /** `text` is null if the call sends no statement. */
        private Object send(SqlText text, Object object, Method method, Object[] arguments)
                throws Throwable {
            if (text == null) {
                return Proxies.forward(object, method, arguments);
            }
            checkTransaction();
            if (text.has(Trait.SETS_TRANSACTION)
                    && method.getReturnType().isPrimitive()
                    && inners.configure(inner, text.level(), text.has(Trait.READ_ONLY))) {
                return Array.get(Array.newInstance(method.getReturnType(), 1), 0); // false or 0
            }
            Inner running = inners.before(inner, text);
            try {
                return Proxies.forward(object, method, arguments);
            } finally {
                inners.after(running);
            }
        }
    }
}
