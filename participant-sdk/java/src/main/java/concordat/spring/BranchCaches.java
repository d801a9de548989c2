package concordat.spring;

import concordat.Branch;
import concordat.Transactions;
import concordat.Transactions.Outcome;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.OtherConnection;
import concordat.internal.shared.Part;
import concordat.internal.shared.Proxies;
import concordat.internal.shared.Reflection;
import concordat.internal.shared.Scopes;

import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.cache.Cache;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.cache.interceptor.CachePutOperation;
import org.springframework.cache.interceptor.CacheResolver;

import java.lang.reflect.Method;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Keeps uncommitted values out of the caches of Spring's annotations. A branch that has written
 * always misses, and stores nothing. Its evictions are repeated at the decision, because until then
 * other requests read the old rows and cache them again.
 */
final class BranchCaches implements SmartInitializingSingleton {
    private static final Set<String> AWARE =
            Set.of("org.springframework.cache.transaction.TransactionAwareCacheDecorator");

    private final ListableBeanFactory beans;

    BranchCaches(ListableBeanFactory beans) {
        this.beans = beans;
    }

    @Override
    public void afterSingletonsInstantiated() {
        for (CacheInterceptor interceptor :
                beans.getBeansOfType(CacheInterceptor.class, false, false).values()) {
            interceptor.afterSingletonsInstantiated(); // it finds its manager there
            CacheResolver usual = interceptor.getCacheResolver();
            interceptor.setCacheResolver(
                    call -> {
                        Collection<? extends Cache> caches = usual.resolveCaches(call);
                        boolean isUpdate = call.getOperation() instanceof CachePutOperation;
                        return Branch.find().isEmpty() && !isInFurtherFilter()
                                ? caches
                                : caches.stream().map(one -> follow(one, isUpdate)).toList();
                    });
        }
    }

    /** The filters of a further request read what the open part has written. */
    private static boolean isInFurtherFilter() {
        return Scopes.current() instanceof Scopes.Request request && request.isFurther();
    }

    /** An eviction counts too, because an ORM may not have sent the write that goes with it. */
    private static boolean hasWritten() {
        Attempt work = Attempt.current();
        Part part = OtherConnection.currentPart();
        return work.hasEvictions()
                || work.hasWritten()
                || (part != null && (part.isFurther() || Attempt.hasWritten(part)));
    }

    private static Cache follow(Cache cache, boolean isUpdate) {
        return Proxies.of(
                cache,
                Cache.class,
                (proxy, method, arguments) -> {
                    if (Branch.find().isPresent()) {
                        return inBranch(cache, isUpdate, method, arguments);
                    }
                    return isInFurtherFilter()
                            ? bypass(cache, isUpdate, method, arguments)
                            : Proxies.forward(cache, method, arguments);
                });
    }

    private static Object inBranch(Cache given, boolean isUpdate, Method method, Object[] arguments)
            throws Throwable {
        // A transaction-aware cache would evict only after the decision has been answered.
        Cache cache =
                Reflection.isInstance(given, AWARE)
                        ? (Cache) Reflection.get(given, "getTargetCache").orElseThrow()
                        : given;
        Attempt work = Attempt.current();
        String name = method.getName();
        boolean isPut = name.startsWith("put");
        if (name.equals("clear") || name.equals("invalidate")) {
            work.deferEviction(new AtDecision(outcome -> cache.clear()));
        } else if (name.startsWith("evict") || (isPut && isUpdate && hasWritten())) {
            work.deferEviction(new AtDecision(outcome -> cache.evict(arguments[0])));
        }
        if (hasWritten()) {
            return bypass(cache, isUpdate, method, arguments);
        } else if (isPut && (isUpdate || cache != given)) {
            // The value may be an entity whose change is not flushed yet.
            Consumer<AtDecision> defer = isUpdate ? work::deferEviction : work::defer;
            defer.accept(new AtDecision(outcome -> putIfCommitted(cache, arguments, outcome)));
            return null;
        }
        Object result = Proxies.forward(cache, method, arguments);
        if (name.equals("get") && hasWritten()) { // the loader of sync = true has written
            cache.evict(arguments[0]);
        }
        return result;
    }

    private static void putIfCommitted(Cache cache, Object[] entry, Outcome outcome) {
        if (outcome == Outcome.COMMITTED) {
            cache.put(entry[0], entry[1]);
        } else if (outcome == Outcome.UNKNOWN) {
            cache.evict(entry[0]);
        }
    }

    private static Object bypass(Cache cache, boolean isUpdate, Method method, Object[] arguments)
            throws Throwable {
        Object loader = arguments != null && arguments.length == 2 ? arguments[1] : null;
        switch (method.getName()) {
            case "get":
                try {
                    return loader instanceof Callable<?> load ? load.call() : null;
                } catch (Exception e) {
                    throw new Cache.ValueRetrievalException(arguments[0], (Callable<?>) loader, e);
                }
            case "retrieve":
                return loader instanceof Supplier<?> load ? load.get() : null;
            case "put", "putIfAbsent":
                if (isUpdate) {
                    cache.evict(arguments[0]);
                }
                return null;
            default:
                return Proxies.forward(cache, method, arguments);
        }
    }

    /** Changes a cache before the decision is answered. That is no reason for a step. */
    private record AtDecision(Consumer<Outcome> change) implements Transactions.Completion {
        @Override
        public void updateCaches(Outcome outcome) {
            change.accept(outcome);
        }

        @Override
        public void complete(Outcome outcome) {}

        @Override
        public boolean hasHooks() {
            return false;
        }
    }
}
