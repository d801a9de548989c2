package concordat.internal.adapters;

import concordat.internal.shared.Reflection;

import org.springframework.util.ReflectionUtils;

import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.util.List;

/** All that {@link HibernateSession} needs beyond Hibernate's public API. */
final class HibernateHooks {
    private static final PrivateHooks HOOKS = new PrivateHooks("Hibernate", "6.6 or 7.4");
    private static final Method GET_CALLBACKS;
    private static final Method SET_CALLBACKS;
    private static final Field CONNECTION;

    static {
        String session = "org.hibernate.engine.spi.SessionImplementor";
        String actions = "org.hibernate.engine.spi.ActionQueue";
        HOOKS.method("void", session, "beforeTransactionCompletion");
        HOOKS.method("void", session, "afterTransactionCompletion", boolean.class, boolean.class);
        HOOKS.method(actions, session, "getActionQueue");
        HOOKS.method("void", actions, "beforeTransactionCompletion");
        HOOKS.method("boolean", actions, "hasAnyQueuedActions");

        // The first name is that of Hibernate 7.2 and later.
        List<String> getters =
                List.of("getTransactionCompletionCallbacks", "getTransactionCompletionProcesses");
        GET_CALLBACKS =
                HOOKS.needed(
                        actions + "." + String.join(" or ", getters),
                        getters.stream()
                                .flatMap(name -> PrivateHooks.methods(actions, name))
                                .findFirst());
        SET_CALLBACKS =
                GET_CALLBACKS == null
                        ? null
                        : HOOKS.method(
                                "void",
                                actions,
                                GET_CALLBACKS.getName().replaceFirst("get", "set"),
                                GET_CALLBACKS.getReturnType(),
                                boolean.class);

        String transaction = "org.hibernate.resource.transaction.";
        String coordinator = transaction + "spi.TransactionCoordinator";
        String observer = transaction + "spi.TransactionObserver";
        HOOKS.method(coordinator, session, "getTransactionCoordinator");
        HOOKS.method("void", coordinator, "addObserver", HOOKS.type(observer));
        HOOKS.method("void", observer, "afterBegin");
        HOOKS.method("void", observer, "beforeCompletion");
        HOOKS.method("void", observer, "afterCompletion", boolean.class, boolean.class);
        HOOKS.constant(transaction + "spi.TransactionStatus", "FAILED_ROLLBACK");

        String registry = transaction + "spi.SynchronizationRegistryImplementor";
        HOOKS.method(
                transaction + "spi.SynchronizationRegistry",
                coordinator,
                "getLocalSynchronizations");
        HOOKS.method("void", registry, "notifySynchronizationsBeforeTransactionCompletion");
        HOOKS.method(
                "void", registry, "notifySynchronizationsAfterTransactionCompletion", int.class);
        HOOKS.method(
                "int",
                transaction + "internal.SynchronizationRegistryStandardImpl",
                "getNumberOfRegisteredSynchronizations");

        String jdbc = "org.hibernate.engine.jdbc.spi.JdbcCoordinator";
        String logical = "org.hibernate.resource.jdbc.spi.LogicalConnectionImplementor";
        String physical = "org.hibernate.resource.jdbc.spi.PhysicalJdbcTransaction";
        HOOKS.method(jdbc, session, "getJdbcCoordinator");
        HOOKS.method(logical, jdbc, "getLogicalConnection");
        HOOKS.method(physical, logical, "getPhysicalJdbcTransaction");
        HOOKS.method("void", physical, "rollback");

        String managed = "org.hibernate.resource.jdbc.internal.LogicalConnectionManagedImpl";
        CONNECTION =
                HOOKS.needed(
                        managed + ".physicalConnection",
                        Reflection.find(managed)
                                .map(type -> ReflectionUtils.findField(type, "physicalConnection"))
                                .filter(Field::trySetAccessible));
        String context = "org.hibernate.engine.spi.PersistenceContext";
        HOOKS.method(context, session, "getPersistenceContextInternal");
        HOOKS.method("int", context, "getNumberOfManagedEntities");
        HOOKS.method("boolean", context, "isFlushing");
        HOOKS.method("[Ljava.util.Map$Entry;", context, "reentrantSafeEntityEntries");
        HOOKS.method(
                "org.hibernate.LockMode", "org.hibernate.engine.spi.EntityEntry", "getLockMode");

        String factory = "org.hibernate.engine.spi.SessionFactoryImplementor";
        String cache = "org.hibernate.cache.spi.CacheImplementor";
        HOOKS.method(factory, session, "getFactory");
        HOOKS.method(cache, factory, "getCache");
        String tenants = "org.hibernate.context.spi.CurrentTenantIdentifierResolver";
        HOOKS.method(tenants, factory, "getCurrentTenantIdentifierResolver");
        HOOKS.method("java.lang.Object", tenants, "resolveCurrentTenantIdentifier");
        HOOKS.method("java.lang.Object", session, "getTenantIdentifierValue");
        HOOKS.method("java.util.Set", cache, "getCacheRegionNames");
    }

    private HibernateHooks() {}

    static void require() {
        HOOKS.require();
    }

    /**
     * Gives a session another wrapper of its connection. Returns false if it does not have `from`.
     */
    static boolean replaceConnection(Object logical, Connection from, Connection to) {
        boolean isFound =
                CONNECTION.getDeclaringClass().isInstance(logical)
                        && ReflectionUtils.getField(CONNECTION, logical) == from;
        if (isFound) {
            ReflectionUtils.setField(CONNECTION, logical, to);
        }
        return isFound;
    }

    /**
     * A session that shares its callbacks with another one neither runs them nor warns of them when
     * it closes.
     */
    static void hideCallbacks(Object actions, boolean isHidden) {
        Object callbacks = ReflectionUtils.invokeMethod(GET_CALLBACKS, actions);
        ReflectionUtils.invokeMethod(SET_CALLBACKS, actions, callbacks, isHidden);
    }
}
