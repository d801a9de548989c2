package concordat.spring;

import concordat.internal.shared.Log;
import concordat.internal.shared.Reflection;

import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.autoconfigure.AutoConfigurationImportEvent;
import org.springframework.boot.autoconfigure.AutoConfigurationImportListener;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.EnvironmentAware;
import org.springframework.core.env.Environment;

import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Set;

/**
 * Names an old Spring Boot before the starter's classes are loaded. It stops an application that
 * cannot work, and warns the others, which may have worked with an earlier release. It uses only
 * what Spring Boot 2.0 has.
 */
final class BootVersionCheck implements AutoConfigurationImportListener, EnvironmentAware {
    private static final Set<String> SERVLET_ENVIRONMENT =
            Set.of("org.springframework.web.context.support.StandardServletEnvironment");
    private static final Set<String> NEED_JAKARTA =
            Set.of(
                    "concordat.spring.JoiningAutoConfiguration",
                    "concordat.spring.RoutesAutoConfiguration");

    /** The library needs it, and Spring Boot 2 brings an older Jackson by default. */
    private static final String SINCE_JACKSON_2_14 =
            "com.fasterxml.jackson.databind.cfg.DatatypeFeature";

    private Environment environment;

    @Override
    public void setEnvironment(Environment value) {
        environment = value;
    }

    @Override
    public void onAutoConfigurationImportEvent(AutoConfigurationImportEvent event) {
        check(SpringBootVersion.getVersion(), event.getCandidateConfigurations());
    }

    /** `version` is null in some repackaged applications. */
    void check(String version, List<String> configurations) {
        if (version == null || !version.matches("(2|3\\.[01])\\..*")) {
            return;
        }
        String problem =
                "This application has Spring Boot "
                        + version
                        + ", but Concordat needs Spring Boot 3.2 or later: "
                        + "Boot 2, Java 8 and Dubbo are not supported";
        if (version.startsWith("2.") && cannotWork(version, configurations)) {
            throw new IllegalStateException(problem);
        }
        Log.LOG.log(Level.WARNING, problem);
    }

    private boolean cannotWork(String version, List<String> configurations) {
        if (!Reflection.isPresent(SINCE_JACKSON_2_14) && hasSettings("concordat")) {
            return true;
        } else if (!version.startsWith("2.7.")) { // it ignores the starter, so no call would join
            return hasSettings("concordat.joining");
        }
        return Reflection.isInstance(environment, SERVLET_ENVIRONMENT)
                && configurations.stream().anyMatch(NEED_JAKARTA::contains);
    }

    private boolean hasSettings(String prefix) {
        return Binder.get(environment)
                .bind(prefix, Bindable.mapOf(String.class, Object.class))
                .isBound();
    }
}
