package concordat.spring;

import concordat.Transactions;

import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronizationUtils;

import java.sql.Connection;

import javax.sql.DataSource;

/** Transactions of a Spring transaction manager, for JDBC or JPA. */
public final class SpringTransactions implements Transactions {
    private final PlatformTransactionManager manager;
    private final DataSource database;

    /** The manager must be the one of this DataSource. */
    public SpringTransactions(PlatformTransactionManager manager, DataSource database) {
        this.manager = manager;
        this.database = database;
    }

    @Override
    public void run(boolean isPrepared, Body body) throws Exception {
        TransactionStatus status =
                manager.getTransaction(
                        new DefaultTransactionDefinition(
                                TransactionDefinition.PROPAGATION_REQUIRES_NEW));
        try {
            Connection connection = DataSourceUtils.getConnection(database);
            try {
                if (!DataSourceUtils.isConnectionTransactional(connection, database)) {
                    throw new IllegalStateException(
                            "the transaction manager is not that of the DataSource");
                }
                body.run(connection, () -> flush(status, isPrepared));
            } finally {
                DataSourceUtils.releaseConnection(connection, database);
            }
        } catch (Throwable thrown) {
            try {
                manager.rollback(status);
            } catch (RuntimeException broken) {
                thrown.addSuppressed(broken);
            }
            throw thrown;
        }
        manager.commit(status);
    }

    private static void flush(TransactionStatus status, boolean isPrepared) {
        if (status.isRollbackOnly()) { // commit() would notice, but PREPARE TRANSACTION does not
            throw new UnexpectedRollbackException(
                    "a method marked the transaction for rollback, and the work caught its exception");
        }
        if (isPrepared) { // Spring does it before a commit only
            TransactionSynchronizationUtils.triggerBeforeCommit(false);
        }
        status.flush();
    }
}
