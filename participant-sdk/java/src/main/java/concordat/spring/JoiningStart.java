package concordat.spring;

import concordat.Joining;

import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ConfigurableApplicationContext;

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

    private static void warn(String message) {
        System.getLogger("concordat").log(Level.WARNING, message);
    }
}
