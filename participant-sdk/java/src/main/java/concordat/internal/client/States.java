package concordat.internal.client;

import concordat.TransactionState;
import concordat.internal.client.Exchange.Message;
import concordat.internal.shared.Requests.Response;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** Asks the coordinators for the state of a transaction. */
public final class States {
    private States() {}

    public static CompletableFuture<Optional<TransactionState>> status(
            Exchange exchange, String xid) {
        return exchange.mayHaveBegun(true)
                .repeat(
                        new Message("GET", xid, "", null, 0),
                        response -> Exchange.isAccepted(response) || isNotFound(response))
                .thenApply(response -> stateOf(xid, response));
    }

    public static CompletableFuture<Optional<TransactionState>> abort(
            Exchange exchange, String xid) {
        return exchange.mayHaveBegun(true)
                .repeat(new Message("POST", xid, "/abort", "{}", 2), States::endsAbort)
                .thenCompose(response ->
                        isTooLate(response)
                                ? status(exchange, xid)
                                : CompletableFuture.completedFuture(stateOf(xid, response)));
    }

    private static boolean endsAbort(Response response) {
        return isTooLate(response)
                || isNotFound(response)
                || (Exchange.isAccepted(response) && response.body().hasNonNull("outcome"));
    }

    private static boolean isTooLate(Response response) {
        return response.code().equals(Decisions.ALREADY_DECIDED);
    }

    public static boolean isNotFound(Response response) {
        return response.code().equals("transaction-not-found");
    }

    public static Optional<TransactionState> stateOf(String xid, Response response) {
        return isNotFound(response)
                ? Optional.empty()
                : Optional.of(new TransactionState(xid, response.body()));
    }
}
