package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;

import java.util.Map;
import java.util.UUID;

/**
 * Plays the coordinator in a test of the service, without HTTP. The work runs in the service's own
 * database.
 *
 * <pre>
 * // throws Refused when the work refuses
 * Rehearsal.Branch placed = new Rehearsal(participants).prepare("orders", order);
 * placed.commit();
 * </pre>
 */
public final class Rehearsal {
    private final Participants participants;

    public Rehearsal(Participants participants) {
        this.participants = participants;
    }

    /** A prepared branch. It keeps its locks until one of these is called. */
    public final class Branch {
        private final String xid;

        private Branch(String xid) {
            this.xid = xid;
        }

        public void commit() {
            call("commit", xid, 0, Map.of());
        }

        public void abort() {
            call("abort", xid, 0, Map.of());
        }
    }

    /** A step that was done. */
    public final class Step {
        private final String xid;
        private final String participant;
        private final Object payload;
        private final JsonNode result;

        private Step(String xid, String participant, Object payload, JsonNode result) {
            this.xid = xid;
            this.participant = participant;
            this.payload = payload;
            this.result = result;
        }

        public JsonNode result() {
            return result;
        }

        public void undo() {
            undo(payload);
        }

        /** With the payload of the compensation. */
        public void undo(Object compensation) {
            Map<String, Object> told =
                    Map.of(
                            "compensates",
                            "step",
                            "branch",
                            0,
                            "payload",
                            compensation,
                            "result",
                            result);
            call(
                    "commit-one-phase",
                    xid,
                    Protocol.FIRST_UNDO_BRANCH,
                    Map.of("participant", participant, "payload", told));
        }
    }

    /**
     * @throws Refused the participant votes no
     */
    public Branch prepare(String participant, Object payload) {
        String xid = "test-" + UUID.randomUUID();
        call("prepare", xid, 0, Map.of("participant", participant, "payload", payload));
        return new Branch(xid);
    }

    /**
     * @throws Refused the participant refuses the step
     */
    public Step step(String participant, Object payload) {
        String xid = "test-" + UUID.randomUUID();
        JsonNode answer =
                call(
                        "commit-one-phase",
                        xid,
                        0,
                        Map.of("participant", participant, "payload", payload));
        return new Step(
                xid,
                participant,
                payload,
                answer.has("result") ? answer.path("result") : JsonNodeFactory.instance.nullNode());
    }

    private JsonNode call(String operation, String xid, int branch, Map<String, ?> members) {
        ObjectNode body = participants.json().valueToTree(members);
        body.put("operation", operation).put("epoch", 1);
        body.putArray("coordinators"); // recovery asks nobody
        Reply reply;
        JsonNode answer;
        try {
            reply = participants.carryOut(new Call(operation, xid, branch, body, null, null));
            answer = participants.json().readTree(reply.body());
        } catch (Exception e) {
            throw new IllegalStateException(operation + ": " + Failure.of(e).reason(), e);
        }
        boolean isRefused =
                answer.path("vote").asText().equals("no")
                        || answer.path("outcome").asText().equals("aborted");
        if (isRefused && !operation.equals("abort")) {
            throw new Refused(answer.path("reason").asText());
        } else if (reply.status() != 200) {
            throw new IllegalStateException(operation + ": " + reply.body());
        }
        return answer;
    }
}
