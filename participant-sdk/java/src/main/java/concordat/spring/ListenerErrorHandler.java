package concordat.spring;

import concordat.Events;
import concordat.Participants;
import concordat.internal.events.InboxRecord;
import concordat.internal.events.Listeners;
import concordat.internal.events.Outages;
import concordat.internal.shared.Failure;
import concordat.internal.shared.Reflection;

import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.common.TopicPartition;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.core.env.Environment;
import org.springframework.kafka.KafkaException;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;
import org.springframework.kafka.listener.AfterRollbackProcessor;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.kafka.support.ExponentialBackOffWithMaxRetries;
import org.springframework.kafka.support.KafkaUtils;
import org.springframework.util.backoff.BackOff;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Lets a failed record block its partition. With a limit of attempts, a record waits only in an
 * outage, and is parked where Spring would drop it.
 */
final class ListenerErrorHandler extends DefaultErrorHandler {
    private static final long PAUSE_MS = 1000;
    private static final String REWIND =
            ". To apply it, stop the service and run kafka-consumer-groups.sh --bootstrap-server BROKER"
                    + " --group %s --topic %s:%d --reset-offsets --to-offset %d --execute."
                    + " Code outside once() then runs again for later records";

    private static final String REPEATS =
            "%s repeats the records from %s until they succeed. To go on without them, give the"
                    + " listener an error handler, or set concordat.listener.max-attempts";

    /** The library's usual logger needs java.util.logging, which closes when a shutdown begins. */
    private static final Log LOG = LogFactory.getLog("concordat");

    /** `maxAttempts` 0 never parks. `logged` has the offset of each partition's last warning. */
    private record Rule(
            Supplier<Events> events, int maxAttempts, Map<TopicPartition, Long> logged) {}

    private final Rule rule;

    private ListenerErrorHandler(Rule rule) {
        super((record, thrown) -> park(rule.events, record, thrown), pauses(rule));
        this.rule = rule;
    }

    /** An InboxConsumer has the same pauses. */
    private static BackOff pauses(Rule rule) {
        var pauses = new ExponentialBackOffWithMaxRetries(Math.max(0, rule.maxAttempts - 1));
        pauses.setInitialInterval(100);
        pauses.setMultiplier(2);
        pauses.setMaxInterval(5000);
        return pauses;
    }

    /** Changes the listeners, which must not have started. An error handler of theirs stays. */
    static void install(ListableBeanFactory beans, int maxAttempts) {
        // With several databases, the primary or the first one keeps the parked records.
        var services = beans.getBeanProvider(Participants.class);
        Supplier<Events> events =
                () -> services.getIfUnique(() -> services.iterator().next()).events();
        boolean hasProcessor = beans.getBeanNamesForType(AfterRollbackProcessor.class).length > 0;
        for (var registry : beans.getBeansOfType(KafkaListenerEndpointRegistry.class).values()) {
            for (MessageListenerContainer one : registry.getListenerContainers()) {
                readCommitted(one, beans.getBean(Environment.class));
                if (one instanceof AbstractMessageListenerContainer<?, ?> container
                        && container.getCommonErrorHandler() == null) {
                    install(
                            container,
                            hasProcessor,
                            new Rule(events, maxAttempts, new ConcurrentHashMap<>()));
                }
            }
        }
    }

    /** Spring Boot always gives the consumer factory a level, so the factory shows no choice. */
    private static void readCommitted(MessageListenerContainer container, Environment environment) {
        Properties own = container.getContainerProperties().getKafkaConsumerProperties();
        String common = environment.getProperty("spring.kafka.consumer.isolation-level");
        common =
                environment.getProperty("spring.kafka.consumer.properties.isolation.level", common);
        String chosen = own.getProperty("isolation.level", common);
        if (chosen == null) {
            own.setProperty("isolation.level", "read_committed");
        } else if (chosen.matches("(?i).*uncommitted")) { // the listener may not use the inbox
            LOG.warn(
                    container.getListenerId()
                            + " reads the records of aborted Kafka transactions: if it calls once(), set its isolation level to read_committed");
        }
    }

    private static <K, V> void install(
            AbstractMessageListenerContainer<K, V> container, boolean hasProcessor, Rule rule) {
        ContainerProperties settings = container.getContainerProperties();
        if (Reflection.get(settings, "getKafkaAwareTransactionManager").isEmpty()
                && Reflection.get(settings, "getTransactionManager").isEmpty()) {
            container.setCommonErrorHandler(new ListenerErrorHandler(rule));
        } else if (!hasProcessor && isSpringsOwn(container.getAfterRollbackProcessor())) {
            container.setAfterRollbackProcessor(new AfterRollback<>(rule));
        }
    }

    /** A container does not say who has set its processor, so this compares it with a new one. */
    private static boolean isSpringsOwn(Object processor) {
        return processor.getClass() == DefaultAfterRollbackProcessor.class
                && settingsOf(processor).equals(settingsOf(new DefaultAfterRollbackProcessor<>()));
    }

    private static List<Object> settingsOf(Object processor) {
        var fields = new DirectFieldAccessor(processor);
        return List.of(
                fields.getPropertyValue("failureTracker.recoverer").getClass(),
                fields.getPropertyValue("failureTracker.backOff"));
    }

    @Override
    public void handleRemaining(
            Exception thrown,
            List<ConsumerRecord<?, ?>> records,
            Consumer<?, ?> consumer,
            MessageListenerContainer container) {
        if (holds(rule, thrown, records, false, consumer, container)) {
            throw notHandled(thrown);
        }
        super.handleRemaining(thrown, records, consumer, container);
    }

    @Override
    public void handleBatch(
            Exception thrown,
            ConsumerRecords<?, ?> records,
            Consumer<?, ?> consumer,
            MessageListenerContainer container,
            Runnable listener) {
        if (holds(rule, thrown, records, records.count() > 1, consumer, container)) {
            throw notHandled(thrown);
        }
        super.handleBatch(thrown, records, consumer, container, listener);
    }

    /** Throws if the record must wait. */
    private static void park(
            Supplier<Events> events, ConsumerRecord<?, ?> record, Exception thrown) {
        if (Outages.isOutage(thrown)) { // it has begun during the retries of a batch
            throw notHandled(thrown);
        }
        String group = KafkaUtils.getConsumerGroupId();
        String fate = "the inbox has parked ";
        try {
            events.get().park(Listeners.lastNameOr(group), record, causeOf(thrown));
        } catch (RuntimeException e) {
            if (Outages.isOutage(e)) {
                throw notHandled(e);
            }
            // A service that does not use the inbox may lack its tables.
            fate = "the inbox cannot park (" + Failure.of(e).reason() + "), so Spring drops ";
        }
        String advice =
                REWIND.formatted(group, record.topic(), record.partition(), record.offset());
        LOG.error("the listener has failed, and " + fate + InboxRecord.of(record) + advice, thrown);
    }

    /** Spring wraps the listener's exception. */
    private static Throwable causeOf(Exception thrown) {
        return Objects.requireNonNullElse(thrown.getCause(), thrown);
    }

    /** The container commits the offsets unless its handler throws. */
    private static KafkaException notHandled(Exception thrown) {
        return new KafkaException("the record waits", KafkaException.Level.DEBUG, thrown);
    }

    /**
     * Rewinds to the records, and returns true, unless the failure counts as an attempt. With
     * `isBatch` any of them may be the cause, and otherwise the first one is.
     */
    private static boolean holds(
            Rule rule,
            Exception thrown,
            Iterable<? extends ConsumerRecord<?, ?>> records,
            boolean isBatch,
            Consumer<?, ?> consumer,
            MessageListenerContainer container) {
        if (rule.maxAttempts > 0 && !Outages.isOutage(thrown)) {
            return false;
        }
        Map<TopicPartition, ConsumerRecord<?, ?>> first = new LinkedHashMap<>();
        records.forEach(one -> first.putIfAbsent(partitionOf(one), one));
        first.forEach((partition, one) -> consumer.seek(partition, one.offset()));
        boolean isStored = Listeners.storeFailure(thrown);
        String name = Listeners.lastNameOr(container.getGroupId());
        Throwable cause = causeOf(thrown);
        for (var one : first.values().stream().limit(isBatch ? first.size() : 1).toList()) {
            InboxRecord record = InboxRecord.of(one);
            if (isStored || Listeners.of(rule.events.get()).block(name, record, !isBatch, cause)) {
                if (!Objects.equals(
                        rule.logged.put(partitionOf(one), one.offset()), one.offset())) {
                    LOG.warn(REPEATS.formatted(name, record), cause);
                }
                pause(container, partitionOf(one));
            } else {
                consumer.seek(partitionOf(one), one.offset() + 1);
            }
        }
        return true;
    }

    private static TopicPartition partitionOf(ConsumerRecord<?, ?> record) {
        return new TopicPartition(record.topic(), record.partition());
    }

    /** The thread goes on with its other partitions. A pause of the application stays. */
    private static void pause(MessageListenerContainer container, TopicPartition partition) {
        if (!container.isPartitionPauseRequested(partition)) {
            container.pausePartition(partition);
            CompletableFuture.delayedExecutor(PAUSE_MS, TimeUnit.MILLISECONDS)
                    .execute(() -> container.resumePartition(partition));
        }
    }

    /** A container with transactions has this in place of an error handler. */
    private static final class AfterRollback<K, V> extends DefaultAfterRollbackProcessor<K, V> {
        private final Rule rule;

        AfterRollback(Rule rule) {
            super((record, thrown) -> park(rule.events, record, thrown), pauses(rule));
            this.rule = rule;
        }

        @Override
        public void process(
                List<ConsumerRecord<K, V>> records,
                Consumer<K, V> consumer,
                MessageListenerContainer container,
                Exception thrown,
                boolean isRecoverable,
                ContainerProperties.EOSMode mode) {
            boolean isBatch = !isRecoverable && records.size() > 1;
            if (!holds(rule, thrown, records, isBatch, consumer, container)) {
                super.process(records, consumer, container, thrown, isRecoverable, mode);
            }
        }
    }
}
