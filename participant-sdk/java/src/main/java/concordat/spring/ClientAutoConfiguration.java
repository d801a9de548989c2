package concordat.spring;

import concordat.Client;
import concordat.Groups;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.env.Environment;

import tools.jackson.databind.module.SimpleModule;

/** A client for applications that start transactions. It is made when a bean asks for it. */
@AutoConfiguration
@EnableConfigurationProperties(ConcordatProperties.class)
public class ClientAutoConfiguration {
    /** Lets a controller of Spring Boot 4 return a step's result, which is a tree of Jackson 2. */
    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "tools.jackson.databind.JacksonModule")
    static class Trees {
        @Bean
        SimpleModule concordatTrees() {
            return Jackson3Codec.trees();
        }
    }

    @Bean
    static SmartInitializingSingleton concordatUnknownProperties(Environment environment) {
        return () -> UnknownProperties.check(environment);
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
