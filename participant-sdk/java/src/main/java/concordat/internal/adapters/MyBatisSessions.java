package concordat.internal.adapters;

import concordat.internal.shared.Reflection;

import org.springframework.dao.support.DataAccessUtils;
import org.springframework.dao.support.PersistenceExceptionTranslator;
import org.springframework.transaction.support.ResourceHolderSupport;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The sessions of MyBatis that Spring has bound to this thread. The library lacks their types. */
final class MyBatisSessions {
    private static final Set<String> HOLDER = Set.of("org.mybatis.spring.SqlSessionHolder");
    private static final String SYNCHRONIZATION = "org.mybatis.spring.SqlSessionUtils$";

    private MyBatisSessions() {}

    /** Sends the batches, and clears the local caches. */
    static void flush() {
        for (Object holder :
                List.copyOf(TransactionSynchronizationManager.getResourceMap().values())) {
            if (Reflection.isInstance(holder, HOLDER)) {
                Object session = call(holder, "getSqlSession");
                try {
                    call(session, "flushStatements");
                    call(session, "clearCache");
                } catch (RuntimeException e) {
                    throw call(holder, "getPersistenceExceptionTranslator")
                                    instanceof PersistenceExceptionTranslator translator
                            ? DataAccessUtils.translateIfNecessary(e, translator)
                            : e;
                }
            }
        }
    }

    /**
     * Takes the sessions out of the transaction if one is in a call. SqlSessionTemplate then
     * flushes and closes that one after the call, as it does without a transaction.
     */
    static void release() {
        Map<Object, Object> holders =
                new HashMap<>(TransactionSynchronizationManager.getResourceMap());
        holders.values().removeIf(one -> !Reflection.isInstance(one, HOLDER));
        if (holders.values().stream().noneMatch(MyBatisSessions::isInCall)) {
            return;
        }
        List<TransactionSynchronization> all =
                TransactionSynchronizationManager.getSynchronizations();
        TransactionSynchronizationManager.clearSynchronization();
        TransactionSynchronizationManager.initSynchronization();
        all.stream()
                .filter(one -> !one.getClass().getName().startsWith(SYNCHRONIZATION))
                .forEach(TransactionSynchronizationManager::registerSynchronization);
        holders.keySet().forEach(TransactionSynchronizationManager::unbindResource);
        for (Object holder : holders.values()) {
            if (!isInCall(holder)) {
                call(call(holder, "getSqlSession"), "commit");
                call(call(holder, "getSqlSession"), "close");
            }
        }
    }

    private static boolean isInCall(Object holder) {
        return ((ResourceHolderSupport) holder).isOpen();
    }

    private static Object call(Object target, String method) {
        return ReflectionUtils.invokeMethod(
                ClassUtils.getMethod(target.getClass(), method), target);
    }
}
