package concordat.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.support.StaticListableBeanFactory;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.autoconfigure.AutoConfigurationImportListener;
import org.springframework.core.env.Environment;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.core.io.support.SpringFactoriesLoader;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.mock.env.MockEnvironment;
import org.springframework.web.context.support.StandardServletEnvironment;

import java.util.Collection;
import java.util.List;
import java.util.Map;

/** Old versions of Spring Boot. They stop the start only where the starter cannot work. */
class BootVersionTest {
    private static final List<String> STARTER = List.of(JoiningAutoConfiguration.class.getName());
    private static final Environment SERVLET = new StandardServletEnvironment();
    private static final Environment JOINING =
            new MockEnvironment().withProperty("concordat.joining.clients", "stock");

    private static void start(String version, Environment environment, List<String> imports) {
        BootVersionCheck check = new BootVersionCheck();
        check.setEnvironment(environment);
        check.check(version, imports);
    }

    @Test
    void springBootFindsTheCheck() {
        assertThat(SpringFactoriesLoader.loadFactories(AutoConfigurationImportListener.class, null))
                .hasAtLeastOneElementOfType(BootVersionCheck.class);
    }

    @Test
    void aListenerGetsItsErrorHandlerInEachVersion() {
        var container =
                new KafkaMessageListenerContainer<>(
                        new DefaultKafkaConsumerFactory<>(Map.of()),
                        new ContainerProperties("orders"));
        var registry =
                new KafkaListenerEndpointRegistry() {
                    @Override
                    public Collection<MessageListenerContainer> getListenerContainers() {
                        return List.of(container);
                    }
                };
        ListenerErrorHandler.install(
                new StaticListableBeanFactory(
                        Map.of("registry", registry, "settings", new StandardEnvironment())),
                0);
        assertThat(container.getCommonErrorHandler()).isInstanceOf(ListenerErrorHandler.class);
        assertThat(container.getContainerProperties().getKafkaConsumerProperties())
                .containsEntry("isolation.level", "read_committed");
    }

    @Test
    void anApplicationThatCannotWorkLearnsWhy() {
        for (String version : List.of("2.7.18", "3.2.12", "3.3.13", "3.4.3")) {
            assertThatThrownBy(() -> start(version, SERVLET, STARTER))
                    .hasMessageContainingAll(version, "3.4.4 or later");
        }
        assertThatThrownBy(() -> start("2.3.12.RELEASE", JOINING, List.of()))
                .hasMessageContaining("2.3.12.RELEASE");
    }

    @Test
    void anApplicationThatCanWorkStarts() {
        start("2.6.15", SERVLET, List.of());
        start("3.3.13", SERVLET, List.of());
        start("3.4.4", SERVLET, STARTER);
        start("3.4.13", JOINING, STARTER);
        start(null, SERVLET, STARTER);
        start(SpringBootVersion.getVersion(), SERVLET, STARTER);
    }
}
