import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * The floor of Java: JDBC and the JDK's HTTP server, without the library. It is unsafe, and serves
 * only ../run.py.
 */
public class Floor {
    private static final String TAKE =
            "UPDATE stock SET quantity = quantity - ? WHERE sku = ? AND quantity >= ?";
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final HikariDataSource POOL = new HikariDataSource();
    private static final ExecutorService CALLS = Executors.newFixedThreadPool(16);

    public static void main(String[] args) throws IOException {
        System.setProperty("sun.net.httpserver.nodelay", "true");
        URI url = URI.create(System.getenv("DATABASE_URL"));
        POOL.setJdbcUrl("jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath());
        POOL.setUsername(url.getUserInfo());
        POOL.setMaximumPoolSize(16);
        int port = Integer.parseInt(System.getenv("PORT"));
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.setExecutor(Executors.newFixedThreadPool(100));
        server.createContext("/", Floor::serve);
        server.start();
    }

    private static void serve(HttpExchange exchange) throws IOException {
        String path = exchange.getRequestURI().getPath();
        String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
        String text = "{}";
        if (path.endsWith("/batch")) {
            List<CompletableFuture<String>> calls = new ArrayList<>();
            for (JsonNode one : JSON.readTree(body).get("requests")) {
                calls.add(
                        CompletableFuture.supplyAsync(
                                () -> answer(one.get("path").asText(), one.get("body").asText()),
                                CALLS));
            }
            List<String> answers = calls.stream().map(CompletableFuture::join).toList();
            text = "{\"answers\": [" + String.join(",", answers) + "]}";
        } else if (exchange.getRequestMethod().equals("POST")) {
            text = answer(path, body);
        }
        exchange.getResponseHeaders().add("Concordat-Batch", "requests");
        exchange.getResponseHeaders().add("Concordat-Batch-Prepares", "1");
        exchange.sendResponseHeaders(200, text.length());
        exchange.getResponseBody().write(text.getBytes(StandardCharsets.UTF_8));
        exchange.close();
    }

    private static String answer(String path, String body) {
        String[] parts = path.split("/");
        String name = "'" + parts[3] + ":" + parts[4] + "'";
        try (Connection connection = POOL.getConnection();
                Statement statement = connection.createStatement()) {
            if (parts[5].equals("commit")) {
                statement.execute("COMMIT PREPARED " + name);
                return "{\"status\": 200, \"outcome\": \"committed\"}";
            }
            JsonNode goods = JSON.readTree(body).get("payload");
            connection.setAutoCommit(false);
            try (PreparedStatement take = connection.prepareStatement(TAKE)) {
                take.setLong(1, goods.get("quantity").asLong());
                take.setString(2, goods.get("sku").asText());
                take.setLong(3, goods.get("quantity").asLong());
                take.executeUpdate();
            }
            statement.execute("PREPARE TRANSACTION " + name);
            return "{\"status\": 200, \"vote\": \"yes\"}";
        } catch (SQLException | IOException error) {
            throw new IllegalStateException(error);
        }
    }
}
