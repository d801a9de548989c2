package concordat.spring;

import concordat.Events;
import concordat.Participants;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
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
    private static final String DECISIONS = "concordatDecisions";

    /** Returns the application's second pool for decisions, or null. */
    static DataSource decisionPool(BeanFactory beans) {
        return beans.containsBean(DECISIONS) ? beans.getBean(DECISIONS, DataSource.class) : null;
    }

    @Bean(destroyMethod = "close")
    @ConditionalOnMissingBean
    @ConditionalOnBean({DataSource.class, PlatformTransactionManager.class})
    Participants concordatParticipants(
            DataSource database,
            PlatformTransactionManager manager,
            ConcordatProperties settings,
            BeanFactory beans) {
        return settings.builder(database)
                .decisions(decisionPool(beans))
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
    static BeanWatching concordatBeanWatching(ConfigurableApplicationContext application) {
        return new BeanWatching(application.getBeanFactory());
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
        return new ParticipantMethods(application, participants, earlyRecovery);
    }
}
