package concordat.http;

import com.sun.net.httpserver.HttpExchange;

import concordat.ForwardableExchange;

import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Map;

/** A request in the JDK's HttpServer that may belong to another replica. */
record JdkForwarding(HttpExchange exchange) implements ForwardableExchange {
    @Override
    public String method() {
        return exchange.getRequestMethod();
    }

    @Override
    public String target() {
        String query = exchange.getRequestURI().getRawQuery();
        return exchange.getRequestURI().getRawPath() + (query == null ? "" : "?" + query);
    }

    @Override
    public String header(String name) {
        return exchange.getRequestHeaders().getFirst(name);
    }

    @Override
    public Map<String, List<String>> headers() {
        return exchange.getRequestHeaders();
    }

    @Override
    public long bodyLength() {
        String length = header("Content-Length");
        return header("Transfer-Encoding") != null
                ? -1
                : length == null ? 0 : Long.parseLong(length);
    }

    @Override
    public InputStream body() {
        return exchange.getRequestBody();
    }

    @Override
    public void respond(int status, Map<String, List<String>> headers, byte[] body)
            throws IOException {
        try (exchange) {
            headers.forEach(exchange.getResponseHeaders()::put);
            exchange.sendResponseHeaders(status, body.length == 0 ? -1 : body.length);
            if (body.length > 0) {
                exchange.getResponseBody().write(body);
            }
        }
    }
}
