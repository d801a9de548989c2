package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Event;
import concordat.Events;
import concordat.KafkaRecord;
import concordat.OutcomeUnknown;
import concordat.Participants;
import concordat.Payload;
import concordat.Refused;
import concordat.Rehearsal;
import concordat.TryLater;
import concordat.UnknownRecord;
import concordat.internal.events.InboxRecord;
import concordat.internal.events.Listeners;
import concordat.internal.events.Outages;
import concordat.internal.inbox.Cursor;
import concordat.internal.inbox.Inbox;
import concordat.internal.inbox.RecentIds;
import concordat.internal.mysql.Mysql;
import concordat.internal.participant.Database;
import concordat.internal.participant.Dialects;
import concordat.internal.participant.Metrics;
import concordat.internal.postgres.Postgres;
import concordat.internal.shared.Doubts;
import concordat.internal.shared.Json;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.record.TimestampType;
import org.junit.jupiter.api.Test;
import org.springframework.beans.BeanUtils;
import org.springframework.jdbc.core.JdbcTemplate;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;

import javax.sql.DataSource;

/** Tests of the outbox and the inbox that run on each database. */
interface EventCases {
    HexFormat HEX = HexFormat.of();
    Cursor.Handler FAILING = (connection, record) -> writeAndFail(connection);

    /** Returns a database with Concordat's schema and the table `note`. */
    DataSource database();

    default JdbcTemplate sql() {
        return new JdbcTemplate(database());
    }

    private Events events() {
        return Participants.builder(database()).build().events();
    }

    private static JsonNode vectors(String kind) throws IOException {
        JsonNode all =
                Json.parse(
                        Files.readString(Path.of("participant-sdk/contract/event-vectors.json")));
        assertThat(all.path(kind)).isNotEmpty();
        return all.path(kind);
    }

    private static Event eventOf(JsonNode vector) {
        int repeat = vector.path("repeat").asInt(1);
        Object payload =
                switch (vector.path("form").asText()) {
                    case "bytes" ->
                            Payload.bytes(HEX.parseHex(vector.path("hex").asText().repeat(repeat)));
                    case "text" -> Payload.text(vector.path("value").asText().repeat(repeat));
                    case "bare" -> vector.path("value").asText().repeat(repeat);
                    case "json" ->
                            Payload.json(
                                    Json.MAPPER.convertValue(vector.get("value"), Object.class));
                    default -> Payload.tombstone();
                };
        Event event = Event.of(vector.path("topic").asText("order"), payload);
        for (var header : vector.path("headers").properties()) {
            event = event.withHeader(header.getKey(), header.getValue().asText());
        }
        if (vector.has("key")) {
            event = event.withKeyBytes(HEX.parseHex(vector.get("key").asText()));
        }
        return vector.has("id") ? event.withId(UUID.fromString(vector.get("id").asText())) : event;
    }

    private static String stored(Connection connection, UUID id, String column)
            throws SQLException {
        String query = "SELECT " + column + " FROM concordat_outbox WHERE event_id = '" + id + "'";
        return Database.query(connection, query) instanceof byte[] bytes
                ? HEX.formatHex(bytes)
                : null;
    }

    @Test
    default void publishFollowsTheVectors() throws Exception {
        Events events = events();
        try (Connection connection = database().getConnection()) {
            connection.setAutoCommit(false);
            String key = Database.isMysql(connection) ? "event_key" : "key";
            for (JsonNode vector : vectors("publish")) {
                if (vector.has("refused")) {
                    assertThatThrownBy(
                                    () -> events.publish(connection, eventOf(vector)), "%s", vector)
                            .hasNoCause();
                    continue;
                }
                UUID id = events.publish(connection, eventOf(vector));
                String sent = vector.get("sent").textValue();
                assertThat(stored(connection, id, "payload"))
                        .isEqualTo(
                                sent == null ? null : sent.repeat(vector.path("repeat").asInt(1)));
                assertThat(stored(connection, id, key)).isEqualTo(vector.path("key").textValue());
                assertThat(id).hasToString(vector.path("returned").asText(id.toString()));
            }
        }
    }

    @Test
    default void anEventKeepsItsFiveComponents() throws Exception {
        assertThat(Event.class.getRecordComponents()).hasSize(5); // record patterns name them all
        UUID id = UUID.randomUUID();
        Event event = Event.of("order", "a").withId(id).withKeyBytes(new byte[1]).withKey(null);
        try (Connection connection = database().getConnection()) {
            connection.setAutoCommit(false);
            assertThat(events().publish(connection, event.withType("t"))).isEqualTo(id);
            assertThat(stored(connection, id, "payload")).isEqualTo("61");
            assertThat(stored(connection, id, Database.isMysql(connection) ? "event_key" : "key"))
                    .isNull();
        }
        assertThatThrownBy(() -> Event.of("order", new byte[1]).withId(id))
                .hasMessageContaining("Payload.bytes");
    }

    @Test
    default void aFlawedEventIsRefused() throws Exception {
        Event bytes = Event.of("order", new byte[] {0});
        Event huge = Event.of("order", "a".repeat(1_000_001));
        try (Connection connection = database().getConnection()) {
            Event plain = Event.of("order", 1);
            assertThatThrownBy(() -> events().publish(connection, plain))
                    .hasMessageContaining("autocommit");
            connection.setAutoCommit(false);
            for (Event event :
                    List.of(
                            bytes,
                            plain.withHeader("id", "7"),
                            Event.of("order", "a".repeat(900_001)))) {
                assertThatThrownBy(() -> events().publish(connection, event)).hasNoCause();
            }
            assertThatThrownBy(() -> events().publish(connection, huge))
                    .hasMessageContaining("maxPayloadBytes");
            Participants.builder(database())
                    .maxPayloadBytes(2_000_000)
                    .build()
                    .events()
                    .publish(connection, huge);
        }
    }

    private static ConsumerRecord<String, String> recordOf(JsonNode vector) {
        RecordHeaders headers = new RecordHeaders();
        for (JsonNode header : vector.path("headers")) {
            headers.add(header.get(0).asText(), HEX.parseHex(header.get(1).asText()));
        }
        return new ConsumerRecord<>(
                vector.path("topic").asText("order"),
                vector.path("partition").asInt(),
                vector.path("offset").asLong(),
                vector.path("time_ms").asLong(1766476800000L),
                TimestampType.CREATE_TIME,
                0,
                0,
                "",
                "",
                headers,
                Optional.empty());
    }

    @Test
    default void onceFollowsTheVectors() throws Exception {
        Events events = events();
        for (JsonNode vector : vectors("once")) {
            String name = vector.get("name").asText();
            var applied = Json.array();
            for (JsonNode record : vector.get("records")) {
                applied.add(events.once(name, recordOf(record), none -> {}));
            }
            assertThat(applied).as(name).isEqualTo(vector.get("applied"));
        }
    }

    @Test
    default void aBinaryIdThatAReleasedConsumerHasStoredIsUnknown() throws Exception {
        var record = recordOf(Json.parse("{\"time_ms\": " + System.currentTimeMillis() + "}"));
        record.headers().add("id", new byte[] {-1});
        try (Connection connection = database().getConnection()) {
            // These write what a consumer of 0.5.0 has left: the id as text, and the position.
            String seen =
                    Database.isMysql(connection)
                            ? "CALL concordat_seen_1('upgraded', 'order', 0, 0, ?, ?, NULL, NULL, 8)"
                            : """
                            WITH record (ms, id) AS (VALUES (?::bigint, convert_to(?, 'UTF8'))),
                                 moved AS (INSERT INTO concordat_inbox_position SELECT 'upgraded', 'order', 0, 1, ms FROM record)
                            SELECT concordat_inbox_enter_legacy(concordat_inbox_legacy_row('upgraded', 'order', 0, 0, ms, id, NULL, NULL))
                              FROM record
                            """;
            Database.query(connection, seen, record.timestamp(), "\uFFFD");
        }
        assertThatThrownBy(() -> events().once("upgraded", record, none -> {}))
                .isInstanceOf(UnknownRecord.class);
    }

    @Test
    default void anUnknownRecordIsRefused() throws Exception {
        String partition = new Database(database()).use(Database::isMysql) ? "part" : "partition";
        sql().execute(
                        "INSERT INTO concordat_inbox_position (consumer, topic, "
                                + partition
                                + ", next_offset, newest_ms, updated_at)"
                                + " VALUES ('late', 'order', 0, 9, 0, now())");
        var record = new KafkaRecord("order", 0, 3, 1_000_000_000_000L, Map.of());
        Participants service = Participants.builder(database()).build();
        assertThatThrownBy(() -> service.events().once("late", record, none -> {}))
                .isInstanceOf(UnknownRecord.class)
                .hasMessageContaining("offset 3 of order[0]")
                .matches(Outages::isOutage);
        assertThat(service.metrics()).contains("result=\"unknown\"} 1");
    }

    /** The consumer and the listeners both ask Outages. */
    @Test
    default void theVectorsOfFailures() throws Exception {
        var unknown = OutcomeUnknown.class.getDeclaredConstructor(String.class, String.class);
        Map<String, Exception> errors =
                Map.of(
                        "TryLater",
                        new TryLater(Duration.ZERO),
                        "OutcomeUnknown",
                        BeanUtils.instantiateClass(unknown, "xid", "no answer"),
                        "Refused",
                        new Refused("no"));
        var record = new KafkaRecord("order", 0, 0, 1, Map.of());
        for (JsonNode vector : vectors("failures")) {
            Events.Effect failing =
                    connection -> {
                        if (vector.has("thrown")) {
                            throw errors.get(vector.get("thrown").asText());
                        }
                        String server = Database.isMysql(connection) ? "mysql" : "postgresql";
                        Databases.execute(connection, vector.get(server).asText());
                    };
            assertThatThrownBy(() -> events().once("failing", record, failing))
                    .as(vector.toString())
                    .matches(thrown -> Outages.isOutage(thrown) == vector.get("waits").asBoolean());
        }
    }

    @Test
    default void aListenersFailureEndsWhenAnyProcessAppliesOrParksTheRecord() {
        var applied = new KafkaRecord("applied", 0, 0, 1, Map.of());
        var parked = new KafkaRecord("parked", 0, 0, 1, Map.of());
        Events first = events();
        for (KafkaRecord record : List.of(applied, parked)) {
            Listeners.storeFailure(failOnce(first, "blocked", record));
        }
        sql().update(
                        "UPDATE concordat_inbox_state SET error_at = error_at - INTERVAL '11' SECOND WHERE consumer = 'blocked'");
        Listeners.of(first).review();
        assertThat(blockedTopics("blocked")).hasSize(2);
        Events second = events();
        second.once("blocked", applied, none -> {});
        Listeners.of(second).review();
        assertThat(blockedTopics("blocked")).containsExactly("parked");
        second.park("blocked", parked, new IllegalStateException("no credit"));
        assertThat(blockedTopics("blocked")).isEmpty();
        assertThat(second.once("blocked", parked, none -> {})).isTrue();
    }

    @Test
    default void aListenersFailureExpires() {
        Events events = events();
        for (String minutes : List.of("5", "16")) {
            var record = new KafkaRecord(minutes, 0, 0, 1, Map.of());
            Listeners.storeFailure(failOnce(events, "quiet", record));
            String age =
                    "UPDATE concordat_inbox_state SET error_at = error_at - INTERVAL '%s' MINUTE WHERE topic = ?";
            sql().update(age.formatted(minutes), minutes);
        }
        Listeners.of(events).review();
        assertThat(blockedTopics("quiet")).containsExactly("5");
    }

    @Test
    default void aFailureOutsideOnceEndsWithADiscardOrSoonAfterItsLastAttempt() {
        Listeners.Reports reports = Listeners.of(events());
        var record = InboxRecord.of(new KafkaRecord("discarded", 0, 4, 1, Map.of()));
        var other = InboxRecord.of(new KafkaRecord("recovered", 0, 4, 1, Map.of()));
        Exception failure = new IllegalStateException("unreadable");
        assertThat(reports.block("outside", record, true, failure)).isTrue();
        assertThat(reports.block("outside", other, false, failure)).isTrue();
        reports.review();
        assertThat(blockedTopics("outside")).hasSize(2);
        events().park("outside", new KafkaRecord("discarded", 0, 4, 1, Map.of()), failure);
        assertThat(reports.block("outside", record, true, failure)).isTrue();
        sql().update(
                        "UPDATE concordat_inbox_parked SET is_discarded = TRUE WHERE consumer = 'outside'");
        assertThat(reports.block("outside", record, true, failure)).isFalse();
        assertThat(blockedTopics("outside")).containsExactly("recovered");
        sql().update(
                        "UPDATE concordat_inbox_state SET error_at = error_at - INTERVAL '3' MINUTE WHERE consumer = 'outside'");
        reports.review();
        assertThat(blockedTopics("outside")).isEmpty();
    }

    @Test
    default void aFailureThatTheListenerCatchesBlocksNothing() {
        failOnce(events(), "catching", new KafkaRecord("order", 0, 0, 1, Map.of()));
        Listeners.storeFailure(new TryLater(Duration.ZERO));
        assertThat(blockedTopics("catching")).isEmpty();
    }

    /** Returns the exception in a wrapper, as an error handler gets it. */
    private static Exception failOnce(Events events, String consumer, KafkaRecord record) {
        Throwable thrown =
                catchThrowable(() -> events.once(consumer, record, EventCases::writeAndFail));
        assertThat(thrown).hasMessage("no credit");
        return new RuntimeException(thrown);
    }

    private List<String> blockedTopics(String consumer) {
        String query =
                "SELECT topic FROM concordat_inbox_state WHERE consumer = ? AND failing_since IS NOT NULL";
        return sql().queryForList(query, String.class, consumer);
    }

    private static void writeAndFail(Connection connection) throws SQLException {
        Databases.execute(connection, "INSERT INTO note VALUES ('half')");
        throw new IllegalArgumentException("no credit");
    }

    @Test
    default void aCaughtFailureInABranchLeavesNeitherIdNorEffect() {
        var record = new KafkaRecord("order", 0, 0, 1, Map.of());
        try (Participants service = Participants.builder(database()).build()) {
            service.on(
                    "batch",
                    Object.class,
                    (connection, payload) -> {
                        assertThatThrownBy(() ->
                                        service.events()
                                                .once("caught", record, EventCases::writeAndFail))
                                .hasMessage("no credit");
                        return null;
                    });
            new Rehearsal(service).step("batch", 1);
            assertThat(sql().queryForList("SELECT id FROM note WHERE id = 'half'")).isEmpty();
            assertThat(service.events().once("caught", record, none -> {})).isTrue();
        }
    }

    private Inbox inbox(Metrics metrics) {
        Database store = new Database(database());
        Dialects dialects =
                new Dialects(
                        null,
                        new Postgres(store, null, 0),
                        new Mysql(store, null, false, List.of(), System::nanoTime));
        return new Inbox(dialects, store, metrics, new Doubts(kind -> {}));
    }

    private static Cursor started(
            Inbox inbox, String name, Function<ConsumerRecord<byte[], byte[]>, byte[]> idOf)
            throws Exception {
        Cursor cursor =
                new Cursor(new Cursor.Owner(inbox, name, 1, idOf, new RecentIds()), "order", 0);
        cursor.locateIn(0, 9, null);
        return cursor;
    }

    private static ConsumerRecord<byte[], byte[]> consumed(long offset, int value) {
        var headers =
                new RecordHeaders()
                        .add("id", null)
                        .add("empty", new byte[0])
                        .add("id", new byte[] {-1, 0});
        return new ConsumerRecord<>(
                "order",
                0,
                offset,
                System.currentTimeMillis(),
                TimestampType.LOG_APPEND_TIME,
                -1,
                1,
                null,
                new byte[] {(byte) value},
                headers,
                Optional.empty());
    }

    private void retry(Cursor cursor, Cursor.Handler handler) throws Exception {
        sql().update("UPDATE concordat_inbox_retry SET is_requested = true WHERE consumer = 'row'");
        cursor.locate(cursor.position(), null);
        while (cursor.hasRetries()) {
            cursor.retryNext(handler);
        }
    }

    @Test
    default void aParkedRecordComesBackFromItsRow() throws Exception {
        Metrics metrics = new Metrics();
        Inbox inbox = inbox(metrics);
        Cursor cursor = started(inbox, "row", null);
        var record = consumed(0, 7);
        cursor.process(List.of(record), FAILING);
        retry(cursor, FAILING);
        inbox.upkeep().measure("row");
        assertThat(metrics.text()).contains("parked_records{consumer=\"row\"} 1");

        List<Object> retried = new ArrayList<>();
        retry(cursor, (connection, one) -> retried.add(one));
        assertThat(retried).singleElement().usingRecursiveComparison().isEqualTo(record);
        cursor.skipTo(3);
        cursor.locateIn(7, 9, null);
        inbox.upkeep().measure("row");
        assertThat(metrics.text())
                .contains(
                        "parked_records{consumer=\"row\"} 0",
                        "lost_offsets{consumer=\"row\"} 4",
                        "blocked_seconds{consumer=\"row\"} 0");
    }

    /** Each letter is the id of a record, and the row that its handler inserts. */
    private static void take(Cursor cursor, String ids, Events.Effect afterY) throws Exception {
        List<ConsumerRecord<byte[], byte[]>> batch = new ArrayList<>();
        for (char id : ids.toCharArray()) {
            batch.add(consumed(cursor.position().offset() + batch.size(), id));
        }
        cursor.process(
                batch,
                (connection, one) -> {
                    char id = (char) one.value()[0];
                    Databases.execute(connection, "INSERT INTO batched VALUES ('" + id + "')");
                    if (id == 'y') {
                        afterY.run(connection);
                    }
                });
    }

    @Test
    default void aBatchSkipsDuplicatesAndFailsAsAWhole() throws Exception {
        sql().execute("CREATE TABLE batched (id varchar(10) PRIMARY KEY)");
        Cursor cursor =
                started(inbox(new Metrics()), "batching", one -> new byte[] {-1, one.value()[0]});
        take(cursor, "aabac", null);
        take(cursor, "bcdd", null);
        String position =
                "SELECT concat(next_offset, ' ', skipped) FROM concordat_inbox_position WHERE consumer = 'batching'";
        assertThat(sql().queryForObject(position, String.class)).isEqualTo("9 5");

        String effects = "SELECT id FROM batched ORDER BY id";
        String end = new Database(database()).use(Database::isMysql) ? "ROLLBACK" : "COMMIT";
        for (String failure : List.of("INSERT INTO batched VALUES ('a')", end)) {
            assertThatThrownBy(() -> take(cursor, "xyz", same -> Databases.execute(same, failure)))
                    .isInstanceOf(SQLException.class);
            assertThat(sql().queryForList(effects, String.class)).hasSize(4);
        }
        assertThat(List.of(cursor.mayBeginBatch(11), cursor.mayBeginBatch(12)))
                .containsExactly(false, true);
        for (String id : List.of("x", "y", "z")) { // one attempt would have parked the first
            take(cursor, id, same -> {});
        }
        assertThat(String.join("", sql().queryForList(effects, String.class))).isEqualTo("abcdxyz");
    }

    private static List<Integer> applied(Cursor cursor) throws Exception {
        List<Integer> values = new ArrayList<>();
        for (int value : List.of(1, 1, 2)) {
            cursor.process(
                    List.of(consumed(cursor.position().offset(), value)),
                    (connection, one) -> values.add(value));
        }
        return values;
    }

    @Test
    default void differentRecordsWithOneIdAreCountedAndIdOfTellsThemApart() throws Exception {
        Metrics metrics = new Metrics();
        Inbox inbox = inbox(metrics);
        assertThat(applied(started(inbox, "value", ConsumerRecord::value))).containsExactly(1, 2);
        assertThat(applied(started(inbox, "place", one -> new byte[0]))).containsExactly(1, 1, 2);
        assertThat(applied(started(inbox, "broken", one -> one.key().clone()))).isEmpty();
        assertThat(metrics.text()).contains("result=\"parked\"} 3").doesNotContain("id_conflicts");
        assertThat(applied(started(inbox, "header", null))).containsExactly(1);
        assertThat(metrics.text()).contains("id_conflicts_total{consumer=\"header\"} 1");
    }

    @Test
    default void onceTakesARecordThatAListenerHasParked() {
        var record = consumed(3, 7);
        String parked = "SELECT 1 FROM concordat_inbox_parked WHERE consumer = 'listener'";
        events().park("listener", record, new IllegalStateException("no credit"));
        assertThat(sql().queryForList(parked)).hasSize(1);
        assertThat(events().once("listener", record, none -> {})).isTrue();
        assertThat(sql().queryForList(parked)).isEmpty();
    }

    @Test
    default void aCursorCountsOnlyFailuresOfTheRecord() throws Exception {
        Database store = new Database(database());
        var owner = new Cursor.Owner(inbox(new Metrics()), "parking", 2, null, new RecentIds());
        Cursor cursor = new Cursor(owner, "order", 0);
        var record = consumed(4, -1);
        cursor.locate(new Cursor.Position(4, "\0"), null);
        String end =
                store.use(Database::isMysql)
                        ? "KILL CONNECTION_ID()"
                        : "SELECT pg_terminate_backend(pg_backend_pid())";
        assertThatThrownBy(() ->
                        cursor.process(
                                List.of(record),
                                (connection, one) -> Databases.execute(connection, end)))
                .isInstanceOf(SQLException.class);
        if (store.use(Database::isMysql)) {
            for (int number : List.of(3, 1020, 1206, 3100, 3101, 3572)) {
                String signal = "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = " + number;
                Cursor.Handler effect = (connection, one) -> Databases.execute(connection, signal);
                assertThatThrownBy(() -> cursor.process(List.of(record), effect))
                        .matches(Outages::isOutage);
            }
        }
        assertThatThrownBy(() -> cursor.process(List.of(record), FAILING)).hasMessage("no credit");
        cursor.process(List.of(record), FAILING);
        assertThat(cursor.position().offset()).isEqualTo(5);
        assertThat(
                        sql().queryForObject(
                                        "SELECT payload FROM concordat_inbox_parked WHERE consumer = 'parking'",
                                        byte[].class))
                .isEqualTo(record.value());
    }
}
