package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.ObjectMapper;

import concordat.Committed;
import concordat.Participants;
import concordat.Participants.Undo;
import concordat.Participants.Work;
import concordat.Refused;
import concordat.Rehearsal;
import concordat.Transactions;

import org.junit.jupiter.api.Test;
import org.postgresql.PGConnection;
import org.springframework.jdbc.core.JdbcTemplate;

import java.sql.Connection;
import java.time.Duration;
import java.util.List;
import java.util.Map;

import javax.sql.DataSource;

/**
 * A program with a store of its own, as written for version 0.4.0. It must compile and run without
 * a change.
 */
@NeedsDatabase
class ReleasedTest {
    record Goods(String sku, long quantity) {}

    private final DataSource database = Databases.shared();
    private final JdbcTemplate sql = new JdbcTemplate(database);

    private void runAndCommit(boolean isPrepared, Transactions.Body body) throws Exception {
        try (Connection connection = database.getConnection()) {
            connection.setAutoCommit(false);
            body.run(connection, () -> {});
            connection.commit();
        }
    }

    private Participants service(Transactions store, String table) {
        sql.execute("CREATE TABLE " + table + " (sku text)");
        Work<Goods> take =
                (connection, goods) -> {
                    Databases.execute(
                            connection, "INSERT INTO " + table + " VALUES ('" + goods.sku() + "')");
                    if (goods.quantity() < 1) {
                        throw new Refused("out of stock");
                    }
                    return ((PGConnection) connection).getBackendPID();
                };
        Undo<Goods, Integer> giveBack =
                (connection, goods, result) ->
                        Databases.execute(
                                connection,
                                "DELETE FROM " + table + " WHERE sku = '" + goods.sku() + "'");
        return Participants.builder(database)
                .coordinators("")
                .url(null)
                .secretFile(null)
                .token(null)
                .tls(null)
                .maxPrepares(2)
                .grace(Duration.ofSeconds(5))
                .json(new ObjectMapper())
                .transactions(store)
                .build()
                .on("inventory", Goods.class, take)
                .undo("inventory", Goods.class, Integer.class, giveBack);
    }

    private List<String> rows(String table) {
        return sql.queryForList("SELECT sku FROM " + table + " ORDER BY sku", String.class);
    }

    @Test
    void aStoreOfOneMethodWorks() {
        try (Participants service = service(this::runAndCommit, "released")) {
            service.start();
            assertThat(service.problem()).isEmpty();
            Rehearsal inventory = new Rehearsal(service);
            inventory.prepare("inventory", new Goods("lamp", 1)).commit();
            inventory.prepare("inventory", new Goods("desk", 1)).abort();
            Rehearsal.Step chair = inventory.step("inventory", new Goods("chair", 1));
            assertThat(rows("released")).containsExactly("chair", "lamp");
            chair.undo();
            assertThat(rows("released")).containsExactly("lamp");
            service.stop();
        }
        assertThat(new Committed("x", Map.of(), null).xid()).isEqualTo("x");
    }

    @Test
    void aStoreThatHidesItsRollbackGetsNoCommit() {
        Transactions silent =
                (isPrepared, body) -> {
                    try (Connection connection = database.getConnection()) {
                        connection.setAutoCommit(false);
                        body.run(connection, () -> {});
                    } catch (RuntimeException e) {
                        System.out.println("rolled back: " + e);
                    }
                };
        Rehearsal inventory = new Rehearsal(service(silent, "hidden"));
        assertThatThrownBy(() -> inventory.step("inventory", new Goods("lamp", 0)))
                .hasMessage("out of stock");
        assertThatThrownBy(() -> inventory.prepare("inventory", new Goods("lamp", 0)))
                .hasMessage("out of stock");
        assertThatThrownBy(() -> inventory.step("inventory", new Goods("lamp", 1)))
                .hasMessageContaining("500");
        assertThat(rows("hidden")).isEmpty();
    }
}
