package concordat.spring;

import concordat.Callees;
import concordat.Endpoints;
import concordat.Isolation;
import concordat.Joining;

import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.context.properties.bind.BindHandler;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.boot.context.properties.bind.handler.NoUnboundElementsBindHandler;
import org.springframework.boot.context.properties.source.UnboundElementsSourceFilter;
import org.springframework.core.env.Environment;

import java.util.List;
import java.util.Map;

/** The settings concordat.joining.*. They are no bean, because post-processors need them early. */
record JoiningProperties(
        String name,
        @DefaultValue List<String> endpoints,
        @DefaultValue List<String> independentEndpoints,
        @DefaultValue List<String> requiredEndpoints,
        @DefaultValue Map<Isolation, List<String>> isolation,
        @DefaultValue List<String> clients,
        Boolean database,
        @DefaultValue Map<String, String> databases) {
    /** A misspelt `clients` would let calls commit by themselves, so unknown names are errors. */
    static JoiningProperties of(Environment environment) {
        return Binder.get(environment)
                .bindOrCreate(
                        "concordat.joining",
                        Bindable.of(JoiningProperties.class),
                        new NoUnboundElementsBindHandler(
                                BindHandler.DEFAULT, new UnboundElementsSourceFilter()));
    }

    /** Returns true if the settings or an annotation ask for joined transactions. */
    boolean isUsed(ConfigurableListableBeanFactory beans) {
        return GlobalTransactionAdvisor.isUsed(beans)
                || name != null
                || hasEndpoints()
                || !databases.isEmpty();
    }

    boolean hasEndpoints() {
        return !endpoints.isEmpty()
                || !independentEndpoints.isEmpty()
                || !requiredEndpoints.isEmpty()
                || !isolation.isEmpty();
    }

    boolean needsWatchedManager() {
        return isolation.isEmpty() && hasEndpoints() && databases.isEmpty() && !excludesDatabase();
    }

    boolean excludesDatabase() {
        return Boolean.FALSE.equals(database);
    }

    static Callees callees(Environment environment) {
        return Callees.of(of(environment).clients.toArray(String[]::new));
    }

    Endpoints endpointsOf(Joining joining) {
        Endpoints all =
                joining.endpoints(endpoints.toArray(String[]::new))
                        .withRequired(requiredEndpoints.toArray(String[]::new))
                        .withIndependent(independentEndpoints.toArray(String[]::new));
        for (var level : isolation.entrySet()) {
            all = all.withIsolation(level.getKey(), level.getValue().toArray(String[]::new));
        }
        return all;
    }
}
