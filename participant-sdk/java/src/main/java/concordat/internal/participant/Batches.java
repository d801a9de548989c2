package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Reply;
import concordat.internal.shared.Log;
import concordat.internal.shared.Replies;

import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/** Serves POST /v1/branches/batch, which brings several calls in one request. Thread-safe. */
public final class Batches {
    /** Answers one call of a coordinator that has shown its secret. */
    @FunctionalInterface
    interface Single {
        Reply serve(String path, UnaryOperator<String> header, byte[] body);
    }

    private record Ended(int position, Reply reply) {}

    private static final int MOST_CALLS = 256; // in one batch, and unfinished in all batches
    private static final long PATIENCE_MILLIS = 50;
    private static final long IDLE_SECONDS = 10;

    // 503 would say that the call has no effect.
    private static final String STILL_RUNNING = Replies.refusal(500, "still running").body();

    private final Supplier<Reply> busy;
    private final ClassLoader loader = Thread.currentThread().getContextClassLoader();
    private final Executor threads =
            new ThreadPoolExecutor(
                    0,
                    MOST_CALLS,
                    IDLE_SECONDS,
                    TimeUnit.SECONDS,
                    new SynchronousQueue<>(),
                    this::newThread);

    /** `busy` gives the reply for a call that finds no thread. */
    public Batches(Supplier<Reply> busy) {
        this.busy = busy;
    }

    static boolean isBatch(String method, String path) {
        return method.equals("POST") && (path.equals("/batch") || path.endsWith("/branches/batch"));
    }

    /** The thread inherits nothing from the request that happens to start it. */
    private Thread newThread(Runnable task) {
        Thread thread = new Thread(null, task, "concordat-batch", 0, false);
        thread.setContextClassLoader(loader);
        thread.setDaemon(true);
        return thread;
    }

    /** Runs the calls at the same time. */
    Reply serve(JsonNode batch, Single single) {
        JsonNode requests = batch.path("requests");
        if (!isValid(requests)) {
            return Replies.refusal(
                    400, "the body needs 1 to 256 requests, each with path, headers and body");
        }
        String[] answers = new String[requests.size()];
        BlockingQueue<Ended> ended = new LinkedBlockingQueue<>();
        for (int i = 0; i < answers.length; i++) {
            int position = i;
            JsonNode request = requests.get(position);
            answers[position] = STILL_RUNNING;
            try {
                threads.execute(() -> ended.add(new Ended(position, answer(request, single))));
            } catch (RejectedExecutionException e) {
                ended.add(new Ended(position, busy.get()));
            }
        }
        collect(answers, ended);
        return new Reply(200, "{\"answers\": [" + String.join(", ", answers) + "]}");
    }

    private static boolean isValid(JsonNode requests) {
        boolean isValid =
                requests.isArray() && !requests.isEmpty() && requests.size() <= MOST_CALLS;
        for (JsonNode request : requests) {
            isValid &=
                    request.path("path").isTextual()
                            && request.path("headers").isObject()
                            && request.path("body").isTextual();
        }
        return isValid;
    }

    private static Reply answer(JsonNode request, Single single) {
        JsonNode headers = request.get("headers");
        try {
            return single.serve(
                    request.get("path").asText(),
                    name -> headers.path(name.toLowerCase(Locale.ROOT)).textValue(),
                    request.get("body").asText().getBytes(StandardCharsets.UTF_8));
        } catch (Throwable e) { // the batch waits for a reply
            Log.LOG.log(Level.ERROR, "a call of a batch has failed", e);
            return Replies.refusal(500, "the call has failed");
        }
    }

    /**
     * A call that waits for a lock must not delay the others. So the wait ends when some calls have
     * ended and then none for a while. The remaining calls go on.
     */
    private static void collect(String[] answers, BlockingQueue<Ended> ended) {
        try {
            for (int count = 0; count < answers.length; count++) {
                Ended next =
                        count == 0
                                ? ended.take()
                                : ended.poll(PATIENCE_MILLIS, TimeUnit.MILLISECONDS);
                if (next == null) {
                    return;
                }
                answers[next.position()] = next.reply().body();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
