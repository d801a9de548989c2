package concordat.internal.adapters;

import java.util.Optional;

import javax.sql.DataSource;

/** Makes the pool for decisions from the pool of the application. */
public final class PoolCopies {
    private PoolCopies() {}

    /**
     * Returns a small pool with the same settings, for HikariCP and Druid, also as a router's
     * default.
     */
    public static Optional<DataSource> of(DataSource source) {
        DataSource pool = Pools.unwrap(source);
        if (Routers.isRouter(pool)) {
            return Routers.findUsualTarget(pool).flatMap(PoolCopies::of);
        }
        return Pools.isHikari(pool) ? HikariCopy.of(pool) : DruidCopy.of(pool);
    }
}
