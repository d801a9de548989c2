package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.zaxxer.hikari.HikariDataSource;

import concordat.ConcordatSchema;
import concordat.Participants;
import concordat.internal.adapters.HikariCopy;
import concordat.internal.adapters.SilenceLimit;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.jdbc.core.JdbcTemplate;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Map;

/** The limits of the library's own connections. tests/fault/silence lets real machines vanish. */
class SilenceTest {
    @Test
    @NeedsDatabase
    @Timeout(180)
    void aDecisionWithoutAnAnswerEndsAtBothEnds() throws Exception {
        PGSimpleDataSource database = Databases.empty();
        ConcordatSchema.apply(database);
        try (Participants service = Databases.withSecret(database).build();
                Connection holder = database.getConnection()) {
            holder.setAutoCommit(false);
            Databases.execute(holder, "LOCK TABLE concordat_branch");
            assertThat(Databases.send(service, "abort", "silent", "p").status()).isEqualTo(500);
            String waiters =
                    "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
            await().forever()
                    .until(() -> new JdbcTemplate(database).queryForList(waiters).isEmpty());
        }
    }

    @Test
    @NeedsDatabase
    void theApplicationKeepsItsOwnLimit() throws SQLException {
        try (Connection connection = Databases.shared().getConnection()) {
            assertThat(SilenceLimit.run(connection, connection::getNetworkTimeout))
                    .isEqualTo(10_000);
            assertThat(connection.getNetworkTimeout()).isZero();
            connection.setNetworkTimeout(Runnable::run, 60_000);
            assertThat(SilenceLimit.run(connection, connection::getNetworkTimeout))
                    .isEqualTo(60_000);
        }
    }

    private static String urlOfCopy(String url, Map<String, String> properties) {
        try (HikariDataSource pool = new HikariDataSource()) {
            pool.setJdbcUrl(url);
            properties.forEach(pool::addDataSourceProperty);
            try (HikariDataSource copy = (HikariDataSource) HikariCopy.of(pool).orElseThrow()) {
                return copy.getJdbcUrl();
            }
        }
    }

    @Test
    void ownConnectionsAskForThePrimaryUnlessTheApplicationHasChosen() {
        String two = "jdbc:postgresql://db-1,db-2/orders";
        assertThat(urlOfCopy(two, Map.of()))
                .isEqualTo(
                        two + "?targetServerType=primary&connectTimeout=2&loadBalanceHosts=true");
        assertThat(urlOfCopy(two + "?connectTimeout=9", Map.of("targetServerType", "any")))
                .isEqualTo(two + "?connectTimeout=9");
        String one = "jdbc:postgresql://db/orders?currentSchema=a,b";
        assertThat(urlOfCopy(one, Map.of())).isEqualTo(one);
        assertThat(urlOfCopy("jdbc:mysql://db/orders", Map.of())).endsWith("&connectTimeout=10000");
    }
}
