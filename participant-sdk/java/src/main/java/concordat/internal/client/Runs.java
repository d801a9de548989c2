package concordat.internal.client;

import static java.util.concurrent.CompletableFuture.completedFuture;

import concordat.Committed;
import concordat.OutcomeUnknown;
import concordat.TransactionState;
import concordat.internal.client.Exchange.Message;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Follows the runs after a conflict, for a client that reserves their xids: XID.2, XID.3 and so on.
 */
public final class Runs {
    private static final Pattern NUMBER = Pattern.compile("(.*)\\.([2-9]|[1-9][0-9]{1,8})");
    private static final int LONGEST_XID = 64;

    /** Takes an xid, and aborts at once. */
    private static final String BLOCKER =
            "{\"protocol\": \"2pc\", \"mode\": \"interactive\", \"timeout\": \"1ms\"}";

    private Runs() {}

    public static boolean isReserved(String xid) {
        return NUMBER.matcher(xid).matches();
    }

    static boolean isReasonForgotten(TransactionState state) {
        return state.answer().path("reason").asText().equals("participant_refused")
                && state.answer().path("branches").isEmpty();
    }

    private static Optional<String> nextXid(TransactionState state) {
        Matcher run = NUMBER.matcher(state.xid());
        String xid =
                run.matches()
                        ? run.group(1) + "." + (Integer.parseInt(run.group(2)) + 1)
                        : state.xid() + ".2";
        boolean mayFollow = state.conflict() || isReasonForgotten(state);
        return mayFollow && xid.length() <= LONGEST_XID ? Optional.of(xid) : Optional.empty();
    }

    /** Returns the state of the last run. */
    public static CompletableFuture<Optional<TransactionState>> status(
            Exchange exchange, String xid) {
        return States.status(exchange, xid).thenCompose(state -> readLater(exchange, state));
    }

    private static CompletableFuture<Optional<TransactionState>> readLater(
            Exchange exchange, Optional<TransactionState> state) {
        return state.flatMap(Runs::nextXid)
                .map(run -> status(exchange, run).thenApply(later -> later.or(() -> state)))
                .orElse(completedFuture(state));
    }

    /** Aborts the last run, and takes the xid of one that may still come. */
    public static CompletableFuture<Optional<TransactionState>> abort(
            Exchange exchange, String xid) {
        return States.abort(exchange, xid).thenCompose(state -> abortLater(exchange, state));
    }

    private static CompletableFuture<Optional<TransactionState>> abortLater(
            Exchange exchange, Optional<TransactionState> state) {
        String run = state.flatMap(Runs::nextXid).orElse(null);
        if (run == null) {
            return completedFuture(state);
        }
        var blocking =
                exchange.repeat(new Message("PUT", run, "", BLOCKER, 0), Exchange::isAccepted);
        return blocking.exceptionally(taken -> null)
                .thenCompose(any -> abort(exchange, run))
                .thenCompose(later ->
                        later.isPresent()
                                ? completedFuture(later)
                                : blocking.thenApply(any -> state));
    }

    /**
     * Fails with Aborted if an abort has taken the xid of a run. An unknown outcome gets the first
     * xid, which the caller must repeat.
     */
    static CompletableFuture<Committed> explain(
            Exchange exchange, String firstXid, Throwable thrown) {
        if (!(thrown.getCause() instanceof OutcomeUnknown error) || error.xid().equals(firstXid)) {
            return CompletableFuture.failedFuture(thrown);
        }
        Exceptions make = exchange.exceptions();
        return States.status(exchange, error.xid())
                .handle((found, failure) -> {
                    TransactionState state = failure == null ? found.orElse(null) : null;
                    if (state != null && state.aborted() && nextXid(state).isEmpty()) {
                        throw make.aborted().apply(state);
                    }
                    throw make.outcomeUnknown().apply(firstXid, error.reason());
                });
    }
}
