package concordat.internal.adapters;

import concordat.internal.shared.Reflection;

import org.springframework.dao.support.DataAccessUtils;
import org.springframework.dao.support.PersistenceExceptionTranslator;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

import java.util.List;
import java.util.Set;

/** The sessions of MyBatis that Spring has bound to this thread. The library lacks their types. */
final class MyBatisSessions {
    private static final Set<String> HOLDER = Set.of("org.mybatis.spring.SqlSessionHolder");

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

    private static Object call(Object target, String method) {
        return ReflectionUtils.invokeMethod(
                ClassUtils.getMethod(target.getClass(), method), target);
    }
}
