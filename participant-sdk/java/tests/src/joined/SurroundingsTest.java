package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NESTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRED;

import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;

import concordat.OutgoingCall;
import concordat.Participants;
import concordat.http.JdkRoutes;

import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.cache.transaction.TransactionAwareCacheManagerProxy;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

import store.NeedsDatabase;
import store.NeedsNode;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntSupplier;

/** Filters, caches, callbacks and background tasks, beyond the comparing suite. */
@NeedsDatabase
@NeedsNode
class SurroundingsTest extends PurseApplication {
    private CompletableFuture<Void> task;

    @EnableCaching
    static class Caching {}

    static class Cached {
        @Cacheable(cacheNames = "money", key = "0", sync = true)
        public int get(IntSupplier loader) {
            return loader.getAsInt();
        }

        @CachePut(cacheNames = "money", key = "0")
        public int put(int money) {
            return money;
        }

        @CacheEvict(cacheNames = "money", key = "0")
        public void evict() {}
    }

    private ApplicationContextRunner service() throws IOException {
        return application(true)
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

    private void start(Runnable code) {
        task = CompletableFuture.runAsync(code, beans.getBean(SimpleAsyncTaskExecutor.class));
    }

    private static void callListedService() {
        assertThat(OutgoingCall.begin("POST", URI.create(Peer.URL), true)).isEmpty();
    }

    @Test
    void aFilterLoadsAnEntityWithoutASecondConnection() throws IOException {
        Runnable load =
                () -> {
                    heard.add(entity().money);
                    heard.add(
                            ((HikariDataSource) sql.getDataSource())
                                    .getHikariPoolMXBean()
                                    .getActiveConnections());
                };
        run(
                withJpa(service()),
                () -> {
                    request(this::debit);
                    assertThat(request(() -> transact(PROPAGATION_REQUIRED, load), this::debit))
                            .isEmpty();
                    rehearsal.commit(xid);
                    assertThat(heard).containsExactly(99, 1);
                    assertThat(money()).isEqualTo(98);
                });
    }

    @Test
    void aFilterThatFailsLeavesThePartIntact() throws IOException {
        run(
                service(),
                () -> {
                    request(this::debit);
                    assertThatThrownBy(
                                    () ->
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
                    assertThatThrownBy(
                                    () ->
                                            call(
                                                    failingAfter(
                                                            () ->
                                                                    beans.getBean(Cached.class)
                                                                            .put(1))))
                            .hasMessage("no");
                    assertThat(cached()).isEqualTo(97);
                    call(() -> beans.getBean(Cached.class).put(2));
                    assertThat(cached()).isEqualTo(2);
                });
    }

    @Test
    void aCallersCallbacksRunOnItsThreadAndOutsideTheTransaction() {
        Runnable work =
                () -> {
                    debit();
                    afterCompletion(
                            outcome -> {
                                callListedService();
                                audit();
                                heard.add(outcome);
                                heard.add(Thread.currentThread());
                            });
                };
        run(
                application(true),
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
                Participants.builder(new DriverManagerDataSource(url()))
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
                    application(true)
                            .withPropertyValues(
                                    "concordat.coordinators=" + Cluster.NODE.url(),
                                    "concordat.secret-file=" + secret),
                    () -> {
                        rehearsal.close();
                        // On a busy machine the node may answer before the branch has ended.
                        await().atMost(Duration.ofMinutes(1))
                                .pollInSameThread()
                                .untilAsserted(
                                        () -> {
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
                application(true),
                () -> {
                    request(
                            () -> {
                                transact(PROPAGATION_REQUIRED, work);
                                assertThatThrownBy(
                                                () ->
                                                        transact(
                                                                PROPAGATION_NESTED,
                                                                failingAfter(work)))
                                        .hasMessage("no");
                            });
                    rehearsal.commit(xid);
                    assertThat(heard).containsExactly("abort", "commit");
                    assertThat(money()).isEqualTo(99);
                });
    }

    @Test
    void aTaskThatReadsAndWritesKeepsTheHandlersChange() throws IOException {
        Runnable change =
                () -> sql.update("UPDATE purse SET money = ? WHERE id = ?", money() - 10, id);
        run(
                service(),
                () -> {
                    assertThat(
                                    request(
                                            () -> {
                                                debit();
                                                start(() -> transact(PROPAGATION_REQUIRED, change));
                                            }))
                            .isEmpty();
                    rehearsal.commit(xid);
                    task.join();
                    assertThat(money()).isEqualTo(89);
                });
    }

    @Test
    void aTaskFollowsTheOutcomeEvenIfItsHandlerHasNotWritten() throws IOException {
        run(
                service(),
                () -> {
                    request(() -> start(this::debit));
                    rehearsal.abort(xid);
                    assertThatThrownBy(task::join).hasStackTraceContaining("has aborted");
                    begin();
                    request(() -> start(this::debit));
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
                    task.join();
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
                    assertThatCode(task::join).doesNotThrowAnyException();
                });
    }
}
