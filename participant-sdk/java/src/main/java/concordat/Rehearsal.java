package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.internal.postgres.Postgres;
import concordat.internal.shared.Call;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Json;
import concordat.internal.shared.Replies;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * Plays the coordinator in a test of the service, without HTTP. The work runs in the service's own
 * database. Each call returns after the hooks have run.
 *
 * <pre>
 * try (Rehearsal shop = new Rehearsal(participants)) {
 *     shop.prepare("orders", order).commit();
 * }
 * </pre>
 */
public final class Rehearsal implements AutoCloseable {
    /** No test keeps a branch for this long, so its process was killed. */
    private static final Duration ABANDONED = Duration.ofMinutes(1);

    private final Participants participants;
    private final List<Branch> branches = new CopyOnWriteArrayList<>();
    private volatile Map<String, String> metadata = Map.of();
    private volatile String role; // or null

    /** Creates a coordinator for the participants. They need no start(). */
    public Rehearsal(Participants participants) {
        this.participants = participants;
    }

    /** Sets the metadata of the following calls. The functions get the declared keys. */
    public Rehearsal metadata(Map<String, String> values) {
        metadata = Map.copyOf(values);
        return this;
    }

    /**
     * Runs the following functions under this role of PostgreSQL, so that row-level security
     * applies. The role gets the privilege to publish events, and keeps it.
     *
     * @throws IllegalStateException the database is no PostgreSQL, or has failed
     */
    public Rehearsal role(String name) {
        try {
            if (!(participants.database() instanceof Postgres database)) {
                throw new Failure.Explained("a role needs PostgreSQL");
            }
            database.allowPublishing(name);
        } catch (Exception e) {
            throw new IllegalStateException(Failure.of(e).reason(), e);
        }
        role = name;
        return this;
    }

    /** A prepared branch. It keeps its locks until it is committed or aborted. */
    public final class Branch {
        private final Call call;

        private Branch(Call call) {
            this.call = call;
        }

        /**
         * Commits the branch.
         *
         * @throws IllegalStateException it is aborted, or the database has failed
         */
        public void commit() {
            end("commit");
        }

        /**
         * Aborts the branch.
         *
         * @throws IllegalStateException it is committed, or the database has failed
         */
        public void abort() {
            end("abort");
        }

        private void end(String operation) {
            send(call.as(operation));
            participants.rehearsed().remove(this);
        }
    }

    /** A step that was done. */
    public final class Step {
        private final Call call;
        private final JsonNode result;

        private Step(Call call, JsonNode result) {
            this.call = call;
            this.result = result;
        }

        /** Returns what the work has returned, as JSON. */
        public JsonNode result() {
            return result;
        }

        /**
         * Undoes the step with its own payload.
         *
         * @throws Refused the participant refuses the undo
         */
        public void undo() {
            undo(call.payload());
        }

        /**
         * Undoes the step with the payload of a compensation.
         *
         * @throws Refused the participant refuses the undo
         */
        public void undo(Object compensation) {
            ObjectNode payload = Json.object().put("compensates", "step").put("branch", 0);
            payload.set("payload", tree(compensation));
            payload.set("result", result);
            send(
                    new Call(
                            call.operation(),
                            call.xid(),
                            Call.FIRST_UNDO_BRANCH,
                            call.body(),
                            payload,
                            call.headers()));
        }
    }

    /**
     * Runs the work of a participant, and prepares its branch.
     *
     * @throws Refused the participant votes no
     * @throws IllegalStateException the participant asks for a later call, or the database has
     *     failed
     */
    public Branch prepare(String participant, Object payload) {
        return prepare(newCall("prepare", participant, payload));
    }

    /** Collects the vote of joined work. */
    Branch vote(String xid, int number, String participant) {
        Call call = newCall("prepare", participant, Json.object()).at(xid, number);
        call.body().put("joined", true);
        return prepare(call);
    }

    private Branch prepare(Call call) {
        Branch branch = new Branch(call);
        send(branch.call);
        branches.add(branch);
        participants.rehearsed().put(branch, branch.call);
        return branch;
    }

    /**
     * Performs a step of a saga.
     *
     * @throws Refused the participant refuses the step
     * @throws IllegalStateException the participant asks for a later call, or the database has
     *     failed
     */
    public Step step(String participant, Object payload) {
        Call call = newCall("commit-one-phase", participant, payload);
        return new Step(call, Json.member(Json.parse(send(call).body()), "result"));
    }

    /**
     * Aborts the branches of this rehearsal that are still prepared. Their locks would block the
     * next test.
     */
    @Override
    public void close() {
        branches.stream().filter(participants.rehearsed()::containsKey).forEach(Branch::abort);
    }

    private JsonNode tree(Object value) {
        return Json.parse(Json.write(participants.codec(), value));
    }

    private Call newCall(String operation, String participant, Object payload) {
        abortAbandonedBranches();
        ObjectNode body =
                Json.object()
                        .put("operation", operation)
                        .put("epoch", 1)
                        .put("participant", participant)
                        .put("rehearsal", true);
        body.putArray("coordinators");
        participants.metadata().rehearse(body, metadata, role);
        Map<String, String> headers =
                operation.equals("prepare") ? Map.of() : Map.of("Concordat-Results", "1");
        return new Call(
                operation, "test-" + UUID.randomUUID(), 0, body, tree(payload), headers::get);
    }

    private void abortAbandonedBranches() {
        try {
            for (JsonNode branch : participants.database().inDoubt(ABANDONED)) {
                Call call = Call.inDoubt(branch);
                if (call.body().has("rehearsal")
                        && participants.rehearsed().values().stream()
                                .noneMatch(own -> own.xid().equals(call.xid()))) {
                    participants.rehearse(call.as("abort"));
                }
            }
        } catch (Exception e) {
            throw new IllegalStateException(Failure.of(e).reason(), e);
        }
    }

    private Reply send(Call call) {
        Reply reply;
        try {
            reply = participants.rehearse(call);
        } catch (Exception e) {
            throw new IllegalStateException(call.operation() + ": " + Failure.of(e).reason(), e);
        }
        if (Replies.isAborted(reply) && call.isWork()) {
            JsonNode details = Json.parse(reply.body()).path("details");
            throw new Refused(
                    Replies.member(reply, "reason"), Replies.member(reply, "code"), details);
        } else if (reply.status() != 200) {
            throw new IllegalStateException(call.operation() + ": " + reply.body());
        }
        return reply;
    }
}
