package scenes;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Aborted;
import concordat.Client;
import concordat.Committed;
import concordat.NotBegun;
import concordat.Submission;
import concordat.TransactionException;
import concordat.TransactionState;

import java.time.Duration;
import java.util.Optional;

/** Makes the call of a client vector, and describes its result. */
final class ClientCalls {
    private ClientCalls() {}

    static Client client(JsonNode call) {
        return Client.builder(
                        SceneService.JSON.convertValue(call.path("coordinators"), String[].class))
                .deadline(Duration.ofMillis(call.path("deadline_ms").asLong(10_000)))
                .reserveRetryXids(call.path("reserve_retry_xids").asBoolean())
                .build();
    }

    static ObjectNode call(JsonNode call) {
        Client client = client(call);
        String xid = call.path("xid").asText();
        try {
            return switch (call.path("method").asText()) {
                case "submit" -> withResults(client, call, client.submit(xid, submission(call)));
                case "start" -> describe(client.start(xid, submission(call)).result());
                case "status" -> result(nameOf(client.status(xid)), xid);
                default -> result(nameOf(client.abort(xid)), xid);
            };
        } catch (TransactionException e) {
            return describe(e);
        }
    }

    static ObjectNode describe(TransactionException e) {
        if (e instanceof Aborted aborted) {
            return result(aborted.isConflict() ? "conflict" : "aborted", e.xid())
                    .put("code", aborted.code())
                    .set("details", aborted.details());
        }
        return result(e instanceof NotBegun ? "not_begun" : "unknown", e.xid())
                .put("error", e.reason());
    }

    static Submission submission(JsonNode call) {
        Submission what = new Submission().conflictRetries(call.path("conflict_retries").asInt());
        for (JsonNode one : call.path("branches")) {
            if (one.has("result")) {
                what.branchWithResult(one.path("participant").asText(), one.path("payload"));
            } else {
                what.branch(one.path("participant").asText(), one.path("payload"));
            }
        }
        call.path("steps")
                .forEach(one ->
                        what.step(
                                one.path("name").asText(),
                                one.path("participant").asText(),
                                one.path("payload")));
        if (call.has("metadata")) {
            what.metadata(
                    SceneService.JSON.convertValue(call.get("metadata"), new TypeReference<>() {}));
        }
        return call.has("wait_for") ? what.waitFor(call.path("wait_for").asText()) : what;
    }

    private static ObjectNode withResults(Client client, JsonNode call, Committed done) {
        ObjectNode answer = describe(done);
        ArrayNode results = answer.putArray("branch_results");
        for (int branch = 0; branch < call.path("branches").size(); branch++) {
            try {
                JsonNode result = client.result(done, branch, JsonNode.class);
                results.addArray().add(result);
            } catch (IllegalArgumentException absent) {
                results.addArray();
            }
        }
        return answer;
    }

    static ObjectNode describe(Committed done) {
        return result(done.decided() ? "committed" : "undecided", done.xid())
                .put("completed", done.completed())
                .set("results", SceneService.JSON.valueToTree(done.results()));
    }

    static String nameOf(Optional<TransactionState> state) {
        return state.map(one ->
                        one.committed() ? "committed" : one.aborted() ? "aborted" : "undecided")
                .orElse("not_found");
    }

    static ObjectNode result(String name, String xid) {
        return SceneService.JSON.createObjectNode().put("result", name).put("xid", xid);
    }
}
