package concordat.spring;

import concordat.internal.shared.Guards;
import concordat.internal.shared.Proxies;

import io.github.resilience4j.circuitbreaker.CallNotPermittedException;
import io.github.resilience4j.circuitbreaker.CircuitBreaker;
import io.github.resilience4j.circuitbreaker.CircuitBreakerRegistry;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/**
 * Wraps the breakers that a registry returns, because they publish no events while they are forced
 * open or disabled. Thread-safe.
 */
final class SilentBreakers {
    private record Wrapped(CircuitBreaker target, CircuitBreaker proxy) {}

    private final Map<String, Wrapped> byName = new ConcurrentHashMap<>();

    private SilentBreakers() {}

    /** Returns other beans unchanged. An application may inject its own registry by class. */
    static Object watch(Object bean) {
        if (!(bean instanceof CircuitBreakerRegistry registry)
                || !bean.getClass().getName().startsWith("io.github.resilience4j.")) {
            return bean;
        }
        SilentBreakers breakers = new SilentBreakers();
        registry.getEventPublisher()
                .onEntryRemoved(event -> breakers.byName.remove(event.getRemovedEntry().getName()));
        return Proxies.of(
                registry,
                CircuitBreakerRegistry.class,
                (proxy, method, arguments) -> {
                    Object result = Proxies.forward(registry, method, arguments);
                    return method.getName().equals("remove") ? result : breakers.wrapAll(result);
                });
    }

    private Object wrapAll(Object result) {
        if (result instanceof Optional<?> one) {
            return one.map(this::wrapAll);
        } else if (result instanceof Set<?> all) {
            return all.stream().map(this::wrapAll).collect(Collectors.toSet());
        } else if (result instanceof CircuitBreaker breaker) {
            return byName.compute(
                            breaker.getName(),
                            (name, known) ->
                                    known != null && known.target == breaker
                                            ? known
                                            : wrap(breaker))
                    .proxy;
        }
        return result;
    }

    private static Wrapped wrap(CircuitBreaker target) {
        return new Wrapped(
                target,
                Proxies.of(
                        target,
                        CircuitBreaker.class,
                        (proxy, method, arguments) ->
                                method.isDefault() // executeSupplier() and its like must
                                        // ask the proxy for permission
                                        ? InvocationHandler.invokeDefault(proxy, method, arguments)
                                        : invoke(target, method, arguments)));
    }

    private static Object invoke(CircuitBreaker target, Method method, Object[] arguments)
            throws Throwable {
        if (target.getState().allowPublish) {
            return Proxies.forward(target, method, arguments);
        }
        String guard = Guards.named("circuit breaker", target.getName());
        try {
            Object result = Proxies.forward(target, method, arguments);
            if (method.getName().equals("tryAcquirePermission") && result.equals(false)) {
                Guards.hasSkipped(guard);
            } else if (method.getName().equals("onError")) {
                Guards.hasSeenFailure(guard);
            }
            return result;
        } catch (CallNotPermittedException refusal) {
            Guards.hasSkipped(guard);
            throw refusal;
        }
    }
}
