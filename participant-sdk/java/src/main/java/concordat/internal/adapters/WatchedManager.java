package concordat.internal.adapters;

import concordat.Transactions;
import concordat.internal.shared.Guards;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Log;
import concordat.internal.shared.Threads;

import org.springframework.cglib.core.SpringNamingPolicy;
import org.springframework.cglib.proxy.Callback;
import org.springframework.cglib.proxy.CallbackFilter;
import org.springframework.cglib.proxy.Enhancer;
import org.springframework.cglib.proxy.Factory;
import org.springframework.cglib.proxy.MethodInterceptor;
import org.springframework.cglib.proxy.MethodProxy;
import org.springframework.cglib.proxy.NoOp;
import org.springframework.jdbc.datasource.JdbcTransactionObjectSupport;
import org.springframework.objenesis.SpringObjenesis;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.ResourceTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

import java.lang.System.Logger.Level;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.sql.Connection;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Shows the library where Spring's transactions begin and end inside the work of a branch.
 *
 * <p>Spring tells no listener of a transaction that joins another. A proxy cannot see it either and
 * keep the manager's class, because the public methods are final. So this is a subclass with the
 * state of the original, which overrides protected methods. Thread-safe.
 */
public final class WatchedManager implements MethodInterceptor {
    private static final Set<String> HOOKS =
            Set.of(
                    "isExistingTransaction",
                    "useSavepointForNestedTransaction",
                    "doBegin",
                    "prepareSynchronization",
                    "prepareForCommit",
                    "doCommit",
                    "doRollback",
                    "doSetRollbackOnly",
                    "doCleanupAfterCompletion");
    private static final CallbackFilter FILTER = method -> isHook(method) ? 1 : 0;

    private record Nested(Object savepoint, List<TransactionSynchronization> earlierCallbacks) {}

    /** The savepoints of outermost NESTED transactions, by their transaction objects. */
    private final Map<Object, Nested> savepoints = new ConcurrentHashMap<>();

    /** The resources that were bound when a transaction began in work with a lender. */
    private final Map<Object, Set<Object>> keysAtBegin = new ConcurrentHashMap<>();

    private WatchedManager() {}

    /** A subclass may have other methods with these names. */
    private static boolean isHook(Method method) {
        return HOOKS.contains(method.getName())
                && ReflectionUtils.findMethod(
                                AbstractPlatformTransactionManager.class,
                                method.getName(),
                                method.getParameterTypes())
                        != null;
    }

    /** Returns a manager of the same class, or the same one if it allows no subclass. */
    @SuppressWarnings("unchecked")
    public static <M> M of(M manager) {
        Class<?> type = manager.getClass();
        if (!(manager instanceof AbstractPlatformTransactionManager)
                || !(manager instanceof ResourceTransactionManager)
                || manager instanceof Factory
                || Modifier.isFinal(type.getModifiers())
                || Arrays.stream(ReflectionUtils.getAllDeclaredMethods(type))
                        .anyMatch(one -> isHook(one) && Modifier.isFinal(one.getModifiers()))) {
            return manager;
        }
        try {
            Enhancer enhancer = new Enhancer();
            enhancer.setSuperclass(type);
            enhancer.setInterfaces(new Class<?>[] {SpringTransaction.Watched.class});
            enhancer.setClassLoader(type.getClassLoader());
            enhancer.setNamingPolicy(SpringNamingPolicy.INSTANCE);
            enhancer.setCallbackFilter(FILTER);
            enhancer.setCallbackTypes(new Class<?>[] {NoOp.class, MethodInterceptor.class});
            Class<?> subclass = enhancer.createClass();
            Factory copy = (Factory) new SpringObjenesis().newInstance(subclass);
            ReflectionUtils.shallowCopyFieldState(manager, copy);
            copy.setCallbacks(new Callback[] {NoOp.INSTANCE, new WatchedManager()});
            return (M) copy;
        } catch (RuntimeException | LinkageError e) {
            Log.LOG.log(
                    Level.WARNING,
                    "the transactions of "
                            + type.getName()
                            + " cannot be watched, so joined work cannot use them",
                    e);
            return manager;
        }
    }

    @Override
    public Object intercept(Object manager, Method method, Object[] arguments, MethodProxy original)
            throws Throwable {
        String hook = method.getName();
        if (hook.equals("useSavepointForNestedTransaction")) {
            // Only doBegin() gets the level, so it sets the savepoint.
            LentHolder found = Threads.swap(LentHolder.FOUND, null);
            return (Boolean) original.invokeSuper(manager, arguments)
                    && (found == null || !found.inners().wouldBeOutermost());
        }
        DefaultTransactionStatus status =
                arguments[0] instanceof DefaultTransactionStatus given ? given : null;
        Object transaction =
                status == null
                        ? arguments[0]
                        : status.hasTransaction() ? status.getTransaction() : null;
        if (hook.equals("doCleanupAfterCompletion")) {
            keysAtBegin.remove(transaction);
        }
        LentHolder holder = LentHolder.of(transaction);
        Threads.swap(LentHolder.FOUND, hook.equals("isExistingTransaction") ? holder : null);
        if (holder != null
                && replaces(
                        hook,
                        holder,
                        (JdbcTransactionObjectSupport) transaction,
                        status,
                        arguments)) {
            return null;
        } else if (holder == null && transaction != null && Lending.current() != null) {
            return followLent(
                    hook,
                    (ResourceTransactionManager) manager,
                    transaction,
                    arguments,
                    () -> original.invokeSuper(manager, arguments));
        }
        return original.invokeSuper(manager, arguments);
    }

    /** Follows a transaction whose connection may come from a part that has joined at the pool. */
    private Object followLent(
            String hook,
            ResourceTransactionManager manager,
            Object transaction,
            Object[] arguments,
            Guards.Block<Object, Throwable> original)
            throws Throwable {
        if (hook.equals("doBegin")) {
            int propagation = ((TransactionDefinition) arguments[1]).getPropagationBehavior();
            Lending.setRequiresNew(propagation == TransactionDefinition.PROPAGATION_REQUIRES_NEW);
            try {
                original.run();
            } finally {
                Lending.setRequiresNew(false);
            }
            keysAtBegin.put(
                    transaction,
                    Set.copyOf(TransactionSynchronizationManager.getResourceMap().keySet()));
            return null;
        } else if (hook.equals("doCommit")
                && keysAtBegin.containsKey(transaction)
                && transaction instanceof JdbcTransactionObjectSupport jdbc
                && jdbc.hasConnectionHolder()) {
            Connection connection = jdbc.getConnectionHolder().getConnection();
            if (connection.isWrapperFor(Transactions.Context.class)) {
                SpringTransaction.commitLent(
                        manager,
                        (DefaultTransactionStatus) arguments[0],
                        connection,
                        keysAtBegin.get(transaction),
                        original);
                return null;
            }
        }
        return original.run();
    }

    /** Follows a transaction in the work. Returns true if the manager must do nothing. */
    private boolean replaces(
            String hook,
            LentHolder holder,
            JdbcTransactionObjectSupport transaction,
            DefaultTransactionStatus status,
            Object[] arguments) {
        switch (hook) {
            case "doBegin" -> {
                TransactionDefinition definition = (TransactionDefinition) arguments[1];
                if (definition.getPropagationBehavior() == TransactionDefinition.PROPAGATION_NESTED
                        && holder.inners().wouldBeOutermost()) {
                    beginNested(holder, transaction, definition);
                }
            }
            case "doCleanupAfterCompletion" -> {
                return savepoints.remove(transaction) != null;
            }
            case "prepareSynchronization" -> {
                TransactionDefinition definition = (TransactionDefinition) arguments[1];
                if (definition.getPropagationBehavior()
                                == TransactionDefinition.PROPAGATION_REQUIRED
                        && holder.inners().wouldBeOutermost()) {
                    holder.begin(definition);
                }
                holder.identify(status);
            }
            case "prepareForCommit" -> {
                if (holder.isOutermost(status)) {
                    commit(holder, transaction);
                }
            }
            case "doRollback", "doSetRollbackOnly" -> {
                if (holder.isOutermost(status)) {
                    rollBack(holder, transaction);
                }
            }
            default -> {}
        }
        return List.of("doBegin", "doCommit", "doRollback").contains(hook)
                && savepoints.containsKey(transaction);
    }

    private void beginNested(
            LentHolder holder,
            JdbcTransactionObjectSupport transaction,
            TransactionDefinition definition) {
        holder.begin(definition);
        try {
            savepoints.put(
                    transaction,
                    new Nested(transaction.createSavepoint(), SpringTransaction.registered()));
        } catch (RuntimeException | Error e) {
            holder.rollBack();
            throw e;
        }
    }

    private void commit(LentHolder holder, JdbcTransactionObjectSupport transaction) {
        try {
            holder.commit();
        } catch (RuntimeException | Error e) {
            if (!savepoints.containsKey(transaction)) {
                holder.setRollbackOnly();
            }
            rollBack(holder, transaction);
            throw e;
        }
        Nested nested = savepoints.get(transaction);
        if (nested != null) {
            transaction.releaseSavepoint(nested.savepoint);
        }
    }

    private void rollBack(LentHolder holder, JdbcTransactionObjectSupport transaction) {
        Nested nested = savepoints.get(transaction);
        try {
            if (nested != null) {
                transaction.rollbackToSavepoint(nested.savepoint);
                transaction.releaseSavepoint(nested.savepoint);
            }
        } finally {
            holder.rollBack();
        }
        if (nested != null) {
            SpringTransaction.rollBackCallbacks(nested.earlierCallbacks);
        }
    }
}
