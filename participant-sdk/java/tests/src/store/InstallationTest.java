package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.zaxxer.hikari.HikariDataSource;

import concordat.ConcordatSchema;
import concordat.JoiningDataSource;
import concordat.Participants;
import concordat.Refused;
import concordat.Rehearsal;
import concordat.Transactions;
import concordat.internal.shared.Proxies;
import concordat.spring.SpringTransactions;

import liquibase.integration.spring.SpringLiquibase;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.h2.jdbcx.JdbcDataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.core.io.DefaultResourceLoader;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

import javax.sql.DataSource;

/** Tables, pools and settings: what a service needs, and what it says if something is wrong. */
@NeedsDatabase
class InstallationTest {
    private static HikariDataSource pool(int size) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(System.getenv("JDBC_DATABASE_URL"));
        pool.setMaximumPoolSize(size);
        return pool;
    }

    @Test
    void liquibaseInstallsTheTables() throws Exception {
        PGSimpleDataSource database = Databases.empty();
        Participants service = Participants.builder(database).build();
        assertThat(service.problem().orElseThrow()).contains("ConcordatSchema.sql()");
        SpringLiquibase liquibase = new SpringLiquibase();
        liquibase.setDataSource(database);
        liquibase.setResourceLoader(new DefaultResourceLoader());
        liquibase.setChangeLog("classpath:db/changelog/db.changelog-master.yaml");
        liquibase.afterPropertiesSet();
        assertThat(service.problem()).isEmpty();
    }

    @Test
    void aStoreThatHidesItsRollbackGetsNoCommit() {
        DataSource database = Databases.shared();
        JdbcTemplate sql = new JdbcTemplate(database);
        sql.execute("CREATE TABLE hidden (quantity integer)");
        Transactions silent =
                (isPrepared, body) -> {
                    try (Connection connection = database.getConnection()) {
                        connection.setAutoCommit(false);
                        body.run(connection, () -> {});
                    } catch (RuntimeException e) {
                        System.out.println("rolled back: " + e);
                    }
                };
        Participants service = Participants.builder(database).transactions(silent).build();
        service.on(
                "hidden",
                Integer.class,
                (connection, quantity) -> {
                    Databases.execute(connection, "INSERT INTO hidden VALUES (" + quantity + ")");
                    if (quantity < 1) {
                        throw new Refused("out of stock");
                    }
                    return null;
                });
        Rehearsal rehearsal = new Rehearsal(service);
        assertThatThrownBy(() -> rehearsal.step("hidden", 0)).hasMessage("out of stock");
        assertThatThrownBy(() -> rehearsal.prepare("hidden", 0)).hasMessage("out of stock");
        assertThatThrownBy(() -> rehearsal.step("hidden", 1)).hasMessageContaining("500");
        assertThat(sql.queryForList("SELECT * FROM hidden")).isEmpty();
    }

    @Test
    void readinessNamesAnotherKindOfDatabase() {
        JdbcDataSource other = new JdbcDataSource();
        other.setURL("jdbc:h2:mem:other");
        assertThat(Participants.builder(other).build().problem().orElseThrow())
                .contains("needs PostgreSQL", "H2");
    }

    /** A test can override the application's setting, but cannot remove it. */
    @Test
    void aBarePoolStopsTheStartOfHandlers() {
        DataSource bare = Databases.shared();
        var spring = new SpringTransactions(new JdbcTransactionManager(bare), bare);
        for (Transactions store : new Transactions[] {null, spring}) {
            try (Participants service = Databases.withSecret(bare).transactions(store).build()) {
                service.on("bare", Object.class, (connection, payload) -> null);
                assertThatThrownBy(service::start)
                        .hasMessageContaining("new JoiningDataSource(pool)");
            }
        }
        DataSource decorated =
                Proxies.of(
                        new JoiningDataSource(bare),
                        DataSource.class,
                        (self, method, arguments) ->
                                Proxies.forward(new JoiningDataSource(bare), method, arguments));
        try (Participants service = Databases.withSecret(decorated).build()) {
            service.on("decorated", Object.class, (connection, payload) -> null).start();
            assertThat(service.problem()).isEmpty();
        }
    }

    @Test
    void anUnknownPoolIsProbedOnceForAWriteAndItsShortageIsNoRefusal() {
        AtomicInteger left = new AtomicInteger(100);
        DataSource decorated =
                new DelegatingDataSource(Databases.shared()) {
                    @Override
                    public Connection getConnection() throws SQLException {
                        if (left.decrementAndGet() < 0) {
                            throw new SQLException("the pool is full");
                        }
                        return super.getConnection();
                    }
                };
        try (Participants service =
                Databases.withSecret(decorated).decisions(Databases.shared()).build()) {
            service.on(
                    "probed",
                    Integer.class,
                    (connection, spare) -> {
                        left.set(spare);
                        Databases.execute(connection, "SELECT 1");
                        connection
                                .prepareStatement("DELETE FROM concordat_fence WHERE false")
                                .execute();
                        left.set(100);
                        return null;
                    });
            Rehearsal rehearsal = new Rehearsal(service);
            rehearsal.prepare("probed", 1).commit();
            assertThatThrownBy(() -> rehearsal.prepare("probed", 0))
                    .hasMessageContainingAll("503", "the pool is full");
        }
    }

    @Test
    void anEmptyUrlRegistersNothing() {
        try (Participants service =
                Databases.withSecret(new JoiningDataSource(Databases.shared()))
                        .coordinators("http://127.0.0.1:1")
                        .url("")
                        .build()) {
            service.on("unlisted", Object.class, (connection, payload) -> null).start();
            assertThat(service.problem()).isEmpty();
        }
    }

    @Test
    void anEmptySecretOpensNothing(@TempDir Path folder) throws IOException {
        for (Path file : List.of(Path.of(""), Files.writeString(folder.resolve("secret"), " \n"))) {
            Participants service =
                    Participants.builder(Databases.shared()).secretFile(file).build();
            assertThat(service.problem().orElseThrow())
                    .contains("is empty", "concordat participant secret");
            assertThat(Databases.send(service, "abort", "java-secret", "any").status())
                    .isIn(401, 500);
        }
    }

    @Test
    void theManagerOfAnotherDataSourceLeavesAutocommitOn() {
        DataSource database = Databases.shared();
        DataSourceTransactionManager manager = new DataSourceTransactionManager(Databases.shared());
        Participants service =
                Participants.builder(database)
                        .transactions(new SpringTransactions(manager, database))
                        .build();
        service.on("loose", Object.class, (connection, payload) -> null);
        assertThat(service.problem().orElseThrow()).contains("autocommit");
        assertThatThrownBy(() -> new Rehearsal(service).step("loose", 1))
                .isInstanceOf(Refused.class)
                .hasMessageContaining("autocommit");
    }

    private static Participants.Builder withSpring(DataSource database, DataSource managed) {
        return Participants.builder(database)
                .transactions(
                        new SpringTransactions(
                                new DataSourceTransactionManager(managed), database));
    }

    @Test
    void theManagerOfAnotherDataSourceIsNoticedInAPoolWithoutAutocommit() {
        try (HikariDataSource pool = pool(1);
                Participants service = withSpring(pool, Databases.shared()).build()) {
            pool.setAutoCommit(false);
            service.on("loose", Object.class, (connection, payload) -> null);
            assertThatThrownBy(() -> new Rehearsal(service).step("loose", 1))
                    .isInstanceOf(Refused.class)
                    .hasMessageContaining("must be that of the DataSource");
            assertThat(service.problem().orElseThrow()).contains("must be that of the DataSource");
            var record = new ConsumerRecord<>("order", 0, 7, "A-1", "");
            assertThatThrownBy(() -> service.events().once("loose", record, connection -> {}))
                    .hasMessageContaining("must be that of the DataSource");
        }
    }

    @Test
    void theManagerOfAProxyIsThatOfItsTarget() {
        DataSource proxy = new TransactionAwareDataSourceProxy(Databases.shared());
        try (Participants service = withSpring(proxy, proxy).build()) {
            service.on("proxied", Object.class, (connection, payload) -> null);
            new Rehearsal(service).step("proxied", 1);
            new Rehearsal(service).prepare("proxied", 1).commit();
        }
    }

    /** A listener container begins such a transaction with the manager of Kafka. */
    @Test
    void aRecordDoesNotJoinTheTransactionOfAnotherManager() {
        var other = new TransactionTemplate(new DataSourceTransactionManager(Databases.shared()));
        var record = new ConsumerRecord<>("order", 0, 7, "A-1", "");
        try (HikariDataSource pool = pool(1);
                Participants service = withSpring(pool, pool).build()) {
            pool.setAutoCommit(false);
            other.executeWithoutResult(
                    status -> service.events().once("foreign", record, connection -> {}));
            assertThat(service.events().once("foreign", record, connection -> {})).isFalse();
        }
    }

    @Test
    void decisionsGetWhatASubclassOfThePoolSets() {
        PGSimpleDataSource database = Databases.empty();
        new JdbcTemplate(database).execute("CREATE SCHEMA tenant");
        try (HikariDataSource pool =
                        new HikariDataSource() {
                            @Override
                            public Connection getConnection() throws SQLException {
                                Connection connection = super.getConnection();
                                Databases.execute(connection, "SET search_path = tenant");
                                return connection;
                            }
                        };
                Participants service = Participants.builder(pool).build()) {
            pool.setDataSource(database);
            pool.setMinimumIdle(0);
            new JdbcTemplate(pool).execute(ConcordatSchema.sql());
            assertThat(service.problem()).isEmpty();
        }
    }

    @Test
    void decisionsLeaveTheLoginTimeoutOfTheApplication() throws SQLException {
        PGSimpleDataSource database = Databases.shared();
        try (HikariDataSource pool = new HikariDataSource();
                Participants service = Participants.builder(pool).build()) {
            pool.setDataSource(database);
            pool.setMaximumPoolSize(1);
            pool.getConnection().close();
            assertThat(service.problem()).isEmpty();
            assertThat(database.getLoginTimeout()).isEqualTo(30);
        }
    }

    /** The pool itself would wait for an hour. */
    @Test
    @Timeout(300)
    void aPoolOfOneServesAndIsNotAwaitedForLong() throws SQLException {
        try (HikariDataSource pool = pool(1);
                Participants service = Databases.withSecret(new JoiningDataSource(pool)).build()) {
            pool.setConnectionTimeout(Duration.ofHours(1).toMillis());
            service.on("small", Object.class, (connection, payload) -> null).start();
            Rehearsal.Branch branch = new Rehearsal(service).prepare("small", 1);
            try (Connection taken = pool.getConnection()) {
                assertThat(
                                Databases.send(service, "commit-one-phase", "java-small", "small")
                                        .status())
                        .isEqualTo(503);
                assertThat(Thread.interrupted() || taken.isClosed()).isFalse();
                assertThat(service.problem()).isEmpty();
                branch.commit();
            }
        }
    }

    /** HikariCP closes a connection after SQLSTATE 0A000, although the server has answered. */
    @Test
    void workThatCannotBePreparedIsRefused() {
        try (HikariDataSource pool = pool(1);
                Participants service = Participants.builder(pool).build()) {
            service.on(
                    "temporary",
                    Object.class,
                    (connection, payload) -> {
                        Databases.execute(connection, "CREATE TEMPORARY TABLE scratch ()");
                        return null;
                    });
            assertThatThrownBy(() -> new Rehearsal(service).prepare("temporary", 1))
                    .isInstanceOf(Refused.class)
                    .hasMessageStartingWith("SQLSTATE 0A000");
        }
    }

    @Test
    void aStalePlanIsAConflict() throws SQLException {
        JdbcTemplate sql = new JdbcTemplate(Databases.shared());
        sql.execute("CREATE TABLE growing (a integer)");
        try (HikariDataSource pool = pool(1);
                Participants service = Participants.builder(pool).build()) {
            pool.addDataSourceProperty("prepareThreshold", "1");
            service.on(
                    "reader",
                    Object.class,
                    (connection, payload) -> {
                        try (PreparedStatement query =
                                connection.prepareStatement("SELECT * FROM growing")) {
                            return query.execute();
                        }
                    });
            Rehearsal reader = new Rehearsal(service);
            reader.step("reader", 1);
            sql.execute("ALTER TABLE growing ADD COLUMN b integer");
            assertThatThrownBy(() -> reader.step("reader", 1))
                    .hasMessageStartingWith("retryable: SQLSTATE 0A000");
            reader.step("reader", 1);
        }
    }
}
