package concordat.spring;

import concordat.Client;
import concordat.Groups;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.env.Environment;

/** A client for applications that start transactions. It is made when a bean asks for it. */
@AutoConfiguration
@EnableConfigurationProperties(ConcordatProperties.class)
public class ClientAutoConfiguration {
    @Bean
    static SmartInitializingSingleton concordatUnknownProperties(Environment environment) {
        return () -> UnknownProperties.warn(environment);
    }

    @Bean
    @Lazy
    @ConditionalOnMissingBean
    Client concordatClient(ConcordatProperties settings, BeanFactory beans) {
        return settings.clientBuilder().codec(new ApplicationCodec(beans)).build();
    }

    @Bean
    @Lazy
    @ConditionalOnMissingBean
    Groups concordatGroups(ConcordatProperties settings, BeanFactory beans) {
        return settings.newGroups(new ApplicationCodec(beans));
    }
}
