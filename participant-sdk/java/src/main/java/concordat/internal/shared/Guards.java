package concordat.internal.shared;

import java.util.Optional;
import java.util.function.Supplier;

/**
 * Tells the thread's part what its guards do. A guard is a circuit breaker, a rate limiter or a
 * bulkhead. It can skip a call or hide its failure, and the hook of the HTTP client sees neither.
 */
public final class Guards {
    private static final ScopedValue<Boolean> IS_WATCHED = ScopedValue.newInstance();

    /** Code that a guard runs, or that runs a guard. */
    public interface Block<T, E extends Throwable> {
        T run() throws E;
    }

    private Guards() {}

    /** Runs a guard whose result the caller checks, so that its events are no further doubts. */
    public static <T, E extends Throwable> T watching(Block<T, E> guard) throws E {
        return ScopedValue.where(IS_WATCHED, true).call(guard::run);
    }

    /** Runs the application's code inside such a guard. Its own guards count again. */
    public static <T> T unwatched(Supplier<T> code) {
        return ScopedValue.where(IS_WATCHED, false).call(code::get);
    }

    /** Returns code that has this thread's scope on the guard's thread. */
    public static <T> Supplier<T> carry(Supplier<T> code) {
        Scopes.Scope scope = Scopes.current();
        return () -> {
            Scopes.Scope outer = Scopes.enter(scope);
            try {
                return unwatched(code);
            } finally {
                Scopes.enter(outer);
            }
        };
    }

    /** Records that the work goes on without a call. */
    public static void hasSkipped(String guard) {
        part().ifPresent(part ->
                part.lacksGuardedCall(guard + " has skipped a call, or hidden its failure"));
    }

    /** Records a failure that a fallback may still hide. */
    public static void hasSeenFailure(String guard) {
        part().ifPresent(part ->
                part.noteGuardedFailure(
                        "a call has failed in " + guard + ", and the work went on"));
    }

    private static Optional<Part> part() {
        return !IS_WATCHED.orElse(false) && Scopes.current() instanceof Part part
                ? Optional.of(part)
                : Optional.empty();
    }

    public static String named(String kind, Object name) {
        return "the " + kind + " \"" + name + "\"";
    }
}
