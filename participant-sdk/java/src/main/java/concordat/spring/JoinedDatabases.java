package concordat.spring;

import concordat.Joining;
import concordat.JoiningDataSource;
import concordat.internal.adapters.Pools;
import concordat.internal.adapters.Routers;

import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;

import java.lang.reflect.Method;
import java.util.Map;
import java.util.TreeMap;

import javax.sql.DataSource;

/** Finds the pools that concordat.joining.databases names, and lets them join. */
final class JoinedDatabases {
    private JoinedDatabases() {}

    /** `declared` maps routing keys or the names of beans to the names of participants. */
    static void add(
            Map<String, String> declared, Joining joining, ConfigurableListableBeanFactory beans) {
        if (declared.isEmpty()) {
            return;
        } else if (beans.containsBean("openEntityManagerInViewInterceptor")) {
            throw new IllegalStateException(
                    "concordat.joining.databases needs spring.jpa.open-in-view=false, because an open session keeps its first connection");
        }
        Map<String, DataSource> all = beans.getBeansOfType(DataSource.class);
        Map<String, DataSource> known = new TreeMap<>();
        for (DataSource bean : all.values()) {
            if (!Pools.isWatched(bean)) {
                throw new IllegalStateException(
                        "concordat.joining.databases needs to see each connection: wrap "
                                + bean.getClass().getName()
                                + " in a JoiningDataSource");
            }
            Routers.targets(bean)
                    .forEach((key, pool) -> {
                        DataSource other = known.put(key, pool);
                        if (other != null
                                && !Pools.areSame(other, pool)
                                && declared.containsKey(key)) {
                            throw new IllegalStateException(
                                    "concordat.joining.databases names "
                                            + key
                                            + ", which two routers have: name the pool's bean");
                        }
                    });
        }
        all.forEach(known::putIfAbsent);
        declared.forEach((key, name) -> {
            if (!known.containsKey(key)) {
                throw new IllegalStateException(
                        "concordat.joining.databases names "
                                + key
                                + ", but the routing keys and DataSource beans are "
                                + known.keySet());
            }
            DataSource pool = known.get(key); // if it is no bean, its router is watched
            joining.addDatabase(name, Pools.isWatched(pool) ? pool : new JoiningDataSource(pool));
        });
        requireLocalTransactions(beans);
    }

    /**
     * The library cannot add the missing transaction. It would pin a router to one database,
     * override the levels of inner methods, and roll back when the application catches their
     * exceptions.
     */
    private static void requireLocalTransactions(ConfigurableListableBeanFactory beans) {
        var local = new AnnotationTransactionAttributeSource(false);
        for (Method method : GlobalTransactionAdvisor.methodsOf(beans)) {
            if (local.getTransactionAttribute(method, method.getDeclaringClass()) == null) {
                throw new IllegalStateException(
                        "with concordat.joining.databases, @GlobalTransactional begins no Spring transaction for "
                                + method
                                + ", so its changes to entities would be lost: add @Transactional, or call Joining.transaction() in place of the annotation");
            }
        }
    }
}
