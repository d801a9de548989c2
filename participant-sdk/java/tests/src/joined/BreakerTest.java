package joined;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import concordat.Aborted;
import concordat.Callees;
import concordat.Client;
import concordat.Joining;
import concordat.JoiningRehearsal;
import concordat.feign.JoiningCapability;

import feign.Feign;
import feign.RequestLine;
import feign.Target;

import org.junit.jupiter.api.Test;

import java.util.concurrent.FutureTask;
import java.util.function.Supplier;

/** A circuit breaker neither loses the transaction nor hides a call. */
@SuppressWarnings("try") // a rehearsal works by being open
class BreakerTest {
    interface Account {
        @RequestLine("POST /debit")
        String debit();

        @RequestLine("GET /balance")
        String balance();
    }

    /** As in Spring Cloud, a closed breaker sends on its own thread, and an open one falls back. */
    private static Account account(boolean isOpen) {
        return Feign.builder()
                .addCapability(new JoiningCapability(Callees.of("account")))
                .invocationHandlerFactory((target, methods) ->
                        (proxy, method, arguments) -> {
                            FutureTask<Object> call =
                                    new FutureTask<>(() -> {
                                        try {
                                            return isOpen
                                                    ? "fallback"
                                                    : methods.get(method).invoke(arguments);
                                        } catch (Throwable thrown) {
                                            return "fallback";
                                        }
                                    });
                            new Thread(call).start();
                            return call.get();
                        })
                .target(new Target.HardCodedTarget<>(Account.class, "account", Peer.URL));
    }

    private static String run(Supplier<String> call) {
        Joining joining = Client.builder(Peer.URL).build().joining("shop");
        try (JoiningRehearsal rehearsal = new JoiningRehearsal(joining)) {
            return joining.transaction("purchase", none -> call.get());
        }
    }

    @Test
    void theTransactionReachesTheThreadOfTheBreaker() {
        assertThat(run(account(false)::debit)).matches("[0-9a-f]{32}");
    }

    @Test
    void aCallThatWasNotSentHasNoReceipt() {
        assertThatThrownBy(() -> run(account(true)::debit))
                .isInstanceOf(Aborted.class)
                .hasMessageContaining("account.debit was not sent");
        assertThatThrownBy(() -> run(account(true)::balance)).hasMessageContaining("no-receipt:");
    }
}
