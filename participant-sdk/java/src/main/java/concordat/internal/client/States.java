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

    public static boolean isNotFound(Response response) {
        return response.code().equals("transaction-not-found");
    }

    public static Optional<TransactionState> stateOf(String xid, Response response) {
        return isNotFound(response)
                ? Optional.empty()
                : Optional.of(new TransactionState(xid, response.body()));
    }
}
