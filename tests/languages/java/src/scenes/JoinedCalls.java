package scenes;

import static scenes.SceneService.JSON;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;

import concordat.Aborted;
import concordat.Client;
import concordat.Joining;
import concordat.NotBegun;
import concordat.OutcomeUnknown;
import concordat.Reply;
import concordat.SagaStopped;
import concordat.Submission;
import concordat.TransactionContext;
import concordat.TransactionOptions;

import java.net.URI;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;

/** The routes and actions of joined transactions. */
record JoinedCalls(Store store, Joining joining, Client client, Senders.Sender sender) {
    Reply handle(String query, JsonNode body) throws Exception {
        JsonNode actions =
                query == null
                        ? body.path("do")
                        : JSON.readTree(
                                URLDecoder.decode(
                                        query.substring("do=".length()), StandardCharsets.UTF_8));
        ObjectNode answer = JSON.createObjectNode();
        answer.putPOJO(
                "value", joining.withConnection(connection -> store.run(connection, actions)));
        int status = 200;
        for (JsonNode action : actions) {
            if (action.path(0).asText().equals("answer")) {
                status = action.path(1).asInt();
                answer.put("padding", "x".repeat(action.path(2).asInt()));
            }
        }
        return new Reply(status, answer.toString());
    }

    Reply handleBare(JsonNode body) throws Exception {
        Object value = store.run(null, body.path("do"));
        return new Reply(200, JSON.createObjectNode().putPOJO("value", value).toString());
    }

    Reply transaction(JsonNode body) {
        Joining caller = body.path("database").asBoolean(true) ? joining : client.joining(null);
        Duration timeout = Duration.ofSeconds(body.path("brief").asBoolean() ? 1 : 60);
        ObjectNode answer = JSON.createObjectNode().putNull("xid");
        return describe(
                answer,
                () ->
                        caller.transaction(
                                "scene",
                                TransactionOptions.ofTimeout(timeout),
                                connection -> {
                                    answer.put("xid", TransactionContext.xid().orElseThrow());
                                    return store.run(connection, body.path("do"));
                                }));
    }

    /** Runs a transaction or saga, and adds its result to the answer. */
    static Reply describe(ObjectNode answer, Callable<?> run) {
        try {
            answer.putPOJO("value", run.call()).put("result", "committed");
        } catch (Exception e) {
            Map<Class<?>, String> results =
                    Map.of(
                            Aborted.class,
                            "aborted",
                            OutcomeUnknown.class,
                            "unknown",
                            NotBegun.class,
                            "not_begun",
                            SagaStopped.class,
                            "stopped");
            answer.put("result", results.getOrDefault(e.getClass(), "failed"))
                    .put("error", e.getMessage());
        }
        return new Reply(200, answer.toString());
    }

    Object evaluate(Connection connection, JsonNode action) throws Exception {
        return switch (action.path(0).asText()) {
            case "call" -> call(action.path(1).asText(), action.path(2).asText(), action.path(3));
            case "outside" ->
                    TransactionContext.callOutside(
                            () -> store.evaluate(connection, action.path(1)));
            case "submit" -> {
                client.submit(action.path(1).asText(), new Submission().branch("peer", Map.of()));
                yield "committed";
            }
            case "no-context" -> {
                FutureTask<Object> task =
                        new FutureTask<>(() -> store.evaluate(connection, action.path(1)));
                new Thread(task).start();
                yield task.get();
            }
            case "transaction" -> {
                ArrayNode actions = action.deepCopy();
                actions.remove(0);
                yield joining.transaction("nested", inner -> store.run(inner, actions));
            }
            default -> null;
        };
    }

    JsonNode call(String method, String url, JsonNode actions) throws Exception {
        byte[] answer =
                method.equals("GET")
                        ? sender.send(
                                URI.create(
                                        url
                                                + "?do="
                                                + URLEncoder.encode(
                                                                actions.toString(),
                                                                StandardCharsets.UTF_8)
                                                        .replace("+", "%20")),
                                null)
                        : sender.send(
                                URI.create(url), JSON.writeValueAsBytes(Map.of("do", actions)));
        return JSON.readTree(answer).get("value");
    }
}
