package concordat.internal.adapters;

import concordat.Transactions.Outcome;

import jakarta.transaction.Status;

import org.hibernate.engine.spi.ActionQueue;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.resource.transaction.internal.SynchronizationRegistryStandardImpl;
import org.hibernate.resource.transaction.spi.SynchronizationRegistryImplementor;
import org.hibernate.resource.transaction.spi.TransactionObserver;
import org.hibernate.resource.transaction.spi.TransactionStatus;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The Hibernate session of a branch, for Hibernate 6.6 and 7. This class is loaded only with
 * Hibernate.
 *
 * <p>After a prepare Hibernate must not hear of the rollback that frees the connection: it would
 * unlock its cache, and tell its listeners of a failure. So this class rolls back below Hibernate's
 * callbacks, and runs them on the closed session when the outcome is known. JTA completes sessions
 * in the same way.
 */
final class HibernateSession implements TransactionObserver {
    private static final String ENDED =
            "the work has ended its transaction: it must neither commit nor roll back";

    private final SessionImplementor session;
    private final ActionQueue actions; // a closed session does not return it
    private final Connection connection;
    private boolean isWorking = true;
    private boolean isEndedByWork;
    private boolean wasAutoCommit;
    private boolean isDeferred;

    private HibernateSession(SessionImplementor session, Connection connection) {
        this.session = session;
        this.actions = session.getActionQueue();
        this.connection = connection;
    }

    /** Returns the sessions of open-in-view that are in no transaction. */
    static Map<Object, Object> viewSessions() {
        Map<Object, Object> sessions =
                new HashMap<>(TransactionSynchronizationManager.getResourceMap());
        sessions.values()
                .removeIf(
                        one ->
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
            if (resource instanceof EntityManagerHolder holder
                    && !outer.containsValue(holder)
                    && holder.isSynchronizedWithTransaction()
                    && holder.getEntityManager().getDelegate()
                            instanceof SessionImplementor session) {
                HibernateSession watched = new HibernateSession(session, connection);
                session.getTransactionCoordinator().addObserver(watched);
                return watched;
            }
        }
        return null;
    }

    @Override
    public void afterBegin() {}

    /** Makes a commit of the work fail. */
    @Override
    public void beforeCompletion() {
        if (isWorking) {
            throw new IllegalStateException(ENDED);
        }
    }

    /**
     * Hibernate has turned autocommit on again. Statements of the work must not get through that
     * way.
     */
    @Override
    public void afterCompletion(boolean successful, boolean delayed) {
        if (isWorking) {
            isEndedByWork = true;
            try {
                wasAutoCommit |= connection.getAutoCommit();
                connection.setAutoCommit(false);
            } catch (SQLException e) {
                throw new IllegalStateException(ENDED, e);
            }
        }
    }

    /** Inside XA the server rejects a rollback. */
    void checkNotEnded() {
        if (isEndedByWork
                || session.getTransaction().getStatus() == TransactionStatus.FAILED_ROLLBACK) {
            throw new IllegalStateException(ENDED);
        }
    }

    /**
     * Writes the changes and the rows of Envers, and checks and raises the versions of optimistic
     * locks.
     */
    void beforeCommit(boolean isPrepared) {
        session.flush();
        if (isPrepared) {
            session.beforeTransactionCompletion();
            synchronizations().notifySynchronizationsBeforeTransactionCompletion();
        } else { // the commit runs the other callbacks
            actions.beforeTransactionCompletion();
        }
    }

    void endWork() {
        isWorking = false;
    }

    /**
     * Runs before the transaction manager rolls back. It then finds no active transaction in a
     * session that may be prepared.
     */
    void beforeRollback(boolean mayBePrepared) throws SQLException {
        if (mayBePrepared) {
            isDeferred = true;
            hideCallbacks(true);
            session.getJdbcCoordinator()
                    .getLogicalConnection()
                    .getPhysicalJdbcTransaction()
                    .rollback();
        } else if (isEndedByWork && !session.getTransaction().isActive()) {
            connection.rollback();
            connection.setAutoCommit(wasAutoCommit);
        }
    }

    /** Until now the second-level cache has kept the entries of the branch locked. */
    void updateCaches(Outcome outcome) {
        if (isDeferred && hasCache()) {
            completeSession(outcome);
        }
    }

    void complete(Outcome outcome) {
        if (!isDeferred) {
            return;
        }
        isDeferred = false;
        try {
            synchronizations()
                    .notifySynchronizationsAfterTransactionCompletion(
                            switch (outcome) {
                                case COMMITTED -> Status.STATUS_COMMITTED;
                                case ABORTED -> Status.STATUS_ROLLEDBACK;
                                case UNKNOWN -> Status.STATUS_UNKNOWN;
                            });
        } finally {
            if (!hasCache()) {
                completeSession(outcome);
            }
        }
    }

    boolean hasSynchronizations() {
        return !(synchronizations() instanceof SynchronizationRegistryStandardImpl registry)
                || registry.getNumberOfRegisteredSynchronizations() > 0;
    }

    private boolean hasCache() {
        return !session.getFactory().getCache().getCacheRegionNames().isEmpty();
    }

    private void completeSession(Outcome outcome) {
        hideCallbacks(false);
        session.afterTransactionCompletion(outcome == Outcome.COMMITTED, false);
    }

    private SynchronizationRegistryImplementor synchronizations() {
        return (SynchronizationRegistryImplementor)
                session.getTransactionCoordinator().getLocalSynchronizations();
    }

    /**
     * A session that shares its callbacks with another one neither runs them nor warns of them when
     * it closes. The methods have other names since Hibernate 7.2.
     */
    private void hideCallbacks(boolean isHidden) {
        for (String name :
                List.of("TransactionCompletionCallbacks", "TransactionCompletionProcesses")) {
            Method getter = ReflectionUtils.findMethod(ActionQueue.class, "get" + name);
            Method setter =
                    ReflectionUtils.findMethod(ActionQueue.class, "set" + name, (Class<?>[]) null);
            if (getter != null && setter != null) {
                Object callbacks = ReflectionUtils.invokeMethod(getter, actions);
                ReflectionUtils.invokeMethod(setter, actions, callbacks, isHidden);
                return;
            }
        }
    }
}
