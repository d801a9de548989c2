package concordat.spring;

import concordat.Transactions;
import concordat.internal.adapters.SpringTransaction;
import concordat.internal.adapters.WatchedManager;

import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronizationManager;

import java.sql.Connection;
import java.util.Optional;
import java.util.function.UnaryOperator;

import javax.sql.DataSource;

/**
 * Runs the work in transactions of a Spring transaction manager, for JDBC or JPA. Synchronizations
 * and transactional event listeners get the outcome of the branch.
 *
 * <p>In Hibernate's second-level cache, READ_WRITE entries stay locked until the outcome.
 * NONSTRICT_READ_WRITE entries are evicted when this process learns it. With this cache,
 * Hibernate's post-commit listeners and interceptors run before the decision is answered, so they
 * must not wait.
 *
 * <p>A TransactionExecutionListener sees a prepare as a rollback. With XA on MySQL it also sees the
 * commit of a step or a reservation as one.
 */
public final class SpringTransactions implements Transactions {
    private static final TransactionDefinition MANDATORY =
            new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_MANDATORY);

    private final PlatformTransactionManager manager;
    private final DataSource database;

    /** Creates the store. The manager must be that of the DataSource. */
    public SpringTransactions(PlatformTransactionManager manager, DataSource database) {
        this.manager = manager;
        this.database = database;
    }

    /**
     * Returns a copy of the manager, to use in its place. It shows the library where
     * `@Transactional` methods begin and end, so that they keep their levels and settings in joined
     * work. Spring Boot does that for its beans.
     */
    public static <M extends PlatformTransactionManager> M watch(M manager) {
        return WatchedManager.of(manager);
    }

    @Override
    public void run(boolean isPrepared, Body body) throws Exception {
        run(new SpringTransaction(manager, database, isPrepared, false), body);
    }

    @Override
    public Optional<Transactions> inOpenSession() {
        Transactions inView =
                (isPrepared, body) ->
                        run(new SpringTransaction(manager, database, isPrepared, true), body);
        return SpringTransaction.hasViewSession() ? Optional.of(inView) : Optional.empty();
    }

    private static void run(SpringTransaction transaction, Body body) throws Exception {
        Optional<Context> branch = Context.current();
        if (branch.isPresent()) {
            branch.get().defer(transaction);
            transaction.run(body, branch.get()::guard);
            return;
        }
        Outcome outcome = Outcome.UNKNOWN;
        try {
            transaction.run(body, UnaryOperator.identity());
            outcome = Outcome.COMMITTED;
        } finally {
            outcome = transaction.isFlushed() ? outcome : Outcome.ABORTED;
            transaction.updateCaches(outcome);
            transaction.complete(outcome);
        }
    }

    @Override
    public boolean join(Body body) throws Exception {
        if (!TransactionSynchronizationManager.isActualTransactionActive()) {
            return false;
        }
        TransactionStatus status;
        try {
            status = manager.getTransaction(MANDATORY);
        } catch (IllegalTransactionStateException e) { // the transaction is another manager's
            return false;
        }
        boolean hasRun;
        try {
            hasRun = runInOpenTransaction(body);
        } catch (Throwable thrown) { // as after a @Transactional method that joins
            manager.rollback(status);
            throw thrown;
        }
        manager.commit(status);
        return hasRun;
    }

    @Override
    public boolean rollsBackAfterFailedJoin() {
        return manager instanceof AbstractPlatformTransactionManager known
                && known.isGlobalRollbackOnParticipationFailure();
    }

    private boolean runInOpenTransaction(Body body) throws Exception {
        if (SpringTransaction.isForeign(manager, database)) {
            return false;
        }
        Connection connection = DataSourceUtils.getConnection(database);
        try {
            if (connection.getAutoCommit()) { // Hibernate has already committed
                return false;
            }
            body.run(connection, () -> {});
            return true;
        } finally {
            DataSourceUtils.releaseConnection(connection, database);
        }
    }

    @Override
    public boolean reportsFailedCommits() {
        return true;
    }
}
