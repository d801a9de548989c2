package scenes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.DevNode;
import concordat.Group;
import concordat.Groups;
import concordat.Reply;
import concordat.Submission;
import concordat.TransactionContext;
import concordat.TransactionException;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** The routes /groups and /node. */
final class GroupCalls {
    private static final List<DevNode> KEPT_NODES = new CopyOnWriteArrayList<>();

    private GroupCalls() {}

    static Reply callGroups(JsonNode call) {
        Duration deadline = Duration.ofMillis(call.path("deadline_ms").asLong());
        ObjectNode answer;
        try {
            Group[] list = SceneService.JSON.convertValue(call.path("groups"), Group[].class);
            answer = perform(new Groups(List.of(list), client -> client.deadline(deadline)), call);
        } catch (IllegalArgumentException e) {
            answer = ClientCalls.result("invalid", "").put("error", e.getMessage());
        } catch (TransactionException e) {
            answer = ClientCalls.describe(e);
        }
        return new Reply(200, answer.toString());
    }

    private static ObjectNode perform(Groups groups, JsonNode call) {
        String xid = call.path("xid").asText();
        String key = call.path("key").textValue();
        return switch (call.path("method").asText()) {
            case "owners" -> {
                ObjectNode answer = SceneService.JSON.createObjectNode();
                call.path("keys")
                        .forEach(one -> answer.withArray("owners").add(groups.owner(one.asText())));
                yield answer;
            }
            case "route" -> ClientCalls.result("routed", groups.route(xid, key).xid());
            case "transaction" ->
                    ClientCalls.result(
                            "committed",
                            groups.joining(null)
                                    .transaction(
                                            "scene",
                                            none -> TransactionContext.xid().orElseThrow()));
            case "find" ->
                    groups.find(xid, key)
                            .map(route ->
                                    ClientCalls.result(
                                            ClientCalls.nameOf(route.client().status(route.xid())),
                                            route.xid()))
                            .orElse(ClientCalls.result("not_found", xid));
            default -> {
                Submission what = ClientCalls.submission(call);
                call.path("locks").forEach(lock -> what.lock(lock.path("name").asText()));
                yield ClientCalls.describe(groups.submit(xid, key, what));
            }
        };
    }

    static Reply runNode(JsonNode call) {
        DevNode.Builder builder = DevNode.builder();
        if (call.hasNonNull("program")) {
            builder.program(Path.of(call.path("program").asText()));
        }
        call.path("settings")
                .properties()
                .forEach(one -> builder.setting(one.getKey(), one.getValue().asText()));
        ObjectNode answer = SceneService.JSON.createObjectNode();
        try {
            DevNode node = builder.start();
            answer.put("url", node.url()).put("answers", node.client().status("none").isEmpty());
            if (call.path("keep").asBoolean()) {
                KEPT_NODES.add(node);
            } else {
                node.close();
            }
            answer.put("log", node.log());
        } catch (IllegalStateException e) {
            answer.put("error", e.getMessage());
        }
        return new Reply(200, answer.toString());
    }
}
