package joined;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.Objects;

/**
 * A server that the tests share. It answers each request with its transaction header, and with an
 * empty receipt.
 */
final class Peer {
    static final HttpClient HTTP =
            HttpClient.newBuilder()
                    .version(HttpClient.Version.HTTP_1_1)
                    .proxy(HttpClient.Builder.NO_PROXY)
                    .build();
    static final String URL = start();

    private Peer() {}

    private static String start() {
        try {
            HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
            server.createContext("/", Peer::answer);
            server.start();
            return "http://127.0.0.1:" + server.getAddress().getPort();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void answer(HttpExchange exchange) throws IOException {
        try (exchange) {
            String xid = exchange.getRequestHeaders().getFirst("Concordat-Transaction");
            exchange.getResponseHeaders().set("Concordat-Steps", "-");
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody()
                    .write(Objects.toString(xid, "none").getBytes(StandardCharsets.UTF_8));
        }
    }

    static HttpRequest.Builder request(String method, String url) {
        return HttpRequest.newBuilder(URI.create(url))
                .method(method, HttpRequest.BodyPublishers.noBody());
    }

    static HttpResponse<String> send(String method, String url, String xid) throws Exception {
        HttpRequest.Builder request = request(method, url);
        if (xid != null) {
            request.header("Concordat-Transaction", xid);
        }
        return HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
    }
}
