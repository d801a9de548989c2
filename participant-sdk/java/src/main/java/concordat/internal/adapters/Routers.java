package concordat.internal.adapters;

import concordat.TransactionContext;
import concordat.internal.inner.Routing;
import concordat.internal.shared.Failure;
import concordat.internal.shared.MissingHook;
import concordat.internal.shared.Reflection;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

import javax.sql.DataSource;

/** Finds the router below the wrappers of a DataSource. */
public final class Routers {
    /** The classes of routers, each with its method that chooses. */
    private static final Map<String, String> KNOWN =
            Map.of(
                    "org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource",
                            "determineTargetDataSource",
                    "com.baomidou.dynamic.datasource.ds.AbstractRoutingDataSource",
                            "determineDataSource");

    /** The makers of pools, drivers and wrappers whose only routers are the known ones. */
    private static final Pattern PLAIN =
            Pattern.compile(
                    "(concordat|oracle|io\\.agroal|com\\.(zaxxer|alibaba\\.druid|baomidou|mchange|mysql)"
                            + "|org\\.(springframework|postgresql|mariadb|apache\\.(commons|tomcat)))\\..*");

    private static final Set<String> CHOOSING = Set.of("getConnection", "getTargetDataSource");

    private static final Set<String> LAZY =
            Set.of("org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy");

    private static final Class<?> OWN_TRANSACTIONS = // or null
            Reflection.find("com.baomidou.dynamic.datasource.tx.TransactionContext").orElse(null);

    private record Found(
            DataSource source,
            Method choice,
            boolean isLazy,
            boolean routesDecisions,
            boolean probes)
            implements Routing.Router {
        @Override
        public Object choose() {
            try {
                DataSource chosen = (DataSource) choice.invoke(source);
                Routing.Router next =
                        chosen == null ? null : below(chosen, routesDecisions, probes);
                return next == null ? chosen : next.choose();
            } catch (ReflectiveOperationException noKey) {
                return null;
            }
        }
    }

    /** Where a connection leads. */
    public record Address(String getUrl, String getUsername, String getSchema) {}

    /** Any other DataSource may be a router. Only one of its connections shows its choice. */
    private record Probed(DataSource source, boolean isLazy, boolean routesDecisions)
            implements Routing.Router {
        @Override
        public Object choose() {
            return TransactionContext.callOutside(this::address);
        }

        private Address address() {
            try (Connection sample = PoolWait.connect(source)) {
                DatabaseMetaData server = sample.getMetaData();
                return new Address(
                        server.getURL(),
                        server.getUserName(),
                        sample.getCatalog() + "." + sample.getSchema());
            } catch (SQLException e) {
                throw Failure.of(e).noConnection();
            }
        }
    }

    private Routers() {}

    /** Returns null without a router. With `probes` each unknown class counts as one. */
    public static Routing.Router below(DataSource source, boolean routesDecisions, boolean probes) {
        boolean isLazy = false;
        for (DataSource one = source; one != null; one = Pools.target(one).orElse(null)) {
            isLazy |= Reflection.isInstance(one, LAZY);
            if (probes && isUnknown(one)) {
                return new Probed(one, isLazy, routesDecisions);
            }
            for (Class<?> type = one.getClass(); type != null; type = type.getSuperclass()) {
                if (KNOWN.containsKey(type.getName())) {
                    return new Found(one, choiceOf(type), isLazy, routesDecisions, probes);
                }
            }
        }
        return null;
    }

    /** Returns true for a known router that adds nothing to the connections of its targets. */
    static boolean isRouter(DataSource source) {
        return Reflection.isInstance(source, KNOWN.keySet()) && !isUnknown(source);
    }

    /** Returns true if unknown code hands out this thread's connections, perhaps with a tenant. */
    public static boolean mayAdaptConnections(DataSource source) {
        Routing.Router router = below(source, false, true);
        return router instanceof Probed
                || (router != null
                        && below(source, false, false).choose() instanceof DataSource chosen
                        && below(chosen, false, true) instanceof Probed);
    }

    /** Returns the pool that a thread without a routing key gets. */
    public static DataSource usualTarget(DataSource source) {
        if (below(source, false, true) instanceof Probed unknown) {
            throw new IllegalStateException(
                    "the library cannot tell to which database "
                            + unknown.source.getClass().getName()
                            + " leads: use a pool, or a router of Spring or dynamic-datasource");
        }
        return findUsualTarget(source)
                .orElseThrow(() ->
                        new IllegalStateException(
                                "the router needs a default DataSource, which is the service's own database"));
    }

    static Optional<DataSource> findUsualTarget(DataSource source) {
        Routing.Router router = below(source, false, false);
        return Optional.ofNullable(
                router == null ? source : (DataSource) Routing.usualChoice(router));
    }

    /** Returns the pools of the router below the wrappers, by their keys. */
    public static Map<String, DataSource> targets(DataSource source) {
        Map<String, DataSource> targets = new HashMap<>();
        if (below(source, false, false) instanceof Found router
                && Reflection.get(router.source, "getResolvedDataSources")
                                .or(() -> Reflection.get(router.source, "getDataSources"))
                                .orElse(null)
                        instanceof Map<?, ?> all) {
            all.forEach((key, pool) -> targets.put(String.valueOf(key), (DataSource) pool));
        }
        return targets;
    }

    /** Returns true inside `@DSTransactional`, whose connections the router itself commits. */
    public static boolean hasOwnTransaction() {
        try {
            return OWN_TRANSACTIONS != null
                    && OWN_TRANSACTIONS.getMethod("getXID").invoke(null) instanceof String xid
                    && !xid.isEmpty();
        } catch (ReflectiveOperationException e) {
            throw new MissingHook(
                    OWN_TRANSACTIONS.getName() + " lacks getXID, which Concordat needs");
        }
    }

    private static boolean isUnknown(DataSource source) {
        return !(source instanceof WatchedPool)
                && Arrays.stream(source.getClass().getMethods())
                        .filter(one -> CHOOSING.contains(one.getName()))
                        .anyMatch(
                                one -> !PLAIN.matcher(one.getDeclaringClass().getName()).matches());
    }

    private static Method choiceOf(Class<?> router) {
        try {
            Method choice = router.getDeclaredMethod(KNOWN.get(router.getName()));
            choice.setAccessible(true);
            return choice;
        } catch (NoSuchMethodException e) {
            throw new MissingHook(
                    router.getName()
                            + " lacks "
                            + KNOWN.get(router.getName())
                            + ", which Concordat needs");
        }
    }
}
