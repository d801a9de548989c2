package concordat;

import concordat.internal.shared.Part;
import concordat.internal.shared.Scopes;

import java.util.Optional;
import java.util.concurrent.Executor;

/**
 * The joined transaction of the current thread. Client hooks read it. Another thread has it only
 * through {@link #wrap(Runnable)} or {@link #propagating}.
 */
public final class TransactionContext {
    /** Code that returns a value. */
    @FunctionalInterface
    public interface Block<T, E extends Exception> {
        /** Runs the code. */
        T run() throws E;
    }

    /** Code that returns nothing. */
    @FunctionalInterface
    public interface Action<E extends Exception> {
        /** Runs the code. */
        void run() throws E;
    }

    private TransactionContext() {}

    /** Returns the id of the joined transaction in which this thread works. */
    public static Optional<String> xid() {
        return Scopes.current() instanceof Part part && part.isRunning()
                ? Optional.of(part.xid())
                : Optional.empty();
    }

    /**
     * Runs a block whose HTTP calls carry no transaction, and so commit by themselves. Its SQL
     * stays in the thread's database transaction.
     */
    public static <T, E extends Exception> T callOutside(Block<T, E> block) throws E {
        return within(new Scopes.Outside(), block);
    }

    /** Does the same as {@link #callOutside} for code without a value. */
    public static <E extends Exception> void runOutside(Action<E> action) throws E {
        runWithin(new Scopes.Outside(), action);
    }

    /**
     * Returns a task whose HTTP calls carry this thread's transaction. The work must wait for the
     * task. Spring's database transaction does not follow it.
     */
    public static Runnable wrap(Runnable task) {
        Scopes.Scope scope = Scopes.current();
        return () -> runWithin(scope, task::run);
    }

    /** Returns an executor that wraps each task in the context of the thread that submits it. */
    public static Executor propagating(Executor executor) {
        return task -> executor.execute(wrap(task));
    }

    static <T, E extends Exception> T within(Scopes.Scope scope, Block<T, E> block) throws E {
        Scopes.Scope outer = Scopes.enter(scope);
        try {
            return block.run();
        } finally {
            Scopes.enter(outer);
        }
    }

    static <E extends Exception> void runWithin(Scopes.Scope scope, Action<E> action) throws E {
        within(
                scope,
                () -> {
                    action.run();
                    return null;
                });
    }
}
