package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NESTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRED;

import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;
import com.zaxxer.hikari.metrics.IMetricsTracker;

import concordat.Joining;
import concordat.JoiningDataSource;
import concordat.OutgoingCall;
import concordat.Participants;
import concordat.Rehearsal;
import concordat.TransactionContext;
import concordat.http.JdkRoutes;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.cache.transaction.TransactionAwareCacheManagerProxy;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

import store.Databases;
import store.NeedsDatabase;
import store.NeedsNode;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;

/** Filters, caches, callbacks and background tasks, beyond the comparing suite. */
@NeedsDatabase
@NeedsNode
class SurroundingsTest extends PurseApplication {
    private CompletableFuture<Void> task;
    private final Semaphore gate = new Semaphore(0);
    private volatile Thread taskThread;

    @EnableCaching
    static class Caching {}

    static class Cached {
        @Cacheable(cacheNames = "money", key = "0", sync = true)
        public int get(IntSupplier loader) {
            return loader.getAsInt();
        }

        @Cacheable(cacheNames = "money", key = "1")
        public int other(int money) {
            return money;
        }

        @CachePut(cacheNames = "money", key = "0")
        public int put(int money) {
            return money;
        }

        @CacheEvict(cacheNames = "money", key = "0")
        public void evict() {}
    }

    private ApplicationContextRunner service() throws IOException {
        return application()
                .withBean(SimpleAsyncTaskExecutor.class, () -> new SimpleAsyncTaskExecutor())
                .withUserConfiguration(Caching.class, Cached.class)
                .withBean(
                        CacheManager.class,
                        () ->
                                new TransactionAwareCacheManagerProxy(
                                        new ConcurrentMapCacheManager()))
                .withPropertyValues(
                        "concordat.instance-url=" + Peer.URL,
                        "concordat.secret-file=" + Cluster.secretFile(id));
    }

    private int cached() {
        return beans.getBean(Cached.class).get(this::money);
    }

    private void debitThroughCache() {
        sql.update("UPDATE purse SET money = ? WHERE id = ?", cached() - 1, id);
        beans.getBean(Cached.class).evict();
    }

    /** The task waits at a gate, because a slow handler would otherwise seem to wait for it. */
    private void start(Runnable code) {
        Runnable gated =
                () -> {
                    gate.acquireUninterruptibly();
                    taskThread = Thread.currentThread();
                    code.run();
                };
        task = CompletableFuture.runAsync(gated, beans.getBean(SimpleAsyncTaskExecutor.class));
    }

    private void finishTask() {
        gate.release();
        task.orTimeout(1, TimeUnit.MINUTES).join();
    }

    private void runTaskUntilItWaits() {
        gate.release();
        await().atMost(Duration.ofMinutes(1))
                .until(() ->
                        taskThread != null
                                && Arrays.toString(taskThread.getStackTrace())
                                        .contains("PendingOutcome.await"));
    }

    private HikariDataSource hikari() {
        return (HikariDataSource) sql.getDataSource();
    }

    private static void callListedService() {
        assertThat(OutgoingCall.begin("POST", URI.create(Peer.URL))).isEmpty();
    }

    @Test
    void aFilterLoadsAnEntityWithoutASecondConnection() throws IOException {
        Runnable load = () -> heard.add(entity().money);
        Thread own = Thread.currentThread();
        IMetricsTracker tracker =
                new IMetricsTracker() {
                    @Override
                    public void recordConnectionAcquiredNanos(long nanos) {
                        if (Thread.currentThread() == own) {
                            heard.add("connection");
                        }
                    }
                };
        run(
                withJpa(service()),
                () -> {
                    request(this::debit);
                    hikari().setMetricsTrackerFactory((name, statistics) -> tracker);
                    assertThat(request(() -> transact(PROPAGATION_REQUIRED, load), this::debit))
                            .isEmpty();
                    assertThat(heard).containsExactly(99);
                    rehearsal.commit(xid);
                    assertThat(money()).isEqualTo(98);
                    assertThat(heard).contains("connection");
                });
    }

    @Test
    void atRepeatableReadAFilterReadsOnlyInAnOutsideBlock() throws IOException {
        run(
                service(),
                () -> {
                    var template =
                            new TransactionTemplate(
                                    beans.getBean(PlatformTransactionManager.class));
                    template.setIsolationLevel(TransactionTemplate.ISOLATION_REPEATABLE_READ);
                    request(() -> template.executeWithoutResult(status -> debit()));
                    Runnable outside = () -> heard.add(TransactionContext.callOutside(this::money));
                    assertThat(request(outside, () -> {})).isEmpty();
                    Runnable catching =
                            () ->
                                    assertThatThrownBy(this::money)
                                            .hasMessageContaining("unseen-write:");
                    assertThat(request(catching, () -> heard.add("handler"))).isNotEmpty();
                    assertThat(heard).containsExactly(100);
                    assertThat(money()).isEqualTo(100);
                    assertThat(beans.getBean(Participants.class).metrics())
                            .contains("kind=\"unseen-write\"} 1");
                });
    }

    @Test
    void aFilterCannotReadAfterItsOwnWrite() throws IOException {
        Runnable filter =
                () ->
                        transact(
                                PROPAGATION_REQUIRED,
                                () -> {
                                    audit();
                                    money();
                                });
        run(
                service(),
                () -> {
                    request(this::debit);
                    assertThatThrownBy(() -> request(filter, this::debit))
                            .hasMessageContaining("unseen-write:");
                });
    }

    @Test
    void aCacheThatIsTheOnlyStoreKeepsItsLastCommittedValue() throws IOException {
        Executable test =
                () -> {
                    Cached cache = beans.getBean(Cached.class);
                    request(() -> cache.put(1));
                    rehearsal.commit(xid);
                    assertThatThrownBy(() -> call(failingAfter(() -> cache.put(2))))
                            .hasMessage("no");
                    begin();
                    request(() -> {
                        debit();
                        cache.put(3);
                    });
                    assertThat(cached()).isEqualTo(1);
                    rehearsal.commit(xid);
                    assertThat(cached()).isEqualTo(3);
                };
        run(service(), test);
        run(
                application()
                        .withUserConfiguration(Caching.class, Cached.class)
                        .withBean(CacheManager.class, () -> new ConcurrentMapCacheManager()),
                test);
    }

    @Test
    void aTransactionAwareCacheDropsTheUpdateOfANestedRollback() throws IOException {
        Runnable update = failingAfter(() -> beans.getBean(Cached.class).put(1));
        run(
                service(),
                () -> {
                    request(() -> {
                        debit();
                        assertThatThrownBy(() -> transact(PROPAGATION_NESTED, update))
                                .hasMessage("no");
                    });
                    rehearsal.commit(xid);
                    assertThat(cached()).isEqualTo(99);
                });
    }

    @Test
    void aFilterReadsAndThenWritesInWithConnection() throws IOException {
        Joining.Work<Void, RuntimeException> work =
                connection -> {
                    heard.add(money());
                    audit();
                    return null;
                };
        Runnable filter =
                () ->
                        assertThatCode(() -> beans.getBean(Joining.class).withConnection(work))
                                .doesNotThrowAnyException();
        run(
                service(),
                () -> {
                    request(this::debit);
                    assertThat(request(filter, this::debit)).isEmpty();
                    rehearsal.abort(xid);
                    assertThat(heard).containsExactly(99);
                    assertThat(List.of(money(), audits())).containsExactly(100, 1);
                });
    }

    @Test
    void aFilterThatFailsLeavesThePartIntact() throws IOException {
        run(
                service(),
                () -> {
                    request(this::debit);
                    assertThatThrownBy(() ->
                                    request(
                                            () -> sql.execute("SELECT missing FROM purse"),
                                            this::debit))
                            .hasMessageContaining("missing");
                    assertThat(request(this::debit)).isEmpty();
                    rehearsal.commit(xid);
                    assertThat(money()).isEqualTo(98);
                });
    }

    @Test
    void aFiltersWriteInAStoredFunctionSurvivesAnAbort() throws IOException {
        String insert = "INSERT INTO purse VALUES ('" + id + "-0', 0)";
        String body =
                url().startsWith("jdbc:mysql")
                        ? "BEGIN " + insert + "; RETURN 1; END"
                        : "LANGUAGE sql AS $$ " + insert + " RETURNING 1 $$";
        run(
                service(),
                () -> {
                    sql.execute("CREATE FUNCTION audit() RETURNS int " + body);
                    request(this::debit);
                    assertThat(request(() -> sql.execute("SELECT audit()"), this::debit)).isEmpty();
                    rehearsal.abort(xid);
                    assertThat(List.of(money(), audits())).containsExactly(100, 1);
                });
    }

    @Test
    void aTransactionAwareCacheHidesNoWriteAndShowsNoUncommittedOne() throws IOException {
        run(
                service(),
                () -> {
                    for (int i = 0; i < 3; i++) {
                        assertThat(request(() -> heard.add(cached()), this::debitThroughCache))
                                .isEmpty();
                        assertThat(cached()).isEqualTo(100);
                    }
                    rehearsal.commit(xid);
                    assertThat(heard).containsExactly(100, 99, 98);
                    assertThat(cached()).isEqualTo(97);
                    assertThatThrownBy(() ->
                                    call(failingAfter(() -> beans.getBean(Cached.class).put(1))))
                            .hasMessage("no");
                    assertThat(cached()).isEqualTo(97);
                    call(() -> {
                        beans.getBean(Cached.class).put(96);
                        debit();
                    });
                    assertThat(cached()).isEqualTo(96);
                });
    }

    @Test
    void aCallersCallbacksRunOnItsThreadAndOutsideTheTransaction() {
        Runnable work =
                () -> {
                    debit();
                    afterCompletion(outcome -> {
                        callListedService();
                        audit();
                        heard.add(outcome);
                        heard.add(Thread.currentThread());
                    });
                };
        run(
                application(),
                () -> {
                    call(work);
                    assertThatThrownBy(() -> call(failingAfter(work))).hasMessage("no");
                    assertThat(heard)
                            .containsExactly(
                                    "commit",
                                    Thread.currentThread(),
                                    "abort",
                                    Thread.currentThread());
                    assertThat(List.of(money(), audits())).containsExactly(99, 2);
                });
    }

    @Test
    void aCallerRunsItsCallbacksWhenAnotherReplicaGetsTheDecision() throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        Path secret = Cluster.secretFile(id);
        Runnable work =
                () -> {
                    debit();
                    afterCompletion(outcome -> heard.add(Thread.currentThread()));
                };
        try (Participants other =
                Participants.builder(new JoiningDataSource(new DriverManagerDataSource(url())))
                        .coordinators(Cluster.NODE.url())
                        .url("http://127.0.0.1:" + server.getAddress().getPort())
                        .secretFile(secret)
                        .grace(Duration.ofHours(1))
                        .build()) {
            other.joining(id);
            server.createContext("/v1/branches/", new JdkRoutes(other));
            server.start();
            other.start();
            await().atMost(Duration.ofMinutes(1)).until(() -> other.problem().isEmpty());
            run(
                    application()
                            .withPropertyValues(
                                    "concordat.coordinators=" + Cluster.NODE.url(),
                                    "concordat.secret-file=" + secret),
                    () -> {
                        rehearsal.close();
                        // On a busy machine the node may answer before the branch has ended.
                        await().atMost(Duration.ofMinutes(1))
                                .pollInSameThread()
                                .untilAsserted(() -> {
                                    call(work);
                                    assertThat(heard).contains(Thread.currentThread());
                                });
                    });
        } finally {
            server.stop(0);
        }
    }

    @Test
    void aNestedTransactionThatRollsBackTellsItsCallbacks() {
        Runnable work =
                () -> {
                    debit();
                    afterCompletion(heard::add);
                };
        run(
                application(),
                () -> {
                    request(() -> {
                        transact(PROPAGATION_REQUIRED, work);
                        assertThatThrownBy(() -> transact(PROPAGATION_NESTED, failingAfter(work)))
                                .hasMessage("no");
                    });
                    rehearsal.commit(xid);
                    assertThat(heard).containsExactly("abort", "commit");
                    assertThat(money()).isEqualTo(99);
                });
    }

    @Test
    void aCommitBringsNoValueBackThatTheManagerHasEvicted() throws IOException {
        Runnable order =
                () -> {
                    heard.add(cached());
                    debit();
                    beans.getBean(CacheManager.class).getCache("money").evictIfPresent(0);
                };
        run(
                service(),
                () -> {
                    call(order);
                    call(order);
                    assertThat(heard).containsExactly(100, 99);
                });
    }

    @Test
    void aMissIsNotStoredAfterAnAbort() throws IOException {
        run(
                service(),
                () -> {
                    Cached cache = beans.getBean(Cached.class);
                    request(() -> {
                        cache.other(cache.get(() -> 7));
                        debit();
                    });
                    rehearsal.abort(xid);
                    assertThat(List.of(cache.get(() -> 1), cache.other(1))).containsExactly(1, 1);
                });
    }

    @Test
    void aBranchHitsTheCacheButStoresNothing() throws IOException {
        run(
                service(),
                () -> {
                    Cached cache = beans.getBean(Cached.class);
                    call(() -> heard.add(cache.get(() -> 1) + cache.other(1)));
                    heard.add(cache.get(() -> 2) + cache.other(2));
                    call(() -> heard.add(cache.get(() -> 3) + cache.other(3)));
                    assertThat(heard).containsExactly(2, 4, 4);
                });
    }

    @Test
    void aTaskMissesOnlyWhatItsTransactionHasEvicted() throws IOException {
        run(
                service(),
                () -> {
                    Cached cache = beans.getBean(Cached.class);
                    request(this::debitThroughCache);
                    assertThat(List.of(cached(), cache.other(1))).containsExactly(100, 1);
                    request(() ->
                            start(() -> heard.addAll(List.of(cache.get(() -> 2), cache.other(2)))));
                    finishTask();
                    rehearsal.commit(xid);
                    assertThat(heard).containsExactly(2, 1);
                });
    }

    private void debitAndStart(Runnable code) throws Exception {
        Runnable handler =
                () -> {
                    debit();
                    start(code);
                };
        assertThat(request(handler)).isEmpty();
    }

    @Test
    void aTaskWaitsWithoutAConnectionAndKeepsTheHandlersChange() throws IOException {
        Runnable change =
                () -> sql.update("UPDATE purse SET money = ? WHERE id = ?", money() - 10, id);
        run(
                service(),
                () -> {
                    debitAndStart(() -> transact(PROPAGATION_REQUIRED, change));
                    runTaskUntilItWaits();
                    var pool = hikari().getHikariPoolMXBean();
                    await().atMost(Duration.ofMinutes(1))
                            .until(() -> pool.getActiveConnections() == 1);
                    rehearsal.commit(xid);
                    task.join();
                    assertThat(money()).isEqualTo(89);
                });
    }

    private Rehearsal.Branch prepare(Runnable handler) {
        Participants service = beans.getBean(Participants.class);
        service.on(
                "handler",
                Object.class,
                (connection, none) -> {
                    handler.run();
                    return null;
                });
        return new Rehearsal(service).prepare("handler", 1);
    }

    @Test
    void aParticipantsTaskKeepsTheHandlersChange() throws IOException {
        Runnable change =
                () -> sql.update("UPDATE purse SET money = ? WHERE id = ?", money() - 10, id);
        run(
                service(),
                () -> {
                    Rehearsal.Branch branch =
                            prepare(() -> {
                                start(() -> heard.add(money()));
                                money();
                                finishTask();
                                debit();
                                taskThread = null;
                                start(change);
                            });
                    runTaskUntilItWaits();
                    branch.commit();
                    task.join();
                    assertThat(heard).containsExactly(100);
                    assertThat(money()).isEqualTo(89);
                });
    }

    @Test
    void aReadOnlyTransactionMayFollowAChangeOfAnEntity() throws IOException {
        run(
                withJpa(service()),
                () -> {
                    var reading =
                            new TransactionTemplate(
                                    beans.getBean(PlatformTransactionManager.class));
                    reading.setReadOnly(true);
                    Runnable work =
                            () -> {
                                entity().money--;
                                reading.executeWithoutResult(status -> entity());
                            };
                    prepare(work).commit();
                    call(work);
                    assertThat(money()).isEqualTo(98);
                });
    }

    @Test
    void aTaskReadsAnotherDatabaseBeforeTheDecision() throws IOException {
        var other = new JdbcTemplate(new JoiningDataSource(Databases.empty()));
        run(
                service(),
                () -> {
                    debitAndStart(() -> heard.add(other.queryForObject("SELECT 1", int.class)));
                    finishTask();
                    rehearsal.commit(xid);
                    assertThat(heard).containsExactly(1);
                });
    }

    @Test
    void aFurtherRequestCannotWaitForATask() throws IOException {
        Runnable handler =
                () ->
                        assertThatThrownBy(this::finishTask)
                                .hasMessageContaining("waits for the outcome");
        run(
                service(),
                () -> {
                    debitAndStart(() -> heard.add(money()));
                    assertThat(request(handler)).contains("unseen-write:");
                    assertThat(heard).isEmpty();
                    begin();
                    debitAndStart(this::audit);
                    assertThat(request(handler)).contains("bypass:", "request's thread");
                    assertThat(List.of(money(), audits())).containsExactly(100, 0);
                });
    }

    @Test
    void aTaskFollowsTheOutcomeEvenIfItsHandlerHasNotWritten() throws IOException {
        run(
                service(),
                () -> {
                    request(() -> start(this::debit));
                    runTaskUntilItWaits();
                    rehearsal.abort(xid);
                    assertThatThrownBy(task::join).hasStackTraceContaining("has aborted");
                    begin();
                    request(() -> start(this::debit));
                    runTaskUntilItWaits();
                    rehearsal.commit(xid);
                    task.join();
                    assertThat(money()).isEqualTo(99);
                });
    }

    @Test
    void aTaskAsksTheNodeForTheOutcome() throws IOException {
        run(
                service().withPropertyValues("concordat.coordinators=" + Cluster.NODE.url()),
                () -> {
                    rehearsal.close();
                    call(() -> start(this::debit));
                    finishTask();
                    assertThat(money()).isEqualTo(99);
                });
    }

    @Test
    void aTaskOfARequestWithoutATransactionCallsAsUsual() throws IOException {
        run(
                service(),
                () -> {
                    xid = null;
                    request(() -> start(SurroundingsTest::callListedService));
                    assertThatCode(this::finishTask).doesNotThrowAnyException();
                });
    }
}
