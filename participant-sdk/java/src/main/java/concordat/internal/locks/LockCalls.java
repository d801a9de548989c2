package concordat.internal.locks;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.LockException;
import concordat.TransactionException;
import concordat.internal.client.Exchange;
import concordat.internal.client.Exchange.Message;
import concordat.internal.events.Outages;
import concordat.internal.shared.Requests.Response;

import java.time.Duration;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/** Sends the requests of one `Locks` object, until that is closed. Thread-safe. */
public final class LockCalls {
    /** A node holds an answer back for at most this long, so that a dead node is noticed. */
    public static final int LONGEST_HOLD_SECONDS = 5;

    private static final Duration FOR_THE_ANSWER = Duration.ofSeconds(3);

    private final Exchange.Group group;
    private final Set<Exchange> running = ConcurrentHashMap.newKeySet();
    private volatile boolean isClosed;

    public LockCalls(Exchange.Group group) {
        this.group = group;
    }

    public static Message message(String method, String path, JsonNode body, int waitSeconds) {
        return new Message(
                method,
                "",
                path,
                Objects.toString(body, null),
                waitSeconds,
                FOR_THE_ANSWER.plusSeconds(waitSeconds));
    }

    public Duration deadline() {
        return group.deadline();
    }

    /**
     * Returns the answer that has the member, or throws {@link LockException}. It gives silent
     * nodes up after `patience`.
     */
    public JsonNode request(Message message, String member, Duration patience)
            throws InterruptedException {
        Exchange exchange =
                group.withDeadline(patience.plusSeconds(message.waitSeconds())).exchange();
        running.add(exchange);
        try {
            checkOpen();
            Response response = exchange.request(message, answer -> answer.body().has(member));
            if (response.isRejection()) {
                checkOpen();
                throw Outages.markBy(
                        response,
                        group.exceptions().lock().apply(response.code(), response.detail()));
            }
            return response.body();
        } catch (TransactionException e) {
            checkOpen();
            throw group.exceptions().lock().apply(LockException.UNAVAILABLE, e.reason());
        } finally {
            running.remove(exchange);
        }
    }

    /**
     * Deletes a claim or a session, also after the close. Without an answer the next renewal or the
     * ttl does it.
     */
    public CompletableFuture<?> delete(String path) {
        Message message = new Message("DELETE", "", path, null, 0, Duration.ofSeconds(1));
        return group.withDeadline(FOR_THE_ANSWER)
                .exchange()
                .repeat(message, answer -> answer.status() / 100 == 2)
                .exceptionally(thrown -> null);
    }

    void checkOpen() throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        } else if (isClosed) {
            throw group.exceptions().lock().apply(LockException.CLOSED, "the locks are closed");
        }
    }

    public boolean isClosed() {
        return isClosed;
    }

    public void close() {
        isClosed = true;
        running.forEach(Exchange::cancel);
    }
}
