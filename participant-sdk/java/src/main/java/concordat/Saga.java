package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.client.Decisions;
import concordat.internal.client.Exchange;
import concordat.internal.client.Exchange.Message;
import concordat.internal.client.States;
import concordat.internal.events.Outages;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Requests.Response;

import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * One run of the function of {@link Client#saga}. Steps are named by the order of their calls, and
 * a step that an earlier run has taken gives the same result again. So the function must take the
 * same steps for the same results.
 *
 * <p>If the run cannot go on, a step throws an {@link Error} that unwinds the function. Catching it
 * changes nothing. Thread-safe, but steps from several threads need {@link #namedStep}.
 */
public final class Saga {
    private static final Set<String> DONE = Set.of("done", "prepared", "committing", "committed");

    /** The function of a saga. */
    @FunctionalInterface
    public interface Program<T, E extends Exception> {
        /** Takes the steps. Returning commits the saga, and {@link Refused} aborts it. */
        T run(Saga saga) throws E;
    }

    /** Passes the function's handlers for Exception. */
    private static final class Unwind extends Error {
        private static final long serialVersionUID = 1;

        Unwind(RuntimeException cause) {
            super(cause.getMessage(), cause, false, false);
        }
    }

    private final Exchange.Group group;
    private final PayloadCodec codec;
    private final TransactionState opened;
    private final List<String> done = new CopyOnWriteArrayList<>();
    private final Set<String> names = new HashSet<>();
    private int steps;
    private int underWay;
    private RuntimeException halt; // why no further step runs, or null

    private Saga(Exchange.Group group, PayloadCodec codec, TransactionState opened) {
        this.group = group;
        this.codec = codec;
        this.opened = opened;
    }

    static Saga open(
            Exchange.Group group, PayloadCodec codec, String xid, TransactionOptions options) {
        Response response =
                group.exchange()
                        .request(
                                new Message("PUT", xid, "", options.opening().toString(), 0),
                                Exchange::isAccepted);
        TransactionState state = new TransactionState(xid, response.body());
        if (state.aborted()) {
            throw new Aborted(state);
        } else if (response.code().equals("xid-closed")) {
            throw Decisions.unknown(group, xid, response.detail());
        } else if (response.isRejection()) {
            throw Outages.markBy(response, new NotBegun(xid, response.detail()));
        }
        return new Saga(group, codec, state);
    }

    /** Returns the id of the saga. */
    public String xid() {
        return opened.xid();
    }

    /**
     * Returns when the saga was opened. It is the same in each run, so use it in place of the
     * clock.
     */
    public Instant started() {
        if (!opened.answer().has("created_at")) {
            throw stop("the coordinators have forgotten its record");
        }
        return Instant.parse(opened.answer().path("created_at").asText());
    }

    /**
     * Takes a step, and returns its result as JSON.
     *
     * @throws Refused the participant has refused. The function may go on
     */
    public JsonNode step(String participant, Object payload, Compensation compensation) {
        return take(describe(participant, payload).set("compensation", compensation.encode(codec)));
    }

    /**
     * Takes a step, and reads its result with the client's codec.
     *
     * @throws Refused the participant has refused. The function may go on
     * @throws IllegalArgumentException the step is done, but its result does not fit the type
     */
    public <R> R step(
            String participant, Object payload, Compensation compensation, Class<R> result) {
        return Json.read(codec, step(participant, payload, compensation), result);
    }

    /**
     * Takes a step that stays prepared or reserved until the saga is decided.
     *
     * @throws Refused the participant has refused. The function may go on
     */
    public void hold(String participant, Object payload) {
        take(describe(participant, payload).put("hold", true));
    }

    /**
     * Does the same, and asks for the step's result. It throws what {@link #step(String, Object,
     * Compensation, Class)} does.
     */
    public <R> R hold(String participant, Object payload, Class<R> result) {
        return namedHold("", participant, payload, result);
    }

    /**
     * Takes a step whose order can change. The name must be unique in the saga. It throws what
     * {@link #step(String, Object, Compensation, Class)} does.
     */
    public <R> R namedStep(
            String name,
            String participant,
            Object payload,
            Compensation compensation,
            Class<R> result) {
        ObjectNode step = describe(participant, payload).put("name", name);
        return Json.read(codec, take(step.set("compensation", compensation.encode(codec))), result);
    }

    /** Does what {@link #hold} does, with a name as in {@link #namedStep}. */
    public void namedHold(String name, String participant, Object payload) {
        take(describe(participant, payload).put("name", name).put("hold", true));
    }

    /** Does what {@link #hold(String, Object, Class)} does, with a name. */
    public <R> R namedHold(String name, String participant, Object payload, Class<R> result) {
        ObjectNode step = describe(participant, payload).put("name", name).put("hold", true);
        return Json.read(codec, take(step.put("result", true)), result);
    }

    private ObjectNode describe(String participant, Object payload) {
        return Json.object()
                .put("participant", participant)
                .set("payload", Json.sorted(codec, payload));
    }

    private JsonNode take(ObjectNode step) {
        String name = beginStep(step.path("name").asText(""));
        String title = "step " + name + " (" + step.path("participant").asText() + ")";
        try {
            Response response = send(step.put("name", name));
            JsonNode answer = response.body();
            String phase = answer.path("phase").asText();
            if (DONE.contains(phase)) {
                done.add(name);
                if (step.has("result") && !answer.has("result")) {
                    throw stop("the coordinators do not know the result of " + title);
                }
                return Json.member(answer, "result");
            } else if (phase.equals("refused")) {
                String reason = answer.path("last_error").asText(title + " is refused");
                throw new Refused(
                        reason, answer.path("refusal_code").asText(), answer.path("details"));
            } else if (!response.isRejection() || response.status() == 409) {
                unwindIfAborted();
            }
            String state = phase.isEmpty() ? "rejected: " + response.detail() : phase;
            throw unwind(Outages.markBy(response, stopped(title + " is " + state)));
        } catch (TransactionException e) {
            throw unwind(Outages.mark(stopped(title + " got no answer: " + e.reason())));
        } finally {
            endStep();
        }
    }

    /**
     * Each answer renews the client's deadline. The saga's timeout ends a step that never finishes.
     */
    private Response send(ObjectNode step) {
        Message message = new Message("POST", xid(), "/steps", step.toString(), 2);
        while (true) {
            Response response =
                    group.exchange().request(message, answer -> answer.body().has("phase"));
            if (response.status() != 202) {
                return response;
            }
        }
    }

    private void unwindIfAborted() {
        Optional<TransactionState> state =
                group.await(xid(), States.status(group.exchange(), xid()));
        if (state.isPresent() && state.get().aborted()) {
            throw unwind(new Aborted(state.get()));
        }
    }

    private synchronized String beginStep(String given) {
        checkRunning();
        if (!given.isEmpty() && (given.matches("[0-9]+") || !names.add(given))) {
            throw stop("the step name " + given + " is a number, or is used twice");
        }
        underWay++;
        return !given.isEmpty() ? given : Integer.toString(++steps);
    }

    private synchronized void endStep() {
        underWay--;
    }

    private synchronized void checkRunning() {
        if (halt != null) {
            throw new Unwind(halt);
        } else if (Thread.currentThread().isInterrupted()) {
            throw stop("the thread was interrupted");
        }
    }

    private SagaStopped stopped(String reason) {
        boolean isForgotten = opened.committed() && opened.answer().path("branches").isEmpty();
        return new SagaStopped(xid(), reason, isForgotten);
    }

    private Unwind stop(String reason) {
        return unwind(stopped(reason));
    }

    private synchronized Unwind unwind(RuntimeException reason) {
        halt = halt == null ? reason : halt;
        return new Unwind(halt);
    }

    /** Refuses further steps. Returns what keeps this run from deciding. */
    private synchronized Optional<RuntimeException> end() {
        if (underWay > 0) {
            stop("a step was still under way when the function ended");
        } else if (Thread.currentThread().isInterrupted()) {
            stop("the thread was interrupted");
        }
        Optional<RuntimeException> obstacle = Optional.ofNullable(halt);
        stop("its function has ended");
        return obstacle;
    }

    <T, E extends Exception> T run(Program<T, E> program) throws E {
        T value;
        try {
            value = program.run(this);
        } catch (Refused refusal) {
            throw end().orElseGet(() -> abort(refusal));
        } catch (Throwable thrown) {
            Optional<RuntimeException> obstacle = end();
            if (obstacle.isPresent() && Failure.of(thrown).find(Unwind.class).isPresent()) {
                throw obstacle.get();
            }
            throw thrown;
        }
        Optional<RuntimeException> obstacle = end();
        if (obstacle.isPresent()) {
            throw obstacle.get();
        }
        commit();
        return value;
    }

    private void commit() {
        Response response = Decisions.commit(group, xid(), done);
        if (response.code().equals("steps-differ")) {
            throw stopped(response.detail());
        }
        Decisions.checkCommitted(group, xid(), response);
    }

    private RuntimeException abort(Refused refusal) {
        JsonNode details = refusal.details(codec);
        Response response = Decisions.abort(group, xid());
        RuntimeException result;
        if (new TransactionState(xid(), response.body()).aborted()) {
            boolean isConflict = String.valueOf(refusal.getMessage()).startsWith("retryable: ");
            result = new Aborted(xid(), refusal.getMessage(), isConflict, refusal.code(), details);
        } else if (response.code().equals(Decisions.ALREADY_DECIDED)) {
            result = stopped("it was refused, but another run has committed");
        } else {
            result = Decisions.unknown(group, xid(), response.detail());
        }
        result.initCause(refusal);
        return result;
    }
}
