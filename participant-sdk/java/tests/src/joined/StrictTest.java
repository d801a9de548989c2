package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;

import concordat.ConcordatSchema;
import concordat.Joining;
import concordat.JoiningDataSource;
import concordat.JoiningRehearsal;
import concordat.Participants;
import concordat.TransactionContext;
import concordat.http.JoiningHandler;
import concordat.internal.joining.LockWatch;
import concordat.spring.ParticipantsAutoConfiguration;
import concordat.spring.SpringTransactions;

import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.annotations.Update;
import org.apache.ibatis.mapping.Environment;
import org.apache.ibatis.session.Configuration;
import org.apache.ibatis.session.ExecutorType;
import org.apache.ibatis.session.SqlSessionFactoryBuilder;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.mybatis.spring.SqlSessionTemplate;
import org.mybatis.spring.transaction.SpringManagedTransactionFactory;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.TransactionTemplate;

import store.Databases;
import store.NeedsDatabase;

import java.net.InetSocketAddress;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;

import javax.sql.DataSource;

/** Handlers with JdbcTemplate and MyBatis, beyond the comparing suite. */
@NeedsDatabase
class StrictTest {
    private static final DataSource MAIN = withPurse();
    private static final DataSource OTHER = withPurse();
    private static final String DEBIT = "UPDATE purse SET money = money - 1";
    private static final String MONEY = "SELECT money FROM purse";

    interface Purses {
        @Select(MONEY)
        int money();

        @Update(DEBIT)
        void debit();
    }

    private DataSource pool;
    private JdbcTransactionManager manager;
    private JdbcTemplate sql;
    private TransactionTemplate block;

    private static DataSource withPurse() {
        DataSource database = Databases.empty();
        try {
            ConcordatSchema.apply(database);
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
        new JdbcTemplate(database)
                .execute(
                        "CREATE TABLE purse AS SELECT 100 AS money; CREATE FUNCTION pay() RETURNS int LANGUAGE sql AS $$ "
                                + DEBIT
                                + " RETURNING 1 $$");
        return database;
    }

    @BeforeEach
    void reset() {
        new JdbcTemplate(MAIN).update("UPDATE purse SET money = 100");
        use(new JoiningDataSource(MAIN));
    }

    private void use(DataSource source) {
        pool = source;
        manager = SpringTransactions.watch(new JdbcTransactionManager(pool));
        sql = new JdbcTemplate(pool);
        block = new TransactionTemplate(manager);
    }

    /** Commits a joined request, and returns the body of its answer. */
    private String joined(Runnable handler) throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        ExecutorService threads = Executors.newCachedThreadPool();
        try (Participants service =
                Participants.builder(pool)
                        .coordinators(Peer.URL)
                        .transactions(new SpringTransactions(manager, pool))
                        .build()) {
            Joining joining = service.joining("purse");
            HttpHandler route =
                    exchange -> {
                        try (exchange) {
                            try {
                                handler.run();
                            } catch (RuntimeException caught) { // a doubt still fails the part
                                exchange.getResponseHeaders().add("X-Caught", "yes");
                            }
                            exchange.sendResponseHeaders(204, -1);
                        }
                    };
            server.setExecutor(threads);
            server.createContext("/", new JoiningHandler(joining.endpoints("/pay"), route));
            server.start();
            try (JoiningRehearsal caller = new JoiningRehearsal(joining)) {
                String xid = caller.begin();
                var answer =
                        Peer.send(
                                "POST",
                                "http://127.0.0.1:" + server.getAddress().getPort() + "/pay",
                                xid);
                caller.commit(xid);
                return answer.body() + answer.headers().firstValue("X-Caught").orElse("");
            }
        } finally {
            server.stop(0);
            threads.shutdown();
        }
    }

    private static int money(DataSource database) {
        return new JdbcTemplate(database).queryForObject(MONEY, int.class);
    }

    private void inBlock(String statement) {
        block.executeWithoutResult(status -> sql.execute(statement));
    }

    private void readApart() {
        TransactionTemplate apart = new TransactionTemplate(manager);
        apart.setPropagationBehavior(TransactionDefinition.PROPAGATION_REQUIRES_NEW);
        apart.executeWithoutResult(status -> sql.execute(MONEY));
    }

    @Test
    void aReadOnAnotherConnectionIsADoubtOnlyIfItMissesACommittedWrite() throws Exception {
        for (String write : List.of(DEBIT, "SELECT pay()")) {
            assertThat(
                            joined(() -> {
                                inBlock(write);
                                readApart();
                            }))
                    .contains("unseen-write:");
        }
        assertThat(
                        joined(() -> {
                            inBlock(MONEY);
                            readApart();
                            block.executeWithoutResult(status -> {
                                sql.execute(DEBIT);
                                readApart();
                            });
                            TransactionContext.runOutside(this::readApart);
                            money(new JoiningDataSource(OTHER));
                        }))
                .isEmpty();
        assertThat(money(MAIN)).isEqualTo(99);
    }

    @Test
    void aRouterOfTheApplicationLeadsNoWriteToTheWrongDatabase() throws Exception {
        ThreadLocal<DataSource> tenant = ThreadLocal.withInitial(() -> MAIN);
        use(
                new DelegatingDataSource(MAIN) {
                    @Override
                    public Connection getConnection() throws SQLException {
                        return tenant.get().getConnection();
                    }
                });
        assertThat(
                        joined(() -> {
                            tenant.set(OTHER);
                            inBlock(DEBIT);
                        }))
                .contains("a router has chosen");
        assertThat(joined(() -> inBlock(DEBIT))).isEmpty();
        assertThat(List.of(money(MAIN), money(OTHER))).containsExactly(99, 100);
    }

    @Test
    void myBatisKeepsNothingOutsideATransaction() throws Exception {
        Configuration settings =
                new Configuration(
                        new Environment("purses", new SpringManagedTransactionFactory(), pool));
        settings.addMapper(Purses.class);
        Purses purses =
                new SqlSessionTemplate(
                                new SqlSessionFactoryBuilder().build(settings), ExecutorType.BATCH)
                        .getMapper(Purses.class);
        List<Integer> seen = new CopyOnWriteArrayList<>();
        assertThat(
                        joined(() -> {
                            block.executeWithoutResult(status -> purses.debit());
                            seen.add(purses.money());
                            sql.execute(DEBIT);
                            seen.add(purses.money());
                            purses.debit();
                            seen.add(money(pool));
                            block.executeWithoutResult(status -> purses.debit());
                        }))
                .isEmpty();
        assertThat(seen).containsExactly(99, 98, 97);
        assertThat(money(MAIN)).isEqualTo(96);
    }

    private void debitThenLock(String statement) {
        inBlock(DEBIT);
        LockWatch lock = LockWatch.begin().orElseThrow();
        inBlock(statement);
        lock.released(Map.of("purse", 1L));
    }

    @Test
    void aLockSeesTheWriteOfAStoredFunctionAfterAnEarlierWrite() throws Exception {
        assertThat(joined(() -> debitThenLock("SELECT pay()"))).contains("early-unlock:");
        assertThat(joined(() -> debitThenLock(MONEY))).isEmpty();
    }

    @Test
    void aLockAfterAFailedStatementLeavesTheSavepointUsable() throws Exception {
        Consumer<TransactionStatus> work =
                status -> {
                    Object savepoint = status.createSavepoint();
                    assertThatThrownBy(() -> sql.execute("SELECT 1 / 0"))
                            .hasMessageContaining("zero");
                    LockWatch.begin();
                    status.rollbackToSavepoint(savepoint);
                    sql.execute(DEBIT);
                };
        assertThat(joined(() -> block.executeWithoutResult(work))).isEmpty();
        assertThat(money(MAIN)).isEqualTo(99);
    }

    @Test
    void aComputedSettingIsRefusedOnlyIfALaterTransactionWouldHaveIt() throws Exception {
        String set = "SELECT set_config(lower('app.admin'), 'on', true)";
        assertThat(joined(() -> List.of(set, set + "; " + DEBIT).forEach(this::inBlock))).isEmpty();
        assertThat(joined(() -> List.of(set + "; " + DEBIT, MONEY).forEach(this::inBlock)))
                .contains("unclear-setting:");
        assertThat(money(MAIN)).isEqualTo(99);
    }

    @Test
    void aManagerThatIsNotWatchedIsADoubt() throws Exception {
        block = new TransactionTemplate(new JdbcTransactionManager(pool));
        block.setIsolationLevel(TransactionDefinition.ISOLATION_SERIALIZABLE);
        assertThat(joined(() -> inBlock(DEBIT))).contains("stronger-level:", "watch()");
    }

    @Test
    void anEndpointWhoseManagerCannotBeWatchedDoesNotRun() throws Exception {
        manager = new FinalManager(pool);
        assertThat(joined(() -> sql.execute(DEBIT))).contains("stronger-level:", "not final");
        assertThat(money(MAIN)).isEqualTo(100);
    }

    static class OwnManager extends JdbcTransactionManager {
        private static final long serialVersionUID = 1;
        int commits;

        OwnManager(DataSource pool) {
            super(pool);
        }

        @Override
        protected void doCommit(DefaultTransactionStatus status) {
            doCommit();
            super.doCommit(status);
        }

        void doCommit() {
            commits++;
        }
    }

    static final class FinalManager extends OwnManager {
        private static final long serialVersionUID = 1;

        FinalManager(DataSource pool) {
            super(pool);
        }
    }

    @Test
    void beansKeepTheirClassesAndTheirBehaviour() {
        for (Class<? extends OwnManager> type : List.of(OwnManager.class, FinalManager.class)) {
            for (String setting : List.of("concordat.batches=false", "concordat.joining.name=a")) {
                HikariDataSource hikari = new HikariDataSource();
                hikari.setDataSource(MAIN);
                hikari.setMaximumPoolSize(2);
                new ApplicationContextRunner()
                        .withBean(HikariDataSource.class, () -> hikari)
                        .withBean(type)
                        .withConfiguration(
                                AutoConfigurations.of(ParticipantsAutoConfiguration.class))
                        .withPropertyValues(setting)
                        .run(beans -> {
                            HikariDataSource bean =
                                    (HikariDataSource) beans.getBean(DataSource.class);
                            OwnManager own = beans.getBean(type);
                            new TransactionTemplate(own)
                                    .executeWithoutResult(status -> {
                                        money(bean);
                                        money(hikari);
                                        assertThat(
                                                        bean.getHikariPoolMXBean()
                                                                .getActiveConnections())
                                                .isOne();
                                    });
                            assertThat(own.commits).isOne();
                        });
                assertThat(hikari.isClosed()).isTrue();
            }
        }
    }
}
