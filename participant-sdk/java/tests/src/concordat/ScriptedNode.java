package concordat;

import com.fasterxml.jackson.databind.JsonNode;
import com.sun.net.httpserver.HttpServer;

import concordat.internal.shared.Json;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiFunction;

/** A coordinator that answers 200 with what a function returns for the path and the body. */
final class ScriptedNode implements AutoCloseable {
    private final HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    private final List<Map.Entry<String, JsonNode>> requests = new CopyOnWriteArrayList<>();

    /** Answers may have single quotes in place of double ones, and another `status`. */
    ScriptedNode(BiFunction<String, JsonNode, String> script) throws IOException {
        server.createContext(
                "/",
                exchange -> {
                    try (exchange) {
                        String path = exchange.getRequestURI().toString();
                        JsonNode body = Json.MAPPER.readTree(exchange.getRequestBody());
                        requests.add(Map.entry(path, body));
                        String answer = script.apply(path, body).replace('\'', '"');
                        // On a reused connection, each answer would wait for a delayed ACK.
                        exchange.getResponseHeaders().set("Connection", "close");
                        int usual = body.path("joined").asBoolean() ? 201 : 200;
                        exchange.sendResponseHeaders(
                                Json.parse(answer).path("status").asInt(usual), 0);
                        exchange.getResponseBody().write(answer.getBytes(StandardCharsets.UTF_8));
                    }
                });
        server.start();
    }

    Client client() {
        return builder().build();
    }

    Client.Builder builder() {
        return Client.builder(url());
    }

    String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    /** Returns the bodies that were sent to paths with this ending, without repetitions. */
    List<JsonNode> bodies(String ending) {
        return requests.stream()
                .filter(one -> one.getKey().endsWith(ending))
                .map(Map.Entry::getValue)
                .distinct()
                .toList();
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
