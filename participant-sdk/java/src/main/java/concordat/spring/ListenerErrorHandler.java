package concordat.spring;

import concordat.internal.events.InboxRecord;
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
import org.springframework.core.env.Environment;
import org.springframework.kafka.KafkaException;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;
import org.springframework.kafka.listener.AfterRollbackProcessor;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.ListenerUtils;
import org.springframework.kafka.listener.MessageListenerContainer;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Spring Kafka's default handling of errors, except that no record is dropped in an outage, or
 * after a strict once() has failed.
 */
final class ListenerErrorHandler extends DefaultErrorHandler {
    private static final long PAUSE_MS = 1000;

    /** The library's usual logger needs java.util.logging, which closes when a shutdown begins. */
    private static final Log LOG = LogFactory.getLog("concordat");

    private ListenerErrorHandler(boolean isStrict) {
        super((record, thrown) -> drop(record, thrown, isStrict));
    }

    /** Changes the listeners that have no error handler. They must not have started. */
    static void install(ListableBeanFactory beans) {
        boolean isStrict = JoiningProperties.isStrict(beans.getBean(Environment.class));
        boolean hasProcessor = beans.getBeanNamesForType(AfterRollbackProcessor.class).length > 0;
        for (var registry : beans.getBeansOfType(KafkaListenerEndpointRegistry.class).values()) {
            for (MessageListenerContainer one : registry.getListenerContainers()) {
                if (one instanceof AbstractMessageListenerContainer<?, ?> container
                        && container.getCommonErrorHandler() == null) {
                    install(container, hasProcessor, isStrict);
                }
            }
        }
    }

    private static <K, V> void install(
            AbstractMessageListenerContainer<K, V> container,
            boolean hasProcessor,
            boolean isStrict) {
        ContainerProperties settings = container.getContainerProperties();
        if (Reflection.get(settings, "getKafkaAwareTransactionManager").isEmpty()
                && Reflection.get(settings, "getTransactionManager").isEmpty()) {
            container.setCommonErrorHandler(new ListenerErrorHandler(isStrict));
        } else if (!hasProcessor
                && container.getAfterRollbackProcessor().getClass()
                        == DefaultAfterRollbackProcessor.class) {
            container.setAfterRollbackProcessor(
                    new AfterRollback<>(container.getAfterRollbackProcessor()));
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

    private static void drop(ConsumerRecord<?, ?> record, Exception thrown, boolean isStrict) {
        if (Outages.isOutage(thrown)) { // it has begun during the retries of a batch
            throw notHandled(thrown);
        }
        LOG.error(
                "the listener has failed, and Spring drops "
                        + InboxRecord.of(record)
                        + ". Rewind the group to process it, and "
                        + (isStrict
                                ? "move the code that fails into once()"
                                : "set concordat.strict"),
                thrown);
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
        String reason = Failure.of(Objects.requireNonNullElse(thrown.getCause(), thrown)).reason();
        LOG.warn(container.getGroupId() + " repeats the records from " + first + ": " + reason);
        try {
            ListenerUtils.stoppableSleep(container, PAUSE_MS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return true;
    }

    /** A container with transactions has this in place of an error handler. */
    private record AfterRollback<K, V>(AfterRollbackProcessor<K, V> usual)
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
