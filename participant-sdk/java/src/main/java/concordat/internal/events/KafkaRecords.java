package concordat.internal.events;

import concordat.KafkaRecord;
import concordat.internal.shared.Reflection;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;

/** Reads what the inbox needs from a Kafka record. */
public final class KafkaRecords {
    private static final String CREATED_AT = "outbox-created-at";

    private KafkaRecords() {}

    /** Converts a ConsumerRecord, without depending on its class. */
    public static KafkaRecord of(Object record) {
        if (record instanceof KafkaRecord own) {
            return own;
        }
        Map<String, String> headers = new HashMap<>();
        for (Object header : (Iterable<?>) member(record, "headers")) {
            Reflection.get(header, "value")
                    .ifPresent(
                            value ->
                                    headers.put(
                                            (String) member(header, "key"),
                                            new String((byte[]) value, StandardCharsets.UTF_8)));
        }
        if (((Enum<?>) member(record, "timestampType")).name().equals("LOG_APPEND_TIME")) {
            headers.putIfAbsent(CREATED_AT, "0");
        }
        return new KafkaRecord(
                (String) member(record, "topic"),
                (Integer) member(record, "partition"),
                (Long) member(record, "offset"),
                (Long) member(record, "timestamp"),
                headers);
    }

    private static Object member(Object record, String name) {
        return Reflection.get(record, name)
                .orElseThrow(
                        () ->
                                new IllegalArgumentException(
                                        record.getClass().getName()
                                                + " is neither a ConsumerRecord nor a KafkaRecord"));
    }

    public static String id(KafkaRecord record) {
        return record.headers().getOrDefault("id", record.headers().get("ce_id"));
    }

    public static Long createdAt(KafkaRecord record) {
        String time = record.headers().getOrDefault(CREATED_AT, "");
        return time.matches("[0-9]{1,14}") ? Long.valueOf(time) : null;
    }
}
