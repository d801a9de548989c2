package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.alibaba.druid.pool.DruidDataSource;
import com.alibaba.druid.wall.WallFilter;
import com.baomidou.dynamic.datasource.DynamicRoutingDataSource;
import com.baomidou.dynamic.datasource.ds.ItemDataSource;
import com.baomidou.dynamic.datasource.toolkit.DynamicDataSourceContextHolder;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;

import concordat.Aborted;
import concordat.Callees;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.Participants;
import concordat.TransactionContext;
import concordat.http.JdkRoutes;
import concordat.http.JoiningHandler;
import concordat.http.JoiningHttpClient;
import concordat.spring.JoiningAutoConfiguration;
import concordat.spring.ParticipantsAutoConfiguration;

import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

import store.Databases;
import store.NeedsDatabase;
import store.NeedsNode;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.http.HttpClient;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.function.Consumer;

import javax.sql.DataSource;

/** Spring Boot with several databases, and the connections that joined work takes. */
@SuppressWarnings("try") // a rehearsal works by being open
@NeedsDatabase
@NeedsNode
class DatabasesTest {
    private static final List<String> KEYS = List.of("master", "archive", "undeclared");
    private static final List<String> ON_POSTGRES = new ArrayList<>();

    private final String id = UUID.randomUUID().toString().substring(0, 8);
    private final List<String> heard = new CopyOnWriteArrayList<>();
    private final List<AutoCloseable> running = new ArrayList<>();
    private List<String> urls;
    private ApplicationContext beans;

    static class Router extends AbstractRoutingDataSource {
        @Override
        protected Object determineCurrentLookupKey() {
            return DynamicDataSourceContextHolder.peek();
        }
    }

    /** Returns a database with purses for each key. */
    List<String> urls() {
        while (ON_POSTGRES.size() < KEYS.size()) {
            var database = Cluster.withPurses(Databases.empty());
            ON_POSTGRES.add(
                    database.getUrl()
                            + (database.getUrl().contains("?") ? "&" : "?")
                            + "user="
                            + database.getUser());
        }
        return ON_POSTGRES;
    }

    @BeforeEach
    void open() {
        urls = urls();
        urls.forEach(url -> Cluster.reset(new DriverManagerDataSource(url), id));
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable one : running) {
            one.close();
        }
    }

    private List<Integer> money() {
        return urls.stream()
                .map(url -> Cluster.money(new DriverManagerDataSource(url), id))
                .toList();
    }

    private HikariDataSource hikari(int number) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(urls.get(number));
        pool.setMinimumIdle(0);
        pool.setTransactionIsolation("TRANSACTION_READ_COMMITTED");
        running.add(pool);
        return pool;
    }

    private DruidDataSource druid(int number) {
        DruidDataSource pool = new DruidDataSource();
        pool.setUrl(urls.get(number));
        pool.setProxyFilters(List.of(new WallFilter()));
        pool.setDefaultTransactionIsolation(TransactionDefinition.ISOLATION_READ_COMMITTED);
        running.add(pool);
        return pool;
    }

    private DynamicRoutingDataSource dynamic() {
        DynamicRoutingDataSource router = new DynamicRoutingDataSource(List.of());
        for (String key : KEYS) {
            DataSource pool = druid(KEYS.indexOf(key));
            router.addDataSource(key, new ItemDataSource(key, pool, pool, false, false, null));
        }
        return router;
    }

    private ApplicationContextRunner application(String... declared) {
        return new ApplicationContextRunner()
                .withConfiguration(
                        AutoConfigurations.of(
                                DataSourceTransactionManagerAutoConfiguration.class,
                                ParticipantsAutoConfiguration.class,
                                JoiningAutoConfiguration.class))
                .withPropertyValues(
                        "concordat.coordinators=" + Cluster.NODE.url(),
                        "concordat.grace=1h",
                        "concordat.joining.name=bank-" + id)
                .withPropertyValues(
                        List.of(declared).stream()
                                .map(key -> "concordat.joining.databases." + key + "=archive-" + id)
                                .toArray(String[]::new));
    }

    /** `@DS` does this around a method. */
    private static void on(String key, Runnable method) {
        DynamicDataSourceContextHolder.push(key);
        try {
            method.run();
        } finally {
            DynamicDataSourceContextHolder.poll();
        }
    }

    private void debit() {
        debit(beans.getBean(DataSource.class));
    }

    private void debit(DataSource pool) {
        new JdbcTemplate(pool).update("UPDATE purse SET money = money - 1 WHERE id = ?", id);
    }

    private void transact(int propagation, Runnable method) {
        transact(beans.getBean(PlatformTransactionManager.class), propagation, method);
    }

    private void transact(PlatformTransactionManager manager, int propagation, Runnable method) {
        TransactionTemplate template = new TransactionTemplate(manager);
        template.setPropagationBehavior(propagation);
        template.executeWithoutResult(status -> method.run());
    }

    private void listen() {
        TransactionSynchronizationManager.registerSynchronization(
                new TransactionSynchronization() {
                    @Override
                    public void afterCompletion(int status) {
                        heard.add(status == STATUS_COMMITTED ? "commit" : "abort");
                    }
                });
    }

    private void rehearse(Runnable work) {
        Joining joining = beans.getBean(Joining.class);
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
            joining.transaction(
                    "work",
                    connection -> {
                        work.run();
                        return null;
                    });
        }
    }

    /** The work debits the first database once, and the second twice. It listens once. */
    private void assertAtomic(Runnable work) {
        assertThatThrownBy(() ->
                        rehearse(() -> {
                            work.run();
                            assertThat(heard).isEmpty();
                            throw new IllegalStateException("no");
                        }))
                .hasMessage("no");
        assertThat(money()).containsExactly(100, 100, 100);
        rehearse(work);
        assertThat(money()).containsExactly(99, 98, 100);
        assertThat(heard).containsExactly("abort", "commit");
    }

    private void switchInATransaction(Runnable debit) {
        transact(
                TransactionDefinition.PROPAGATION_REQUIRED,
                () -> {
                    debit.run();
                    on(
                            "archive",
                            () ->
                                    transact(
                                            TransactionDefinition.PROPAGATION_REQUIRES_NEW,
                                            () -> {
                                                debit.run();
                                                listen();
                                            }));
                });
    }

    @Test
    void dynamicDatasourceJoinsEachDeclaredDatabase() {
        application("archive")
                .withBean(DynamicRoutingDataSource.class, this::dynamic)
                .run(context -> {
                    beans = context;
                    assertAtomic(() -> {
                        switchInATransaction(this::debit);
                        on("archive", this::debit);
                    });
                    assertThatThrownBy(() -> rehearse(() -> on("undeclared", this::debit)))
                            .isInstanceOf(Aborted.class)
                            .hasMessageContaining("concordat.joining.databases");
                    assertThatThrownBy(() ->
                                    rehearse(() ->
                                            on(
                                                    "archive",
                                                    () ->
                                                            new TransactionTemplate(
                                                                            beans.getBean(
                                                                                    PlatformTransactionManager
                                                                                            .class))
                                                                    .executeWithoutResult(
                                                                            status -> {
                                                                                debit();
                                                                                status
                                                                                        .setRollbackOnly();
                                                                            }))))
                            .hasMessageContaining("rolled back");
                    assertThat(money()).containsExactly(99, 98, 100);

                    // On the same database, REQUIRES_NEW needs an outside block.
                    Runnable apart =
                            () ->
                                    transact(
                                            TransactionDefinition.PROPAGATION_REQUIRES_NEW,
                                            this::debit);
                    Runnable inArchive =
                            () -> transact(TransactionDefinition.PROPAGATION_REQUIRED, apart);
                    for (Runnable work : List.of(apart, () -> on("archive", inArchive))) {
                        assertThatThrownBy(() -> rehearse(work)).hasStackTraceContaining("bypass:");
                    }
                    Runnable outside = () -> TransactionContext.runOutside(apart::run);
                    assertThatThrownBy(() ->
                                    rehearse(
                                            PurseApplication.failingAfter(
                                                    () -> on("archive", outside))))
                            .hasMessage("no");
                    assertThat(money()).containsExactly(99, 97, 100);
                });
    }

    @Test
    void eachDatabaseBehindARouterHasItsOwnEntities() {
        Router router = new Router();
        router.setTargetDataSources(Map.of("archive", hikari(1)));
        router.setDefaultTargetDataSource(hikari(0));
        application("archive")
                .withConfiguration(AutoConfigurations.of(HibernateJpaAutoConfiguration.class))
                .withBean(Router.class, () -> router)
                .withBean(
                        PersistenceManagedTypes.class,
                        () -> PersistenceManagedTypes.of(Tenants.Purse.class.getName()))
                .run(context -> {
                    beans = context;
                    EntityManager entities =
                            SharedEntityManagerCreator.createSharedEntityManager(
                                    beans.getBean(EntityManagerFactory.class));
                    Runnable debit = () -> entities.find(Tenants.Purse.class, id).money--;
                    assertAtomic(() -> {
                        switchInATransaction(debit);
                        on(
                                "archive",
                                () -> transact(TransactionDefinition.PROPAGATION_REQUIRED, debit));
                    });
                });
    }

    @Test
    void twoBeansJoinWithTheirOwnManagers() {
        HikariDataSource main = hikari(0);
        DruidDataSource archive = druid(1);
        var two =
                application()
                        .withBean(
                                "main", DataSource.class, () -> main, bean -> bean.setPrimary(true))
                        .withBean("archive", DataSource.class, () -> archive)
                        .withInitializer(context -> {
                            var registry = (GenericApplicationContext) context;
                            registry.registerBean(
                                    "first",
                                    JdbcTransactionManager.class,
                                    () ->
                                            new JdbcTransactionManager(
                                                    context.getBean("main", DataSource.class)),
                                    bean -> bean.setPrimary(true));
                            registry.registerBean(
                                    "second",
                                    JdbcTransactionManager.class,
                                    () ->
                                            new JdbcTransactionManager(
                                                    context.getBean("archive", DataSource.class)));
                        });
        two.withPropertyValues("concordat.joining.databases.archive=archive-" + id)
                .run(context -> {
                    beans = context;
                    DataSource second = beans.getBean("archive", DataSource.class);
                    assertAtomic(() ->
                            transact(
                                    TransactionDefinition.PROPAGATION_REQUIRED,
                                    () -> {
                                        debit();
                                        debit(second);
                                        transact(
                                                beans.getBean(
                                                        "second", PlatformTransactionManager.class),
                                                TransactionDefinition.PROPAGATION_REQUIRED,
                                                () -> {
                                                    debit(second);
                                                    listen();
                                                });
                                    }));
                });
    }

    @Test
    void aWrongKeyStopsTheStart() {
        var routed = Map.of("archiv", "[archive, ", "master", "each database needs its own");
        routed.forEach((key, text) ->
                application(key)
                        .withBean(DynamicRoutingDataSource.class, this::dynamic)
                        .run(context ->
                                assertThat(context).getFailure().hasStackTraceContaining(text)));
    }

    /** Runs a replica whose endpoint debits the database in its path. */
    private void serve(String url, Consumer<String> test) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        running.add(() -> server.stop(0));
        String own = "http://127.0.0.1:" + server.getAddress().getPort();
        application("archive")
                .withBean(DynamicRoutingDataSource.class, this::dynamic)
                .withPropertyValues(
                        "concordat.instance-url=" + own,
                        "concordat.url=" + (url == null ? own : url),
                        "concordat.secret-file="
                                + Cluster.secretFile("bank-" + id, "archive-" + id))
                .run(context -> {
                    Participants service = context.getBean(Participants.class);
                    server.setExecutor(Executors.newCachedThreadPool());
                    server.createContext("/v1/branches/", new JdkRoutes(service));
                    server.createContext(
                            "/",
                            new JoiningHandler(
                                    context.getBean(Joining.class).endpoints("/*"),
                                    exchange -> {
                                        on(
                                                exchange.getRequestURI().getPath().substring(1),
                                                () ->
                                                        transact(
                                                                context.getBean(
                                                                        PlatformTransactionManager
                                                                                .class),
                                                                TransactionDefinition
                                                                        .PROPAGATION_REQUIRED,
                                                                () -> {
                                                                    debit(
                                                                            context.getBean(
                                                                                    DataSource
                                                                                            .class));
                                                                    listen();
                                                                }));
                                        exchange.sendResponseHeaders(204, -1);
                                    }));
                    server.start();
                    await().atMost(Duration.ofMinutes(1)).until(() -> service.problem().isEmpty());
                    test.accept(own);
                });
    }

    @Test
    void aFurtherRequestContinuesEachDatabaseThroughAnotherReplica() throws IOException {
        HttpClient http = new JoiningHttpClient(Peer.HTTP, Callees.of("127.0.0.1"));
        serve(
                null,
                owner ->
                        assertThatCode(() ->
                                        serve(
                                                owner,
                                                other -> {
                                                    String xid =
                                                            Cluster.NODE
                                                                    .client()
                                                                    .joining("shop")
                                                                    .transaction(
                                                                            "calls",
                                                                            none -> {
                                                                                for (String url :
                                                                                        List.of(
                                                                                                owner
                                                                                                        + "/archive",
                                                                                                other
                                                                                                        + "/archive",
                                                                                                other
                                                                                                        + "/master",
                                                                                                other
                                                                                                        + "/archive",
                                                                                                owner
                                                                                                        + "/master")) {
                                                                                    http.sendAsync(
                                                                                                    Peer
                                                                                                            .request(
                                                                                                                    "POST",
                                                                                                                    url)
                                                                                                            .build(),
                                                                                                    BodyHandlers
                                                                                                            .discarding())
                                                                                            .join();
                                                                                }
                                                                                assertThat(heard)
                                                                                        .isEmpty();
                                                                                return TransactionContext
                                                                                        .xid()
                                                                                        .orElseThrow();
                                                                            });
                                                    assertThat(money())
                                                            .as(xid)
                                                            .containsExactly(98, 97, 100);
                                                    await().atMost(Duration.ofMinutes(1))
                                                            .until(() ->
                                                                    heard.equals(
                                                                            Collections.nCopies(
                                                                                    5, "commit")));
                                                }))
                                .doesNotThrowAnyException());
    }

    /** Runs callers inside each other, so that all are running at once. */
    private void nest(int depth, Runnable each) {
        beans.getBean(Joining.class)
                .transaction(
                        "nested",
                        connection -> {
                            each.run();
                            if (depth > 1) {
                                CompletableFuture.runAsync(
                                                () -> nest(depth - 1, each),
                                                task -> new Thread(task).start())
                                        .join();
                            }
                            return null;
                        });
    }

    @Test
    void aCallerTakesItsPlaceAndConnectionAtTheFirstStatement() {
        for (DataSource pool : List.of(hikari(0), druid(0))) {
            if (pool instanceof HikariDataSource hikari) {
                hikari.setMaximumPoolSize(14);
            }
            var runner = application().withBean(DataSource.class, () -> pool);
            if (pool instanceof HikariDataSource) {
                runner =
                        runner.withConfiguration(
                                        AutoConfigurations.of(HibernateJpaAutoConfiguration.class))
                                .withBean(
                                        PersistenceManagedTypes.class,
                                        () ->
                                                PersistenceManagedTypes.of(
                                                        Tenants.Purse.class.getName()));
            }
            runner.run(context -> {
                beans = context;
                try (JoiningRehearsal rehearsal =
                        new JoiningRehearsal(beans.getBean(Joining.class))) {
                    nest(20, () -> transact(TransactionDefinition.PROPAGATION_REQUIRED, () -> {}));
                    nest(
                            pool instanceof HikariDataSource ? 12 : 2,
                            () -> Cluster.money(beans.getBean(DataSource.class), id));
                    nest(1, this::debit);
                }
            });
        }
        assertThat(money()).containsExactly(98, 100, 100);
    }
}
