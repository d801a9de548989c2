package concordat.internal.participant;

import concordat.TryLater;
import concordat.internal.adapters.HikariCopy;
import concordat.internal.adapters.PoolCopies;
import concordat.internal.adapters.PoolWait;
import concordat.internal.adapters.Pools;
import concordat.internal.adapters.SilenceLimit;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Log;
import concordat.internal.shared.SlowStatements;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;

import javax.sql.DataSource;

/**
 * The connections for commits, aborts, ballots and recovery, which no request of the application
 * can take. They come from the first source that exists: a second pool of the user, a DataSource
 * without a pool, a copy of a HikariCP pool, or one pinned connection of the application's pool.
 * Thread-safe.
 */
public final class DecisionConnections {
    /** A smaller pool has no connection to spare: Flyway alone needs two. */
    private static final int SMALLEST_POOL_FOR_PINNING = 3;

    /** After a restart of the server each pooled connection fails once. */
    private static final int MOST_ATTEMPTS = 9;

    private final DataSource application;
    private final boolean isGiven;
    private final ReentrantLock lock = new ReentrantLock(true); // for the members below
    private volatile DataSource
            source; // null before the first use, and while a connection is pinned
    private DataSource copy;
    private boolean isPinning;
    private boolean isClosed;
    private volatile boolean isApart;
    private Connection pinned;

    /** `second` is the user's pool for decisions, or null. */
    public DecisionConnections(DataSource application, DataSource second) {
        this.application = application;
        this.source = second;
        this.isGiven = second != null;
    }

    /**
     * Runs statements in autocommit mode. They must be idempotent, because they are repeated after
     * a lost connection. A silent server fails them after 10 seconds. {@link SlowStatements} run
     * once, and in the application's pool if decisions have only one connection.
     */
    public <T> T use(Database.Use<T> use) throws Exception {
        if (SlowStatements.areExpected()) {
            DataSource pool = source;
            boolean hasSeveral = pool != null && Pools.size(Pools.unwrap(pool)).orElse(0) != 1;
            return useOneOf(hasSeveral ? pool : Pools.unwrap(application), use);
        }
        for (int attempt = 1; ; attempt++) {
            try {
                return useOnce(use);
            } catch (SQLException e) {
                if (SilenceLimit.hasExpired(e)) {
                    closeIdle(); // each of them would wait as long
                    throw e;
                } else if (attempt == MOST_ATTEMPTS || !Failure.of(e).needsNewConnection()) {
                    throw e;
                }
            }
        }
    }

    private <T> T useOnce(Database.Use<T> use) throws Exception {
        if (source == null) {
            if (!lock.tryLock(PoolWait.LIMIT.toMillis(), TimeUnit.MILLISECONDS)) {
                throw new TryLater(Failure.SOON, "the connection for decisions is busy");
            }
            try {
                if (source == null && !isPinning) {
                    source = chooseSource();
                    isPinning = source == null;
                }
                if (source == null) {
                    return usePinned(use);
                }
            } finally {
                lock.unlock();
            }
        }
        DataSource pool = source;
        if (!isApart || !isShared(pool)) {
            return useOneOf(pool, use);
        }
        DataSource afterClose = PoolCopies.of(application).orElseThrow();
        try {
            return useOneOf(afterClose, use);
        } finally {
            closeQuietly((AutoCloseable) afterClose);
        }
    }

    private static <T> T useOneOf(DataSource pool, Database.Use<T> use) throws Exception {
        try (Connection connection = PoolWait.connect(pool)) {
            return useOrAbort(connection, use);
        }
    }

    /**
     * Never uses the application's connections from now on: MySQL can crash if a connection both
     * begins XA transactions and ends prepared ones. Returns false if there are no others. Call it
     * after {@link #use}.
     */
    public boolean keepApart() {
        lock.lock();
        try {
            if (!isApart && (source == null || isShared(source))) {
                boolean mayCopy = !isClosed && !isGiven;
                copy = mayCopy ? PoolCopies.of(application).orElse(null) : null;
                if (copy == null) {
                    return false;
                }
                source = copy;
                unpin();
            }
            isApart = true;
            return true;
        } finally {
            lock.unlock();
        }
    }

    /**
     * Closes the idle connections of a HikariCP or Druid pool, because sessions keep old rights and
     * settings.
     */
    public void closeIdle() {
        DataSource pool = source;
        if (pool != null && !isShared(pool)) {
            Pools.closeIdle(pool);
        }
    }

    private boolean isShared(DataSource pool) {
        return Pools.areSame(pool, application) && !Pools.isWithoutPool(Pools.unwrap(pool));
    }

    private DataSource chooseSource() {
        DataSource pool = Pools.unwrap(application);
        if (Pools.isWithoutPool(pool)) {
            return pool;
        }
        copy = Pools.isHikari(pool) ? HikariCopy.of(pool).orElse(null) : null;
        if (copy != null) {
            return copy;
        }
        return Pools.size(pool).filter(size -> size < SMALLEST_POOL_FOR_PINNING).isPresent()
                ? pool
                : null;
    }

    private <T> T usePinned(Database.Use<T> use) throws Exception {
        if (pinned == null) {
            pinned = PoolWait.connect(Pools.unwrap(application));
        }
        try {
            return useOrAbort(pinned, use);
        } catch (SQLException e) {
            if (Failure.of(e).needsNewConnection()) {
                unpin();
            }
            throw e;
        }
    }

    private static <T> T useOrAbort(Connection connection, Database.Use<T> use) throws Exception {
        return Database.leaveIfReadOnly(
                connection, same -> SilenceLimit.run(same, () -> Database.inMode(same, true, use)));
    }

    private void unpin() {
        Connection connection = pinned;
        pinned = null;
        closeQuietly(connection);
    }

    private static void closeQuietly(AutoCloseable resource) {
        try {
            if (resource != null) {
                resource.close();
            }
        } catch (Exception e) {
            Log.LOG.log(Level.DEBUG, "a connection for decisions did not close", e);
        }
    }

    /** Returns true if a text for MySQL may have several statements. */
    public boolean takesSeveralStatements() {
        DataSource pool = source;
        return pool != null && Pools.isHikari(pool) && HikariCopy.takesSeveralStatements(pool);
    }

    /** Returns true if decisions compete with the application for connections. */
    public boolean sharesThePool() {
        return source == Pools.unwrap(application) && !Pools.isWithoutPool(source);
    }

    /**
     * Closes the library's own connections. Calls that arrive later use the application's pool, or
     * a short-lived copy after {@link #keepApart}.
     */
    public void close() {
        lock.lock();
        try {
            isClosed = true;
            if (source == null || source == copy) {
                source = application;
            }
            unpin();
            closeQuietly((AutoCloseable) copy);
            copy = null;
        } finally {
            lock.unlock();
        }
    }
}
