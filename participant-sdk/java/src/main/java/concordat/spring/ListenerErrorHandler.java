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
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.kafka.KafkaException;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;
import org.springframework.kafka.listener.AfterRollbackProcessor;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.ListenerUtils;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.kafka.support.ExponentialBackOffWithMaxRetries;
import org.springframework.kafka.support.KafkaUtils;
import org.springframework.util.backoff.BackOff;
import org.springframework.util.backoff.BackOffExecution;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Spring Kafka's default handling of errors, except that a record waits in an outage, or after a
 * strict once() has failed, and is parked where Spring would drop it.
 */
final class ListenerErrorHandler extends DefaultErrorHandler {
    private static final long PAUSE_MS = 1000;
    private static final String REWIND =
            ". To apply it, stop the service and run kafka-consumer-groups.sh --bootstrap-server BROKER"
                    + " --group %s --topic %s:%d --reset-offsets --to-offset %d --execute."
                    + " Code outside once() then runs again for later records";

    /** The library's usual logger needs java.util.logging, which closes when a shutdown begins. */
    private static final Log LOG = LogFactory.getLog("concordat");

    private ListenerErrorHandler(Supplier<Events> events) {
        super((record, thrown) -> park(events, record, thrown), pauses());
    }

    /** An InboxConsumer has the same attempts and pauses. */
    private static BackOff pauses() {
        var pauses = new ExponentialBackOffWithMaxRetries(9);
        pauses.setInitialInterval(100);
        pauses.setMultiplier(2);
        pauses.setMaxInterval(5000);
        return pauses;
    }

    /** Changes the listeners that have no error handler. They must not have started. */
    static void install(ListableBeanFactory beans) {
        // With several databases, the primary or the first one keeps the parked records.
        var services = beans.getBeanProvider(Participants.class);
        Supplier<Events> events =
                () -> services.getIfUnique(() -> services.iterator().next()).events();
        boolean hasProcessor = beans.getBeanNamesForType(AfterRollbackProcessor.class).length > 0;
        for (var registry : beans.getBeansOfType(KafkaListenerEndpointRegistry.class).values()) {
            for (MessageListenerContainer one : registry.getListenerContainers()) {
                if (one instanceof AbstractMessageListenerContainer<?, ?> container
                        && container.getCommonErrorHandler() == null) {
                    install(container, hasProcessor, events);
                }
            }
        }
    }

    private static <K, V> void install(
            AbstractMessageListenerContainer<K, V> container,
            boolean hasProcessor,
            Supplier<Events> events) {
        ContainerProperties settings = container.getContainerProperties();
        if (Reflection.get(settings, "getKafkaAwareTransactionManager").isEmpty()
                && Reflection.get(settings, "getTransactionManager").isEmpty()) {
            container.setCommonErrorHandler(new ListenerErrorHandler(events));
        } else if (!hasProcessor
                && container.getAfterRollbackProcessor().getClass()
                        == DefaultAfterRollbackProcessor.class) {
            container.setAfterRollbackProcessor(
                    new AfterRollback<>(
                            container.getAfterRollbackProcessor(),
                            events,
                            new ConcurrentHashMap<>()));
        }
    }

    @Override
    public void handleRemaining(
            Exception thrown,
            List<ConsumerRecord<?, ?>> records,
            Consumer<?, ?> consumer,
            MessageListenerContainer container) {
        if (rewindInOutage(thrown, records, consumer, container)) {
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
        if (rewindInOutage(thrown, records, consumer, container)) {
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

    private static boolean rewindInOutage(
            Exception thrown,
            Iterable<? extends ConsumerRecord<?, ?>> records,
            Consumer<?, ?> consumer,
            MessageListenerContainer container) {
        if (!Outages.isOutage(thrown)) {
            return false;
        }
        Map<TopicPartition, Long> first = new HashMap<>();
        for (ConsumerRecord<?, ?> record : records) {
            first.putIfAbsent(
                    new TopicPartition(record.topic(), record.partition()), record.offset());
        }
        first.forEach(consumer::seek);
        String reason = Failure.of(causeOf(thrown)).reason();
        LOG.warn(container.getGroupId() + " repeats the records from " + first + ": " + reason);
        Listeners.storeFailure(thrown);
        pause(container, PAUSE_MS);
        return true;
    }

    private static void pause(MessageListenerContainer container, long milliseconds) {
        try {
            ListenerUtils.stoppableSleep(container, milliseconds);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private record Retries(long offset, BackOffExecution pauses) {}

    /** A container with transactions has this in place of an error handler. */
    private record AfterRollback<K, V>(
            AfterRollbackProcessor<K, V> usual,
            Supplier<Events> events,
            Map<TopicPartition, Retries> retries)
            implements AfterRollbackProcessor<K, V> {
        @Override
        public void process(
                List<ConsumerRecord<K, V>> records,
                Consumer<K, V> consumer,
                MessageListenerContainer container,
                Exception thrown,
                boolean isRecoverable,
                ContainerProperties.EOSMode mode) {
            if (!rewindInOutage(thrown, records, consumer, container)) {
                usual.process(records, consumer, container, thrown, isRecoverable, mode);
                parkSkipped(records, consumer, thrown);
                pauseAfter(records.get(0), container);
            }
        }

        /**
         * The usual processor has no pauses by default, and its settings may be the application's.
         */
        private void pauseAfter(ConsumerRecord<K, V> record, MessageListenerContainer container) {
            TopicPartition partition = new TopicPartition(record.topic(), record.partition());
            Retries current =
                    retries.merge(
                            partition,
                            new Retries(record.offset(), pauses().start()),
                            (old, fresh) -> old.offset == fresh.offset ? old : fresh);
            pause(container, Math.max(0, current.pauses.nextBackOff()));
        }

        /** The usual processor seeks back to each record that it has not given up. */
        private void parkSkipped(
                List<ConsumerRecord<K, V>> records, Consumer<K, V> consumer, Exception thrown) {
            for (ConsumerRecord<K, V> record : records) {
                TopicPartition partition = new TopicPartition(record.topic(), record.partition());
                try {
                    if (consumer.position(partition) > record.offset()) {
                        park(events, record, thrown);
                    }
                } catch (RuntimeException e) {
                    LOG.warn(
                            "the listener repeats "
                                    + InboxRecord.of(record)
                                    + ", which is not parked",
                            e);
                    consumer.seek(partition, record.offset());
                }
            }
        }

        @Override
        public void processBatch(
                ConsumerRecords<K, V> batch,
                List<ConsumerRecord<K, V>> records,
                Consumer<K, V> consumer,
                MessageListenerContainer container,
                Exception thrown,
                boolean isRecoverable,
                ContainerProperties.EOSMode mode) {
            if (!rewindInOutage(thrown, batch, consumer, container)) {
                usual.processBatch(
                        batch, records, consumer, container, thrown, isRecoverable, mode);
                parkSkipped(records, consumer, thrown);
                pauseAfter(records.get(0), container);
            }
        }

        @Override
        public void clearThreadState() {
            usual.clearThreadState();
        }

        @Override
        public boolean isProcessInTransaction() {
            return usual.isProcessInTransaction();
        }
    }
}
