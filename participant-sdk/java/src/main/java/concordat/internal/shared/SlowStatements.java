package concordat.internal.shared;

import java.util.concurrent.Callable;

/** Marks the library's statements that may be slow on large tables, and so need a longer limit. */
public final class SlowStatements {
    private static final ScopedValue<Boolean> EXPECTED = ScopedValue.newInstance();

    private SlowStatements() {}

    /** Marks the statements that the task sends on this thread. */
    public static <T> T run(Callable<T> task) throws Exception {
        return ScopedValue.where(EXPECTED, true).call(task::call);
    }

    public static boolean areExpected() {
        return EXPECTED.isBound();
    }
}
