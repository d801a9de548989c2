package concordat.internal.adapters;

import org.hibernate.Session;
import org.hibernate.engine.spi.SessionImplementor;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;

import java.sql.Connection;
import java.util.HashMap;
import java.util.Map;

/**
 * Finds the sessions that Spring has bound to this thread. Unlike {@link HibernateSession}, it also
 * loads when a hook is missing.
 */
final class BoundSessions {
    private BoundSessions() {}

    /** Returns the sessions of open-in-view that are in no transaction. */
    static Map<Object, Object> viewSessions() {
        Map<Object, Object> sessions =
                new HashMap<>(TransactionSynchronizationManager.getResourceMap());
        sessions.values()
                .removeIf(one ->
                        !(one instanceof EntityManagerHolder holder)
                                || holder.isSynchronizedWithTransaction());
        return sessions;
    }

    /**
     * Returns the session that the transaction manager has just bound, or null. `outer` has the
     * resources from before.
     */
    static HibernateSession begun(Map<Object, Object> outer, Connection connection) {
        for (Object resource : TransactionSynchronizationManager.getResourceMap().values()) {
            HibernateSession session =
                    outer.containsValue(resource) ? null : of(resource, connection);
            if (session != null) {
                return session;
            }
        }
        return null;
    }

    /** Returns null unless the resource is a session in a transaction. */
    static HibernateSession of(Object resource, Connection connection) {
        if (resource instanceof EntityManagerHolder holder
                && holder.isSynchronizedWithTransaction()
                && holder.getEntityManager().getDelegate() instanceof Session session) {
            HibernateHooks.require();
            if (session instanceof SessionImplementor implementor) {
                return HibernateSession.watch(implementor, connection);
            }
        }
        return null;
    }
}
