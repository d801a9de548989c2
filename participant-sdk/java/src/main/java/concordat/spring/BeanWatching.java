package concordat.spring;

import concordat.JoiningDataSource;
import concordat.internal.adapters.Pools;
import concordat.internal.adapters.WatchedManager;
import concordat.internal.adapters.WatchedPool;
import concordat.internal.participant.OtherConnection;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.Proxies;

import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.RawTargetAccess;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.scope.ScopedObject;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.InfrastructureProxy;
import org.springframework.core.PriorityOrdered;
import org.springframework.util.ClassUtils;

import java.lang.System.Logger.Level;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicReference;

import javax.sql.DataSource;

/**
 * Shows the library what the application's transaction managers and pools do during the work of a
 * branch. Each bean keeps its class.
 */
final class BeanWatching implements BeanPostProcessor, PriorityOrdered {
    private static final String DECISIONS = "concordatDecisions";

    /**
     * As an InfrastructureProxy it finds the transactions that were bound to the pool itself.
     * Without RawTargetAccess the method would return the proxy.
     */
    public interface Watched extends WatchedPool, InfrastructureProxy, RawTargetAccess {
        @Override
        Object getWrappedObject();
    }

    private volatile String unwatched; // the name of a bean, or null

    /** A manager is copied before another post-processor hides it behind a proxy. */
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof DataSource pool
                && !(pool instanceof JoiningDataSource)
                && !(pool instanceof Watched)) {
            Object watched = allowsProxy(pool) ? watch(pool) : pool;
            // The target of a scoped proxy comes here when it is created.
            if (!Pools.isWatched((DataSource) watched)
                    && !(pool instanceof ScopedObject)
                    && !name.equals(DECISIONS)) {
                unwatched = name;
            }
            return watched;
        }
        return WatchedManager.of(bean);
    }

    /** Only a service with handlers needs this. One that only submits may have any pool. */
    void requireWatchedPools() {
        if (unwatched != null) {
            throw new IllegalStateException(
                    "the library cannot see a handler's writes through the DataSource "
                            + unwatched
                            + ", which allows no proxy: let that bean's method return new JoiningDataSource(pool)");
        }
    }

    /** A final method would run on the empty fields of the proxy. */
    private static boolean allowsProxy(DataSource pool) {
        return !(pool instanceof Advised)
                && !Modifier.isFinal(pool.getClass().getModifiers())
                && Arrays.stream(pool.getClass().getMethods())
                        .noneMatch(one ->
                                one.getDeclaringClass() != Object.class
                                        && Modifier.isFinal(one.getModifiers())
                                        && !Modifier.isStatic(one.getModifiers()));
    }

    private static Object watch(DataSource pool) {
        ProxyFactory proxies = new ProxyFactory(pool);
        proxies.setProxyTargetClass(true);
        proxies.addInterface(Watched.class);
        proxies.addAdvice(
                (MethodInterceptor)
                        call ->
                                switch (call.getMethod().getName()) {
                                    case "getWrappedObject" -> pool;
                                    case "getConnection" -> connect(pool, call);
                                    default -> call.proceed();
                                });
        try {
            return proxies.getProxy(pool.getClass().getClassLoader());
        } catch (RuntimeException | LinkageError e) {
            Log.LOG.log(Level.DEBUG, "a pool allows no proxy", e);
            return pool;
        }
    }

    private static Object connect(DataSource pool, MethodInvocation call) throws SQLException {
        AtomicReference<Connection> taken = new AtomicReference<>();
        Connection watched =
                OtherConnection.take(
                        pool,
                        () -> {
                            try {
                                taken.set((Connection) call.proceed());
                                return taken.get();
                            } catch (Throwable thrown) {
                                throw Failure.<SQLException>rethrow(thrown);
                            }
                        });
        Class<?> declared = call.getMethod().getReturnType();
        return declared.isInstance(watched)
                ? watched
                : withClass(taken.get() == null ? declared : taken.get().getClass(), watched);
    }

    /** Druid declares its own class as the result of getConnection(). */
    private static Object withClass(Class<?> type, Connection watched) {
        ProxyFactory proxies = new ProxyFactory();
        proxies.setTargetClass(type);
        proxies.setProxyTargetClass(true);
        proxies.addAdvice(
                (MethodInterceptor)
                        call -> {
                            Method own = call.getMethod();
                            Method usual =
                                    ClassUtils.getMethodIfAvailable(
                                            Connection.class,
                                            own.getName(),
                                            own.getParameterTypes());
                            return usual == null
                                    ? Proxies.forward(
                                            watched.unwrap(type), own, call.getArguments())
                                    : Proxies.forward(watched, usual, call.getArguments());
                        });
        return proxies.getProxy(type.getClassLoader());
    }

    /** Returns the application's second pool for decisions, or null. */
    static DataSource decisionPool(BeanFactory beans) {
        return beans.containsBean(DECISIONS) ? beans.getBean(DECISIONS, DataSource.class) : null;
    }
}
