package concordat.spring;

import concordat.Branch;
import concordat.Transactions;
import concordat.Transactions.Outcome;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.OtherConnection;
import concordat.internal.shared.Beside;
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
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Keeps uncommitted values out of the caches of Spring's annotations. A miss in a branch stores
 * nothing, because a value may be an entity whose change is not flushed yet. An update is stored
 * after the commit. Once a branch has written, it always misses. Its evictions are repeated at the
 * decision, because until then other requests read the old rows and cache them again.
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
            interceptor.setCacheResolver(call -> {
                Collection<? extends Cache> caches = usual.resolveCaches(call);
                boolean isUpdate = call.getOperation() instanceof CachePutOperation;
                return Branch.find().isEmpty()
                                && !isInFurtherFilter()
                                && evictedBeforeTask().isEmpty()
                        ? caches
                        : caches.stream().map(one -> follow(one, isUpdate)).toList();
            });
        }
    }

    /** The filters of a further request read what the open part has written. */
    private static boolean isInFurtherFilter() {
        return Scopes.current() instanceof Scopes.Request request && request.isFurther();
    }

    /** A background task must miss these entries, or it would compute its write from old values. */
    private static Set<Object> evictedBeforeTask() {
        return Scopes.current() instanceof Beside task
                        && task.outcome() != null
                        && task.outcome().isPending()
                ? task.outcome().evicted()
                : Set.of();
    }

    /** Identifies the key of a call, or the whole cache if the call has no arguments. */
    private static Object entry(Cache cache, Object[] arguments) {
        return Arrays.asList(cache.getName(), arguments == null ? null : arguments[0]);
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
                    Set<Object> evicted = evictedBeforeTask();
                    return isInFurtherFilter()
                                    || evicted.contains(entry(cache, null))
                                    || evicted.contains(entry(cache, arguments))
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
        boolean clears = name.equals("clear") || name.equals("invalidate");
        if (isUpdate && name.startsWith("put")) {
            Update update = new Update(cache, arguments[0], arguments[1]);
            // The value may be the cached object itself, which the work has changed with its row.
            update.mayBeCached = cache == given && work.hasWritten();
            if (cache != given && TransactionSynchronizationManager.isSynchronizationActive()) {
                TransactionSynchronizationManager.registerSynchronization(update);
            }
            work.outcome().evicted().add(entry(cache, arguments));
            work.deferEviction(new AtDecision(update::apply));
            return null;
        } else if (clears || name.startsWith("evict")) {
            work.outcome().evicted().add(entry(cache, arguments));
            work.deferEviction(
                    new AtDecision(
                            clears ? any -> cache.clear() : any -> cache.evict(arguments[0])));
        } else if ((name.equals("get") || name.equals("retrieve")) && !hasWritten()) {
            if (arguments.length == 1) {
                return Proxies.forward(cache, method, arguments);
            }
            Cache.ValueWrapper hit = cache.get(arguments[0]); // with a loader the cache would store
            if (hit != null) {
                return name.equals("get")
                        ? hit.get()
                        : CompletableFuture.completedFuture(hit.get());
            }
        }
        return bypass(cache, isUpdate, method, arguments);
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
                return isUpdate ? Proxies.forward(cache, method, arguments) : null;
            default:
                return Proxies.forward(cache, method, arguments);
        }
    }

    /**
     * The value of a `@CachePut`. An abort keeps the old value if it can, because that may be
     * stored nowhere else. A transaction-aware cache also drops the update when its inner
     * transaction rolls back.
     */
    private static final class Update implements TransactionSynchronization {
        private final Cache cache;
        private final Object key;
        private final Object value;
        private volatile boolean isRolledBack;
        private volatile boolean mayBeCached; // work in several databases ends once in each

        Update(Cache cache, Object key, Object value) {
            this.cache = cache;
            this.key = key;
            this.value = value;
        }

        @Override
        public void afterCompletion(int status) {
            isRolledBack = status == STATUS_ROLLED_BACK;
        }

        void apply(Outcome outcome) {
            if (outcome == Outcome.COMMITTED && !isRolledBack) {
                mayBeCached = true;
                cache.put(key, value);
            } else if (outcome == Outcome.UNKNOWN || mayBeCached) {
                cache.evict(key);
            }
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
