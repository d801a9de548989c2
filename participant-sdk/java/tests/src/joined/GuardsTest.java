package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import concordat.Aborted;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.TransactionContext;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Part;
import concordat.internal.shared.Scopes;
import concordat.spring.JoiningAutoConfiguration;

import feign.Capability;
import feign.Feign;
import feign.Target;

import io.github.resilience4j.bulkhead.BulkheadConfig;
import io.github.resilience4j.bulkhead.BulkheadRegistry;
import io.github.resilience4j.circuitbreaker.CircuitBreaker;
import io.github.resilience4j.circuitbreaker.CircuitBreakerRegistry;
import io.github.resilience4j.ratelimiter.RateLimiterConfig;
import io.github.resilience4j.ratelimiter.RateLimiterRegistry;
import io.github.resilience4j.timelimiter.TimeLimiterConfig;
import io.github.resilience4j.timelimiter.TimeLimiterRegistry;

import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.cloud.circuitbreaker.resilience4j.Resilience4JCircuitBreakerFactory;
import org.springframework.context.ApplicationContext;
import org.springframework.web.client.RestClient;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The guards of Resilience4j and Spring Cloud neither hide a call nor lose the transaction. */
@SuppressWarnings("try") // a rehearsal works by being open
class GuardsTest {
    private static final String XID = "[0-9a-f]{32}";
    private static final Duration LONG = Duration.ofHours(1);

    private final CircuitBreakerRegistry breakers = CircuitBreakerRegistry.ofDefaults();
    private final CircuitBreaker early = breakers.circuitBreaker("early");
    private final RateLimiterRegistry limiters =
            RateLimiterRegistry.of(
                    RateLimiterConfig.custom()
                            .limitRefreshPeriod(LONG)
                            .timeoutDuration(Duration.ZERO)
                            .build());
    private final BulkheadRegistry bulkheads =
            BulkheadRegistry.of(BulkheadConfig.custom().maxConcurrentCalls(0).build());
    private ApplicationContext beans;

    private void inApplication(Runnable test) {
        var limits =
                TimeLimiterRegistry.of(TimeLimiterConfig.custom().timeoutDuration(LONG).build());
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(JoiningAutoConfiguration.class))
                .withPropertyValues(
                        "concordat.coordinators=" + Peer.URL,
                        "concordat.joining.clients=account," + Peer.URL + "/stock")
                .withBean(CircuitBreakerRegistry.class, () -> breakers)
                .withBean(RateLimiterRegistry.class, () -> limiters)
                .withBean(BulkheadRegistry.class, () -> bulkheads)
                .withBean(RestClient.class, () -> RestClient.create(Peer.URL))
                .withBean(
                        Resilience4JCircuitBreakerFactory.class,
                        () -> new Resilience4JCircuitBreakerFactory(breakers, limits, null))
                .run(context -> {
                    beans = context;
                    test.run();
                });
    }

    private String transact(Supplier<String> work) {
        Joining joining = beans.getBean(Joining.class);
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
            return joining.transaction("purchase", none -> work.get());
        }
    }

    /** Returns the kinds of the doubts that a part counts. */
    private static List<String> doubtsOf(Supplier<String> work) {
        List<String> kinds = new CopyOnWriteArrayList<>();
        var origin = new Part.Origin("purchase", Part.Access.WRITE, null, header -> null);
        Part part = new Part("x", "shop", origin, new Doubts(kinds::add));
        Scopes.Scope outer = Scopes.enter(part);
        try {
            work.get();
        } finally {
            Scopes.enter(outer);
        }
        part.end();
        Throwable failure = catchThrowable(part::checkCalls);
        assertThat(failure == null).isEqualTo(kinds.isEmpty());
        return kinds;
    }

    private String take() {
        return beans.getBean(RestClient.class).post().uri("/stock").retrieve().body(String.class);
    }

    private String count() {
        return beans.getBean(RestClient.class).get().uri("/stock").retrieve().body(String.class);
    }

    private static String fail() {
        throw new IllegalStateException("no instance");
    }

    private static String orFallback(Supplier<String> call) {
        try {
            return call.get();
        } catch (RuntimeException e) {
            return "fallback";
        }
    }

    private String inFactory(String name, Supplier<String> call) {
        return beans.getBean(Resilience4JCircuitBreakerFactory.class)
                .create(name)
                .run(call, thrown -> "fallback");
    }

    private CircuitBreaker open(String name) {
        return in(name, CircuitBreaker::transitionToOpenState);
    }

    private CircuitBreaker in(String name, Consumer<CircuitBreaker> transition) {
        CircuitBreaker breaker = beans.getBean(CircuitBreakerRegistry.class).circuitBreaker(name);
        breaker.reset();
        transition.accept(breaker);
        return breaker;
    }

    private void eachHiddenCall(Consumer<Supplier<String>> check) {
        early.transitionToOpenState();
        limiters.rateLimiter("drained").drainPermissions();
        List<Supplier<String>> calls =
                List.of(
                        () -> early.executeSupplier(this::take),
                        () ->
                                in("forced", CircuitBreaker::transitionToForcedOpenState)
                                        .executeSupplier(this::take),
                        () ->
                                in("disabled", CircuitBreaker::transitionToDisabledState)
                                        .executeSupplier(GuardsTest::fail),
                        () -> open("late").executeSupplier(this::take),
                        () -> breakers.circuitBreaker("closed").executeSupplier(GuardsTest::fail),
                        () -> limiters.rateLimiter("drained").executeSupplier(this::take),
                        () -> bulkheads.bulkhead("full").executeSupplier(this::take),
                        () -> inFactory(open("factory").getName(), this::take),
                        () -> inFactory("closed", GuardsTest::fail),
                        () ->
                                inFactory(
                                        "closed",
                                        () ->
                                                orFallback(() ->
                                                        open("inner")
                                                                .executeSupplier(this::take))));
        calls.forEach(call -> check.accept(() -> orFallback(call)));
    }

    @Test
    void aHiddenCallAborts() {
        inApplication(() ->
                eachHiddenCall(call -> {
                    assertThatThrownBy(() -> transact(call))
                            .isInstanceOf(Aborted.class)
                            .hasMessageContaining("no-receipt:");
                    assertThat(transact(() -> TransactionContext.callOutside(call::get)))
                            .isEqualTo("fallback");
                    assertThat(call.get()).isEqualTo("fallback");
                }));
    }

    @Test
    void aHiddenCallIsOneDoubt() {
        inApplication(() ->
                eachHiddenCall(call -> assertThat(doubtsOf(call)).containsExactly("no-receipt")));
    }

    @Test
    void aFailureThatEndsTheWorkIsNoDoubt() {
        inApplication(() ->
                assertThatThrownBy(() ->
                                transact(() -> {
                                    String result =
                                            orFallback(
                                                    () -> early.executeSupplier(GuardsTest::fail));
                                    assertThat(((Part) Scopes.current()).hasFailed())
                                            .isFalse(); // a callee keeps
                                    // its own response
                                    throw new IllegalArgumentException(result);
                                }))
                        .isInstanceOf(IllegalArgumentException.class));
    }

    @Test
    void theTransactionReachesTheThreadOfTheFactory() {
        inApplication(() -> {
            assertThat(transact(() -> inFactory("closed", this::take))).matches(XID);
            assertThat(transact(() -> inFactory("closed", this::count))).matches(XID);
            assertThat(TransactionContext.callOutside(() -> inFactory("closed", this::take)))
                    .isEqualTo("none");
        });
    }

    @Test
    void aHandlerReadsOnThatThreadButSendsNoWrite() {
        inApplication(() -> {
            assertThat(transact(() -> inFactory("closed", account("account")::debit))).matches(XID);
            assertThat(inFactory("closed", this::count)).isEqualTo("fallback");
            Scopes.Scope outer = Scopes.enter(new Scopes.Handler(new Doubts(kind -> {})));
            try {
                assertThat(inFactory("closed", this::count)).isEqualTo("none");
                assertThat(inFactory("closed", this::take)).isEqualTo("fallback");
            } finally {
                Scopes.enter(outer);
            }
        });
    }

    /** As in Spring Cloud OpenFeign, each call runs in the factory's breaker for its client. */
    private BreakerTest.Account account(String name) {
        return Feign.builder()
                .addCapability(beans.getBean(Capability.class))
                .invocationHandlerFactory((target, methods) ->
                        (proxy, method, arguments) ->
                                inFactory(
                                        name,
                                        () -> {
                                            try {
                                                return (String)
                                                        methods.get(method).invoke(arguments);
                                            } catch (Throwable thrown) {
                                                throw new IllegalStateException(thrown);
                                            }
                                        }))
                .target(new Target.HardCodedTarget<>(BreakerTest.Account.class, name, Peer.URL));
    }

    @Test
    void theBreakersOfFeignGetNoFurtherDoubt() {
        inApplication(() -> {
            assertThat(doubtsOf(account("account")::balance)).isEmpty();
            assertThat(doubtsOf(account(open("account").getName())::balance)).hasSize(1);
            assertThat(doubtsOf(account(open("unlisted").getName())::debit)).isEmpty();
        });
    }
}
