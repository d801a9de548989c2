package concordat.spring;

import concordat.Participants;

import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.env.Environment;
import org.springframework.jdbc.datasource.SimpleDriverDataSource;
import org.springframework.util.StringUtils;

import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;

import javax.sql.DataSource;

/**
 * Ends branches in doubt while the application starts. A migration would wait for their locks, and
 * the bean of the participants can exist only after the migrations. So each DataSource gets a
 * recovery of its own until that bean has started.
 */
final class EarlyRecovery implements BeanPostProcessor, DisposableBean {
    /** Beans of these classes change tables when they are initialized. */
    private static final Set<String> MIGRATORS =
            Set.of(
                    "org.flywaydb.core.Flyway",
                    "liquibase.integration.spring.SpringLiquibase",
                    "liquibase.integration.spring.MultiTenantSpringLiquibase",
                    "org.springframework.boot.sql.init.AbstractScriptDatabaseInitializer",
                    "org.springframework.jdbc.datasource.init.DataSourceInitializer",
                    "org.springframework.orm.jpa.AbstractEntityManagerFactoryBean");

    private final ConfigurableListableBeanFactory beans;
    private final Queue<String> dataSources = new ConcurrentLinkedQueue<>();
    private final List<Participants> recoveries = new CopyOnWriteArrayList<>();
    private volatile boolean isOver;

    EarlyRecovery(ConfigurableListableBeanFactory beans) {
        this.beans = beans;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (!isOver
                && bean instanceof DataSource
                && beans.containsBeanDefinition(name)
                && beans.getBeanDefinition(name).isSingleton()) {
            dataSources.add(name);
        }
        return bean;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        if (!isOver && !dataSources.isEmpty() && isMigrator(bean.getClass())) {
            if (hasParticipants()) {
                startRecoveries();
            } else {
                isOver = true;
            }
        }
        return bean;
    }

    private static boolean isMigrator(Class<?> type) {
        return type != null
                && (MIGRATORS.contains(type.getName()) || isMigrator(type.getSuperclass()));
    }

    /** An application that only starts transactions may have any database. */
    private boolean hasParticipants() {
        for (String name : beans.getBeanDefinitionNames()) {
            Class<?> type = beans.getType(name, false);
            if ((type == Participants.class && !name.equals("concordatParticipants"))
                    || !ParticipantMethods.annotatedMethods(type).isEmpty()) {
                return true;
            }
        }
        JoiningProperties joining = JoiningProperties.of(beans.getBean(Environment.class));
        return StringUtils.hasLength(beans.getBean(ConcordatProperties.class).url())
                || (!joining.excludesDatabase() && joining.isUsed(beans));
    }

    private void startRecoveries() {
        DataSource decisions = BeanWatching.decisionPool(beans);
        ConcordatProperties settings = beans.getBean(ConcordatProperties.class);
        for (String name = dataSources.poll(); name != null; name = dataSources.poll()) {
            DataSource pool = beans.getBean(name, DataSource.class);
            // A recovery runs no work, so it needs no pool beside that for decisions.
            Participants recovery =
                    pool == decisions
                            ? settings.builder(new SimpleDriverDataSource()).decisions(pool).build()
                            : settings.builder(pool).build();
            recoveries.add(recovery);
            recovery.startRecovery();
        }
    }

    @Override
    public void destroy() {
        isOver = true;
        recoveries.forEach(Participants::stop);
    }
}
