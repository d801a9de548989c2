package concordat.spring;

import concordat.Joining;

import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.util.ClassUtils;

import java.lang.System.Logger.Level;

/**
 * Checks the settings of joined transactions when the application starts, and gives the
 * participants their name before they register.
 */
final class JoiningStart implements SmartInitializingSingleton {
    private final ConfigurableApplicationContext application;
    private boolean hasRun;

    JoiningStart(ConfigurableApplicationContext application) {
        this.application = application;
    }

    /** {@link ParticipantMethods} calls it too, so the order of the two does not matter. */
    @Override
    public void afterSingletonsInstantiated() {
        if (hasRun) {
            return;
        }
        hasRun = true;
        JoiningProperties settings = JoiningProperties.of(application.getEnvironment());
        if (!settings.isUsed(application.getBeanFactory())) {
            return;
        }
        if (settings.hasEndpoints() && isReactive()) {
            throw new IllegalStateException(
                    "WebFlux handlers cannot join, so their writes would stay after an abort: serve"
                            + " the endpoints of concordat.joining with Spring MVC, or remove"
                            + " them from the properties if this application does not serve them");
        }
        JoinedDatabases.add(
                settings.databases(),
                application.getBean(Joining.class),
                application.getBeanFactory());
        if (settings.hasEndpoints() && !application.containsBean("concordatJoiningFilter")) {
            warn(
                    "concordat.joining.endpoints has no effect, because this is no servlet application");
        } else if (!settings.hasEndpoints() && settings.clients().isEmpty()) {
            warn("no call carries the transaction: list the services in concordat.joining.clients");
        }
    }

    /** Spring Boot 3 and 4 have this interface in different packages. */
    private boolean isReactive() {
        return ClassUtils.getAllInterfacesAsSet(application).stream()
                .anyMatch(type -> type.getName().endsWith("ReactiveWebApplicationContext"));
    }

    private static void warn(String message) {
        System.getLogger("concordat").log(Level.WARNING, message);
    }
}
