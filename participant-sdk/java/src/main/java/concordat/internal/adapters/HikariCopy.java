package concordat.internal.adapters;

import com.zaxxer.hikari.HikariDataSource;
import com.zaxxer.hikari.util.Credentials;

import concordat.internal.shared.Reflection;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Objects;
import java.util.Optional;

import javax.sql.DataSource;

/**
 * A small pool with the settings and the current credentials of the application's pool. It is
 * loaded only with HikariCP.
 */
public class HikariCopy extends HikariDataSource {
    /** The size of a pool that the library makes for decisions. */
    static final int SIZE = 8;

    private static final String SEVERAL_STATEMENTS = "allowMultiQueries=true";

    final HikariDataSource original;
    private volatile boolean isStarted;

    private HikariCopy(HikariDataSource original) {
        this.original = original;
    }

    /**
     * Returns a pool that opens its connections on demand. The result is empty for a proxy, and for
     * a subclass that may change its connections, for example their role.
     */
    public static Optional<DataSource> of(DataSource pool) {
        if (overridesGetConnection(pool)) {
            return Optional.empty();
        }
        HikariCopy copy =
                Reflection.isPresent("com.zaxxer.hikari.util.Credentials")
                        ? new WithCredentials((HikariDataSource) pool)
                        : new HikariCopy((HikariDataSource) pool);
        copy.original.copyStateTo(copy);
        if (copy.getJdbcUrl() == null
                && copy.getDataSource() == null
                && copy.getDataSourceClassName() == null) {
            return Optional.empty();
        }
        copy.setPoolName(
                copy.getPoolName() == null ? "concordat" : copy.getPoolName() + "-concordat");
        String url = Objects.toString(copy.getJdbcUrl(), "");
        if (url.matches("jdbc:(mysql|mariadb):.*")) {
            copy.addUnlessInUrl("allowMultiQueries", "true");
            copy.addUnlessSet("connectTimeout", Integer.toString(SilenceLimit.MILLISECONDS));
        } else if (url.matches("jdbc:postgresql://[^/?]*,.*")) { // several hosts
            copy.addUnlessSet("targetServerType", "primary");
            copy.addUnlessSet("connectTimeout", "2");
            // Recent drivers share that time among the hosts, so in a fixed order a silent first
            // host would use it up in every attempt.
            if (copy.getJdbcUrl().contains("targetServerType=primary")) {
                copy.addUnlessSet("loadBalanceHosts", "true");
            }
        }
        copy.setMaximumPoolSize(SIZE);
        copy.setMinimumIdle(0);
        copy.setIdleTimeout(10_000); // the application's pool may need the server's connections
        copy.setAutoCommit(true);
        copy.setRegisterMbeans(false);
        copy.setInitializationFailTimeout(-1);
        copy.setConnectionTimeout(
                PoolWait.LIMIT.minusSeconds(1).toMillis()); // HikariCP's own error names the cause
        return Optional.of(copy);
    }

    private void addUnlessSet(String option, String value) {
        if (!getDataSourceProperties().containsKey(option)) {
            addUnlessInUrl(option, value);
        }
    }

    /** The properties are the application's own object, so only the URL may change. */
    private void addUnlessInUrl(String option, String value) {
        String url = getJdbcUrl();
        if (!url.contains(option + "=")) {
            setJdbcUrl(url + (url.contains("?") ? "&" : "?") + option + "=" + value);
        }
    }

    /** Returns true for a copy whose connections to MySQL take several statements in one text. */
    public static boolean takesSeveralStatements(DataSource pool) {
        return pool instanceof HikariCopy copy
                && copy.getDataSource() == null
                && copy.getDataSourceClassName() == null
                && copy.getJdbcUrl().contains(SEVERAL_STATEMENTS);
    }

    private static boolean overridesGetConnection(DataSource pool) {
        try {
            return pool.getClass().getMethod("getConnection").getDeclaringClass()
                    != HikariDataSource.class;
        } catch (NoSuchMethodException e) {
            throw new AssertionError(e);
        }
    }

    /**
     * A pool that starts derives a login timeout from its connection timeout. It sets it in objects
     * that the application shares: DriverManager or the driver's DataSource. So the first call sets
     * the value of the application's pool again.
     */
    @Override
    public Connection getConnection() throws SQLException {
        try {
            return super.getConnection();
        } finally {
            if (!isStarted) {
                isStarted = true;
                long millis = original.getConnectionTimeout();
                setLoginTimeout(
                        millis == Integer.MAX_VALUE ? 0 : (int) Math.max(1, (millis + 500) / 1000));
            }
        }
    }

    @Override
    public String getUsername() {
        return original.getUsername();
    }

    @Override
    public String getPassword() {
        return original.getPassword();
    }

    /** For HikariCP 6 and later. Older versions fail when they look at this class's methods. */
    private static final class WithCredentials extends HikariCopy {
        WithCredentials(HikariDataSource original) {
            super(original);
        }

        @Override
        public Credentials getCredentials() {
            return original.getCredentials();
        }
    }
}
