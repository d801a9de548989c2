package concordat.spring;

import concordat.internal.shared.Guards;
import concordat.internal.shared.Log;
import concordat.internal.shared.Reflection;

import io.github.resilience4j.bulkhead.BulkheadRegistry;
import io.github.resilience4j.bulkhead.ThreadPoolBulkheadRegistry;
import io.github.resilience4j.bulkhead.event.BulkheadEvent;
import io.github.resilience4j.circuitbreaker.CircuitBreakerRegistry;
import io.github.resilience4j.core.Registry;
import io.github.resilience4j.ratelimiter.RateLimiter;
import io.github.resilience4j.ratelimiter.RateLimiterRegistry;

import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.scope.ScopedObject;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.cloud.client.circuitbreaker.CircuitBreaker;
import org.springframework.core.env.Environment;

import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Connects the beans of Resilience4j and Spring Cloud Circuit Breaker to {@link Guards}. Each
 * optional library has a nested class, which is loaded only if the application has that library.
 */
final class GuardWatching implements BeanPostProcessor {
    private static final List<Class<?>> BREAKERS = present("circuitbreaker.CircuitBreakerRegistry");
    private static final List<Class<?>> LIMITERS = present("ratelimiter.RateLimiterRegistry");
    private static final List<Class<?>> BULKHEADS =
            present("bulkhead.BulkheadRegistry", "bulkhead.ThreadPoolBulkheadRegistry");
    private static final Set<String> FACTORY =
            Set.of("org.springframework.cloud.client.circuitbreaker.CircuitBreakerFactory");

    private final ConfigurableListableBeanFactory beans;

    GuardWatching(ConfigurableListableBeanFactory beans) {
        this.beans = beans;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        // The target of a scoped proxy comes here when it is created.
        if (bean instanceof ScopedObject || !isGuard(bean) || !isJoiningUsed()) {
            return bean;
        }
        try {
            if (Reflection.isInstance(bean, FACTORY)) {
                return Factories.watch(bean);
            } else if (isA(bean, BREAKERS)) {
                Breakers.watch(bean);
                return SilentBreakers.watch(bean);
            } else if (isA(bean, LIMITERS)) {
                Limiters.watch(bean);
            } else {
                Bulkheads.watch(bean);
            }
        } catch (RuntimeException | LinkageError e) {
            Log.LOG.log(
                    Level.WARNING,
                    "the bean "
                            + name
                            + " can hide calls from joined transactions: use Resilience4j 2, and no final factory",
                    e);
        }
        return bean;
    }

    private static boolean isGuard(Object bean) {
        return Reflection.isInstance(bean, FACTORY)
                || isA(bean, BREAKERS)
                || isA(bean, LIMITERS)
                || isA(bean, BULKHEADS);
    }

    private static boolean isA(Object bean, List<Class<?>> types) {
        return types.stream().anyMatch(type -> type.isInstance(bean));
    }

    private static List<Class<?>> present(String... names) {
        return Arrays.stream(names)
                .flatMap(name -> Reflection.find("io.github.resilience4j." + name).stream())
                .toList();
    }

    private boolean isJoiningUsed() {
        JoiningProperties settings = JoiningProperties.of(beans.getBean(Environment.class));
        return !settings.clients().isEmpty() || settings.isUsed(beans);
    }

    /** Resilience4j publishes the events of a synchronous call on the calling thread. */
    private static final class Registries {
        static <G> void watch(Registry<G, ?> registry, Set<G> present, Consumer<G> listen) {
            present.forEach(listen);
            registry.getEventPublisher()
                    .onEntryAdded(event -> listen.accept(event.getAddedEntry()))
                    .onEntryReplaced(event -> listen.accept(event.getNewEntry()));
        }
    }

    private static final class Breakers {
        static void watch(Object bean) {
            if (bean instanceof CircuitBreakerRegistry registry) {
                Registries.watch(registry, registry.getAllCircuitBreakers(), Breakers::listen);
            }
        }

        private static void listen(io.github.resilience4j.circuitbreaker.CircuitBreaker breaker) {
            String guard = Guards.named("circuit breaker", breaker.getName());
            breaker.getEventPublisher()
                    .onCallNotPermitted(event -> Guards.hasSkipped(guard))
                    .onError(event -> Guards.hasSeenFailure(guard));
        }
    }

    private static final class Limiters {
        static void watch(Object bean) {
            if (bean instanceof RateLimiterRegistry registry) {
                Registries.watch(registry, registry.getAllRateLimiters(), Limiters::listen);
            }
        }

        private static void listen(RateLimiter limiter) {
            String guard = Guards.named("rate limiter", limiter.getName());
            limiter.getEventPublisher().onFailure(event -> Guards.hasSkipped(guard));
        }
    }

    private static final class Bulkheads {
        static void watch(Object bean) {
            if (bean instanceof BulkheadRegistry registry) {
                Registries.watch(
                        registry,
                        registry.getAllBulkheads(),
                        one -> one.getEventPublisher().onCallRejected(Bulkheads::rejected));
            } else if (bean instanceof ThreadPoolBulkheadRegistry registry) {
                Registries.watch(
                        registry,
                        registry.getAllBulkheads(),
                        one -> one.getEventPublisher().onCallRejected(Bulkheads::rejected));
            }
        }

        private static void rejected(BulkheadEvent event) {
            Guards.hasSkipped(Guards.named("bulkhead", event.getBulkheadName()));
        }
    }

    /**
     * Wraps the breakers and not the factory's executor, which the application may replace, and
     * which a bulkhead calls from a further thread.
     */
    private static final class Factories {
        static Object watch(Object factory) {
            ProxyFactory proxies = new ProxyFactory(factory);
            proxies.setProxyTargetClass(true);
            proxies.addAdvice(
                    (MethodInterceptor)
                            call -> {
                                Object result = call.proceed();
                                return call.getMethod().getName().equals("create")
                                                && call.getMethod().getReturnType()
                                                        == CircuitBreaker.class
                                                && result instanceof CircuitBreaker breaker
                                        ? new WatchedBreaker(
                                                breaker,
                                                Guards.named(
                                                        "circuit breaker", call.getArguments()[0]))
                                        : result;
                            });
            return proxies.getProxy(factory.getClass().getClassLoader());
        }
    }

    private record WatchedBreaker(CircuitBreaker target, String guard) implements CircuitBreaker {
        @Override
        public <T> T run(Supplier<T> code, Function<Throwable, T> fallback) {
            Supplier<T> carried = Guards.carry(code);
            AtomicBoolean hasFallenBack = new AtomicBoolean();
            Function<Throwable, T> noted =
                    thrown -> {
                        hasFallenBack.set(true);
                        return Guards.unwatched(() -> fallback.apply(thrown));
                    };
            T result;
            try {
                result = Guards.watching(() -> target.run(carried, noted));
            } catch (RuntimeException thrown) {
                Guards.hasSeenFailure(guard);
                throw thrown;
            }
            if (hasFallenBack.get()) {
                Guards.hasSkipped(guard);
            }
            return result;
        }
    }
}
