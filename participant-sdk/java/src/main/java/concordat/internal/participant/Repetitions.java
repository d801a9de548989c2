package concordat.internal.participant;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Reply;
import concordat.internal.shared.Call;
import concordat.internal.shared.Replies;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** Gives a repeated prepare the answer of the same one that is queued or running. Thread-safe. */
final class Repetitions {
    private static final long LONGEST_WAIT_SECONDS = 5; // the coordinator waits for 10 s

    private record Prepare(
            String branch,
            JsonNode epoch,
            String capability,
            JsonNode use,
            String participant,
            JsonNode payload) {
        /** The function may change its payload, so this keeps a copy. */
        Prepare(Call call) {
            this(
                    call.key(),
                    call.body().get("epoch"),
                    call.capability(),
                    call.body().get("use"),
                    call.participant(),
                    call.payload().deepCopy());
        }
    }

    private final Map<Prepare, CompletableFuture<Reply>> running = new ConcurrentHashMap<>();

    /** Calls `work`, unless the call is a repetition. */
    Reply answer(Call call, Supplier<Reply> work) {
        Prepare prepare = new Prepare(call);
        CompletableFuture<Reply> own = new CompletableFuture<>();
        CompletableFuture<Reply> earlier = running.putIfAbsent(prepare, own);
        if (earlier != null) {
            return await(earlier);
        }
        Reply reply = Replies.STILL_PREPARING; // after an Error the coordinator calls again
        try {
            reply = work.get();
            return reply;
        } finally {
            running.remove(prepare);
            own.complete(reply);
        }
    }

    private static Reply await(CompletableFuture<Reply> earlier) {
        try {
            return earlier.get(LONGEST_WAIT_SECONDS, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Replies.STILL_PREPARING;
        } catch (ExecutionException | TimeoutException e) {
            return Replies.STILL_PREPARING;
        }
    }
}
