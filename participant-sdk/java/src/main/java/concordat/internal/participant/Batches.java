package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Reply;
import concordat.internal.shared.Call;
import concordat.internal.shared.Log;
import concordat.internal.shared.Replies;

import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * Serves POST /v1/branches/batch, which brings several calls in one request.
 * docs/internals/places.md has the rules. Thread-safe.
 */
public final class Batches {
    /** A call, or else the reply to a request that is none. */
    record Parsed(Call call, Reply rejection) {}

    @FunctionalInterface
    interface Parser {
        Parsed parse(String path, UnaryOperator<String> header, byte[] body);
    }

    /** A call of a batch. `entry` may be null. */
    private record Member(int position, Call call, Entries.Entry entry) {}

    private record Ended(int position, Reply reply) {}

    private static final int MOST_CALLS = 256; // in one batch, and threads of each kind
    private static final int COMMITS_IN_ROUND_TRIP = 4;
    private static final long PATIENCE = TimeUnit.MILLISECONDS.toNanos(50);
    private static final long LONGEST_PATIENCE = TimeUnit.MILLISECONDS.toNanos(500);
    private static final long IDLE_SECONDS = 10;

    // 503 would say that a step or a decision has no effect.
    private static final Reply STILL_RUNNING = Replies.refusal(500, "still running");
    private static final Reply FAILED = Replies.refusal(500, "the call has failed");

    private final Dispatcher dispatcher;
    private final Blockers blockers;
    private final ClassLoader loader = Thread.currentThread().getContextClassLoader();
    private final Executor forWork = newThreads();
    private final Executor forOthers = newThreads(); // so that work cannot hold decisions up

    public Batches(Dispatcher dispatcher, Blockers blockers) {
        this.dispatcher = dispatcher;
        this.blockers = blockers;
    }

    private Executor newThreads() {
        return new ThreadPoolExecutor(
                0,
                MOST_CALLS,
                IDLE_SECONDS,
                TimeUnit.SECONDS,
                new SynchronousQueue<>(),
                this::newThread);
    }

    /** The thread inherits nothing from the request that happens to start it. */
    private Thread newThread(Runnable task) {
        Thread thread = new Thread(null, task, "concordat-batch", 0, false);
        thread.setContextClassLoader(loader);
        thread.setDaemon(true);
        return thread;
    }

    /** Runs the calls at the same time. All prepares are announced before one starts. */
    Reply serve(JsonNode batch, Parser parser) {
        JsonNode requests = batch.path("requests");
        if (!isValid(requests)) {
            return Replies.refusal(
                    400, "the body needs 1 to 256 requests, each with path, headers and body");
        }
        String[] answers = new String[requests.size()];
        BlockingQueue<Ended> ended = new LinkedBlockingQueue<>();
        List<Member> members = new ArrayList<>();
        for (int position = 0; position < answers.length; position++) {
            Parsed parsed = parse(requests.get(position), parser);
            Call call = parsed.call();
            if (call == null) {
                ended.add(new Ended(position, parsed.rejection()));
            } else {
                answers[position] =
                        (call.isPrepare() ? Replies.STILL_PREPARING : STILL_RUNNING).body();
                members.add(new Member(position, call, dispatcher.announce(call)));
            }
        }
        startAll(members, ended);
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

    private static Parsed parse(JsonNode request, Parser parser) {
        JsonNode headers = request.get("headers");
        return parser.parse(
                request.get("path").asText(),
                name -> headers.path(name.toLowerCase(Locale.ROOT)).textValue(),
                request.get("body").asText().getBytes(StandardCharsets.UTF_8));
    }

    private void startAll(List<Member> members, BlockingQueue<Ended> ended) {
        List<Member> commits = new ArrayList<>();
        for (Member one : members) {
            if (dispatcher.sharesCommit(one.call)) {
                commits.add(one);
            } else {
                start(List.of(one), () -> List.of(dispatcher.answer(one.call, one.entry)), ended);
            }
        }
        for (int first = 0; first < commits.size(); first += COMMITS_IN_ROUND_TRIP) {
            List<Member> some =
                    commits.subList(first, Math.min(commits.size(), first + COMMITS_IN_ROUND_TRIP));
            start(
                    some,
                    () -> dispatcher.commitAll(some.stream().map(Member::call).toList()),
                    ended);
        }
    }

    /** Gives one thread to the members, for each of which `task` returns a reply. */
    private void start(
            List<Member> members, Supplier<List<Reply>> task, BlockingQueue<Ended> ended) {
        try {
            (members.get(0).call.isWork() ? forWork : forOthers)
                    .execute(() -> run(members, task, ended));
        } catch (RejectedExecutionException e) {
            for (Member one : members) {
                if (one.entry != null) {
                    one.entry.close();
                }
                ended.add(new Ended(one.position, dispatcher.putOff()));
            }
        }
    }

    private static void run(
            List<Member> members, Supplier<List<Reply>> task, BlockingQueue<Ended> ended) {
        List<Reply> replies;
        try {
            replies = task.get();
        } catch (Throwable e) { // the batch waits for a reply
            Log.LOG.log(Level.ERROR, "a call of a batch has failed", e);
            replies = members.stream().map(one -> FAILED).toList();
        }
        for (int i = 0; i < members.size(); i++) {
            ended.add(new Ended(members.get(i).position, replies.get(i)));
        }
    }

    /** A call that waits for a lock must not delay the others. It goes on after the answer. */
    private void collect(String[] answers, BlockingQueue<Ended> ended) {
        try {
            for (int count = 0; count < answers.length; count++) {
                Ended next = count == 0 ? ended.take() : awaitNext(ended);
                if (next == null) {
                    break;
                }
                answers[next.position()] = next.reply().body();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        ended.forEach(one -> answers[one.position()] = one.reply().body());
    }

    /** Returns null if the batch must be answered now. */
    private Ended awaitNext(BlockingQueue<Ended> ended) throws InterruptedException {
        long deadline = System.nanoTime() + LONGEST_PATIENCE;
        Ended next;
        do {
            next = ended.poll(PATIENCE, TimeUnit.NANOSECONDS);
        } while (next == null && isOnlySlow(deadline));
        return next == null ? ended.poll() : next;
    }

    private boolean isOnlySlow(long deadline) throws InterruptedException {
        long left = deadline - System.nanoTime();
        try {
            return left > 0
                    && blockers.ask().get(left, TimeUnit.NANOSECONDS).equals(Blockers.Answer.NONE);
        } catch (ExecutionException | TimeoutException e) {
            return false;
        }
    }
}
