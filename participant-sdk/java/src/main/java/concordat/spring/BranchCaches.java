package concordat.spring;

import concordat.Branch;
import concordat.Transactions;
import concordat.Transactions.Outcome;
import concordat.internal.participant.Attempt;
import concordat.internal.participant.OtherConnection;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Part;
import concordat.internal.shared.Proxies;
import concordat.internal.shared.Reflection;

import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.cache.Cache;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.cache.interceptor.CacheResolver;

import java.util.Collection;
import java.util.Set;

/**
 * Makes the caches of Spring's annotations follow the outcome of a branch. Until the decision other
 * requests read the old rows, and put them into the cache again.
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
                        return Branch.find().isEmpty()
                                ? caches
                                : caches.stream().map(BranchCaches::follow).toList();
                    });
        }
    }

    private static Cache follow(Cache cache) {
        if (Reflection.isInstance(cache, AWARE)) {
            return cache;
        }
        return Proxies.of(
                cache,
                Cache.class,
                (proxy, method, arguments) -> {
                    if (Branch.find().isPresent()) {
                        before(cache, method.getName(), arguments);
                    }
                    return Proxies.forward(cache, method, arguments);
                });
    }

    /** An eviction is no reason for a step, and does no harm after an unknown outcome. */
    private static void after(Outcome wanted, Runnable eviction) {
        Attempt.current()
                .deferEviction(
                        new Transactions.Completion() {
                            @Override
                            public void complete(Outcome outcome) {
                                if (outcome == wanted || outcome == Outcome.UNKNOWN) {
                                    eviction.run();
                                }
                            }

                            @Override
                            public boolean hasHooks() {
                                return false;
                            }
                        });
    }

    private static boolean hasWritten() {
        Part part = OtherConnection.currentPart();
        return Attempt.current().hasWritten() || (part != null && Attempt.hasWritten(part));
    }

    private static void before(Cache cache, String method, Object[] arguments) {
        switch (method) {
            case "evict", "evictIfPresent" ->
                    after(Outcome.COMMITTED, () -> cache.evict(arguments[0]));
            case "clear", "invalidate" -> after(Outcome.COMMITTED, cache::clear);
            case "put", "putIfAbsent" -> {
                Doubts doubts = OtherConnection.currentDoubts();
                if (doubts != null && hasWritten()) {
                    doubts.raise(
                            Kind.BYPASS,
                            "the cache "
                                    + cache.getName()
                                    + " gets a value after a write that can still abort: make its manager transaction-aware");
                    after(Outcome.ABORTED, () -> cache.evict(arguments[0]));
                }
            }
            default -> {}
        }
    }
}
