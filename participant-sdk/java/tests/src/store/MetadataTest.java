package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.fasterxml.jackson.databind.JsonNode;
import com.zaxxer.hikari.HikariDataSource;

import concordat.Branch;
import concordat.ConcordatSchema;
import concordat.Event;
import concordat.Participants;
import concordat.Refused;
import concordat.Rehearsal;
import concordat.Reservation;
import concordat.internal.shared.Json;

import org.junit.jupiter.api.Test;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** What the scenes leave out of results, metadata and the codes of refusals. */
@NeedsDatabase
class MetadataTest {
    private static final String ASKS = ", 'wants_result': true";

    private final PGSimpleDataSource database = Databases.empty();
    private final JdbcTemplate sql = new JdbcTemplate(database);
    private final List<String> seen = new ArrayList<>();

    /** Each function notes the setting app.tenant. */
    private final class Seats implements Reservation.WithResult<Object> {
        @Override
        public Object reserveWithResult(Connection connection, Object payload) {
            note("reserve", connection);
            return 17;
        }

        @Override
        public void confirm(Connection connection, Object payload) {
            note("confirm", connection);
        }

        @Override
        public void release(Connection connection, Object payload) {
            note("release", connection);
        }

        private void note(String name, Connection connection) {
            seen.add(
                    name
                            + column(
                                    connection,
                                    "SELECT concat(current_setting('app.tenant', true))"));
        }
    }

    private static List<String> column(Connection connection, String query) {
        return new JdbcTemplate(new SingleConnectionDataSource(connection, true))
                .queryForList(query, String.class);
    }

    private Participants.Builder withTenants() {
        return Databases.withSecret(database).settings(Map.of("app.tenant", "tenant"));
    }

    private Participants create(Participants.Builder options) {
        return options.build()
                .on("orders", Object.class, (connection, payload) -> 4711)
                .reservation("seats", Object.class, new Seats());
    }

    /** The further members have single quotes in place of double ones. */
    private static JsonNode send(
            Participants service, String operation, String xid, String participant, String more) {
        String body =
                "{'operation': '%s', 'epoch': 1, 'participant': '%s', 'payload': {}%s}"
                        .formatted(operation, participant, more);
        var bytes =
                new ByteArrayInputStream(body.replace('\'', '"').getBytes(StandardCharsets.UTF_8));
        String path = "/v1/branches/" + xid + "/0/" + operation;
        return Json.parse(service.serve("POST", path, Databases::header, bytes).body());
    }

    @Test
    void aRehearsalRunsUnderARoleWithTheTenantsRowsAndPublishes() throws Exception {
        ConcordatSchema.apply(database);
        String role = database.getDatabaseName();
        sql.execute(
                """
                CREATE TABLE stock AS SELECT unnest(ARRAY['acme', 'other']) AS tenant;
                ALTER TABLE stock ENABLE ROW LEVEL SECURITY;
                CREATE POLICY own ON stock USING (tenant = current_setting('app.tenant'));
                CREATE ROLE %s; GRANT SELECT ON stock TO %<s
                """
                        .formatted(role));
        try (Participants service = create(withTenants());
                Rehearsal rehearsal = new Rehearsal(service).role(role)) {
            service.on(
                    "stock",
                    Object.class,
                    (connection, payload) -> {
                        Branch.current().publish(Event.of("stock", "counted"));
                        assertThat(Branch.current().metadata("undeclared")).isEmpty();
                        return column(connection, "SELECT tenant FROM stock");
                    });
            assertThatThrownBy(() -> rehearsal.step("stock", 1))
                    .isInstanceOf(Refused.class)
                    .hasMessageContaining("tenant");
            rehearsal.metadata(Map.of("tenant", "acme", "undeclared", "x"));
            assertThat(rehearsal.step("stock", 1).result()).hasToString("[\"acme\"]");
            rehearsal.prepare("stock", 1).commit();
        }
        assertThat(sql.queryForList("SELECT id FROM concordat_outbox")).hasSize(2);
    }

    @Test
    void anEarlierReservationIsConfirmedOnlyWithAValueAndReleasedWithout() throws Exception {
        ConcordatSchema.apply(database);
        try (Participants earlier = create(Databases.withSecret(database));
                Participants service = create(withTenants())) {
            send(earlier, "prepare", "a", "seats", "");
            send(earlier, "prepare", "b", "seats", "");
            assertThat(send(service, "commit", "a", "seats", "").path("status").asInt())
                    .isEqualTo(503);
            send(service, "commit", "a", "seats", ", 'metadata': {'tenant': 'acme'}");
            send(service, "abort", "b", "seats", "");
        }
        assertThat(seen).containsExactly("reserve[]", "reserve[]", "confirm[acme]", "release[]");
    }

    @Test
    void aReservationWithoutAValueForASettingIsOnlyReleased() throws Exception {
        ConcordatSchema.apply(database);
        String none = ", 'metadata': {'tenant': null}";
        try (Participants earlier = create(Databases.withSecret(database).metadata("tenant"));
                Participants service = create(withTenants())) {
            send(earlier, "prepare", "a", "seats", none);
            assertThat(send(service, "commit", "a", "seats", none).toString())
                    .contains("503", "the metadata tenant");
            send(service, "abort", "a", "seats", none);
        }
        assertThat(seen).containsExactly("reserve[]", "release[]");
    }

    @Test
    void anOldSchemaGivesNoResultAndTakesNoMetadata() throws Exception {
        try (Stream<Path> files = Files.list(Path.of("migrations/participant"))) {
            for (Path file :
                    files.filter(one -> one.toString().endsWith(".up.sql"))
                            .sorted()
                            .limit(35)
                            .toList()) {
                sql.execute(Files.readString(file));
            }
        }
        try (Participants service = create(Databases.withSecret(database));
                Participants withKeys = create(withTenants())) {
            assertThat(withKeys.problem().orElseThrow()).contains("concordat schema apply");
            assertThat(service.problem()).isEmpty();
            for (String name : List.of("orders", "seats")) {
                assertThat(send(service, "prepare", name, name, ASKS).toString())
                        .contains("\"no\"", "concordat schema apply");
            }
        }
    }

    @Test
    void aServiceWithoutConnectionsForDecisionsRefusesToPrepareAResult() throws Exception {
        ConcordatSchema.apply(database);
        try (HikariDataSource pool = new HikariDataSource()) {
            pool.setDataSource(database);
            try (Participants service = create(Databases.withSecret(pool).decisions(pool))) {
                assertThat(send(service, "prepare", "a", "orders", ASKS).toString())
                        .contains("\"no\"", "decisions()");
                assertThat(send(service, "prepare", "b", "seats", ASKS).path("result").asInt())
                        .isEqualTo(17);
            }
        }
    }

    @Test
    void aRefusalKeepsItsCodeIfItsDetailsCannotBeWritten() throws Exception {
        ConcordatSchema.apply(database);
        try (Participants service = Databases.withSecret(database).build()) {
            service.on(
                    "stock",
                    Object.class,
                    (connection, payload) -> {
                        throw new Refused("sold out", "no_\0stock", new Object());
                    });
            Refused refusal =
                    catchThrowableOfType(
                            Refused.class, () -> new Rehearsal(service).step("stock", 1));
            assertThat(refusal.code()).isEqualTo("no_stock");
            assertThat(refusal.details().isMissingNode()).isTrue();
        }
    }
}
