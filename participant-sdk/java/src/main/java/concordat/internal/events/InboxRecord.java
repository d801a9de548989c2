package concordat.internal.events;

import concordat.KafkaRecord;
import concordat.internal.shared.Reflection;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/** What the inbox needs from a Kafka record. */
public record InboxRecord(
        String topic, int partition, long offset, long timestamp, Map<String, byte[]> headers) {
    private static final String CREATED_AT = "outbox-created-at";
    private static final String RETRY_ORIGIN = "kafka_original-";
    private static final String DEAD_ORIGIN = "kafka_dlt-original-";

    /** Converts a KafkaRecord, or a ConsumerRecord without depending on its class. */
    public static InboxRecord of(Object record) {
        Map<String, byte[]> headers = new HashMap<>();
        if (record instanceof KafkaRecord own) {
            own.headers().forEach((name, value) -> headers.put(name, bytes(value)));
            return new InboxRecord(
                    own.topic(), own.partition(), own.offset(), own.timestamp(), headers);
        }
        for (Object header : (Iterable<?>) member(record, "headers")) {
            String name = (String) member(header, "key");
            boolean keepsFirst = name.startsWith(RETRY_ORIGIN) || name.startsWith(DEAD_ORIGIN);
            if (!keepsFirst || !headers.containsKey(name)) {
                Reflection.get(header, "value")
                        .ifPresent(value -> headers.put(name, (byte[]) value));
            }
        }
        if (((Enum<?>) member(record, "timestampType")).name().equals("LOG_APPEND_TIME")) {
            headers.putIfAbsent(CREATED_AT, bytes("0"));
        }
        return new InboxRecord(
                (String) member(record, "topic"),
                (Integer) member(record, "partition"),
                (Long) member(record, "offset"),
                (Long) member(record, "timestamp"),
                headers);
    }

    private static Object member(Object record, String name) {
        Optional<Object> value = Reflection.get(record, name);
        if (value.isEmpty()) {
            throw new IllegalArgumentException(
                    record.getClass().getName() + " is neither a ConsumerRecord nor a KafkaRecord");
        }
        return value.get();
    }

    public byte[] id() {
        return headers.getOrDefault("id", headers.get("ce_id"));
    }

    /** Replaces the id header. Without an id, the record's position identifies it. */
    public InboxRecord withId(byte[] id) {
        Map<String, byte[]> changed = new HashMap<>(headers);
        changed.put("id", id);
        return new InboxRecord(topic, partition, offset, timestamp, changed);
    }

    public byte[] source() {
        return headers.get("ce_source");
    }

    /** Returns the arguments of concordat_receive(). PostgreSQL stores no NUL in text. */
    public Object[] receiveArguments(String consumer, boolean storesNul) {
        boolean wasStorable = storesNul || !(text(id()) + text(source())).contains("\0");
        String originTopic = Objects.toString(text(origin("topic")), "");
        Long originPartition = originNumber("partition", Integer.BYTES);
        return new Object[] {
            consumer,
            topic,
            partition,
            offset,
            timestamp,
            id(),
            source(),
            createdAt(),
            null,
            OutboxRules.TOPIC.matcher(originTopic).matches() ? originTopic : null,
            originPartition == null ? null : originPartition.intValue(),
            originNumber("offset", Long.BYTES),
            originNumber("timestamp", Long.BYTES),
            wasStorable ? legacy(id()) : null,
            wasStorable ? legacy(source()) : null
        };
    }

    private Long createdAt() {
        String time = text(headers.get(CREATED_AT));
        return time != null && time.matches("[0-9]{1,14}") ? Long.valueOf(time) : null;
    }

    private byte[] origin(String part) {
        return headers.getOrDefault(RETRY_ORIGIN + part, headers.get(DEAD_ORIGIN + part));
    }

    private Long originNumber(String part, int size) {
        byte[] value = origin(part);
        if (value == null || value.length != size || value[0] < 0) {
            return null;
        }
        ByteBuffer number = ByteBuffer.wrap(value);
        return size == Long.BYTES ? number.getLong() : number.getInt();
    }

    /** Returns what versions up to 0.5.0 made of bytes that are not UTF-8, or null. */
    private static byte[] legacy(byte[] value) {
        byte[] replaced = bytes(text(value));
        return Arrays.equals(value, replaced) ? null : replaced;
    }

    private static String text(byte[] value) {
        return value == null ? null : new String(value, StandardCharsets.UTF_8);
    }

    private static byte[] bytes(String value) {
        return value == null ? null : value.getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public String toString() {
        return "offset " + offset + " of " + topic + "[" + partition + "]";
    }
}
