package scenes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.Compensation;
import concordat.Refused;
import concordat.Reply;
import concordat.Saga;
import concordat.TransactionOptions;

import java.time.Duration;

/** Runs a list of actions as the function of a saga. */
final class SagaCalls {
    private SagaCalls() {}

    static Reply call(JsonNode call) {
        TransactionOptions options =
                TransactionOptions.ofTimeout(Duration.ofMillis(call.path("timeout_ms").asLong()));
        Saga.Program<ArrayNode, RuntimeException> program =
                saga -> {
                    ArrayNode results = SceneService.JSON.createArrayNode();
                    saga.started();
                    call.path("do").forEach(action -> results.add(evaluate(saga, action)));
                    return results;
                };
        return JoinedCalls.describe(
                SceneService.JSON.createObjectNode(),
                () -> ClientCalls.client(call).saga(call.path("xid").asText(), options, program));
    }

    private static JsonNode evaluate(Saga saga, JsonNode action) {
        switch (action.path(0).asText()) {
            case "step":
                return saga.step(
                        action.path(1).asText(), action.path(2), Compensation.SAME_PAYLOAD);
            case "named":
                String name = action.path(1).asText();
                return saga.namedStep(
                        name, "peer", name, Compensation.SAME_PAYLOAD, JsonNode.class);
            case "hold":
                saga.hold(action.path(1).asText(), action.path(2));
                return null;
            case "hold-result":
                return saga.hold(action.path(1).asText(), action.path(2), JsonNode.class);
            case "code-of":
                try {
                    return evaluate(saga, action.path(1));
                } catch (Refused e) {
                    return SceneService.JSON.createArrayNode().add(e.code()).add(e.details());
                }
            case "or":
                try {
                    return evaluate(saga, action.path(1));
                } catch (Refused e) {
                    return evaluate(saga, action.path(2));
                }
            case "swallow":
                try {
                    return evaluate(saga, action.path(1));
                } catch (Throwable e) {
                    return null;
                }
            case "refuse":
                throw new Refused("as the scene says");
            default:
                throw new IllegalStateException("as the scene says");
        }
    }
}
