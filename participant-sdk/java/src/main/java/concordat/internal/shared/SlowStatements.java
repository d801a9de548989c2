package concordat.internal.shared;

import java.util.concurrent.Callable;

/** Marks the library's statements that may be slow on large tables, and so need a longer limit. */
public final class SlowStatements {
    private static final ThreadLocal<Boolean> EXPECTED = new ThreadLocal<>();

    private SlowStatements() {}

    /** Marks the statements that the task sends on this thread. */
    public static <T> T run(Callable<T> task) throws Exception {
        EXPECTED.set(true);
        try {
            return task.call();
        } finally {
            EXPECTED.remove();
        }
    }

    public static boolean areExpected() {
        return EXPECTED.get() != null;
    }
}
