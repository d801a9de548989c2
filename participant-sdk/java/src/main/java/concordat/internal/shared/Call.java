package concordat.internal.shared;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import java.util.function.UnaryOperator;

/** A request of a coordinator or another participant for a branch. `body` lacks the payload. */
public record Call(
        String operation,
        String xid,
        int branch,
        ObjectNode body,
        JsonNode payload,
        UnaryOperator<String> headers) {
    public static final int FIRST_UNDO_BRANCH = 32768;

    /** The header with the secret that the cluster has drawn for a participant. */
    public static final String SECRET = "Concordat-Secret";

    private static final String WORK = "Concordat-Work";

    /** The branch of joined work before its step is added. */
    public static final int UNNUMBERED = -1;

    /** Moves the payload out of the body. An undo that must find its step names that there. */
    public static Call of(
            String operation,
            String xid,
            int branch,
            ObjectNode body,
            UnaryOperator<String> headers) {
        JsonNode payload = Json.member(body, "payload");
        body.remove("payload");
        if (body.has("step_age") && payload.has("compensates")) {
            body.set("undoes", payload.get("branch"));
        }
        return new Call(operation, xid, branch, body, payload, headers);
    }

    /** Returns the call that prepared a branch in doubt, as far as the database has kept it. */
    public static Call inDoubt(JsonNode branch) {
        ObjectNode context =
                branch.path("context") instanceof ObjectNode kept ? kept : Json.object();
        return of(
                "prepare",
                branch.path("xid").asText(),
                branch.path("branch").asInt(),
                context,
                name -> null);
    }

    public Call as(String otherOperation) {
        return new Call(otherOperation, xid, branch, body, payload, headers);
    }

    public Call at(String otherXid, int otherBranch) {
        return new Call(operation, otherXid, otherBranch, body, payload, headers);
    }

    /** Returns a copy that keeps only the header of {@link #work}. */
    public Call withOnlyWork() {
        String work = work();
        return new Call(
                operation, xid, branch, body, payload, name -> name.equals(WORK) ? work : null);
    }

    /** Returns null for the secret, so that no handler passes it on. */
    public String header(String name) {
        return SECRET.equalsIgnoreCase(name) ? null : headers.apply(name);
    }

    /** Returns the coordinator's digest of the work, or null. */
    public String work() {
        return header(WORK);
    }

    public String capability() {
        return body.path("capability").asText(header("Concordat-Capability"));
    }

    public String participant() {
        return body.path("participant").asText();
    }

    /** Names the branch in logs and maps. */
    public String key() {
        return xid + "/" + branch;
    }

    public boolean isPrepare() {
        return operation.equals("prepare");
    }

    /** The prepare of a joined step only asks whether its request has prepared. */
    public boolean isVote() {
        return isPrepare() && body.path("joined").booleanValue();
    }

    public boolean isWork() {
        return (isPrepare() && !isVote()) || operation.equals("commit-one-phase");
    }

    public boolean wantsResult() {
        return body.path("wants_result").booleanValue();
    }

    public boolean isDecision() {
        return operation.equals("commit") || operation.equals("abort");
    }

    public boolean isUndo() {
        return !isPrepare() && branch >= FIRST_UNDO_BRANCH && payload.has("compensates");
    }
}
