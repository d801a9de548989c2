package shop;

import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;

import concordat.ConcordatSchema;
import concordat.JoiningDataSource;
import concordat.Participants;
import concordat.Refused;
import concordat.Tls;
import concordat.http.JdkRoutes;

import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.concurrent.Executors;

/** Keeps stock, as the inventory-service in C++ does: plain JDBC and the JDK's HTTP server. */
public class Inventory {
    record Goods(String sku, long quantity) {}

    public static void main(String[] args) throws Exception {
        int port = Integer.parseInt(System.getenv("PORT"));
        String authorities = System.getenv("CONCORDAT_CA_FILE");
        String secret = System.getenv("CONCORDAT_SECRET_FILE");
        String token = System.getenv("CONCORDAT_TOKEN_FILE");
        String url = System.getenv().getOrDefault("CONCORDAT_URL", "http://127.0.0.1:" + port);
        HikariDataSource pool = new HikariDataSource();
        // docs/operating/silent-machines.md explains the URL's options and the validation timeout.
        pool.setJdbcUrl(System.getenv("JDBC_DATABASE_URL"));
        pool.setMaximumPoolSize(16);
        pool.setValidationTimeout(1000);
        JoiningDataSource database = new JoiningDataSource(pool);

        Participants service =
                Participants.builder(database)
                        .coordinators(System.getenv("CONCORDAT_COORDINATORS").split(","))
                        .url(url)
                        .tls(authorities == null ? null : Tls.trusting(Path.of(authorities)))
                        .secretFile(secret == null ? null : Path.of(secret))
                        .tokenFile(token == null ? null : Path.of(token))
                        .batches(true)
                        .build();
        service.on(
                "inventory",
                Goods.class,
                (connection, goods) -> {
                    String take =
                            "UPDATE stock SET quantity = quantity - ? WHERE sku = ? AND quantity >= ?";
                    if (update(connection, take, goods.quantity(), goods.sku(), goods.quantity())
                            == 0) {
                        throw new Refused("out of stock");
                    }
                    return null;
                });
        service.undo(
                "inventory",
                Goods.class,
                Void.class,
                (connection, goods, nothing) ->
                        update(
                                connection,
                                "UPDATE stock SET quantity = quantity + ? WHERE sku = ?",
                                goods.quantity(),
                                goods.sku()));

        service.startRecovery();
        migrate(database);
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.setExecutor(Executors.newFixedThreadPool(100));
        server.createContext("/v1/branches/", new JdkRoutes(service));
        service.start();
        server.start();
        Runtime.getRuntime().addShutdownHook(new Thread(service::stop));
    }

    private static void migrate(JoiningDataSource database) throws SQLException {
        try {
            ConcordatSchema.apply(database);
        } catch (SQLException e) {
            // In production the role lacks this right, and an administrator applies the schema.
            if (!"42501".equals(e.getSQLState())) {
                throw e;
            }
        }
        try (Connection connection = database.getConnection()) {
            update(
                    connection,
                    "CREATE TABLE IF NOT EXISTS stock (sku text PRIMARY KEY, quantity "
                            + "bigint NOT NULL CHECK (quantity >= 0))");
        }
    }

    private static int update(Connection connection, String sql, Object... values)
            throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) {
                statement.setObject(i + 1, values[i]);
            }
            return statement.executeUpdate();
        }
    }
}
