package shop;

import com.fasterxml.jackson.databind.ObjectMapper;

import concordat.Events;
import concordat.InboxConsumer;

import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.kafka.core.ConsumerFactory;

import java.util.List;
import java.util.Objects;

/** A consumer that ships each order once. */
@EnableAutoConfiguration
public class Shipping {
    @Bean
    InboxConsumer shipments(
            Events events,
            ConsumerFactory<?, ?> kafka,
            JdbcClient database,
            @Value("${MAX_ATTEMPTS:0}") int maxAttempts,
            @Value("${BATCH_RECORDS:1}") int batchRecords) {
        ObjectMapper json = new ObjectMapper();
        return new InboxConsumer(
                        events,
                        kafka.getConfigurationProperties(),
                        List.of("outbox.event.order"),
                        (connection, record) -> {
                            String order = json.readTree(record.value()).path("order").textValue();
                            database.sql("INSERT INTO shipment (order_id) VALUES (?)")
                                    .param(
                                            Objects.requireNonNull(
                                                    order, "the event names no order"))
                                    .update();
                        })
                .maxAttempts(maxAttempts)
                .batchRecords(batchRecords);
    }

    public static void main(String[] args) {
        new SpringApplicationBuilder(Shipping.class)
                .properties("spring.config.name=shipping")
                .run(args);
    }
}
