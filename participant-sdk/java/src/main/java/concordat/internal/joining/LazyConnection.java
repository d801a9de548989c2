package concordat.internal.joining;

import concordat.internal.participant.Database;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Proxies;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;

/**
 * A connection that is taken at its first use. A framework can begin and end a transaction on it
 * before that. Thread-safe.
 */
final class LazyConnection implements InvocationHandler {
    /** Marks the connections of a loan, for `isWrapperFor`. */
    interface Lent {}

    private final Lending.Source source;
    private final Database.Use<?> first;
    private final Connection proxy;
    private volatile Connection target; // null until the first use
    private volatile boolean autoCommit;
    private volatile boolean isReadOnly;
    private volatile boolean isClosed;

    /** `autoCommit` is the mode of the source's connections. `first` precedes the first use. */
    LazyConnection(Lending.Source source, boolean autoCommit, Database.Use<?> first) {
        this.source = source;
        this.autoCommit = autoCommit;
        this.first = first;
        this.proxy =
                (Connection)
                        Proxy.newProxyInstance(
                                LazyConnection.class.getClassLoader(),
                                new Class<?>[] {Connection.class},
                                this);
    }

    Connection proxy() {
        return proxy;
    }

    boolean isUnused() {
        return target == null;
    }

    synchronized Connection connect() throws SQLException {
        if (target == null && isClosed) {
            throw new SQLException("the connection is closed", "08003");
        } else if (target == null) {
            target = configure(source.get());
        }
        return target;
    }

    private Connection configure(Connection taken) throws SQLException {
        boolean wasAutoCommit = true;
        try {
            wasAutoCommit = taken.getAutoCommit();
            if (isReadOnly) {
                taken.setReadOnly(true);
            }
            if (wasAutoCommit != autoCommit) {
                taken.setAutoCommit(autoCommit);
            }
            first.of(taken);
            return taken;
        } catch (Throwable thrown) {
            Database.giveBack(
                    taken,
                    wasAutoCommit,
                    connection -> {
                        if (!connection.getAutoCommit()) {
                            connection.rollback();
                        }
                        return null;
                    });
            throw Failure.<SQLException>rethrow(thrown);
        }
    }

    @Override
    public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
        switch (method.getName()) {
            case "equals":
                return self == arguments[0];
            case "hashCode":
                return System.identityHashCode(self);
            case "toString":
                return target == null ? "an unused connection" : target.toString();
            case "isWrapperFor":
                if (arguments[0] == Lent.class) {
                    return true;
                }
                break;
            default:
        }
        return target == null
                ? whileUnused(method, arguments)
                : Proxies.forward(target, method, arguments);
    }

    private Object whileUnused(Method method, Object[] arguments) throws Throwable {
        switch (method.getName()) {
            case "getAutoCommit":
                return autoCommit;
            case "isReadOnly":
                return isReadOnly;
            case "isClosed":
                return isClosed;
            case "setAutoCommit":
                autoCommit = (Boolean) arguments[0];
                return null;
            case "setReadOnly":
                isReadOnly = (Boolean) arguments[0];
                return null;
            case "close", "abort":
                isClosed = true;
                return null;
            case "commit", "rollback", "getWarnings", "clearWarnings":
                return null;
            default:
                return Proxies.forward(connect(), method, arguments);
        }
    }
}
