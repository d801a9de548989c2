package concordat.internal.adapters;

import concordat.internal.inner.Routing;
import concordat.internal.shared.MissingHook;
import concordat.internal.shared.Reflection;

import java.lang.reflect.Method;
import java.util.Map;
import java.util.Set;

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

    private static final Set<String> LAZY =
            Set.of("org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy");

    private record Found(DataSource source, Method choice, boolean isLazy, boolean routesDecisions)
            implements Routing.Router {
        @Override
        public DataSource choose() {
            try {
                DataSource chosen = (DataSource) choice.invoke(source);
                Routing.Router next = chosen == null ? null : below(chosen, routesDecisions);
                return next == null ? chosen : next.choose();
            } catch (ReflectiveOperationException noKey) {
                return null;
            }
        }
    }

    private Routers() {}

    /** Returns null without a router. */
    public static Routing.Router below(DataSource source, boolean routesDecisions) {
        boolean isLazy = false;
        for (DataSource one = source; one != null; one = Pools.target(one).orElse(null)) {
            isLazy |= Reflection.isInstance(one, LAZY);
            for (Class<?> type = one.getClass(); type != null; type = type.getSuperclass()) {
                if (KNOWN.containsKey(type.getName())) {
                    return new Found(one, choiceOf(type), isLazy, routesDecisions);
                }
            }
        }
        return null;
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
