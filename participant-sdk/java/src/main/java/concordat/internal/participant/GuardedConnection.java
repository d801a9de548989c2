package concordat.internal.participant;

import concordat.internal.adapters.Pgjdbc;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransactionRollbackException;
import java.sql.Statement;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;

/**
 * The connection as the work gets it. It cannot end the transaction, runs no statement after the
 * transaction has ended, and stops working when the work ends. Thread-safe.
 */
final class GuardedConnection {
    static final String ENDED =
            "the work has ended its transaction: it must neither commit nor roll back";
    private static final String INVALID_TERMINATION = "2D000";
    private static final String INVALID_STATE = "25000";
    private static final int MYSQL_DEADLOCK = 1213;

    /** Programs may cast a connection or a statement to an interface of its driver. */
    private static final ClassValue<Class<?>[]> INTERFACES =
            new ClassValue<>() {
                @Override
                protected Class<?>[] computeValue(Class<?> type) {
                    Set<Class<?>> all = new LinkedHashSet<>();
                    for (Class<?> one = type; one != null; one = one.getSuperclass()) {
                        all.addAll(List.of(one.getInterfaces()));
                    }
                    all.removeIf(one -> !Modifier.isPublic(one.getModifiers()));
                    return all.toArray(Class<?>[]::new);
                }
            };

    private final Connection target;
    private final Connection handle;
    private final WorkTransaction transaction;
    private final ReadWriteLock calls = new ReentrantReadWriteLock();
    private volatile boolean isOpen = true;
    private volatile boolean isMisused;
    private volatile SQLException deadlock; // MySQL has then rolled the transaction back

    GuardedConnection(Connection target, WorkTransaction transaction) {
        this.transaction = transaction;
        this.target = target;
        this.handle = (Connection) proxy(target, Connection.class);
    }

    Connection handle() {
        return handle;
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
        } else if (isMisused || target.getAutoCommit() || Pgjdbc.isOutsideTransaction(target)) {
            throw misuse();
        }
    }

    private SQLException misuse() {
        isMisused = true;
        return new SQLException(ENDED, INVALID_TERMINATION);
    }

    private Object proxy(Object object, Class<?> declared) {
        Set<Class<?>> interfaces = new LinkedHashSet<>(List.of(INTERFACES.get(object.getClass())));
        interfaces.add(declared);
        return Proxy.newProxyInstance(
                object.getClass().getClassLoader(),
                interfaces.toArray(Class<?>[]::new),
                (proxy, method, arguments) -> invoke(object, proxy, method, arguments));
    }

    private Object invoke(Object object, Object proxy, Method method, Object[] arguments)
            throws Throwable {
        return switch (method.getName()) {
            case "equals" -> proxy == arguments[0];
            case "hashCode" -> System.identityHashCode(proxy);
            case "toString" -> object.toString();
            case "getConnection" -> handle;
            case "close" -> object == target ? null : forward(object, method, arguments);
            case "isClosed" -> isOpen ? forward(object, method, arguments) : true;
            case "unwrap" ->
                    ((Class<?>) arguments[0]).isInstance(proxy)
                            ? proxy
                            : whileOpen(object, method, arguments);
            default -> whileOpen(object, method, arguments);
        };
    }

    private Object whileOpen(Object object, Method method, Object[] arguments) throws Throwable {
        calls.readLock().lock();
        try {
            if (!isOpen) {
                throw new SQLException(
                        "the work of the branch has ended, and its connection with it",
                        INVALID_STATE);
            } else if (endsTransaction(method.getName(), arguments)) {
                throw misuse();
            } else if (method.getName().startsWith("execute")) {
                checkTransaction();
            }
            Object result = forward(object, method, arguments);
            return result instanceof Statement ? proxy(result, method.getReturnType()) : result;
        } catch (SQLException e) {
            if (deadlock == null && e.getErrorCode() == MYSQL_DEADLOCK) {
                deadlock = e;
            }
            throw e;
        } finally {
            calls.readLock().unlock();
        }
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

    private static Object forward(Object object, Method method, Object[] arguments)
            throws Throwable {
        try {
            return method.invoke(object, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }
}
