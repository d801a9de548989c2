package concordat.spring;

import concordat.InboxConsumer;
import concordat.Participants;
import concordat.internal.events.Listeners;
import concordat.internal.shared.Threads;

import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Bean;

import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;

/** Runs the {@link InboxConsumer} beans, and gives Kafka listeners the same rules. */
@AutoConfiguration(after = ParticipantsAutoConfiguration.class)
@ConditionalOnClass(name = "org.apache.kafka.clients.consumer.KafkaConsumer")
public class ConsumersAutoConfiguration {
    @Bean
    SmartLifecycle concordatConsumers(ObjectProvider<InboxConsumer> consumers) {
        List<InboxConsumer> all = consumers.stream().toList();
        return new Phase(
                SmartLifecycle.DEFAULT_PHASE,
                () -> all.forEach(InboxConsumer::start),
                () -> all.forEach(InboxConsumer::close));
    }

    /** In the first phase, the containers of the listeners exist and have not started. */
    @Bean
    @ConditionalOnBean(Participants.class)
    @ConditionalOnClass(name = "org.springframework.kafka.listener.DefaultErrorHandler")
    SmartLifecycle concordatListenerErrors(
            ListableBeanFactory beans, ConcordatProperties settings) {
        var timer = new AtomicReference<ScheduledExecutorService>();
        Runnable start =
                () -> {
                    timer.set(
                            Executors.newScheduledThreadPool(1, Threads.named("concordat-inbox")));
                    ListenerErrorHandler.install(beans, settings.listener().maxAttempts());
                    for (Participants service : beans.getBeanProvider(Participants.class)) {
                        Runnable review = Listeners.of(service.events())::review;
                        timer.get().scheduleWithFixedDelay(review, 5, 5, TimeUnit.SECONDS);
                    }
                };
        return new Phase(Integer.MIN_VALUE, start, () -> timer.get().shutdownNow());
    }
}
