package concordat.http;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpHandler;

import concordat.Participants;
import concordat.Reply;

import java.io.IOException;
import java.nio.charset.StandardCharsets;

/**
 * The routes for the JDK's HttpServer, in the context /v1/branches/. Give the server an executor
 * with more threads than `maxPrepares` and `maxQueued` together.
 */
public final class JdkRoutes implements HttpHandler {
    private final Participants participants;

    /** Creates the handler that passes requests to the participants. */
    public JdkRoutes(Participants participants) {
        this.participants = participants;
    }

    @Override
    public void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            Participants service = participants.serviceFor(exchange.getRequestURI().getPath());
            Reply reply =
                    service.serve(
                            exchange.getRequestMethod(),
                            exchange.getRequestURI().getPath(),
                            exchange.getRequestHeaders()::getFirst,
                            exchange.getRequestBody());
            byte[] body = reply.body().getBytes(StandardCharsets.UTF_8);
            exchange.getResponseHeaders().set("Content-Type", "application/json");
            service.replyHeaders().forEach(exchange.getResponseHeaders()::set);
            exchange.sendResponseHeaders(reply.status(), body.length);
            exchange.getResponseBody().write(body);
        }
    }
}
