package concordat.spring;

import concordat.InboxConsumer;
import concordat.Participants;

import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Bean;

import java.util.List;

/** Runs the {@link InboxConsumer} beans, and lets Kafka listeners wait for the database. */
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
    SmartLifecycle concordatListenerErrors(ListableBeanFactory beans) {
        return new Phase(Integer.MIN_VALUE, () -> ListenerErrorHandler.install(beans), () -> {});
    }
}
