package concordat;

import java.util.Map;

/**
 * What identifies a Kafka record, for clients other than kafka-clients. {@link Events#once} takes a
 * ConsumerRecord as it is.
 *
 * @param timestamp the record's time stamp in milliseconds since 1970
 */
public record KafkaRecord(
        String topic, int partition, long offset, long timestamp, Map<String, String> headers) {}
