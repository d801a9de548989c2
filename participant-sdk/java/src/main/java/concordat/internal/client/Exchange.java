package concordat.internal.client;

import concordat.TransactionException;
import concordat.internal.events.Outages;
import concordat.internal.shared.Requests;
import concordat.internal.shared.Requests.Response;
import concordat.internal.shared.Tracing;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/**
 * The requests of one call of a client. It repeats each at the nodes in turn, until the call's
 * deadline. One request is under way at a time.
 */
public final class Exchange {
    private static final long LONGEST_PAUSE_MS = 2000;
    private static final String UNDECIDED = "undecided";

    /** A request that has less time than this would only make the outcome unknown. */
    private static final Duration SHORTEST_ATTEMPT = Duration.ofSeconds(1);

    /** A node that is silent for longer is given up for the next one. */
    private static final Duration LONGEST_ATTEMPT = Duration.ofSeconds(7);

    /** What all calls of a client share. */
    public record Group(
            List<String> nodes,
            Requests requests,
            Duration deadline,
            PreferredNode preferred,
            Exceptions exceptions) {
        public Exchange exchange() {
            return new Exchange(this, Duration.ZERO);
        }

        public Group withNodes(List<String> others) {
            return new Group(others, requests, deadline, new PreferredNode(), exceptions);
        }

        public Group withDeadline(Duration time) {
            return new Group(nodes, requests, time, preferred, exceptions);
        }

        /** Shortens the deadline to the limit. */
        Group within(Duration limit) {
            return deadline.compareTo(limit) <= 0 ? this : withDeadline(limit);
        }

        public <T> T await(String xid, CompletableFuture<T> result) {
            try {
                return result.get();
            } catch (InterruptedException e) {
                result.cancel(false);
                Thread.currentThread().interrupt();
                throw exceptions.outcomeUnknown().apply(xid, "the thread was interrupted");
            } catch (ExecutionException e) {
                if (e.getCause() instanceof TransactionException failure) {
                    // The caller's stack says more than that of a pool's thread.
                    failure.fillInStackTrace();
                    throw failure;
                }
                throw new IllegalStateException(e.getCause());
            }
        }
    }

    /**
     * A request. A node that works answers 202 after `waitSeconds`, and a silent one is given up
     * after `attempt`.
     */
    public record Message(
            String method,
            String xid,
            String path,
            String body,
            int waitSeconds,
            Duration attempt) {
        /**
         * A request for a transaction. With a wait of 1 s the outcome is known, so a silent node
         * gets less time.
         */
        public Message(String method, String xid, String suffix, String body, int waitSeconds) {
            this(
                    method,
                    xid,
                    "/v1/transactions/" + xid + suffix,
                    body,
                    waitSeconds,
                    waitSeconds == 1 ? Duration.ofSeconds(2) : LONGEST_ATTEMPT);
        }
    }

    private final Group group;
    private final Map<String, String> trace = Tracing.headers();
    private final long end;
    private final long lastStart;
    private volatile boolean isCancelled;
    private int node;
    private boolean hasMoved; // to another node since the last accepted answer
    private int failures;
    private String preferences = "";
    private boolean mayHaveBegun;
    private String why = "there was no time";

    public Exchange(Group group, Duration extraTime) {
        this.group = group;
        this.node = group.preferred.get(group.requests, group.nodes);
        this.end = System.nanoTime() + group.deadline.plus(extraTime).toNanos();
        this.lastStart = end - Math.min(SHORTEST_ATTEMPT.toNanos(), group.deadline.toNanos() / 4);
    }

    /** Returns true if a node has answered with the document of a transaction. */
    public static boolean isAccepted(Response response) {
        return response.status() / 100 == 2
                && (response.body().has("state") || response.body().has("outcome"));
    }

    Exceptions exceptions() {
        return group.exceptions;
    }

    public void cancel() {
        isCancelled = true;
    }

    boolean hasTime() {
        return !isCancelled && lastStart - System.nanoTime() > 0;
    }

    /**
     * Sets whether the transaction may exist already. Then no failure proves that it has not begun.
     */
    public Exchange mayHaveBegun(boolean value) {
        mayHaveBegun = value;
        return this;
    }

    /** Sends one attempt to the current node. */
    CompletableFuture<Response> send(Message message) {
        Map<String, String> headers = new HashMap<>(trace);
        headers.put("Prefer", "wait=" + message.waitSeconds + preferences);
        long left =
                Math.max(1_000_000, Math.min(end - System.nanoTime(), message.attempt.toNanos()));
        String url = group.nodes.get(node) + message.path;
        return group.requests.coordinatorAsync(
                new Requests.Request(
                        message.method, url, headers, message.body, Duration.ofNanos(left)));
    }

    /**
     * Repeats the request until an answer is final. The future fails with NotBegun or
     * OutcomeUnknown.
     */
    public CompletableFuture<Response> repeat(Message message, Predicate<Response> isFinal) {
        if (!hasTime()) {
            return giveUp(message);
        }
        return send(message)
                .thenCompose(response -> {
                    record(response);
                    if (isFinal.test(response)) {
                        return CompletableFuture.completedFuture(response);
                    } else if (isAccepted(response)) {
                        return repeat(message, isFinal);
                    } else if (response.status() >= 400
                            && !response.body()
                                    .path("retryable")
                                    .asBoolean(response.status() >= 500)) {
                        return CompletableFuture.failedFuture(
                                Outages.markBy(response, failure(message)));
                    }
                    return nextNode().thenCompose(none -> repeat(message, isFinal));
                });
    }

    /** Adds a preference to the header `Prefer`, unless it is null. */
    Exchange preferring(String preference) {
        preferences = preference == null ? "" : ", " + preference;
        return this;
    }

    /** Uses this trace context in place of the thread's. */
    Exchange tracing(Map<String, String> headers) {
        trace.putAll(headers);
        return this;
    }

    /**
     * Repeats the request until a successful answer is final or a node rejects it, and returns that
     * answer. It throws NotBegun or OutcomeUnknown after the deadline, a cancellation or an
     * interrupt.
     */
    public Response request(Message message, Predicate<Response> isFinal) {
        while (hasTime()) {
            Response response = await(message, send(message));
            record(response);
            if (response.isRejection()
                    || (response.status() / 100 == 2 && isFinal.test(response))) {
                preferNode();
                return response;
            }
            await(message, isAccepted(response) ? backoff(0) : nextNode());
        }
        return await(message, giveUp(message));
    }

    private <T> T await(Message message, CompletableFuture<T> result) {
        return group.await(message.xid, result);
    }

    /** A call that has stayed with its node must not undo the client's return to the first. */
    private void preferNode() {
        if (hasMoved) {
            hasMoved = false;
            group.preferred.set(node);
        }
    }

    private void record(Response response) {
        boolean isAccepted = isAccepted(response);
        if (isAccepted) {
            preferNode();
        }
        // The deadline may cut a request off while its node waits for the decision.
        boolean isCutOff = response.status() == 0 && !hasTime() && why.equals(UNDECIDED);
        if (!isCutOff) {
            why = response.body().path("detail").asText(isAccepted ? UNDECIDED : response.why());
        }
        mayHaveBegun |=
                isAccepted
                        || (response.isSent()
                                && !response.body().path("effect").asText().equals("none"));
    }

    /** Pauses after each round over the nodes, longer each time. */
    private CompletableFuture<Void> nextNode() {
        int nodes = group.nodes.size();
        node = (node + 1) % nodes;
        hasMoved = true;
        return ++failures % nodes == 0
                ? backoff(failures / nodes)
                : CompletableFuture.completedFuture(null);
    }

    /** Waits for a random time, whose limit doubles with each round. */
    CompletableFuture<Void> backoff(int round) {
        long longest = Math.min(LONGEST_PAUSE_MS, 50L << Math.min(round, 10));
        long left = Math.max(0, (end - System.nanoTime()) / 1_000_000);
        long pause = Math.min(ThreadLocalRandom.current().nextLong(longest), left);
        return CompletableFuture.runAsync(
                () -> {},
                CompletableFuture.delayedExecutor(pause, TimeUnit.MILLISECONDS, Requests.THREADS));
    }

    private CompletableFuture<Response> giveUp(Message message) {
        return CompletableFuture.failedFuture(Outages.mark(failure(message)));
    }

    private TransactionException failure(Message message) {
        return mayHaveBegun
                ? exceptions().outcomeUnknown().apply(message.xid, why)
                : exceptions().notBegun().apply(message.xid, why);
    }
}
