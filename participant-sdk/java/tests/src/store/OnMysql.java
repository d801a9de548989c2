package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import static store.Databases.execute;
import static store.Databases.send;

import com.alibaba.druid.pool.DruidDataSource;
import com.zaxxer.hikari.HikariDataSource;

import concordat.ConcordatSchema;
import concordat.Event;
import concordat.Events;
import concordat.KafkaRecord;
import concordat.Participants;
import concordat.Rehearsal;
import concordat.Transactions;
import concordat.flyway.ConcordatMigration;
import concordat.internal.events.InboxRecord;
import concordat.internal.mysql.Mysql;
import concordat.internal.participant.Database;
import concordat.internal.participant.DecisionConnections;
import concordat.spring.ParticipantsAutoConfiguration;
import concordat.spring.SpringTransactions;

import liquibase.integration.spring.SpringLiquibase;

import org.flywaydb.core.Flyway;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceProperties;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.core.io.DefaultResourceLoader;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;

import javax.sql.DataSource;

/** What the scenes do not show of MySQL. test_java_mysql.py starts the servers. */
class OnMysql implements EventCases, WallCases {
    private static final DataSource SHOP = new DriverManagerDataSource(url("shop", "owner"));
    private static final DataSource MODEST = new DriverManagerDataSource(url("shop", "modest"));

    /** The library cannot copy a pool that may change its connections. */
    static class OtherPool extends HikariDataSource {
        @Override
        public Connection getConnection() throws SQLException {
            return super.getConnection();
        }
    }

    static class SecondPool {
        @Bean(defaultCandidate = false)
        DataSource concordatDecisions(DataSourceProperties settings) {
            return settings.initializeDataSourceBuilder().build();
        }
    }

    private static String url(String database, String user) {
        return System.getenv("MYSQL_URL").formatted(database, user);
    }

    private static Participants noting(Participants.Builder options) {
        return options.secretFile(Databases.SECRET_FILE)
                .build()
                .on("notes", Object.class, OnMysql::note);
    }

    @Test
    void settingsStopTheStart() {
        var options = Participants.builder(SHOP).settings(Map.of("app.tenant", "tenant"));
        try (Participants service = noting(options)) {
            assertThatThrownBy(service::start).hasMessageContaining("needs PostgreSQL");
        }
    }

    private static Void note(Connection connection, Object text) throws SQLException {
        execute(connection, "INSERT INTO note VALUES ('" + text + "')");
        return null;
    }

    private static int count(DataSource database, String note) {
        return new JdbcTemplate(database)
                .queryForObject("SELECT count(*) FROM note WHERE id = ?", int.class, note);
    }

    private static String problem(DataSource database) {
        return Participants.builder(database).build().problem().orElse("");
    }

    @Test
    void aDriverThatReconnectsStopsTheStart() {
        try (HikariDataSource pool = new HikariDataSource()) {
            pool.setJdbcUrl(jdbcUrl());
            pool.addDataSourceProperty("autoReconnect", "true");
            try (Participants service = noting(Participants.builder(pool))) {
                assertThatThrownBy(service::start).hasMessageContaining("autoReconnect");
            }
        }
    }

    @Override
    public DataSource database() {
        return SHOP;
    }

    @Override
    public String jdbcUrl() {
        return url("shop", "owner");
    }

    @BeforeAll
    static void install() throws SQLException {
        for (DataSource database : List.of(SHOP, Databases.shared())) {
            ConcordatSchema.apply(database);
            ConcordatSchema.apply(database);
            new JdbcTemplate(database).execute("CREATE TABLE note (id varchar(100))");
        }
    }

    private static void runLiquibase(DataSource database) throws Exception {
        SpringLiquibase liquibase = new SpringLiquibase();
        liquibase.setDataSource(database);
        liquibase.setResourceLoader(new DefaultResourceLoader());
        liquibase.setChangeLog("classpath:concordat/liquibase.yaml");
        liquibase.afterPropertiesSet();
    }

    @Test
    void migrationToolsInstallTheProcedures() throws Exception {
        DataSource first = new DriverManagerDataSource(url("flyway", "owner"));
        DataSource second = new DriverManagerDataSource(url("liquibase", "owner"));
        assertThat(problem(first)).contains("lacks Concordat's procedures");
        for (int run = 0; run < 2; run++) {
            Flyway.configure()
                    .dataSource(first)
                    .locations("classpath:none")
                    .javaMigrations(new ConcordatMigration())
                    .load()
                    .migrate();
            runLiquibase(second);
            assertThat(problem(first) + problem(second)).isEmpty();
        }
    }

    @Test
    void aClaimEndsWhatTheStoreHasBegun() {
        for (String first : List.of("SELECT count(*) FROM note", "SET TRANSACTION READ ONLY")) {
            Transactions store =
                    (isPrepared, body) -> {
                        try (Connection connection = SHOP.getConnection()) {
                            connection.setAutoCommit(false);
                            execute(connection, first);
                            body.run(connection, () -> {});
                        }
                    };
            try (Participants service = noting(Participants.builder(SHOP).transactions(store))) {
                new Rehearsal(service).prepare("notes", first).commit();
            }
            assertThat(count(SHOP, first)).isOne();
        }
    }

    @Test
    void onlyTheConnectionsForDecisionsTakeSeveralStatements() {
        try (HikariDataSource pool = new HikariDataSource()) {
            pool.setJdbcUrl(url("shop", "owner"));
            try (Participants service = noting(Participants.builder(pool))) {
                new Rehearsal(service).prepare("notes", "several").commit();
                assertThatThrownBy(() -> new JdbcTemplate(pool).execute("DO 1; DO 2"))
                        .hasStackTraceContaining("SQL syntax");
            }
        }
    }

    @Test
    void readinessNamesTheRemedy() {
        assertThat(problem(MODEST)).contains("GRANT XA_RECOVER_ADMIN");
        assertThat(problem(new DriverManagerDataSource(url("", "owner"))))
                .contains("names no database");
        assertThat(problem(new DriverManagerDataSource(url("shop", "reader"))))
                .contains("GRANT EXECUTE");
        assertThat(problem(SHOP)).contains("legacy");
    }

    @Test
    void oldTablesAreRefusedUntilTheCommand() throws Exception {
        DataSource database = new DriverManagerDataSource(url("old_tables", "owner"));
        OutdatedTest.aListenerWithoutTablesDoesNotWait(database, "lacks Concordat's procedures");
        String bundle = Files.readString(Path.of("migrations/participant-mysql.sql"));
        Stream.of(bundle.split("-- statement-breakpoint"))
                .takeWhile(statement -> !statement.contains("_25("))
                .forEach(new JdbcTemplate(database)::execute);
        OutdatedTest.refusesUntil(remedy("old_tables"), true, url("old_tables", "owner"));
    }

    @Test
    void oldPrivilegesAreRefusedUntilTheCommand() throws Exception {
        OutdatedTest.refusesUntil(
                remedy("old_privileges"), true, url("old_privileges", "outdated"));
    }

    private static OutdatedTest.Remedy remedy(String database) {
        return new OutdatedTest.Remedy(
                System.getenv("ROOT_URL").formatted(database), "outdated", "ROLE");
    }

    @Test
    void sagasNeedNoPreparedTransactions() {
        for (DataSource database : List.of(MODEST, Databases.shared())) {
            try (Participants service =
                    noting(
                            Participants.builder(database)
                                    .preparedTransactions(false)
                                    .ignoredTables("legacy"))) {
                assertThat(service.problem()).isEmpty();
                Rehearsal rehearsal = new Rehearsal(service);
                rehearsal.step("notes", "saga");
                assertThatThrownBy(() -> rehearsal.prepare("notes", "saga"))
                        .hasMessageContaining("switched prepared transactions off");
                assertThat(count(database, "saga")).isOne();
            }
        }
    }

    @Test
    void withoutXaTheLibraryGuardsTheTransaction() {
        try (Participants service =
                Participants.builder(MODEST).preparedTransactions(false).build()) {
            service.on(
                    "sql",
                    String.class,
                    (connection, sql) -> {
                        note(connection, "guarded");
                        execute(connection, "SAVEPOINT mine");
                        try {
                            execute(connection, sql);
                        } catch (SQLException e) {
                            return "ignored";
                        }
                        return null;
                    });
            Rehearsal rehearsal = new Rehearsal(service);
            for (String sql :
                    List.of(
                            "/* a */ commit",
                            "CREATE TABLE t (a int)",
                            "ANALYZE TABLE note",
                            "optimize local table note",
                            "FLUSH TABLES",
                            "SET autocommit = 1")) {
                assertThatThrownBy(() -> rehearsal.step("sql", sql))
                        .hasMessageContaining("must neither commit");
            }
            assertThatThrownBy(() ->
                            rehearsal.step("sql", "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213"))
                    .hasMessageStartingWith("retryable");
            rehearsal.step("sql", "ROLLBACK TO mine");
            assertThat(count(SHOP, "guarded")).isOne();
        }
    }

    @Test
    void eventsRejectALostTransactionAndABadTopic() {
        var events = Participants.builder(SHOP).build().events();
        KafkaRecord record = new KafkaRecord("orders", 0, 1, 1, Map.of());
        assertThatThrownBy(() -> events.once("shop", record, Connection::rollback))
                .hasMessageContaining("caught a deadlock");
        assertThatThrownBy(() ->
                        events.once(
                                "shop",
                                record,
                                connection -> events.publish(connection, Event.of("a b", ""))))
                .hasMessageContaining("topic");
    }

    @Test
    void decisionsNeverTakeAConnectionOfDruid() {
        try (DruidDataSource pool = new DruidDataSource()) {
            pool.setUrl(url("shop", "owner") + "&useServerPrepStmts=true");
            Participants service = noting(Participants.builder(pool));
            Rehearsal.Branch branch = new Rehearsal(service).prepare("notes", "druid");
            long borrowed = pool.getConnectCount();
            assertThat(pool.getActiveCount()).isZero();
            branch.commit();
            service.stop();
            assertThat(send(service, "abort", "late", "notes").status()).isEqualTo(200);
            assertThat(pool.getConnectCount()).isEqualTo(borrowed);
            assertThat(count(SHOP, "druid")).isOne();
        }
    }

    /** A claim after an abort returns an untyped NULL, and the driver caches that column type. */
    @Test
    void aLatePrepareDoesNotBreakAConnectionThatCachesMetadata() {
        for (boolean onServer : List.of(false, true)) {
            try (HikariDataSource pool = new HikariDataSource()) {
                pool.setMaximumPoolSize(1);
                pool.setJdbcUrl(
                        url("shop", "owner")
                                + "&cacheResultSetMetadata=true&cachePrepStmts=true&useServerPrepStmts="
                                + onServer);
                try (Participants service = noting(Participants.builder(pool))) {
                    String id = "cached-" + onServer;
                    assertThat(send(service, "abort", id, "notes").status()).isEqualTo(200);
                    assertThat(send(service, "prepare", id, "notes").body()).contains("\"no\"");
                    new Rehearsal(service).prepare("notes", id).commit();
                    assertThat(count(SHOP, id)).isOne();
                }
            }
        }
    }

    @Test
    void anotherPoolNeedsASecondOne() {
        try (OtherPool pool = new OtherPool()) {
            pool.setJdbcUrl(url("shop", "owner"));
            for (DataSource second :
                    new DataSource[] {null, pool, new DelegatingDataSource(pool)}) {
                try (Participants service = noting(Participants.builder(pool).decisions(second))) {
                    assertThat(service.problem().orElseThrow()).contains("second pool");
                    assertThatThrownBy(() -> new Rehearsal(service).prepare("notes", "shared"))
                            .hasMessageContaining("second pool");
                }
            }
        }
    }

    /** This context has neither a server nor JPA, so it starts quickly. */
    @Test
    void springTakesTheSecondPoolFromABean() {
        new ApplicationContextRunner()
                .withUserConfiguration(SecondPool.class)
                .withConfiguration(
                        AutoConfigurations.of(
                                DataSourceAutoConfiguration.class,
                                DataSourceTransactionManagerAutoConfiguration.class,
                                ParticipantsAutoConfiguration.class))
                .withPropertyValues(
                        "spring.datasource.url=" + url("shop", "owner"),
                        "spring.datasource.type=" + OtherPool.class.getName(),
                        "concordat.ignored-tables=legacy")
                .run(beans -> assertThat(beans.getBean(Participants.class).problem()).isEmpty());
    }

    @Test
    void anInstallationDoesNotWaitForPreparedBranches() throws Exception {
        DataSource impatient =
                new DriverManagerDataSource(
                        url("shop", "owner") + "&sessionVariables=lock_wait_timeout=20");
        try (Participants service = noting(Participants.builder(SHOP))) {
            Rehearsal.Branch branch = new Rehearsal(service).prepare("notes", "installed");
            new JdbcTemplate(SHOP).execute("DROP PROCEDURE concordat_inbox_maintain_1");
            ConcordatSchema.apply(impatient);
            runLiquibase(impatient);
            // The history of 0.5.0 has this row.
            new JdbcTemplate(SHOP)
                    .execute("UPDATE DATABASECHANGELOG SET id = 'concordat-mysql', md5sum = '9:0'");
            for (int upgrade = 0; upgrade < 2; upgrade++) {
                new JdbcTemplate(SHOP).execute("DROP PROCEDURE concordat_inbox_maintain_1");
                runLiquibase(impatient);
            }
            branch.commit();
            new JdbcTemplate(SHOP).execute("CALL concordat_inbox_maintain_1(NULL)");
        }
    }

    private static void addReceive(int revision, int answer) {
        String parameters = String.join(" text, ", "abcdefghijklmno".split("")) + " text";
        new JdbcTemplate(SHOP)
                .execute(
                        "CREATE PROCEDURE concordat_receive_%d(%s) SELECT %d"
                                .formatted(revision, parameters, answer));
    }

    @Test
    void theHighestRevisionIsCalledWithinAMinute() throws Exception {
        KafkaRecord record = new KafkaRecord("revisions", 0, 1, 1, Map.of());
        AtomicLong now = new AtomicLong();
        Mysql mysql =
                new Mysql(
                        new Database(SHOP),
                        new DecisionConnections(SHOP, null),
                        true,
                        List.of(),
                        now::get);
        try (Connection connection = SHOP.getConnection()) {
            Object[] values = InboxRecord.of(record).receiveArguments("shop", true);
            addReceive(99, 0);
            assertThat(mysql.readRevisionsIfDue(connection)).isTrue();
            addReceive(100, 1);
            assertThat(Participants.builder(SHOP).build().events().once("shop", record, none -> {}))
                    .isFalse();
            assertThat(mysql.readRevisionsIfDue(connection)).isFalse();
            assertThat(mysql.callInbox(connection, "receive", values)).isEqualTo("0");
            now.addAndGet(Duration.ofMinutes(1).toNanos());
            assertThat(mysql.readRevisionsIfDue(connection)).isTrue();
            assertThat(mysql.callInbox(connection, "receive", values)).isEqualTo("1");
            addReceive(101, 0);
            now.addAndGet(Duration.ofSeconds(30).toNanos());
            mysql.pollRevisions();
            assertThat(mysql.callInbox(connection, "receive", values)).isEqualTo("0");
        } finally {
            for (int revision : List.of(99, 100, 101)) {
                new JdbcTemplate(SHOP)
                        .execute("DROP PROCEDURE IF EXISTS concordat_receive_" + revision);
            }
        }
    }

    @Test
    void readingTheRevisionsTakesNoSnapshotForAConsumer() {
        var events = Participants.builder(SHOP).build().events();
        Events.Effect effect =
                connection -> {
                    new JdbcTemplate(SHOP).execute("INSERT INTO note VALUES ('meanwhile')");
                    assertThat(
                                    Database.query(
                                            connection,
                                            "SELECT id FROM note WHERE id = 'meanwhile'"))
                            .isNotNull();
                };
        assertThat(events.once("shop", new KafkaRecord("snapshot", 0, 1, 1, Map.of()), effect))
                .isTrue();
    }

    @Test
    void readingTheRevisionsTakesNoSnapshotInTheCallersTransaction() {
        var events =
                Participants.builder(SHOP)
                        .transactions(
                                new SpringTransactions(new JdbcTransactionManager(SHOP), SHOP))
                        .build()
                        .events();
        Events.Effect effect =
                connection -> {
                    new JdbcTemplate(MODEST).execute("INSERT INTO note VALUES ('nested')");
                    assertThat(count(SHOP, "nested")).isOne();
                };
        KafkaRecord record = new KafkaRecord("nested", 0, 1, 1, Map.of());
        new TransactionTemplate(new JdbcTransactionManager(SHOP))
                .executeWithoutResult(
                        status -> assertThat(events.once("shop", record, effect)).isTrue());
    }
}
