package concordat.spring;

import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.env.Environment;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.util.ReflectionUtils;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestOperations;
import org.springframework.web.client.RestTemplate;

import java.lang.System.Logger.Level;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Adds the interceptor to the application's instances of RestClient and RestTemplate, and warns of
 * those that it cannot change.
 */
final class RestClientHooks implements BeanPostProcessor {
    private final JoiningInterceptor interceptor;
    private final boolean isEnabled;
    private final Set<Field> reported = ConcurrentHashMap.newKeySet();

    RestClientHooks(Environment environment) {
        interceptor = new JoiningInterceptor(JoiningProperties.callees(environment));
        isEnabled = !JoiningProperties.of(environment).clients().isEmpty();
    }

    JoiningInterceptor interceptor() {
        return interceptor;
    }

    void addTo(RestTemplate template) {
        addTo(template.getInterceptors());
    }

    void addTo(RestClient.Builder builder) {
        if (isEnabled) {
            builder.requestInterceptors(this::addTo);
        }
    }

    private void addTo(List<ClientHttpRequestInterceptor> others) {
        if (isEnabled && !others.contains(interceptor)) {
            others.add(0, interceptor);
        }
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (!isEnabled) {
            return bean;
        } else if (bean instanceof RestTemplate template) {
            addTo(template);
        } else if (bean instanceof RestClient.Builder builder) {
            addTo(builder);
        } else if (bean instanceof RestClient client && lacksHook(client)) {
            return client.mutate().requestInterceptors(this::addTo).build();
        } else {
            searchFields(Objects.requireNonNullElse(AopProxyUtils.getSingletonTarget(bean), bean));
        }
        return bean;
    }

    /** Many services create their client in a field. Its calls would commit by themselves. */
    private void searchFields(Object bean) {
        if (bean.getClass().getName().startsWith("org.springframework.")) {
            return;
        }
        try {
            ReflectionUtils.doWithFields(
                    bean.getClass(),
                    field -> addToField(field, field.get(bean)),
                    RestClientHooks::holdsClient);
        } catch (IllegalStateException e) { // the type of a field is not on the class path
            System.getLogger("concordat")
                    .log(Level.DEBUG, "the fields of a bean cannot be read", e);
        }
    }

    private static boolean holdsClient(Field field) {
        return (RestOperations.class.isAssignableFrom(field.getType())
                        || field.getType() == RestClient.class)
                && field.trySetAccessible();
    }

    private void addToField(Field field, Object value) {
        if (AopUtils.isAopProxy(
                value)) { // a lazy or scoped bean, which gets the hook when it is created
            return;
        }
        if (value instanceof RestTemplate template) {
            addTo(template);
        } else if (value instanceof RestClient client && lacksHook(client) && reported.add(field)) {
            System.getLogger("concordat")
                    .log(
                            Level.WARNING,
                            "the calls of "
                                    + field.getDeclaringClass().getName()
                                    + "."
                                    + field.getName()
                                    + " carry no transaction: if they should, build it from the injected "
                                    + "RestClient.Builder, or add the bean JoiningInterceptor");
        }
    }

    private static boolean lacksHook(RestClient client) {
        if (client.getClass() != BuiltClient.TYPE) { // a proxy or a mock
            return false;
        }
        List<ClientHttpRequestInterceptor> all = new ArrayList<>();
        client.mutate().requestInterceptors(all::addAll);
        return all.stream().noneMatch(JoiningInterceptor.class::isInstance);
    }

    /** Finds Spring's implementation at the first use, without relying on its private name. */
    private static final class BuiltClient {
        static final Class<?> TYPE =
                RestClient.builder()
                        .requestFactory(new SimpleClientHttpRequestFactory())
                        .build()
                        .getClass();
    }
}
