package concordat.internal.adapters;

import concordat.TransactionContext;
import concordat.TryLater;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Threads;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

import javax.sql.DataSource;

/**
 * Limits a thread's wait for a connection by an interrupt. JDBC has no such limit, and some pools
 * wait for ever.
 */
public final class PoolWait {
    /** The coordinator waits 10 s for an answer. */
    public static final Duration LIMIT = Duration.ofSeconds(5);

    private static final ScheduledThreadPoolExecutor TIMER =
            new ScheduledThreadPoolExecutor(1, Threads.named("concordat-timer"));

    static {
        TIMER.setRemoveOnCancelPolicy(true);
        TIMER.setKeepAliveTime(30, TimeUnit.SECONDS);
        TIMER.allowCoreThreadTimeOut(true);
    }

    private final Thread waiter = Thread.currentThread();
    private Future<?> alarm;
    private boolean hasEnded;
    private boolean hasInterrupted;

    private PoolWait() {}

    /** Starts the limit for this thread, which must call {@link #end}. */
    public static PoolWait begin() {
        PoolWait wait = new PoolWait();
        wait.alarm = TIMER.schedule(wait::interrupt, LIMIT.toMillis(), TimeUnit.MILLISECONDS);
        return wait;
    }

    /** Takes a connection. A failure has had no effect, so it becomes {@link TryLater}. */
    public static Connection connect(DataSource source) {
        return connect(() -> Lending.bypass(source::getConnection));
    }

    /** Does the same, but a part may lend the connection. */
    public static Connection connect(Lending.Source source) {
        PoolWait wait = begin();
        try {
            return TransactionContext.callOutside(source::get); // it is no bypass
        } catch (SQLException | RuntimeException e) {
            throw Failure.of(e).noConnection();
        } finally {
            wait.end();
        }
    }

    private synchronized void interrupt() {
        if (!hasEnded) {
            hasInterrupted = true;
            waiter.interrupt();
        }
    }

    /** Ends the limit, and clears its interrupt. It may be called repeatedly. */
    public synchronized void end() {
        hasEnded = true;
        alarm.cancel(false);
        if (hasInterrupted && Thread.currentThread() == waiter) {
            hasInterrupted = false;
            Thread.interrupted();
        }
    }
}
