package concordat.spring;

import concordat.Events;
import concordat.Participants;
import concordat.internal.adapters.SpringTransaction;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.PlatformTransactionManager;

import javax.sql.DataSource;

/**
 * The participants of an application with a DataSource. The names of other auto-configurations are
 * those of Spring Boot 3 and 4.
 */
@AutoConfiguration(
        afterName = {
            "org.springframework.boot.autoconfigure.jdbc.DataSourceTransactionManagerAutoConfiguration",
            "org.springframework.boot.autoconfigure.orm.jpa.HibernateJpaAutoConfiguration",
            "org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration",
            "org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration"
        })
@EnableConfigurationProperties(ConcordatProperties.class)
@ConditionalOnClass({DataSourceUtils.class, PlatformTransactionManager.class})
public class ParticipantsAutoConfiguration {
    @Bean(destroyMethod = "close")
    @ConditionalOnMissingBean
    @ConditionalOnBean({DataSource.class, PlatformTransactionManager.class})
    Participants concordatParticipants(
            DataSource database,
            PlatformTransactionManager manager,
            ConcordatProperties settings,
            BeanFactory beans) {
        if (!(manager instanceof SpringTransaction.Watched)
                && JoiningProperties.of(beans.getBean(Environment.class)).needsWatchedManager()) {
            throw new IllegalStateException(
                    "the library cannot see where the transactions of "
                            + manager.getClass().getName()
                            + " begin and end: use Spring's manager for JDBC or JPA, with a class that is not final");
        }
        return settings.builder(database)
                .decisions(BeanWatching.decisionPool(beans))
                .transactions(new SpringTransactions(manager, database))
                .codec(new ApplicationCodec(beans))
                .build();
    }

    @Bean
    @ConditionalOnMissingBean
    @ConditionalOnSingleCandidate(Participants.class)
    Events concordatEvents(Participants participants) {
        return participants.events();
    }

    @Bean
    static BeanWatching concordatBeanWatching() {
        return new BeanWatching();
    }

    @Bean
    static BranchCaches concordatBranchCaches(ConfigurableApplicationContext application) {
        return new BranchCaches(application);
    }

    @Bean
    static EarlyRecovery concordatEarlyRecovery(ConfigurableApplicationContext application) {
        return new EarlyRecovery(application.getBeanFactory());
    }

    @Bean
    static ParticipantMethods concordatParticipantMethods(
            ConfigurableApplicationContext application,
            ObjectProvider<Participants> participants,
            EarlyRecovery earlyRecovery) {
        return new ParticipantMethods(application, participants, earlyRecovery::destroy);
    }

    /**
     * Follows the Kafka listeners (100 below the default phase), which may need the service's own
     * handlers. It precedes the web server (1024 below), through which the decisions arrive.
     */
    @Bean
    static SmartLifecycle concordatDrain(ParticipantMethods methods) {
        return methods.atShutdown(SmartLifecycle.DEFAULT_PHASE - 512, Participants::drain);
    }

    /**
     * Follows the web server and the executors, so that recovery ends the branches of their last
     * transactions. It precedes the connection factories (phase 0), which hooks may need.
     */
    @Bean
    static SmartLifecycle concordatStop(ParticipantMethods methods) {
        return methods.atShutdown(1, Participants::stop);
    }
}
