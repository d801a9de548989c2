package concordat.internal.inbox;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;

import concordat.internal.events.InboxRecord;
import concordat.internal.shared.Json;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.record.TimestampType;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Optional;

/** Converts a record of kafka-clients to a parked row, and back. */
final class ParkedRecords {
    private ParkedRecords() {}

    static Parking toRow(InboxRecord identity, ConsumerRecord<byte[], byte[]> record) {
        ArrayNode headers = Json.array();
        for (Header header : record.headers()) {
            headers.addArray()
                    .add(hex(header.key().getBytes(StandardCharsets.UTF_8)))
                    .add(hex(header.value()));
        }
        boolean isAppendTime = record.timestampType() == TimestampType.LOG_APPEND_TIME;
        return new Parking(
                identity, record.key(), record.value(), isAppendTime, headers.toString());
    }

    /** Takes the answer of concordat_inbox_next_retry(). */
    static ConsumerRecord<byte[], byte[]> fromRow(String topic, int partition, String answer) {
        JsonNode row = Json.parse(answer);
        RecordHeaders headers = new RecordHeaders();
        for (JsonNode pair : row.get("headers")) {
            headers.add(new String(bytes(pair.get(0)), StandardCharsets.UTF_8), bytes(pair.get(1)));
        }
        byte[] key = bytes(row.get("key"));
        byte[] value = bytes(row.get("payload"));
        return new ConsumerRecord<>(
                topic,
                partition,
                row.get("offset").asLong(),
                row.get("time_ms").asLong(),
                row.get("is_append_time").asBoolean()
                        ? TimestampType.LOG_APPEND_TIME
                        : TimestampType.CREATE_TIME,
                key == null ? ConsumerRecord.NULL_SIZE : key.length,
                value == null ? ConsumerRecord.NULL_SIZE : value.length,
                key,
                value,
                headers,
                Optional.empty());
    }

    private static String hex(byte[] bytes) {
        return bytes == null ? null : HexFormat.of().formatHex(bytes);
    }

    private static byte[] bytes(JsonNode hex) {
        return hex.isNull() ? null : HexFormat.of().parseHex(hex.asText());
    }
}
