package concordat.internal.joining;

import concordat.internal.inner.SqlText;
import concordat.internal.participant.Database;
import concordat.internal.participant.OtherConnection;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Proxies;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The connection that a filter gets before the handler of a further request. At READ COMMITTED its
 * queries run in the open part, so they see the earlier requests' writes and need no second
 * connection. The first other statement takes an ordinary connection, because an audit row must
 * survive an abort. Later queries would miss those writes, and are refused. One thread uses it at a
 * time.
 */
final class FilterConnection implements InvocationHandler {
    private static final Pattern QUERY =
            Pattern.compile("(?is)(?:[\\s(]|/\\*.*?\\*/|--[^\\n]*)*+(?:select|with)\\b");

    /** On MySQL, `withConnection` puts such a savepoint around its work to notice a deadlock. */
    private static final Pattern OWN_SAVEPOINT =
            Pattern.compile("(RELEASE )?SAVEPOINT `[-0-9a-f]{36}`");

    private static final Set<String> STATELESS =
            Set.of(
                    "getMetaData",
                    "getCatalog",
                    "getSchema",
                    "getTransactionIsolation",
                    "createArrayOf");

    private record Invocation(Method method, Object[] arguments) {
        Object on(Object target) throws SQLException {
            try {
                return Proxies.forward(target, method, arguments);
            } catch (Throwable thrown) {
                throw Failure.<SQLException>rethrow(thrown);
            }
        }

        String sql() {
            return arguments != null && arguments[0] instanceof String text ? text : null;
        }
    }

    private final OpenPart part;
    private final int count; // of the request's ticket
    private final LazyConnection ordinary;
    private final Connection proxy;
    private final List<String> savepoints = new ArrayList<>(); // they wait for `ordinary`

    FilterConnection(OpenPart part, int count, Lending.Source pool, boolean autoCommit) {
        this.part = part;
        this.count = count;
        this.ordinary = new LazyConnection(pool, autoCommit, this::sendSavepoints);
        this.proxy = Proxies.of(this, Connection.class, this);
    }

    private Void sendSavepoints(Connection taken) throws SQLException {
        for (String sql : savepoints) {
            Database.execute(taken, sql);
        }
        return null;
    }

    Connection proxy() {
        return proxy;
    }

    @Override
    public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
        Invocation call = new Invocation(method, arguments);
        String name = method.getName();
        if (name.equals("createStatement") || name.equals("prepareStatement")) {
            return Proxies.of(this, method.getReturnType(), new DeferredStatement(call));
        } else if (name.equals("isWrapperFor") && ordinary.isUnused()) {
            return false;
        }
        Optional<Object> answer = STATELESS.contains(name) ? inPart(call::on) : Optional.empty();
        return answer.isPresent() ? answer.get() : call.on(ordinary.proxy());
    }

    private Optional<Object> inPart(Database.Use<Object> use) throws Exception {
        return ordinary.isUnused() ? part.useBeforeRequest(count, use) : Optional.empty();
    }

    /** Records its parameters and options until an execution shows which connection it needs. */
    private final class DeferredStatement implements InvocationHandler {
        private final Invocation creation;
        private final List<Invocation> setters = new ArrayList<>();
        private Statement target; // or null
        private boolean isOrdinary;
        private boolean hasWritten;

        DeferredStatement(Invocation creation) {
            this.creation = creation;
        }

        @Override
        public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
            Invocation call = new Invocation(method, arguments);
            String name = method.getName();
            if (name.equals("getConnection")) {
                return proxy;
            } else if (name.equals("execute") || name.equals("executeQuery")) {
                return execute(call);
            } else if (name.startsWith("execute") || name.equals("addBatch")) {
                useOrdinary();
            } else if (name.startsWith("set") && !isOrdinary) {
                // The rollback to the savepoint would close a cursor.
                if (!name.equals("setFetchSize")) {
                    setters.add(call);
                }
                return null;
            } else if (target == null && inPart(this::createOn).isEmpty()) {
                useOrdinary();
            }
            return call.on(target);
        }

        private Object execute(Invocation call) throws Exception {
            String sql = call.sql() == null ? creation.sql() : call.sql();
            if (ordinary.isUnused() && OWN_SAVEPOINT.matcher(sql).matches()) {
                savepoints.add(sql);
                return false;
            } else if (QUERY.matcher(sql).lookingAt()) {
                Optional<Object> result = inPart(kept -> query(kept, sql, call));
                if (result.isPresent()) {
                    return result.get();
                }
                SqlText text = SqlText.of(sql, false, number -> null);
                if (!hasWritten
                        && text.effect() != SqlText.Effect.WRITES
                        && text.settings().isEmpty()
                        && !OtherConnection.generatesIds()) {
                    part.refuseUnseenWrite(count);
                }
            }
            useOrdinary();
            return call.on(target);
        }

        /** Returns null, and leaves the part unchanged, if the query does more than read. */
        private Object query(Connection kept, String sql, Invocation call) throws SQLException {
            var real = part.seat().transaction().on(kept);
            if (!SqlText.of(sql, real.isMysql(), number -> null).mayOnlyRead()) {
                return null;
            }
            Database.execute(kept, "SAVEPOINT concordat_filter");
            try {
                long mark = real.mark();
                Object result = call.on(createOn(kept));
                hasWritten = real.hasWrittenSince(mark);
                return hasWritten ? null : result;
            } finally {
                Database.execute(kept, "ROLLBACK TO SAVEPOINT concordat_filter");
                Database.execute(kept, "RELEASE SAVEPOINT concordat_filter");
            }
        }

        private void useOrdinary() throws SQLException {
            if (!isOrdinary) {
                createOn(ordinary.connect());
                isOrdinary = true;
            }
        }

        private Statement createOn(Connection connection) throws SQLException {
            if (target != null) {
                target.close();
            }
            target = (Statement) creation.on(connection);
            for (Invocation setter : setters) {
                setter.on(target);
            }
            return target;
        }
    }
}
