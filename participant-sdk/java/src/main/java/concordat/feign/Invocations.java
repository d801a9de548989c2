package concordat.feign;

import concordat.Callees;
import concordat.internal.shared.Guards;
import concordat.internal.shared.Part;
import concordat.internal.shared.Scopes;

import feign.InvocationHandlerFactory;
import feign.Target;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.net.URI;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Watches the methods of Feign clients above their circuit breaker. A breaker may send the call on
 * another thread, or let a fallback answer without sending it. Thread-safe.
 */
final class Invocations {
    private static final ScopedValue<Invocation> CURRENT = ScopedValue.newInstance();

    private record Invocation(Scopes.Scope scope, AtomicBoolean hasEnded) {}

    private final Callees callees;

    /** A breaker passes the array of arguments on, and an array equals only itself. */
    private final Map<Object[], Invocation> byArguments =
            Collections.synchronizedMap(new WeakHashMap<>());

    Invocations(Callees callees) {
        this.callees = callees;
    }

    /** Returns the flag to set when this thread's request has been answered, or has failed. */
    static AtomicBoolean ending() {
        return CURRENT.isBound() ? CURRENT.get().hasEnded : new AtomicBoolean();
    }

    InvocationHandlerFactory watch(InvocationHandlerFactory factory) {
        return (target, methods) -> {
            Map<Method, InvocationHandlerFactory.MethodHandler> carrying =
                    new LinkedHashMap<>(methods);
            // Feign binds the handlers of default methods itself, and they send nothing.
            carrying.replaceAll((method, handler) ->
                    method.isDefault() ? handler : arguments -> below(handler, arguments));
            InvocationHandler breaker = factory.create(target, carrying);
            boolean isListed = isListed(target);
            return (proxy, method, arguments) -> {
                if (method.isDefault() || !methods.containsKey(method)) {
                    return breaker.invoke(proxy, method, arguments);
                }
                Scopes.Scope scope = Scopes.current();
                if (scope == null) {
                    return Guards.watching(() -> breaker.invoke(proxy, method, arguments));
                }
                Invocation invocation = new Invocation(scope, new AtomicBoolean());
                Object[] key = arguments == null ? new Object[0] : arguments;
                byArguments.put(key, invocation);
                Runnable check =
                        () -> {
                            if (isListed
                                    && scope instanceof Part part
                                    && !invocation.hasEnded.get()) {
                                part.lacksGuardedCall(
                                        target.name()
                                                + "."
                                                + method.getName()
                                                + " was not sent, or its fallback has answered first");
                            }
                        };
                return above(() -> breaker.invoke(proxy, method, key), check);
            };
        };
    }

    private static Object above(Guards.Block<Object, Throwable> breaker, Runnable check)
            throws Throwable {
        Object result = null;
        try {
            result = Guards.watching(breaker);
            return result instanceof CompletableFuture<?> later
                    ? later.whenComplete((value, thrown) -> check.run())
                    : result;
        } finally {
            if (!(result instanceof CompletableFuture)) {
                check.run();
            }
        }
    }

    private Object below(InvocationHandlerFactory.MethodHandler handler, Object[] arguments)
            throws Throwable {
        Invocation invocation = arguments == null ? null : byArguments.get(arguments);
        if (invocation == null) {
            return handler.invoke(arguments);
        }
        Scopes.Scope outerScope = Scopes.enter(invocation.scope);
        try {
            return ScopedValue.where(CURRENT, invocation).call(() -> handler.invoke(arguments));
        } finally {
            Scopes.enter(outerScope);
        }
    }

    private boolean isListed(Target<?> target) {
        try {
            return callees.containsName(target.name())
                    || callees.contains(URI.create(target.url()));
        } catch (UnsupportedOperationException | IllegalArgumentException noUrl) {
            return false;
        }
    }
}
