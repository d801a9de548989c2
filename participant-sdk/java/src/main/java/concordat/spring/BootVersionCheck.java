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

/**
 * Names an old Spring Boot, which cannot read the class files of Java 25, before it tries those of
 * the starter. It stops an application that uses the starter, and warns the others. It uses only
 * what Spring Boot 2.0 has.
 */
final class BootVersionCheck implements AutoConfigurationImportListener, EnvironmentAware {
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
        if (version == null || !version.matches("(2|3\\.[0-3])\\..*|3\\.4\\.[0-3]")) {
            return;
        }
        String problem =
                "This application has Spring Boot "
                        + version
                        + ", but Concordat needs Spring Boot 3.4.4 or later";
        if (cannotWork(configurations)) {
            throw new IllegalStateException(problem);
        }
        Log.LOG.log(Level.WARNING, problem);
    }

    private boolean cannotWork(List<String> configurations) {
        // Before 2.7, Spring Boot ignores the starter, so no call would join.
        return configurations.stream().anyMatch(name -> name.startsWith("concordat."))
                || hasSettings("concordat.joining")
                || !Reflection.isPresent(SINCE_JACKSON_2_14) && hasSettings("concordat");
    }

    private boolean hasSettings(String prefix) {
        return Binder.get(environment)
                .bind(prefix, Bindable.mapOf(String.class, Object.class))
                .isBound();
    }
}
