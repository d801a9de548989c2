package concordat.internal.adapters;

import concordat.internal.shared.Ids;

import java.util.Optional;

import javax.sql.DataSource;

/** Makes a small pool with the settings of a Druid pool, without depending on its classes. */
final class DruidCopy {
    private static final String POOL = "com.alibaba.druid.pool.DruidDataSource";

    private DruidCopy() {}

    /** The result is empty for other pools, and for a subclass that may change its connections. */
    static Optional<DataSource> of(DataSource pool) {
        try {
            Class<?> type = pool.getClass().getMethod("getConnection").getDeclaringClass();
            if (!type.getName().equals(POOL)) {
                return Optional.empty();
            }
            Object copy = type.getMethod("cloneDruidDataSource").invoke(pool);
            type.getMethod("setName", String.class).invoke(copy, "concordat-" + Ids.randomId());
            type.getMethod("setInitialSize", int.class).invoke(copy, 0);
            type.getMethod("setMinIdle", int.class).invoke(copy, 0);
            type.getMethod("setMaxActive", int.class).invoke(copy, HikariCopy.SIZE);
            return Optional.of((DataSource) copy);
        } catch (ReflectiveOperationException e) {
            return Optional.empty();
        }
    }
}
