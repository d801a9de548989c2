package concordat.internal.shared;

import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Creates the library's threads. None of them keeps the JVM alive. */
public final class Threads {
    private Threads() {}

    public static ThreadFactory named(String name) {
        return task -> {
            Thread thread = new Thread(task, name);
            thread.setDaemon(true);
            return thread;
        };
    }

    public static void start(String name, Runnable task) {
        named(name).newThread(task).start();
    }

    /**
     * Returns an executor with a bounded queue. Its threads end when they are idle, so it needs no
     * shutdown.
     */
    public static Executor pool(String name, int threads, int queueLength) {
        ThreadPoolExecutor pool =
                new ThreadPoolExecutor(
                        threads,
                        threads,
                        30,
                        TimeUnit.SECONDS,
                        new LinkedBlockingQueue<>(queueLength),
                        named(name));
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    /** Sets this thread's value, or removes it if that is null. Returns the one before. */
    public static <T> T swap(ThreadLocal<T> variable, T value) {
        T before = variable.get();
        if (value == null) {
            variable.remove();
        } else {
            variable.set(value);
        }
        return before;
    }
}
