package concordat;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.internal.participant.BranchState;
import concordat.internal.participant.RunningWork;
import concordat.internal.shared.Call;
import concordat.internal.shared.Payloads;

import java.sql.Connection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/**
 * The branch whose work this thread is doing.
 *
 * <pre>
 * Branch.current().publish(Event.of("order", order).withKey(order.id()));
 * Branch.current().afterCommit(() -> mail.send(order));
 * </pre>
 */
public final class Branch {
    /** Writes events for one service. */
    interface Outbox {
        List<UUID> publishAll(Connection connection, List<Event> events);
    }

    /** Checks a fencing token in the transaction of the connection. */
    interface Fence {
        void check(Connection connection, String lock, long token);
    }

    private final Call call;
    private final PayloadCodec codec;
    private final Outbox outbox;
    private final Fence fence;
    private final Connection connection;
    private final BranchState state;
    private final boolean isStep;

    Branch(
            Call call,
            Connection connection,
            BranchState state,
            PayloadCodec codec,
            Outbox outbox,
            Fence fence) {
        this.call = call;
        this.codec = codec;
        this.outbox = outbox;
        this.fence = fence;
        this.connection = connection;
        this.state = state;
        this.isStep = call.branch() != Call.UNNUMBERED && call.header("Concordat-Results") != null;
    }

    /**
     * Returns the branch of this thread.
     *
     * @throws IllegalStateException the thread is not in the work of a branch
     */
    public static Branch current() {
        return find().orElseThrow(() ->
                new IllegalStateException("this thread is not in the work of a branch"));
    }

    /** Returns the branch of this thread, for code that also runs in ordinary transactions. */
    public static Optional<Branch> find() {
        return Optional.ofNullable(RunningWork.current())
                .map(work -> (Branch) work.branch())
                .filter(branch -> !branch.state.hasEnded());
    }

    /** Returns the id of the transaction. */
    public String xid() {
        return call.xid();
    }

    /**
     * Returns the number of the branch in its transaction. Joined work has none yet, and gets -1.
     */
    public int number() {
        return call.branch();
    }

    /** Returns the name under which the coordinator has called the service. */
    public String participant() {
        return call.participant();
    }

    /** Returns true for a step of a saga. */
    public boolean isStep() {
        return isStep;
    }

    /** Returns true for the undo of a step. */
    public boolean isUndo() {
        return call.isUndo();
    }

    /** Returns the results of the steps that this step uses, by their names. */
    public Map<String, JsonNode> results() {
        Map<String, JsonNode> results = new LinkedHashMap<>();
        JsonNode payload = call.payload();
        if (isStep && payload.size() == 2 && payload.has("payload")) {
            payload.path("results")
                    .properties()
                    .forEach(one -> results.put(one.getKey(), one.getValue()));
        }
        return results;
    }

    /**
     * Returns the result of a step that this step uses.
     *
     * @throws Refused there is no such result, or it does not fit the type
     */
    public <R> R result(String step, Class<R> type) {
        JsonNode result = results().get(step);
        if (result == null) {
            throw new Refused("the call has no result of the step " + step);
        }
        return Payloads.read(codec, result, type, !call.isUndo());
    }

    /**
     * Returns a value of the transaction's metadata, whose key the service has declared with {@link
     * Participants.Builder#metadata}. Joined work has none.
     */
    public Optional<String> metadata(String key) {
        return Optional.ofNullable(call.body().path("metadata").path(key).textValue());
    }

    /**
     * Returns a header of the coordinator's call. A confirm and a release get the headers with
     * metadata as the reserve had them, also in recovery.
     *
     * @throws IllegalStateException the work has ended
     */
    public Optional<String> header(String name) {
        checkOpen();
        JsonNode stored = call.body().path("headers").path(name.toLowerCase(Locale.ROOT));
        return Optional.ofNullable(
                call.isDecision() && stored.isTextual() ? stored.asText() : call.header(name));
    }

    /**
     * Writes the event to the outbox, and returns its id. The relay publishes it if the branch
     * commits.
     *
     * @throws IllegalStateException the work has ended, or the database has rejected the event
     */
    public UUID publish(Event event) {
        checkOpen();
        return outbox.publishAll(connection, List.of(event)).getFirst();
    }

    /**
     * Does the same as {@link #publish} for each event in turn, but needs few statements. If one
     * event is invalid, it writes none.
     */
    public List<UUID> publishAll(List<Event> events) {
        checkOpen();
        return outbox.publishAll(connection, events);
    }

    /**
     * Rejects a holder that has lost its lock. Call it before the writes. A newer holder then waits
     * until this branch has ended. The first call with a new token needs a second connection of the
     * pool.
     *
     * @throws Refused the database has seen a newer token of this lock
     * @throws IllegalStateException the work has ended, or the database has failed
     */
    public void fence(String lock, long token) {
        checkOpen();
        fence.check(connection, lock, token);
    }

    /**
     * Runs the hook once on another thread, after the work has committed. Its exceptions are
     * logged. A crash loses it.
     *
     * @throws IllegalStateException the work has ended
     */
    public void afterCommit(Runnable hook) {
        checkOpen();
        state.afterCommit(Objects.requireNonNull(hook));
    }

    /**
     * Runs the hook once on another thread, after the work was rolled back. Its exceptions are
     * logged. A crash loses it.
     *
     * @throws IllegalStateException the work has ended
     */
    public void afterAbort(Runnable hook) {
        checkOpen();
        state.afterAbort(Objects.requireNonNull(hook));
    }

    private void checkOpen() {
        if (state.hasEnded()) {
            throw new IllegalStateException("the work of " + call.key() + " has ended");
        }
    }

    Connection connection() {
        return connection;
    }

    boolean isOpenFor(Outbox ofService) {
        return outbox == ofService && !state.hasEnded();
    }
}
