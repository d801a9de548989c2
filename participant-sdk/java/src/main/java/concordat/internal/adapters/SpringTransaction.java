package concordat.internal.adapters;

import concordat.TransactionContext;
import concordat.Transactions;
import concordat.Transactions.Outcome;
import concordat.internal.inner.InnerTransactions;
import concordat.internal.inner.Orm;
import concordat.internal.shared.Doubts.Kind;
import concordat.internal.shared.Guards;
import concordat.internal.shared.Part;
import concordat.internal.shared.Scopes;

import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.ResourceTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionSynchronizationUtils;
import org.springframework.util.ClassUtils;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

import javax.sql.DataSource;

/**
 * One transaction of a Spring transaction manager. What Spring does before a commit runs in the
 * flush. What it does afterwards is taken out of the transaction, and runs when the outcome is
 * known.
 */
public final class SpringTransaction implements Transactions.Completion {
    /** Marks the subclass of a manager that `WatchedManager` makes. */
    public interface Watched {}

    private static final System.Logger LOG = System.getLogger("concordat");

    /** The synchronizations of these packages only flush and close database resources. */
    private static final List<String> CLEANUP_PACKAGES =
            List.of("org.springframework.jdbc.", "org.springframework.orm.", "org.mybatis.spring.");

    private static final String EVENT_PACKAGE = "org.springframework.transaction.event.";

    private static final boolean HAS_HIBERNATE =
            Stream.of("org.springframework.orm.jpa.EntityManagerHolder", "org.hibernate.Session")
                    .allMatch(name ->
                            ClassUtils.isPresent(name, SpringTransaction.class.getClassLoader()));

    private final PlatformTransactionManager manager;
    private final DataSource database;
    private final boolean isPrepared;
    private final boolean usesViewSession;

    /**
     * Resources that the work has bound to its thread. Their synchronizations unbind them after the
     * completion.
     */
    private final Map<Object, Object> resources = new HashMap<>();

    private List<TransactionSynchronization> synchronizations = List.of();
    private final Set<TransactionSynchronization> flushed =
            Collections.newSetFromMap(new IdentityHashMap<>());
    private boolean hadViewSession;
    private HibernateSession hibernate; // or null
    private boolean isCompleting;
    private boolean isFlushed;

    public SpringTransaction(
            PlatformTransactionManager manager,
            DataSource database,
            boolean isPrepared,
            boolean usesViewSession) {
        this.manager = manager;
        this.database = database;
        this.isPrepared = isPrepared;
        this.usesViewSession = usesViewSession;
    }

    public static boolean hasViewSession() {
        return HAS_HIBERNATE && !BoundSessions.viewSessions().isEmpty();
    }

    /** Returns true if a transaction of Spring has bound a connection or a session. */
    public static boolean hasBoundConnection() {
        return hasViewSession()
                || TransactionSynchronizationManager.getResourceMap().values().stream()
                        .anyMatch(ConnectionHolder.class::isInstance);
    }

    /**
     * Commits a transaction of the application on a connection that a part has lent through the
     * pool. Its callbacks wait for the outcome. `managersKeys` were bound when it began.
     */
    static void commitLent(
            ResourceTransactionManager manager,
            TransactionStatus status,
            Connection lent,
            Set<Object> managersKeys,
            Guards.Block<Object, Throwable> commit)
            throws Throwable {
        SpringTransaction rest = new SpringTransaction(manager, null, true, false);
        if (HAS_HIBERNATE && !status.isReadOnly()) {
            Object key = manager.getResourceFactory();
            rest.hibernate =
                    BoundSessions.of(TransactionSynchronizationManager.getResource(key), lent);
        }
        if (rest.hibernate == null) {
            commit.run();
        } else {
            rest.hibernate.endWork();
            status.flush(); // it translates the exceptions
            rest.hibernate.beforeCommit(true);
            lent.commit();
            rest.hibernate.beforeRollback(true);
        }
        if (rest.hibernate != null || rest.hasHooks()) {
            rest.isCompleting = true;
            rest.takeCallbacks(managersKeys);
            lent.unwrap(Transactions.Context.class).defer(rest);
        }
    }

    public void run(Transactions.Body body, UnaryOperator<Connection> guard) throws Exception {
        Map<Object, Object> viewSessions = HAS_HIBERNATE ? BoundSessions.viewSessions() : Map.of();
        hadViewSession = !viewSessions.isEmpty();
        // Callbacks that run later, on another thread, need a session of their own.
        Map<Object, Object> unbound = usesViewSession ? Map.of() : viewSessions;
        unbound.keySet().forEach(TransactionSynchronizationManager::unbindResource);
        try {
            Map<Object, Object> outer =
                    new HashMap<>(TransactionSynchronizationManager.getResourceMap());
            outer.keySet().removeAll(viewSessions.keySet());
            TransactionStatus status =
                    manager.getTransaction(
                            new DefaultTransactionDefinition(
                                    TransactionDefinition.PROPAGATION_REQUIRES_NEW));
            try {
                if (isForeign(manager, database)) {
                    runInAutoCommit(body);
                } else {
                    runBody(status, outer, body, guard);
                }
            } catch (Throwable thrown) {
                if (Transactions.Context.current()
                                .filter(Transactions.Context::hasCommitted)
                                .isPresent()
                        && isPrepared) {
                    registerWithHibernate(new AfterXaCommit());
                }
                rollBack(status, thrown);
                throw thrown;
            }
            registerWithHibernate(new InOpenSession());
            manager.commit(status);
        } finally {
            unbound.forEach(TransactionSynchronizationManager::bindResource);
        }
    }

    private void registerWithHibernate(TransactionSynchronization callbacks) {
        if (hibernate != null && TransactionSynchronizationManager.isSynchronizationActive()) {
            TransactionSynchronizationManager.registerSynchronization(callbacks);
        }
    }

    /** Returns true if the manager's open transaction has no connection of the DataSource. */
    public static boolean isForeign(PlatformTransactionManager manager, DataSource database)
            throws SQLException {
        if (!(manager instanceof ResourceTransactionManager) // JTA binds no connection
                || TransactionSynchronizationManager.hasResource(database)) {
            return false;
        }
        return !database.isWrapperFor(TransactionAwareDataSourceProxy.class)
                || !TransactionSynchronizationManager.hasResource(
                        database.unwrap(TransactionAwareDataSourceProxy.class)
                                .getTargetDataSource());
    }

    /**
     * The manager would not commit this connection. The body refuses a connection in autocommit
     * mode and names the remedy, but a pool may have turned that mode off.
     */
    private void runInAutoCommit(Transactions.Body body) throws Exception {
        try (Connection connection = database.getConnection()) {
            boolean wasAutoCommit = connection.getAutoCommit();
            connection.setAutoCommit(true);
            try {
                body.run(connection, () -> {});
            } finally {
                connection.setAutoCommit(wasAutoCommit);
            }
        }
    }

    private void runBody(
            TransactionStatus status,
            Map<Object, Object> outer,
            Transactions.Body body,
            UnaryOperator<Connection> guard)
            throws Exception {
        Set<Object> managersKeys =
                new HashSet<>(TransactionSynchronizationManager.getResourceMap().keySet());
        Connection connection = DataSourceUtils.getConnection(database);
        try {
            hibernate = HAS_HIBERNATE ? BoundSessions.begun(outer, connection) : null;
            LentHolder guarded = new LentHolder(guard.apply(connection));
            if (guarded.inners() != null) {
                boolean seesStatements =
                        hibernate == null
                                ? manager instanceof DataSourceTransactionManager
                                : hibernate.lend(guarded.getConnection());
                guarded.inners()
                        .attach(
                                new Sessions(status, guarded.inners()),
                                seesStatements && manager instanceof Watched);
            }
            ConnectionHolder original = bind(guarded);
            try {
                body.run(connection, () -> flush(status, guarded));
            } finally {
                TransactionSynchronizationManager.unbindResourceIfPossible(database);
                TransactionSynchronizationManager.bindResource(database, original);
            }
        } finally {
            DataSourceUtils.releaseConnection(connection, database);
            takeCallbacks(managersKeys);
        }
    }

    /**
     * Gives JdbcTemplate and its like the guarded connection. Returns the holder that it replaces.
     */
    private ConnectionHolder bind(ConnectionHolder guarded) {
        ConnectionHolder original =
                (ConnectionHolder)
                        TransactionSynchronizationManager.unbindResourceIfPossible(database);
        if (original == null) {
            throw new IllegalStateException(
                    "the transaction manager is not that of the DataSource");
        }
        guarded.setSynchronizedWithTransaction(true);
        if (original.hasTimeout()) {
            guarded.setTimeoutInMillis(
                    original.getDeadline().getTime() - System.currentTimeMillis());
        }
        TransactionSynchronizationManager.bindResource(database, guarded);
        return original;
    }

    private void flush(TransactionStatus status, ConnectionHolder guarded) {
        checkNotMarked(status, guarded);
        if (TransactionSynchronizationManager.isSynchronizationActive()) {
            triggerBeforeCommit(true);
        }
        if (hibernate == null) {
            status.flush();
        }
        beforeCompletion();
        if (hibernate != null) {
            hibernate.beforeCommit(isPrepared);
        }
        checkNotMarked(status, guarded);
        isFlushed = true;
    }

    /**
     * Each callback runs once. Only those of event listeners run at an inner commit, because others
     * may collect the changes of later transactions.
     */
    private void triggerBeforeCommit(boolean isLast) {
        for (TransactionSynchronization one :
                TransactionSynchronizationManager.getSynchronizations()) {
            if ((isLast || one.getClass().getName().startsWith(EVENT_PACKAGE))
                    && flushed.add(one)) {
                one.beforeCommit(false);
            }
        }
    }

    private boolean waitsForFlush(TransactionSynchronization one) {
        return !flushed.contains(one)
                && !isCleanup(one)
                && ClassUtils.getMethod(one.getClass(), "beforeCommit", boolean.class)
                                .getDeclaringClass()
                        != TransactionSynchronization.class;
    }

    /** Does at the end of an inner transaction what Spring would do at its commit. */
    private final class Sessions implements Orm {
        private final TransactionStatus status;
        private final InnerTransactions inners;

        Sessions(TransactionStatus status, InnerTransactions inners) {
            this.status = status;
            this.inners = inners;
        }

        /** REQUIRES_NEW and NOT_SUPPORTED unbind the sessions of the work. */
        private boolean isBound() {
            return TransactionSynchronizationManager.getResource(database)
                            instanceof LentHolder holder
                    && holder.inners() == inners;
        }

        @Override
        public void beforeCommit() {
            if (isBound() && TransactionSynchronizationManager.isSynchronizationActive()) {
                triggerBeforeCommit(false);
            }
            flush();
        }

        @Override
        public void flush() {
            if (isBound()) {
                MyBatisSessions.flush();
                if (hibernate != null) {
                    status.flush();
                }
            }
        }

        @Override
        public void renewSession(boolean isBeginning) {
            if (hibernate == null || hasViewSession() || !isBound()) {
                return;
            }
            detachEntities();
            if (isBeginning && hibernate.hasEntities()) {
                inners.doubts()
                        .raise(
                                Kind.OLD_SNAPSHOT,
                                "a transaction sees the entities that an earlier one has loaded: use one enclosing transaction, or remove its optimistic locks and beforeCommit() callbacks");
            }
        }

        /** Returns true if the request has one session also without the library. */
        private boolean hasViewSession() {
            return hadViewSession
                    || (Scopes.current() instanceof Part part && part.hasViewSession());
        }

        /** A callback that has not run yet may change an entity, and so keeps them all. */
        private void detachEntities() {
            if (!hibernate.hasQueuedActions()
                    && registered().stream().noneMatch(SpringTransaction.this::waitsForFlush)) {
                hibernate.clear();
            }
        }

        /** In the session of a view the next transaction writes the changes, as it does alone. */
        @Override
        public void dropBareChanges(boolean isLast) {
            if (hibernate != null && isBound() && (isLast || !hasViewSession())) {
                detachEntities();
                flush();
            } else if (isBound()) {
                MyBatisSessions.flush();
            }
        }

        @Override
        public void forgetBareReads() {
            if (hibernate != null && isBound() && !hasViewSession()) {
                detachEntities();
            }
        }

        @Override
        public void limitSessionsToCall() {
            if (isBound() && TransactionSynchronizationManager.isSynchronizationActive()) {
                MyBatisSessions.release();
            }
        }

        @Override
        public boolean isFlushing() {
            return hibernate != null && hibernate.isFlushing();
        }

        @Override
        public boolean hasOtherTenant() {
            return hibernate != null && hibernate.hasOtherTenant();
        }
    }

    /** commit() would notice the mark, but PREPARE TRANSACTION does not. */
    private void checkNotMarked(TransactionStatus status, ConnectionHolder guarded) {
        if (hibernate != null) {
            hibernate.checkNotEnded();
        }
        if (status.isRollbackOnly() || guarded.isRollbackOnly()) {
            throw new UnexpectedRollbackException(
                    "a method marked the transaction for rollback, and the work caught its exception");
        }
    }

    private void beforeCompletion() {
        if (!isCompleting && TransactionSynchronizationManager.isSynchronizationActive()) {
            isCompleting = true;
            TransactionSynchronizationUtils.triggerBeforeCompletion();
        }
    }

    private void takeCallbacks(Set<Object> managersKeys) {
        if (hibernate != null) {
            hibernate.endWork();
        }
        if (!TransactionSynchronizationManager.isSynchronizationActive()) {
            return;
        }
        beforeCompletion();
        synchronizations = TransactionSynchronizationManager.getSynchronizations();
        TransactionSynchronizationManager.clearSynchronization();
        TransactionSynchronizationManager.initSynchronization();
        resources.putAll(TransactionSynchronizationManager.getResourceMap());
        resources.keySet().removeAll(managersKeys);
        resources.keySet().forEach(TransactionSynchronizationManager::unbindResourceIfPossible);
    }

    private void rollBack(TransactionStatus status, Throwable thrown) {
        try {
            try {
                if (hibernate != null) {
                    hibernate.beforeRollback(isPrepared && isFlushed);
                }
            } finally {
                manager.rollback(status);
            }
        } catch (RuntimeException | SQLException broken) {
            thrown.addSuppressed(broken);
        }
    }

    public boolean isFlushed() {
        return isFlushed;
    }

    @Override
    public boolean hasHooks() {
        return (hibernate != null && hibernate.hasSynchronizations())
                || !synchronizations.stream().allMatch(SpringTransaction::isCleanup)
                || !registered().stream().allMatch(SpringTransaction::isCleanup);
    }

    /** Returns the callbacks that this thread has registered. */
    static List<TransactionSynchronization> registered() {
        return TransactionSynchronizationManager.isSynchronizationActive()
                ? TransactionSynchronizationManager.getSynchronizations()
                : List.of();
    }

    /**
     * Completes the callbacks of an inner transaction that has rolled back. `earlier` ones stay.
     */
    static void rollBackCallbacks(List<TransactionSynchronization> earlier) {
        List<TransactionSynchronization> all = registered();
        List<TransactionSynchronization> ended =
                all.stream().filter(one -> !earlier.contains(one) && !isCleanup(one)).toList();
        if (ended.isEmpty()) {
            return;
        }
        TransactionSynchronizationManager.clearSynchronization();
        TransactionSynchronizationManager.initSynchronization();
        all.stream()
                .filter(one -> !ended.contains(one))
                .forEach(TransactionSynchronizationManager::registerSynchronization);
        ended.forEach(one -> logErrors(one::beforeCompletion));
        ended.forEach(one ->
                logErrors(
                        () -> one.afterCompletion(TransactionSynchronization.STATUS_ROLLED_BACK)));
    }

    private static boolean isCleanup(TransactionSynchronization one) {
        return CLEANUP_PACKAGES.stream().anyMatch(one.getClass().getName()::startsWith);
    }

    @Override
    public void updateCaches(Outcome outcome) {
        if (hibernate != null) {
            hibernate.updateCaches(outcome);
        }
    }

    @Override
    public void complete(Outcome outcome) {
        if (hibernate != null) {
            logErrors(() -> hibernate.complete(outcome));
        }
        beginCallbacks(outcome);
        endCallbacks(outcome);
    }

    private void beginCallbacks(Outcome outcome) {
        resources.keySet().removeIf(TransactionSynchronizationManager::hasResource);
        resources.forEach(TransactionSynchronizationManager::bindResource);
        if (outcome == Outcome.COMMITTED) {
            synchronizations.forEach(one -> logErrors(one::afterCommit));
        }
    }

    private void endCallbacks(Outcome outcome) {
        int status =
                switch (outcome) {
                    case COMMITTED -> TransactionSynchronization.STATUS_COMMITTED;
                    case ABORTED -> TransactionSynchronization.STATUS_ROLLED_BACK;
                    case UNKNOWN -> TransactionSynchronization.STATUS_UNKNOWN;
                };
        synchronizations.forEach(one -> logErrors(() -> one.afterCompletion(status)));
        resources.keySet().forEach(TransactionSynchronizationManager::unbindResourceIfPossible);
        resources.clear();
        synchronizations = List.of();
    }

    /**
     * After a commit in one phase the callbacks run before the session closes, as in Spring's own
     * transactions. So they can load lazy associations.
     */
    private final class InOpenSession implements TransactionSynchronization {
        @Override
        public void afterCommit() {
            beginCallbacks(Outcome.COMMITTED);
        }

        @Override
        public void afterCompletion(int status) {
            if (status == STATUS_COMMITTED) {
                endCallbacks(Outcome.COMMITTED);
            }
        }
    }

    /** Does the same as {@link InOpenSession} when Spring rolls back after a commit with XA. */
    private final class AfterXaCommit implements TransactionSynchronization {
        @Override
        public void afterCompletion(int status) {
            logErrors(() -> updateCaches(Outcome.COMMITTED));
            complete(Outcome.COMMITTED);
        }
    }

    private static void logErrors(Runnable callback) {
        try {
            TransactionContext.runOutside(callback::run);
        } catch (RuntimeException | Error e) {
            LOG.log(Level.ERROR, "a callback has failed after the transaction", e);
        }
    }
}
