package listeners;

import concordat.Events;
import concordat.internal.participant.Database;
import concordat.spring.ConsumersAutoConfiguration;
import concordat.spring.ParticipantsAutoConfiguration;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.kafka.autoconfigure.KafkaAutoConfiguration;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.ProducerFactory;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.retrytopic.SameIntervalTopicReuseStrategy;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.transaction.annotation.Transactional;

import java.util.List;
import java.util.logging.LogManager;

/** Listeners without error handlers, for test_spring_listeners.py. */
@ImportAutoConfiguration({
    DataSourceAutoConfiguration.class,
    DataSourceTransactionManagerAutoConfiguration.class,
    TransactionAutoConfiguration.class,
    KafkaAutoConfiguration.class,
    ParticipantsAutoConfiguration.class,
    ConsumersAutoConfiguration.class
})
public class Listeners {
    private final Events events;
    private final KafkaListenerEndpointRegistry registry;

    Listeners(Events events, KafkaListenerEndpointRegistry registry) {
        this.registry = registry;
        this.events = events;
    }

    @Bean
    static ThreadPoolTaskScheduler scheduler() {
        return new ThreadPoolTaskScheduler();
    }

    @Bean
    static ConcurrentKafkaListenerContainerFactory<Object, Object> withTransactions(
            ConsumerFactory<Object, Object> consumers, ProducerFactory<?, ?> usual) {
        return transactional("listeners-", consumers, usual);
    }

    private static ConcurrentKafkaListenerContainerFactory<Object, Object> transactional(
            String prefix, ConsumerFactory<Object, Object> consumers, ProducerFactory<?, ?> usual) {
        var producers = new DefaultKafkaProducerFactory<>(usual.getConfigurationProperties());
        producers.setTransactionIdPrefix(prefix);
        var factory = new ConcurrentKafkaListenerContainerFactory<>();
        factory.setConsumerFactory(consumers);
        factory.getContainerProperties()
                .setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        return factory;
    }

    @Bean
    static ConcurrentKafkaListenerContainerFactory<Object, Object> withDeadLetters(
            ConsumerFactory<Object, Object> consumers, ProducerFactory<?, ?> usual) {
        var factory = transactional("dead-letters-", consumers, usual);
        factory.setAfterRollbackProcessor(
                new DefaultAfterRollbackProcessor<>(
                        (record, thrown) -> System.out.println("dead letter " + record.value())));
        return factory;
    }

    @KafkaListener(id = "letters", topics = "letter", containerFactory = "withDeadLetters")
    void reject(String letter) {
        throw new IllegalArgumentException("nobody lives here");
    }

    private void apply(String consumer, ConsumerRecord<String, String> record) {
        System.out.println("attempt of " + consumer);
        if (record.value().equals(System.getenv("UNREADABLE"))) {
            throw new IllegalArgumentException("the order is unreadable");
        }
        String insert = "INSERT INTO effect VALUES (?, ?, ?) RETURNING 1";
        events.once(
                consumer,
                record,
                connection ->
                        Database.query(
                                connection, insert, consumer, record.topic(), record.value()));
    }

    @KafkaListener(id = "plain", topics = "order")
    void plain(ConsumerRecord<String, String> record) {
        apply("plain", record);
    }

    @Transactional
    @KafkaListener(id = "joined", topics = "order")
    void joined(ConsumerRecord<String, String> record) {
        apply("joined", record);
    }

    @KafkaListener(id = "batch", topics = "order", batch = "true")
    void batch(List<ConsumerRecord<String, String>> records) {
        records.forEach(record -> apply("batch", record));
    }

    @KafkaListener(id = "kafka", topics = "order", containerFactory = "withTransactions")
    void inKafkaTransaction(ConsumerRecord<String, String> record) {
        apply("kafka", record);
    }

    @KafkaListener(id = "split", topics = "split")
    void split(ConsumerRecord<String, String> record) {
        apply("split", record);
    }

    @RetryableTopic(sameIntervalTopicReuseStrategy = SameIntervalTopicReuseStrategy.MULTIPLE_TOPICS)
    @KafkaListener(id = "payments", topics = "payment")
    void pay(ConsumerRecord<String, String> record) {
        apply("payments", record);
    }

    /** The test's signal to read the payments again. */
    @KafkaListener(id = "rewind", topics = "rewind")
    void rewind(String signal) {
        registry.getListenerContainer("again").start();
    }

    @KafkaListener(id = "again", topics = "payment", autoStartup = "false")
    void payAgain(ConsumerRecord<String, String> record) {
        apply("payments", record);
        System.out.println("read again");
    }

    public static void main(String[] args) {
        new SpringApplicationBuilder(Listeners.class)
                .properties("spring.config.name=shipping", "logging.level.root=warn")
                .run(args);
        // The JVM does this when a shutdown begins. Dropped records must still be logged.
        LogManager.getLogManager().reset();
    }
}
