package concordat.internal.adapters;

import concordat.Transactions.Outcome;

import jakarta.persistence.EntityManager;
import jakarta.transaction.Status;

import org.hibernate.engine.spi.ActionQueue;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.resource.transaction.internal.SynchronizationRegistryStandardImpl;
import org.hibernate.resource.transaction.spi.SynchronizationRegistryImplementor;
import org.hibernate.resource.transaction.spi.TransactionObserver;
import org.hibernate.resource.transaction.spi.TransactionStatus;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Objects;

/**
 * The Hibernate session of a branch, for Hibernate 6.6 to 7. This class is loaded only with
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
    private Connection lent; // or null
    private Object logicalConnection; // a closed session does not return it

    private HibernateSession(SessionImplementor session, Connection connection) {
        this.session = session;
        this.actions = session.getActionQueue();
        this.connection = connection;
    }

    static HibernateSession watch(SessionImplementor session, Connection connection) {
        HibernateSession watched = new HibernateSession(session, connection);
        session.getTransactionCoordinator().addObserver(watched);
        return watched;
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

    /** The guard rejects a rollback, and so does the server inside XA. */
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

    /** Sends the session's statements through the guard. Returns false if that is impossible. */
    boolean lend(Connection guarded) {
        logicalConnection = session.getJdbcCoordinator().getLogicalConnection();
        lent =
                HibernateHooks.replaceConnection(logicalConnection, connection, guarded)
                        ? guarded
                        : null;
        return lent != null;
    }

    void endWork() {
        isWorking = false;
        if (lent != null) {
            HibernateHooks.replaceConnection(logicalConnection, lent, connection);
        }
    }

    boolean isFlushing() {
        return session.getPersistenceContextInternal().isFlushing();
    }

    /** Returns true if persist() or remove() waits for the flush. */
    boolean hasQueuedActions() {
        return actions.hasAnyQueuedActions();
    }

    boolean hasEntities() {
        return session.getPersistenceContextInternal().getNumberOfManagedEntities() > 0;
    }

    /**
     * Detaches all entities after a flush, unless one has an optimistic lock that waits for the
     * commit.
     */
    void clear() {
        for (var entity : session.getPersistenceContextInternal().reentrantSafeEntityEntries()) {
            if (entity.getValue().getLockMode().name().startsWith("OPTIMISTIC")) {
                return;
            }
        }
        ((EntityManager) session).clear();
    }

    boolean hasOtherTenant() {
        var resolver = session.getFactory().getCurrentTenantIdentifierResolver();
        return resolver != null
                && !Objects.equals(
                        resolver.resolveCurrentTenantIdentifier(),
                        session.getTenantIdentifierValue());
    }

    /**
     * Runs before the transaction manager rolls back. It then finds no active transaction in a
     * session that may be prepared.
     */
    void beforeRollback(boolean mayBePrepared) throws SQLException {
        if (mayBePrepared) {
            isDeferred = true;
            HibernateHooks.hideCallbacks(actions, true);
            session.getJdbcCoordinator()
                    .getLogicalConnection()
                    .getPhysicalJdbcTransaction()
                    .rollback();
        } else if (session.getTransaction().getStatus() == TransactionStatus.FAILED_ROLLBACK) {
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
        HibernateHooks.hideCallbacks(actions, false);
        session.afterTransactionCompletion(outcome == Outcome.COMMITTED, false);
    }

    private SynchronizationRegistryImplementor synchronizations() {
        return (SynchronizationRegistryImplementor)
                session.getTransactionCoordinator().getLocalSynchronizations();
    }
}
