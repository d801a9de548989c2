package concordat.internal.joining;

import concordat.internal.adapters.Pools;
import concordat.internal.adapters.Routers;
import concordat.internal.participant.Database;
import concordat.internal.participant.WorkTransaction;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Proxies;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Function;

import javax.sql.DataSource;

/**
 * Gives a store the connection of a part. A lazy loan takes it at the first use. A kept loan lets
 * it outlive the store's transactions: their ends do nothing, until {@link #end}. One thread uses
 * it at a time.
 */
final class Loan implements Lending.Lender {
    private interface Reset {
        Object run(Connection connection) throws SQLException;
    }

    private final DataSource pool;
    private final boolean isKept;
    private final Function<Lending.Source, LazyConnection> newLazy; // null if the loan is eager
    private LazyConnection lazy;
    private Connection kept;
    private boolean wasAutoCommit;

    /** The innermost watched DataSource, so that the wrappers above it see each request. */
    private DataSource lender;

    /** What undoes `setSchema` and `setCatalog`, as a pool does between requests. */
    private final Map<String, Reset> resets = new HashMap<>();

    private Object changer; // the request that has called them
    private boolean isAdapted;
    private boolean isOffered;
    private volatile Object request; // null between requests

    Loan(DataSource pool, boolean isKept, Function<Lending.Source, LazyConnection> newLazy) {
        this.pool = pool;
        this.isKept = isKept;
        this.newLazy = newLazy;
    }

    DataSource pool() {
        return pool;
    }

    void beginRequest() {
        isOffered = true;
        request = new Object();
    }

    /** Lends no further connection. Returns false if the store has got its own past the loan. */
    boolean isBehind(Connection ofStore) throws SQLException {
        boolean isLent =
                ofStore.isWrapperFor(LazyConnection.Lent.class) && (kept != null || lazy != null);
        isOffered = false;
        return isLent;
    }

    /** The handles of the request stop working. */
    void endRequest() {
        isOffered = false;
        request = null;
    }

    @Override
    public Connection lend(DataSource asked, Lending.Source source) throws SQLException {
        if (!isOffered || (asked != pool && !Pools.areSame(asked, pool))) {
            return null;
        } else if (kept != null) {
            if (asked != lender) {
                return source.get();
            } else if (changer != request) {
                restoreNames();
            }
            return handle();
        }
        lazy = newLazy == null ? null : newLazy.apply(source);
        Connection taken = lazy == null ? source.get() : lazy.proxy();
        if (!isKept || kept != null) {
            return taken;
        }
        lender = asked;
        isAdapted = Routers.mayAdaptConnections(asked);
        kept = taken;
        wasAutoCommit = taken.getAutoCommit();
        taken.setAutoCommit(false);
        return handle();
    }

    /** Returns true if code below the lender may have given the connection a request's tenant. */
    boolean isAdapted() {
        return isAdapted;
    }

    boolean isUnused() {
        return lazy != null && lazy.isUnused();
    }

    void connect() throws SQLException {
        if (isUnused()) {
            lazy.connect();
        }
    }

    /** Returns the connection itself, or null unless it is kept. */
    Connection kept() {
        return kept;
    }

    /** Rolls back what is not prepared, and returns a kept connection to its pool. */
    void end(WorkTransaction transaction) {
        if (kept != null && !isUnused()) {
            Database.giveBack(
                    kept,
                    wasAutoCommit,
                    connection -> {
                        if (!transaction.hasEnded()) {
                            connection.rollback();
                        }
                        transaction.liftIdleLimit(connection);
                        return null;
                    });
        }
        kept = null;
    }

    void restoreNames() throws SQLException {
        for (Reset reset : resets.values()) {
            reset.run(kept);
        }
        resets.clear();
    }

    private Reset resetOf(String setter) throws SQLException {
        boolean isCatalog = setter.equals("setCatalog");
        if (!isCatalog && kept.getMetaData().getDatabaseProductName().equals("PostgreSQL")) {
            // getSchema returns only one entry of the path.
            Object path = Database.query(kept, "SHOW search_path");
            return connection ->
                    Database.query(
                            connection,
                            "SELECT pg_catalog.set_config('search_path', ?, false)",
                            path);
        }
        String name = isCatalog ? kept.getCatalog() : kept.getSchema();
        return connection -> {
            if (isCatalog) {
                connection.setCatalog(name);
            } else {
                connection.setSchema(name);
            }
            return null;
        };
    }

    private Connection handle() {
        return Proxies.of(kept, Connection.class, new Handle());
    }

    private final class Handle implements InvocationHandler {
        private final Object owner = request;
        private final Connection target = kept;
        private volatile boolean autoCommit;
        private volatile boolean isClosed;

        @Override
        public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
            String name = method.getName();
            boolean isOver = isClosed || owner != request;
            if (name.equals("close")) {
                isClosed = true;
                return null;
            } else if (name.equals("isClosed")) {
                return isOver || target.isClosed();
            } else if (isOver) {
                throw new SQLException(
                        "the request has ended, and its connection with it", "08003");
            } else if (name.equals("setAutoCommit")) {
                autoCommit = (Boolean) arguments[0];
                return null;
            } else if (name.equals("getAutoCommit")) {
                return autoCommit;
            } else if (name.equals("isWrapperFor") && arguments[0] == LazyConnection.Lent.class) {
                return true;
            } else if ((name.equals("setSchema") || name.equals("setCatalog"))
                    && !resets.containsKey(name)) {
                resets.put(name, resetOf(name));
                changer = owner;
            }
            boolean isEnd = arguments == null && (name.equals("commit") || name.equals("rollback"));
            return isEnd ? null : Proxies.forward(target, method, arguments);
        }
    }
}
