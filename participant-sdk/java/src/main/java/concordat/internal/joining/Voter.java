package concordat.internal.joining;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Reply;
import concordat.internal.participant.Identity;
import concordat.internal.shared.Call;
import concordat.internal.shared.Json;
import concordat.internal.shared.Replies;

import java.util.function.Function;

/** Serves the PREPARE that a part carries, as if the coordinator had called. Thread-safe. */
public record Voter(Identity identity, Function<Call, Reply> service) {
    /** Returns the preference that tells the coordinator of a yes, or null. */
    String vote(String xid, int branch, JsonNode prepare) {
        if (!prepare.isObject()
                || identity.rejection(prepare.path("database").asText()).isPresent()
                || !(Json.parse(prepare.path("body").asText()) instanceof ObjectNode body)) {
            return null;
        }
        Call call = Call.of("prepare", xid, branch, body, name -> null);
        if (!call.isVote()) {
            return null;
        }
        Reply reply = service.apply(call);
        return reply.status() == 200 && Replies.member(reply, "vote").equals("yes")
                ? prepare.path("prefer").asText(null)
                : null;
    }
}
