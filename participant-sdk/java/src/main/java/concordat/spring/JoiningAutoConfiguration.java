package concordat.spring;

import concordat.Client;
import concordat.Endpoints;
import concordat.Groups;
import concordat.Joining;
import concordat.Participants;
import concordat.feign.JoiningCapability;
import concordat.http.JoiningFilter;
import concordat.internal.shared.Log;

import jakarta.servlet.Filter;

import org.springframework.aop.config.AopConfigUtils;
import org.springframework.beans.factory.BeanCreationException;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.restclient.RestClientCustomizer;
import org.springframework.boot.restclient.RestTemplateCustomizer;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Fallback;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.ImportBeanDefinitionRegistrar;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Role;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotationMetadata;

import java.lang.System.Logger.Level;
import java.util.Objects;
import java.util.stream.Stream;

import javax.sql.DataSource;

/** Joined transactions: the annotation, the servlet filter and the hooks of HTTP clients. */
@AutoConfiguration(after = ParticipantsAutoConfiguration.class)
@EnableConfigurationProperties(ConcordatProperties.class)
@Import(JoiningAutoConfiguration.Proxies.class)
public class JoiningAutoConfiguration {
    private static final String NO_DATABASE =
            "joined work needs a DataSource and its transaction manager: "
                    + "if this service writes to no database, set concordat.joining.database=false";

    @Bean
    @Lazy
    @ConditionalOnMissingBean
    Joining concordatJoining(
            ConcordatProperties common,
            Environment environment,
            ObjectProvider<Participants> participants,
            ObjectProvider<Client> client,
            ObjectProvider<Groups> groups,
            ObjectProvider<DataSource> databases) {
        JoiningProperties settings = JoiningProperties.of(environment);
        String name =
                settings.name() == null
                        ? environment.getProperty("spring.application.name")
                        : settings.name();
        Participants service = settings.excludesDatabase() ? null : participants.getIfAvailable();
        boolean lacksDatabase = service == null && !settings.excludesDatabase();
        if (lacksDatabase && databases.stream().findAny().isPresent()) {
            throw new IllegalStateException(NO_DATABASE);
        }
        try {
            Joining joining;
            if (service != null) {
                joining = service.joining(name);
            } else if (common.groups().isEmpty()) {
                joining = client.getIfUnique(() -> common.clientBuilder().build()).joining(name);
            } else {
                joining = groups.getObject().joining(name);
            }
            joining.setServerThreads(serverThreads(environment));
            // A test of the application may leave the DataSource out, so the start must succeed.
            if (lacksDatabase && (settings.hasEndpoints() || settings.database() != null)) {
                Log.LOG.log(Level.WARNING, NO_DATABASE);
                joining.refuse(NO_DATABASE);
            }
            return joining;
        } catch (IllegalArgumentException | IllegalStateException | BeanCreationException e) {
            throw new IllegalStateException(
                    NestedExceptionUtils.getMostSpecificCause(e).getMessage()
                            + " (see concordat.coordinators and concordat.joining.name)",
                    e);
        }
    }

    private static int serverThreads(Environment environment) {
        if (environment.getProperty("spring.threads.virtual.enabled", Boolean.class, false)) {
            return Integer.MAX_VALUE;
        }
        return Stream.of("tomcat.threads.max", "jetty.threads.max", "undertow.threads.worker")
                .map(name -> environment.getProperty("server." + name, Integer.class))
                .filter(Objects::nonNull)
                .findFirst()
                .orElse(200);
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static GlobalTransactionAdvisor concordatGlobalTransactionAdvisor(
            ConfigurableApplicationContext application) {
        return new GlobalTransactionAdvisor(application.getBeanFactory());
    }

    @Bean
    static JoiningStart concordatJoiningStart(ConfigurableApplicationContext application) {
        return new JoiningStart(application);
    }

    @Bean
    static GuardWatching concordatGuardWatching(ConfigurableApplicationContext application) {
        return new GuardWatching(application.getBeanFactory());
    }

    @Bean
    static TaskScopes concordatTaskScopes() {
        return new TaskScopes();
    }

    /** An application without transactions or aspects may have nothing that creates proxies. */
    static class Proxies implements ImportBeanDefinitionRegistrar {
        @Override
        public void registerBeanDefinitions(
                AnnotationMetadata source, BeanDefinitionRegistry registry) {
            AopConfigUtils.registerAutoProxyCreatorIfNecessary(registry);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
    static class Servlets {
        /** Comes after all other filters, any of which may authenticate. */
        @Bean
        FilterRegistrationBean<JoiningFilter> concordatJoiningFilter(
                Environment environment, ObjectProvider<Joining> joining) {
            FilterRegistrationBean<JoiningFilter> filter =
                    new FilterRegistrationBean<>(
                            new JoiningFilter(endpoints(environment, joining)));
            filter.setMatchAfter(true);
            return filter;
        }

        @Bean
        FilterRegistrationBean<Filter> concordatOutermostFilter(
                Environment environment, ObjectProvider<Joining> joining) {
            FilterRegistrationBean<Filter> filter =
                    new FilterRegistrationBean<>(
                            JoiningFilter.outermost(endpoints(environment, joining)));
            filter.setOrder(Ordered.HIGHEST_PRECEDENCE);
            return filter;
        }

        private static Endpoints endpoints(
                Environment environment, ObjectProvider<Joining> joining) {
            JoiningProperties settings = JoiningProperties.of(environment);
            return settings.hasEndpoints()
                    ? settings.endpointsOf(joining.getObject())
                    : Endpoints.NONE;
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.web.client.RestClient")
    static class RestClients {
        @Bean
        static RestClientHooks concordatRestClientHooks(Environment environment) {
            return new RestClientHooks(environment);
        }

        /**
         * As a fallback it does not compete with an interceptor that the application injects by
         * type.
         */
        @Bean
        @Fallback
        JoiningInterceptor concordatJoiningInterceptor(RestClientHooks hooks) {
            return hooks.interceptor();
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.restclient.RestClientCustomizer")
    static class BuildersOfBoot4 {
        @Bean
        RestClientCustomizer concordatRestClientCustomizer(RestClientHooks hooks) {
            return hooks::addTo;
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.restclient.RestTemplateCustomizer")
    @SuppressWarnings("removal") // existing services use RestTemplate
    static class TemplatesOfBoot4 {
        @Bean
        RestTemplateCustomizer concordatRestTemplateCustomizer(RestClientHooks hooks) {
            return hooks::addTo;
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(
            name = {
                "org.springframework.web.client.RestClient",
                "org.springframework.boot.web.client.RestTemplateCustomizer"
            })
    static class TemplatesOfBoot3 {
        @Bean
        org.springframework.boot.web.client.RestTemplateCustomizer concordatRestTemplateCustomizer(
                RestClientHooks hooks) {
            return hooks::addTo;
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "feign.Capability")
    static class FeignClients {
        @Bean
        JoiningCapability concordatJoiningCapability(Environment environment) {
            return new JoiningCapability(JoiningProperties.callees(environment));
        }
    }
}
