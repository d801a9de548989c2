package concordat.internal.adapters;

import concordat.TryLater;
import concordat.internal.shared.Lending;
import concordat.internal.shared.Log;
import concordat.internal.shared.Reflection;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

import javax.sql.DataSource;

/** Finds out what kind of DataSource an application has. */
public final class Pools {
    /** That class depends on this one, so it is known by its name. */
    private static final String JOINING = "concordat.JoiningDataSource";

    private static final Set<String> WITHOUT_POOL =
            Set.of(
                    "org.postgresql.ds.PGSimpleDataSource",
                    "com.mysql.cj.jdbc.MysqlDataSource",
                    "org.mariadb.jdbc.MariaDbDataSource",
                    "org.springframework.jdbc.datasource.DriverManagerDataSource",
                    "org.springframework.jdbc.datasource.SimpleDriverDataSource");

    /** Other wrappers may change a connection, for example its role. */
    private static final Set<String> TRANSPARENT_WRAPPERS =
            Set.of(
                    JOINING,
                    "com.baomidou.dynamic.datasource.ds.ItemDataSource",
                    "org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy",
                    "org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy");

    private Pools() {}

    public static DataSource unwrap(DataSource source) {
        if (!(source instanceof WatchedPool)
                && !TRANSPARENT_WRAPPERS.contains(source.getClass().getName())) {
            return source;
        }
        return target(source).map(Pools::unwrap).orElse(source);
    }

    /** Closes the idle connections of a HikariCP or Druid pool. */
    public static void closeIdle(DataSource pool) {
        Reflection.get(pool, "getHikariPoolMXBean")
                .ifPresentOrElse(
                        hikari -> Reflection.get(hikari, "softEvictConnections"),
                        () -> Reflection.get(pool, "shrink"));
    }

    static Optional<DataSource> target(DataSource wrapper) {
        if (wrapper instanceof WatchedPool watched) {
            return Optional.of((DataSource) watched.getWrappedObject());
        }
        return Reflection.get(wrapper, "getTargetDataSource")
                .or(() -> Reflection.get(wrapper, "getRealDataSource"))
                .filter(DataSource.class::isInstance)
                .map(DataSource.class::cast);
    }

    /** Returns true if both lead to the same DataSource, as far as their wrappers tell. */
    public static boolean areSame(DataSource one, DataSource other) {
        return innermost(one) == innermost(other);
    }

    private static DataSource innermost(DataSource source) {
        return target(source).map(Pools::innermost).orElse(source);
    }

    public static boolean isWatched(DataSource source) {
        return source instanceof WatchedPool
                || source.getClass().getName().equals(JOINING)
                || wrapsWatched(source);
    }

    /** Also finds a watched pool below unknown wrappers, by asking them for a connection. */
    public static boolean showsConnections(DataSource source) {
        if (isWatched(source)) {
            return true;
        }
        AtomicBoolean isSeen = new AtomicBoolean();
        Lending.Lender outer =
                Lending.enter((pool, connections) -> {
                    isSeen.set(true);
                    return null;
                });
        try (Connection sample = PoolWait.connect(() -> source.getConnection())) {
            sample.getMetaData(); // a lazy proxy connects now
        } catch (SQLException | TryLater e) {
            Log.LOG.log(Level.DEBUG, "the pool has given no connection", e);
        } finally {
            Lending.enter(outer);
        }
        return isSeen.get();
    }

    /** Returns true if the library sees getConnection() again, below this wrapper. */
    public static boolean wrapsWatched(DataSource source) {
        return target(source).filter(Pools::isWatched).isPresent();
    }

    /** Returns the mode of the pool's connections, without taking one. */
    public static boolean hasAutoCommit(DataSource source) {
        return Stream.of("isAutoCommit", "isDefaultAutoCommit", "getDefaultAutoCommit")
                .flatMap(getter -> Reflection.get(innermost(source), getter).stream())
                .noneMatch(Boolean.FALSE::equals);
    }

    public static boolean isWithoutPool(DataSource source) {
        return Reflection.isInstance(source, WITHOUT_POOL);
    }

    /** Returns true for a known pool, even if its size is not set yet. */
    public static boolean isPool(DataSource source) {
        return isHikari(innermost(source)) || size(source).isPresent();
    }

    public static boolean isHikari(DataSource source) {
        return Reflection.isInstance(source, Set.of("com.zaxxer.hikari.HikariDataSource"));
    }

    /** Returns the size of a pool of HikariCP, DBCP, Tomcat, Druid, c3p0 or UCP. */
    public static Optional<Integer> size(DataSource source) {
        return Stream.of("getMaximumPoolSize", "getMaxTotal", "getMaxActive", "getMaxPoolSize")
                .flatMap(getter -> Reflection.get(source, getter).stream())
                .filter(size -> size instanceof Integer number && number > 0)
                .map(Integer.class::cast)
                .findFirst()
                .or(() -> target(source).flatMap(Pools::size));
    }
}
